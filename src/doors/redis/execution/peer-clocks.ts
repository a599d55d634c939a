/**
 * The last reading that this node has heard of each other node's monotonic clock, from cluster version 7 on. What it sends afterwards is
 * later than that reading on that very clock, however the clock of this node runs or stops (docs/internals/receipts.md).
 *
 * A call and its reply each carry their sender's reading, so a door that starts is known to the others at once.
 * Reading: node u32 | life u32 | monotonic time in ms f64
 */
import type { Clock, Timer } from '../../../base/clock.ts';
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
  #timer: Timer | undefined;

  constructor(router: Router, clock: Clock, life: number) {
    this.#router = router;
    this.#clock = clock;
    this.#life = life;
  }

  start(): void {
    this.#router.serve(Service.redisClock, (from, request, respond) => {
      this.#take(from, request);
      respond(this.encodeOwn());
    });
    this.#timer = this.#clock.every(ASK_INTERVAL_MS, this.#askAll);
    // A node may have started, or a tablet been split.
    this.#router.watchTablets({ viewChanged: () => this.#clock.endOfTurn(this.#askAll) });
    this.#askAll();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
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

  readonly #askAll = (): void => {
    const view = this.#router.view();
    if (this.#timer === undefined || !hasVersion(view, ClusterVersion.v0_7)) return;
    for (const { id, connected } of view.nodes) if (connected && id !== view.self) this.#ask(id);
  };

  #ask(node: NodeId): void {
    if (this.#asked.has(node)) return;
    this.#asked.add(node);
    this.#router.call(node, Service.redisClock, this.encodeOwn(), (reply) => {
      this.#asked.delete(node);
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
