/**
 * A voter's side of the primary's lease (primary-lease.ts). The lease rests on this node only in a generation of support in which it
 * has said that it stands by the primary. So support that comes back after the voter's pledge holds up no election.
 */
import type { NodeId } from '../../../cluster/view.ts';

/** Fencing a server takes less. To end the support also costs the node the leases of its tablets. */
const DEMAND_TIMEOUT_MS = 1_000;

export class LeaseSupport {
  readonly #supportFor: (node: NodeId) => number;
  readonly #stoodIn = new Map<NodeId, number>();
  #demand = { epoch: 0, since_ms: 0 };

  /** `supportFor`: the generation of the support that this node gives now, 0 for none. */
  constructor(supportFor: (node: NodeId) => number) {
    this.#supportFor = supportFor;
  }

  /** The answer to a primary of `epoch` that asks. `pledged` is durable. */
  stands(node: NodeId, epoch: number, pledged: number): boolean {
    if (pledged > epoch) return false;
    this.#stoodIn.set(node, this.#supportFor(node));
    return true;
  }

  carriesLeaseOf(node: NodeId): boolean {
    const generation = this.#supportFor(node);
    return generation !== 0 && generation === this.#stoodIn.get(node);
  }

  /** Asked with each demand that the primary before `epoch` end: whether to let the support run out, rather than wait for its answer. */
  givesUpWaiting(epoch: number, now_ms: number, isHardToReach: boolean): boolean {
    if (epoch !== this.#demand.epoch) this.#demand = { epoch, since_ms: now_ms };
    return isHardToReach || now_ms - this.#demand.since_ms >= DEMAND_TIMEOUT_MS;
  }
}
