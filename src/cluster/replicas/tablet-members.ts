/**
 * What the leader of each tablet does for its tablet: brings the group's members to what the metadata asks for (learner,
 * catch up, then a joint change that lets the new one in and the old one out; thesis 4.2-4.3).
 */

import type { Logger } from '../../base/log.ts';
import { type ConfChange, ConfChangeType, type ReplicaId } from '../../raft/types.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletRecord } from '../metadata/metadata.ts';
import { isCaughtUp, isMajorityAtHand } from '../metadata/replica-progress.ts';
import { isConfirmed } from '../metadata/tablet-record.ts';
import { without } from '../placement/members.ts';
import type { Location } from '../placement/spread.ts';
import { type Survival, survivalOf, survivesNoLess } from '../placement/survival.ts';
import type { NodeId, TabletId } from '../view.ts';

const NOTHING = new Uint8Array(0);

export interface TabletMembersOptions {
  readonly logger: Logger;
  /** Only such a node counts for a group that others leave. */
  readonly isSteady: (node: NodeId) => boolean;
  readonly machineOf: (node: NodeId) => NodeId;
  readonly locationOf: (node: NodeId) => Pick<Location, 'zone' | 'host'>;
  /** Returns whether the tablet is on its way to one of `heirs`. */
  readonly handOver: (tablet: Tablet, heirs: readonly ReplicaId[]) => boolean;
  /** Whether the leader of the metadata has no newer record. Never rejects. */
  readonly isNewest: (record: TabletRecord) => Promise<boolean>;
}

export class TabletMembers {
  readonly #log: Logger;
  readonly #isSteady: TabletMembersOptions['isSteady'];
  readonly #machineOf: TabletMembersOptions['machineOf'];
  readonly #locationOf: TabletMembersOptions['locationOf'];
  readonly #handOver: TabletMembersOptions['handOver'];
  readonly #isNewest: TabletMembersOptions['isNewest'];
  /** The term in which this node asks whether it knows the tablet's newest record, or has heard so. */
  readonly #checks = new WeakMap<Tablet, { readonly term: number; isPassed: boolean }>();
  /** Tablets whose members cannot leave yet. */
  readonly #waiting = new Set<TabletId>();
  /** Entries whose commit will show that the others know of the members that were reached. */
  readonly #witnesses = new Map<TabletId, { readonly term: number; readonly index: number }>();

  constructor(options: TabletMembersOptions) {
    this.#isNewest = options.isNewest;
    this.#log = options.logger;
    this.#isSteady = options.isSteady;
    this.#machineOf = options.machineOf;
    this.#locationOf = options.locationOf;
    this.#handOver = options.handOver;
  }

