/** The servers of a group as candidates for the ranking of successors, and which logical slots a choice loses. */
import type { Obstacle } from '../../base/obstacles.ts';
import { type Candidate, rankSuccessors, type Standing } from '../../cluster/leadership/standing.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { MemberReport } from './group-calls.ts';
import type { GroupRecord, Pledge } from './group-record.ts';
import { hasCopy } from './slots/slot-rules.ts';

/** A valid logical slot of the primary. */
export interface SlotAtStake {
  readonly name: string;
  readonly isActive: boolean;
  /** PostgreSQL tries to copy it to the standbys. */
  readonly isFailover: boolean;
}

export interface Successor extends Candidate {
  readonly node: NodeId;
}

/** What a node knows of the servers of a group, beside its record. */
export interface ServerFacts {
  standingOf(node: NodeId): Standing;
  reportOf(node: NodeId): MemberReport | null;
}

/** PostgreSQL has its own measure of a full disk, and serves other nodes' clients whatever its node knows of the catalog. */
export function serverStanding(ofNode: Standing, report: MemberReport | null): Standing {
  return { ...ofNode, isFull: report?.isFull === true, isBehind: false };
}

/** `held`: the names of the slots that the server has, where they are known better than from its report. */
export function asSuccessor(
  facts: ServerFacts,
  node: NodeId,
  slots: readonly Pick<SlotAtStake, 'name' | 'isActive'>[],
  held?: readonly string[],
): Successor {
  const report = facts.reportOf(node);
  const kept = slots.filter(({ name }) => held?.includes(name) ?? hasCopy(report, name));
  return {
    ...serverStanding(facts.standingOf(node), report),
    node,
    isUnable: report?.isStopping === true,
    keeps: { slots: kept.length, activeSlots: kept.filter(({ isActive }) => isActive).length },
  };
}

/** The log position comes first, since only the longest log is sure to have every commit. Then come unlogged tables, and the one that was asked for. */
export function electionWinner(record: GroupRecord, facts: ServerFacts): Pledge | undefined {
  const { pledges, target, deposed, epoch } = record;
  const longest = pledges.filter((pledge) => !pledges.some((other) => isAhead(other, pledge)));
  const keeper = longest.find(({ hasUnlogged }) => hasUnlogged);
  if (keeper !== undefined) return keeper;
  const names = record.slots?.names ?? [];
  const slots = names.map((name) => ({ name, isActive: false }));
  // A primary keeps its own slots until it follows another. Nothing else speaks for one that has just failed.
  const hasOwnSlots = names.length > 0 && record.slots?.epoch === epoch - 1;
  const candidates = longest
    .sort((a, b) => Number(a.node === deposed) - Number(b.node === deposed) || a.node - b.node)
    .map(({ node, slots: held }) => {
      if (node !== deposed) return asSuccessor(facts, node, slots, held);
      const former = asSuccessor(facts, node, slots, names);
      return { ...former, isUnable: former.isUnable || !hasOwnSlots, preference: 0 };
    });
  const winner = candidates.find(({ node }) => node === target) ?? rankSuccessors(candidates)[0];
  return longest.find(({ node }) => node === winner?.node);
}

function isAhead(a: Pledge, b: Pledge): boolean {
  return a.dataEpoch === b.dataEpoch ? BigInt(a.lsn) > BigInt(b.lsn) : a.dataEpoch > b.dataEpoch;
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

/** A report does not tell which slots are copied, so all are taken to be. */
export function reportedSlots(primary: MemberReport | null): SlotAtStake[] {
  const valid = (primary?.slots ?? []).filter(({ isInvalid }) => !isInvalid);
  return valid.map(({ name, isActive }) => ({ name, isActive, isFailover: true }));
}

/** `canCopy`: the group is one whose standbys copy slots. What no waiting can save does not block here, but in planned/obstacle-list.ts. */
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
      const cause = canCopy ? uncopied : 'copies need PostgreSQL 17';
      return {
        problem: `the switchover loses the replication slot ${name}: ${cause}`,
        cure: "Let each slot's consumer read on until folkmoot pg status shows the copy, or drop the slot.",
        isBlocking: canCopy && isFailover,
      };
    });
}
