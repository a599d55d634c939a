/** Which standby takes over from a living primary, and which logical slots that loses. */
import type { Obstacle } from '../../base/obstacles.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { MemberReport } from './group-calls.ts';
import { hasCopy } from './slots/slot-rules.ts';

/** A valid logical slot of the primary. */
export interface SlotAtStake {
  readonly name: string;
  readonly isActive: boolean;
  /** PostgreSQL tries to copy it to the standbys. */
  readonly isFailover: boolean;
}

/** A silent primary may be the reason for the switchover, so this blocks only where slots are known to be in use. */
export function unknownSlots(hadSlots: boolean): Obstacle {
  return {
    problem: 'the switchover may lose replication slots: the primary did not list them in time',
    cure: 'Try again when it is less busy.',
    isBlocking: hadSlots,
  };
}

export function drainedSuccessor(name: string): Obstacle {
  return { problem: `${name} takes over although it is drained`, cure: 'Name another node.', isBlocking: false };
}

/** The good ones, or all where none is good. */
export function preferring<Server extends { readonly node: NodeId }>(
  servers: readonly Server[],
  isGood: (node: NodeId) => boolean,
): readonly Server[] {
  const good = servers.filter(({ node }) => isGood(node));
  return good.length > 0 ? good : servers;
}

/** A report does not tell which slots are copied, so all are taken to be. */
export function reportedSlots(primary: MemberReport | null): SlotAtStake[] {
  const valid = (primary?.slots ?? []).filter(({ isInvalid }) => !isInvalid);
  return valid.map(({ name, isActive }) => ({ name, isActive, isFailover: true }));
}

/** The one that keeps most slots with a consumer, then most slots; of equals the first. */
export function bestSuccessor(
  candidates: readonly NodeId[],
  slots: readonly SlotAtStake[],
  report: (node: NodeId) => MemberReport | null,
): NodeId | undefined {
  const active = slots.filter(({ isActive }) => isActive);
  const kept = (node: NodeId, among: readonly SlotAtStake[]): number =>
    among.filter(({ name }) => hasCopy(report(node), name)).length;
  return candidates.toSorted((a, b) => kept(b, active) - kept(a, active) || kept(b, slots) - kept(a, slots))[0];
}

/** `canCopy`: the group is one whose standbys copy slots. What no waiting can save does not block. */
export function slotObstacles(
  slots: readonly SlotAtStake[],
  successor: string,
  report: MemberReport | null,
  canCopy: boolean,
): Obstacle[] {
  return slots
    .filter(({ name }) => !hasCopy(report, name))
    .map(({ name, isFailover }) => {
      const uncopied = isFailover
        ? `${successor} has no copy of it yet`
        : 'it was neither streamed nor created with failover';
      const cause = canCopy ? uncopied : 'copies need PostgreSQL 17 and cluster version 3';
      return {
        problem: `the switchover loses the replication slot ${name}: ${cause}`,
        cure: "Let each slot's consumer read on until folkmoot pg status shows the copy, or drop the slot.",
        isBlocking: canCopy && isFailover,
      };
    });
}
