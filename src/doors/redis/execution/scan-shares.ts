/**
 * Which tablets SCAN visits on the cluster port. Clients scan one master after the other, and shares (`Topology.visitorOf`) change
 * when a node comes or goes or a replica moves: a tablet would be missed that passes from a master still to be scanned to one that
 * has been. So the node at which a scan begins has every master hold on to its present share for a while, and takes over the
 * share of one that it cannot ask. A tablet may then be visited twice, which SCAN allows.
 *
 * Request: the ids of the tablets, each a u32, little-endian. The reply is empty.
 */
import type { Clock } from '../../../base/clock.ts';
import {
  type NodeId,
  type Router,
  Service,
  SLOT_COUNT,
  type TabletId,
  type TabletView,
} from '../../../cluster/view.ts';
import type { Topology } from './topology.ts';

const HOLD_MS = 15 * 60_000;
const ID_BYTES = 4;
const EMPTY = Buffer.alloc(0);

export class ScanShares {
  readonly #router: Router;
  readonly #topology: Topology;
  readonly #clock: Clock;
  /** By slot, since tablets are split and merged. */
  readonly #heldUntil_ms = new Float64Array(SLOT_COUNT);

  constructor(router: Router, topology: Topology, clock: Clock) {
    this.#router = router;
    this.#topology = topology;
    this.#clock = clock;
    router.serve(Service.redisScan, (_from, request, respond) => {
      this.#hold(request);
      respond(EMPTY);
    });
  }

  /** A scan begins here. Calls `held` when every tablet is held by this node or by a master of this moment. */
  begin(held: () => void): void {
    const topology = this.#topology;
    const { tablets, self } = topology.view();
    const shares = new Map<NodeId, TabletId[]>([[self, []]]);
    for (const tablet of tablets) {
      const visitor = topology.visitorOf(tablet);
      const share = shares.get(visitor) ?? [];
      share.push(tablet.id);
      shares.set(visitor, share);
    }
    let missing = shares.size;
    for (const [node, share] of shares) {
      const request = encodeIds(share);
      const answered = (reply: Buffer | null): void => {
        if (reply === null) this.#hold(request);
        missing -= 1;
        if (missing === 0) held();
      };
      if (node === self || !topology.isAlive(node)) answered(null);
      else this.#router.call(node, Service.redisScan, request, answered);
    }
  }

  /** In order of slots. A node that has restarted holds nothing and may lead nothing yet, so its usual share always counts. */
  ranges(): { first: number; last: number }[] {
    const { tablets, self } = this.#topology.view();
    const now_ms = this.#clock.monotonic_ms();
    const isHeld = ({ slotFirst, slotLast }: TabletView): boolean =>
      this.#heldUntil_ms.subarray(slotFirst, slotLast + 1).some((until_ms) => now_ms < until_ms);
    return tablets
      .filter((tablet) => isHeld(tablet) || tablet.replicas[0] === self || this.#topology.visitorOf(tablet) === self)
      .map(({ slotFirst, slotLast }) => ({ first: slotFirst, last: slotLast }));
  }

  #hold(ids: Buffer): void {
    const until_ms = this.#clock.monotonic_ms() + HOLD_MS;
    const tablets = new Map(this.#topology.view().tablets.map((tablet) => [tablet.id, tablet]));
    for (let at = 0; at + ID_BYTES <= ids.length; at += ID_BYTES) {
      // One of the two nodes has not heard of a split or merge yet: it may be any slots.
      const { slotFirst, slotLast } = tablets.get(ids.readUInt32LE(at)) ?? { slotFirst: 0, slotLast: SLOT_COUNT - 1 };
      this.#heldUntil_ms.fill(until_ms, slotFirst, slotLast + 1);
    }
  }
}

function encodeIds(ids: readonly TabletId[]): Buffer {
  const bytes = Buffer.allocUnsafe(ids.length * ID_BYTES);
  for (const [index, id] of ids.entries()) bytes.writeUInt32LE(id, index * ID_BYTES);
  return bytes;
}
