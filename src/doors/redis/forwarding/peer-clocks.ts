/**
 * The last reading that this node has heard of each other node's monotonic clock, from cluster version 7 on. What it sends afterwards is
 * later than that reading on that very clock, however the clock of this node runs or stops (docs/internals/receipts.md).
 *
 * A reading is of use until a memory of receipts on its node begins after it, which takes a write or a change of the view. Only those lead
 * to new readings, so an idle node sends none. A call and its reply each carry one.
 *
 * Reading: node u32 | life u32 | monotonic time in ms f64
 */
import type { Clock } from '../../../base/clock.ts';
import { Repeater } from '../../../base/repeater.ts';
import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import { type NodeId, type Router, Service } from '../../../cluster/view.ts';

export const READING_BYTES = 16;
/** A memory of receipts that has begun since the last reading proves nothing, so a replica is of use at most this long after its start. */
const ASK_INTERVAL_MS = 1_000;

export interface Reading {
  readonly node: NodeId;
  /** Of the process: a machine's clock begins anew when it boots. */
  readonly life: number;
  readonly at_ms: number;
}

export type Readings = ReadonlyMap<NodeId, Reading>;

export class PeerClocks {
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #life: number;
  readonly #latest = new Map<NodeId, Reading>();
  /** Shared by all runs that leave between two readings. */
  #copy: Readings | undefined;
  readonly #asked = new Set<NodeId>();
  readonly #repeater: Repeater;
  #isStopped = false;

  constructor(router: Router, clock: Clock, life: number) {
    this.#router = router;
    this.#clock = clock;
    this.#life = life;
    this.#repeater = new Repeater(clock, ASK_INTERVAL_MS, this.#askAll);
  }

  start(): void {
    this.#router.serve(Service.redisClock, (from, request, respond) => {
      this.#take(from, request);
      respond(this.encodeOwn());
    });
    // A node may have started, or a tablet been split.
    const viewChanged = (): void => {
      this.#clock.endOfTurn(this.#askAll);
      this.#repeater.wake();
    };
    this.#router.watchTablets({ viewChanged, written: () => this.#repeater.wake() });
    this.#askAll();
    this.#repeater.wake();
  }

  stop(): void {
    this.#isStopped = true;
    this.#repeater.stop();
  }

  /** Later readings leave the result as it is. */
  get heard(): Readings {
    this.#copy ??= new Map(this.#latest);
    return this.#copy;
  }

  encodeOwn(): Buffer {
    const bytes = Buffer.allocUnsafe(READING_BYTES);
    bytes.writeUInt32LE(this.#router.view().self, 0);
    bytes.writeUInt32LE(this.#life, 4);
    bytes.writeDoubleLE(this.#clock.monotonic_ms(), 8);
    return bytes;
  }

  /** True when a node was left out, since it has yet to answer. */
  readonly #askAll = (): boolean => {
    const view = this.#router.view();
    if (this.#isStopped || !hasVersion(view, ClusterVersion.v0_7)) return false;
    const hasLeftOut = this.#asked.size > 0;
    for (const { id, connected } of view.nodes)
      if (connected && id !== view.self && !this.#asked.has(id)) this.#ask(id);
    return hasLeftOut;
  };

  #ask(node: NodeId): void {
    this.#asked.add(node);
    this.#router.call(node, Service.redisClock, this.encodeOwn(), (reply) => {
      this.#asked.delete(node);
      if (reply === null) this.#repeater.wake();
      this.#take(node, reply);
    });
  }

  #take(node: NodeId, bytes: Buffer | null): void {
    if (bytes?.length !== READING_BYTES) return;
    this.#latest.set(node, decodeReading(bytes));
    this.#copy = undefined;
  }
}

export function decodeReading(bytes: Buffer): Reading {
  return { node: bytes.readUInt32LE(0), life: bytes.readUInt32LE(4), at_ms: bytes.readDoubleLE(8) };
}
