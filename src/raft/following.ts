/** What a follower does with the word of its leader: appends, heartbeats, snapshots (thesis 3.5, 5.3). */
import { assert } from '../base/assert.ts';
import type { RaftCore } from './core.ts';
import { adoptConfState } from './membership.ts';
import { unknownTerm } from './raft-log.ts';
import { answerFortify, promiseTo } from './support.ts';
import { type LogIndex, type Message, MessageType, type SnapshotMeta } from './types.ts';

/** Every message that only the leader of this term can have sent comes by here first. */
export function hearLeader(core: RaftCore, message: Message): void {
  core.electionElapsed = 0;
  core.leader = message.from;
  core.noteLeaderKnown();
  promiseTo(core, message.from);
}

export function handleAppend(core: RaftCore, message: Message): void {
  const { log } = core;
  if (!isWellFormed(message)) {
    core.logger.error({ from: message.from }, 'raft: append with entries out of order dropped');
    return;
  }
  if (message.index < log.committed) {
    // What is committed here is the leader's too, so it may go on from there.
    acknowledge(core, message, log.committed);
    return;
  }
  if (log.termAt(message.index) !== message.logTerm) {
    reject(core, message);
    return;
  }
  log.merge(message.entries);
  const last = message.index + message.entries.length;
  // Entries after `last` may be left over from another leader: they are not covered by its commit index.
  log.commitTo(Math.min(message.commit, last));
  acknowledge(core, message, last);
}

function acknowledge(core: RaftCore, message: Message, index: LogIndex): void {
  const response = core.message(MessageType.appendResponse, message.from);
  response.index = index;
  core.sendAfterAppend(response);
}

/**
 * Says where the leader may look next: not above our end, and not where our term is later than the leader's. A rejection
 * promises nothing, so it need not wait for the storage.
 */
function reject(core: RaftCore, message: Message): void {
  const { log } = core;
  const hint = log.findConflictByTerm(Math.min(message.index, log.lastIndex), message.logTerm);
  const hintTerm = log.termAt(hint);
  const response = core.message(MessageType.appendResponse, message.from);
  response.reject = true;
  response.index = message.index;
  response.rejectHint = hint;
  response.logTerm = hintTerm === unknownTerm ? 0 : hintTerm;
  core.send(response);
}

function isWellFormed(message: Message): boolean {
  let index = message.index;
  let term = message.logTerm;
  for (const entry of message.entries) {
    index++;
    if (entry.index !== index || entry.term < term || entry.term > message.term) return false;
    term = entry.term;
  }
  return true;
}

export function handleHeartbeat(core: RaftCore, message: Message): void {
  core.log.commitTo(message.commit);
  core.neededAfter = message.index;
  const response = core.message(MessageType.heartbeatResponse, message.from);
  response.context = message.context;
  core.send(response);
}

export function handleFortify(core: RaftCore, message: Message): void {
  answerFortify(core, message.from);
}

/** The host would do well to install this snapshot: the log cannot bring the state machine as far. */
export function wantsSnapshot(core: RaftCore, message: Message): boolean {
  const { snapshot } = message;
  if (snapshot === null || message.term < core.term) return false;
  // A leader of an earlier term is none any more, as soon as it has heard this.
  if (core.isLeader && message.term === core.term) return false;
  return isNeeded(core, snapshot);
}

export function handleSnapshot(core: RaftCore, message: Message): void {
  const { snapshot } = message;
  if (snapshot === null) return;
  const { log } = core;
  if (isNeeded(core, snapshot)) {
    replaceState(core, snapshot);
    log.snapshotUnstable = true;
    core.snapshot = snapshot;
  } else if (log.termAt(snapshot.index) === snapshot.term) {
    // What the leader has applied is committed, and here are the entries that lead there.
    log.commitTo(snapshot.index);
  }
  acknowledge(core, message, log.committed);
}

/**
 * A snapshot is installed only where the log does not agree with it. Then a quorum has a log that is more up to date than this
 * one, and can elect a leader while this replica has no state to lead with.
 */
function isNeeded(core: RaftCore, snapshot: SnapshotMeta): boolean {
  const { log } = core;
  return snapshot.index > log.committed && log.termAt(snapshot.index) !== snapshot.term && isMember(core, snapshot);
}

function isMember(core: RaftCore, snapshot: SnapshotMeta): boolean {
  const { voters, votersOutgoing, learners } = snapshot.confState;
  return voters.includes(core.id) || votersOutgoing.includes(core.id) || learners.includes(core.id);
}

/** The state machine already holds the content; the log follows it. False when the log goes on, true when it begins anew. */
export function replaceState(core: RaftCore, snapshot: SnapshotMeta): boolean {
  const { log } = core;
  assert(!core.isLeader, 'raft: a leader has the state that others are sent');
  assert(snapshot.index >= log.committed, 'raft: a snapshot never takes back what is committed');
  const agrees = log.termAt(snapshot.index) === snapshot.term;
  // Where the log agrees it may go on with entries that have been acknowledged: they must be kept.
  if (agrees) log.fastForward(snapshot.index);
  else log.restore(snapshot.index, snapshot.term);
  core.confChangesInApply.length = 0;
  adoptConfState(core, snapshot.confState);
  core.logger.info({ index: snapshot.index, term: snapshot.term }, 'raft: snapshot taken');
  return !agrees;
}
