/**
 * Handing leadership over (thesis 3.10). The leader stops taking proposals, brings the target up to date, and tells
 * it to campaign at once. If it has not worked after one election timeout the leader goes on: in a new term where leases are
 * used (`renewLeadership`), else as before.
 */
import type { RaftCore } from './core.ts';
import { type Progress, ProgressState } from './progress.ts';
import { sendAppends } from './sending.ts';
import { type LogIndex, type Message, MessageType, type ReplicaId } from './types.ts';

/** False when nothing was started: not the leader, or the target is not another voter, or is the target already. */
export function transferLeader(core: RaftCore, to: ReplicaId): boolean {
  if (!core.isLeader) return false;
  const progress = core.tracker.get(to);
  if (progress === undefined || progress.isLearner) return false;
  if (core.transferee === to) return false;
  // The newer wish counts; back to oneself is how to take a wish back.
  core.transferee = 0;
  if (to === core.id) return false;
  core.electionElapsed = 0;
  core.transferee = to;
  core.logger.info({ term: core.term, to }, 'raft: leadership transfer starts');
  if (progress.match === core.log.lastIndex) {
    sendTimeoutNow(core, to);
  } else {
    progress.paused = false;
    sendAppends(core, progress, true);
  }
  return true;
}

/**
 * Gives up an entry that cannot commit, with all after it: a voter that lacks it is told to campaign, and is not brought up to date.
 * It is the one with the shortest log that a quorum of the living would elect (see `isHeir`). False when each of those has the entry.
 */
export function yieldEntry(core: RaftCore, index: LogIndex, isAlive: (voter: ReplicaId) => boolean): boolean {
  if (!core.isLeader) return false;
  const endOf = ({ state, match, next }: Progress): LogIndex => (state === ProgressState.probe ? next - 1 : match);
  const lacking = core.tracker.others.filter((each) => !each.isLearner && isAlive(each.id) && endOf(each) < index);
  const { voters, votersOutgoing } = core.tracker.confState;
  const electors = new Set<ReplicaId>();
  const isMajority = (ids: readonly ReplicaId[]): boolean =>
    ids.length === 0 || 2 * ids.filter((id) => electors.has(id)).length > ids.length;
  for (const progress of lacking.sort((a, b) => endOf(a) - endOf(b))) {
    const { id } = progress;
    electors.add(id);
    if (knowsCommit(core) && progress.match >= core.log.committed) electors.add(core.id);
    if (!isMajority(voters) || !isMajority(votersOutgoing)) continue;
    core.electionElapsed = 0;
    core.transferee = id;
    core.logger.info({ term: core.term, to: id, index }, 'raft: the leader gives up entries that cannot commit');
    sendTimeoutNow(core, id);
    return true;
  }
  return false;
}

/**
 * Whether this request of the transfer's target gets the leader's vote although its log may be shorter. The rule of thesis 3.6.1
 * protects entries that may be committed, and a leader knows which are: only it commits in its term, and its vote ends that term.
 */
export function isHeir(core: RaftCore, { type, from, term, logTerm, index }: Message): boolean {
  if (type !== MessageType.vote || !core.isLeader || from !== core.transferee || term !== core.term + 1) return false;
  return knowsCommit(core) && logTerm === core.term && index >= core.log.committed;
}

/** Until an entry of its own term has committed, earlier leaders may have committed more (thesis 6.4). */
function knowsCommit(core: RaftCore): boolean {
  return core.log.committed >= core.termStartIndex;
}

/** The target may just have become up to date. */
export function continueTransfer(core: RaftCore, progress: Progress): void {
  if (progress.id === core.transferee && progress.match === core.log.lastIndex) sendTimeoutNow(core, progress.id);
}

/** From here on the target may win without the followers' leave, so the lease of this term is void for good. The next term has one again. */
function sendTimeoutNow(core: RaftCore, to: ReplicaId): void {
  core.timeoutNowSent = true;
  core.send(core.message(MessageType.timeoutNow, to));
}