  /**
   * One step towards the members that `record` asks for. Returns true when they are reached, and a majority of them knows it: only
   * then the others may go.
   */
  manageMembers(tablet: Tablet, record: TabletRecord): boolean {
    const raft = tablet.raft;
    if (raft.hasPendingConfChange || tablet.confState.votersOutgoing.length > 0) return false;
    const { voters, learners } = tablet.confState;
    const wanted = new Set(record.replicas);
    if (learners.length === 0 && voters.length === wanted.size && voters.every((voter) => wanted.has(voter)))
      return isConfirmed(record) || this.#isKnown(tablet);
    if (!this.#isCurrent(tablet, record)) return false;
    // No quorum counts on a learner, so one that is not wanted goes at once, and is sent no more.
    const calledOff = learners.find((replica) => !wanted.has(replica));
    const replica = calledOff ?? record.replicas.find((each) => !voters.includes(each) && !learners.includes(each));
    if (replica !== undefined) {
      const type = calledOff === undefined ? ConfChangeType.addLearner : ConfChangeType.remove;
      this.#propose(tablet, { transition: 'auto', changes: [{ type, replica }] });
      return false;
    }
    const missing = record.replicas.filter((replica) => !voters.includes(replica));
    if (missing.some((replica) => !isCaughtUp(raft, replica))) return false;
    const superfluous = voters.filter((replica) => !wanted.has(replica));
    // A leader that is to go hands over first, so that its leaving is no outage.
    if (superfluous.includes(tablet.replica) && this.#handOver(tablet, record.replicas)) return false;
    if (superfluous.length > 0 && !isMajorityAtHand(raft, record.replicas, this.#isSteady)) return this.#waits(tablet);
    this.#waiting.delete(tablet.id);
    const { joining, leaving } = nextVoters(tablet.replica, record.replicas, voters, this.#machineOf, this.#locationOf);
    this.#propose(tablet, {
      transition: 'auto',
      changes: [
        ...joining.map((replica) => ({ type: ConfChangeType.addVoter, replica })),
        ...leaving.map((replica) => ({ type: ConfChangeType.remove, replica })),
      ],
    });
    return false;
  }

  /**
   * An earlier leader may have confirmed that a move is called off, which this node has not heard yet. It would then move the
   * group to replicas that are about to be deleted. One check in a term is enough: later confirmations are its own.
   */
  #isCurrent(tablet: Tablet, record: TabletRecord): boolean {
    const { term } = tablet.raft;
    const known = this.#checks.get(tablet);
    if (known?.term === term) return known.isPassed;
    const check = { term, isPassed: false };
    this.#checks.set(tablet, check);
    void this.#isNewest(record).then((isNewest) => {
      check.isPassed = isNewest;
      if (!isNewest && this.#checks.get(tablet) === check) this.#checks.delete(tablet);
    });
    return false;
  }

  /**
   * Whether an entry has committed that was made after this leader had applied the change. Whoever acknowledged that one was told
   * with it that the change is committed. Before, the others still reckon with the old members, and without this leader would
   * ask them for votes.
   */
  #isKnown(tablet: Tablet): boolean {
    const { raft } = tablet;
    const witness = this.#witnesses.get(tablet.id);
    if (witness?.term === raft.term) return raft.appliedIndex >= witness.index;
    const index = raft.propose(NOTHING);
    if (index > 0) this.#witnesses.set(tablet.id, { term: raft.term, index });
    return false;
  }

  #waits(tablet: Tablet): false {
    if (!this.#waiting.has(tablet.id)) {
      this.#log.info({ tablet: tablet.id }, 'members stay until a majority of the others is alive and caught up');
      this.#waiting.add(tablet.id);
    }
    return false;
  }

  #propose(tablet: Tablet, change: ConfChange): void {
    this.#log.info({ tablet: tablet.id, changes: change.changes }, 'changing the members of a tablet');
    this.#witnesses.delete(tablet.id);
    tablet.proposeConfChange(change);
  }
}

/**
 * One joint change towards `wanted`. A leader that is to go stays until a new member votes and can take over. Its sibling waits for
 * that, since the loss of their machine would take two votes. With nobody else to wait for, the sibling gets the leader's vote at once,
 * and the others elect. Only a tablet's single replica moves by way of two votes on one machine: it cannot survive less.
 * Of several newcomers, one also waits if the group would survive less with both it and the leader, as when they share a zone.
 */
export function nextVoters(
  leader: ReplicaId,
  wanted: readonly ReplicaId[],
  voters: readonly ReplicaId[],
  machineOf: TabletMembersOptions['machineOf'],
  locationOf: TabletMembersOptions['locationOf'],
): { joining: readonly ReplicaId[]; leaving: readonly ReplicaId[] } {
  const missing = wanted.filter((replica) => !voters.includes(replica));
  const superfluous = voters.filter((replica) => !wanted.includes(replica));
  const isSibling = (replica: ReplicaId): boolean =>
    nodeOf(replica) !== nodeOf(leader) && machineOf(nodeOf(replica)) === machineOf(nodeOf(leader));
  const beside = wanted.length === 1 ? missing : missing.filter((replica) => !isSibling(replica));
  const hasHeirHere = wanted.some((replica) => isSibling(replica) && voters.includes(replica));
  if (beside.length === 0 || hasHeirHere) return { joining: missing, leaving: superfluous };
  const survival = (replicas: readonly ReplicaId[]): Survival =>
    survivalOf(replicas.map((replica) => ({ ...locationOf(nodeOf(replica)), isAlive: true })));
  const goal = survival(wanted);
  const isSafe = (joining: readonly ReplicaId[]): boolean =>
    survivesNoLess(goal, survival([...new Set([leader, ...without(wanted, missing), ...joining])]), goal);
  const fewer = beside.length > 1 ? beside.map((waiting) => without(beside, [waiting])) : [];
  return { joining: [beside, ...fewer].find(isSafe) ?? beside, leaving: without(superfluous, [leader]) };
}
