/**
 * The consensus core as its host sees it: events in, a `Ready` out. Pure: no input or output, no clock, no promise, no
 * randomness of its own; the same calls give the same Readys. Not re-entrant.
 *
 * What the host does with each Ready, in this order:
 *
 * 1. Send `messages` at once, and note `softState` and `readStates`. A read runs when its index is applied.
 * 2. If `snapshot`, `entries` or `hardState` is there, hand them to the storage in ONE atomic write, in the order of the
 *    Readys: first the snapshot, which drops the old log; then the entries, which drop what is at and after the first of
 *    them; with them the hard state. With `mustSync` false (only a commit index) the write may wait for the next one,
 *    but never be overtaken by it.
 * 3. Apply `committedEntries` in order, without waiting for 2: an entry of type `confChange` by `applyConfChange` with
 *    `decodeConfChange(entry.data)`; then call `appliedTo`. An empty normal entry changes nothing. What the state machine
 *    makes durable on its own must not run ahead of `stableIndex`, or a restart would find a gap in the log.
 * 4. When the write of 2 is durable, send `messagesAfterAppend` and call `appended(ticket)`, in the order of the Readys.
 *    Skip both when `mustSync` is false.
 *
 * The durable log is cut at its beginning in the same order as it is written, and only below what is applied and durable.
 *
 * Any number of Readys may be waiting for 4 while more are taken; `ready` may be called as soon as 1 to 3 have been
 * arranged. `ready` takes what it returns: a Ready that is thrown away is lost.
 *
 * A snapshot's content travels outside. The receiving host asks `wantsSnapshot(message)`. If not, it steps the message: what the
 * log has of it is committed. Else one of two:
 *
 * a. It keeps the message back until the content is there, and then in one turn asks again, puts the content in place of its
 *    state machine (everything handed out has been applied), and steps the message.
 * b. Where replacing the state takes many turns, and cannot be taken back, it steps the message without its `snapshot`, so
 *    that the leader is heard, steps nothing but what is about elections meanwhile, applies nothing, and calls `replaceState`
 *    when the content is durable. When that has failed half-way another snapshot has to come, whatever the log holds.
 */

import { assert } from '../base/assert.ts';
import { type RaftConfig, validateConfig } from './config.ts';
import { RaftCore } from './core.ts';
import {
  campaign,
  dropUncommitted,
  hasUnappliedConfChange,
  learnCommit,
  noteOwnVote,
  renewLeadership,
  tickElection,
} from './election.ts';
import { replaceState, wantsSnapshot } from './following.ts';
import { applyConfChange, maybeAutoLeave, proposeConfChange } from './membership.ts';
import type { Progress } from './progress.ts';
import { propose } from './proposals.ts';
import { isQuiet } from './quiet.ts';
import { flushReadRound, readIndex, tickReads } from './reads.ts';
import type { AppendTicket, Ready } from './ready.ts';
import { beginSnapshot, noteOwnStable, reportSnapshot, reportUnreachable, tickHeartbeats } from './replication.ts';
import { broadcastHeartbeats, flushAppends, lowestNeeded, lowestSentCommit } from './sending.ts';
import { type RaftStatus, statusOf } from './status.ts';
import { stepMessage } from './step.ts';
import { hasLease, questionLeader, standsByLeader, tickFormerLeader, tickLeaderSupport } from './support.ts';
import { transferLeader } from './transfer.ts';
import {
  type ConfChange,
  type ConfState,
  type Entry,
  EntryType,
  type LogEnd,
  type LogIndex,
  type Message,
  type ReplicaId,
  Role,
  type SnapshotMeta,
  type Term,
} from './types.ts';
import { noteWitness, tickWitnesses } from './witnesses.ts';

/** Long enough for the word to arrive after a few retransmissions, and for an election. */
const ABDICATION_TIMEOUTS = 20;

export class Raft {
  readonly #core: RaftCore;
  #sequence = 0;

  constructor(config: RaftConfig) {
    validateConfig(config);
    this.#core = new RaftCore(config);
    this.#core.invariants();
  }

  get id(): ReplicaId {
    return this.#core.id;
  }

  get role(): Role {
    return this.#core.role;
  }

  get term(): Term {
    return this.#core.term;
  }

  /** 0 while no leader is known. */
  get leader(): ReplicaId {
    return this.#core.leader;
  }

  get isLeader(): boolean {
    return this.#core.role === Role.leader;
  }

  /** Of the entry with which this leader has begun its term. */
  get termStartIndex(): LogIndex {
    return this.#core.termStartIndex;
  }

  get commitIndex(): LogIndex {
    return this.#core.log.committed;
  }

  /** Term of the entry at `commitIndex`. */
  get commitTerm(): Term {
    const { log } = this.#core;
    return log.termAt(log.committed);
  }

  get appliedIndex(): LogIndex {
    return this.#core.log.applied;
  }

  get firstIndex(): LogIndex {
    return this.#core.log.firstIndex;
  }

  get lastIndex(): LogIndex {
    return this.#core.log.lastIndex;
  }

  /** The log is durable here up to this index. */
  get stableIndex(): LogIndex {
    return this.#core.log.stable;
  }

  /** Who leadership is being handed to, 0 for nobody; proposals are refused meanwhile. */
  get transferee(): ReplicaId {
    return this.#core.transferee;
  }

  /** True while a change of members is in the log and not applied here: another one would be refused. */
  get hasPendingConfChange(): boolean {
    return this.#core.pendingConfIndex > this.#core.log.applied;
  }

  get confState(): ConfState {
    return this.#core.tracker.confState;
  }

  /** How much this replica would rather not lead: it campaigns `priority * priorityTicks` later; 0 is preferred. */
  get priority(): number {
    return this.#core.priority;
  }

  set priority(value: number) {
    assert(Number.isSafeInteger(value) && value >= 0, 'raft: priority is not negative');
    this.#core.priority = value;
  }

  /**
   * While true this replica neither campaigns nor votes, except where a leader has asked for the change. Its host sets
   * it after a restart, until every promise that this replica may have made before has run out.
   */
  get votesWithheld(): boolean {
    return this.#core.votesWithheld;
  }

  set votesWithheld(value: boolean) {
    this.#core.votesWithheld = value;
  }

  /**
   * While true this replica wins only with the votes of all voters. For replicas that are copies from different moments,
   * of which a majority may lack what another has committed.
   */
  get needsAllVotes(): boolean {
    return this.#core.needsAllVotes;
  }

  set needsAllVotes(value: boolean) {
    this.#core.needsAllVotes = value;
  }

  /** For a replica that starts (witnesses.ts). Nobody must wait for one that will not campaign, so that names only what is committed. */
  get logEnd(): LogEnd {
    const { id, log, tracker } = this.#core;
    const mayBeVoter = tracker.isVoter(id) || hasUnappliedConfChange(this.#core);
    const index = mayBeVoter ? log.lastIndex : log.committed;
    return { replica: id, index, term: log.termAt(index) };
  }

  /** Before the first message after a start: where the log of another replica ended (witnesses.ts). */
  noteWitness(end: LogEnd): void {
    noteWitness(this.#core, end);
  }

  /** Leader: gives up without an heir, and lets the others campaign first. For one whose handovers do not get through. */
  abdicate(): void {
    const core = this.#core;
    if (!core.isLeader) return;
    core.becomeFollower(core.term, 0);
    core.electionTimeout += ABDICATION_TIMEOUTS * core.config.electionTicks;
    core.invariants();
  }

  /**
   * Leader: gets rid of entries that no majority can take. If it does not know yet what earlier leaders have committed, it abdicates, and
   * a majority that lacks the entries may elect one of its own.
   */
  dropUncommitted(): void {
    const core = this.#core;
    if (core.log.committed < core.termStartIndex) this.abdicate();
    else dropUncommitted(core);
    core.invariants();
  }

  /** Ticks would bring nothing but heartbeats, until a message or proposal comes or support changes. */
  get isQuiet(): boolean {
    return isQuiet(this.#core);
  }

  /** For a leader that gets no ticks. False when this replica is none. */
  sendHeartbeats(): boolean {
    if (this.isLeader) broadcastHeartbeats(this.#core);
    return this.isLeader;
  }

  /** Leader: how far the other members are. Not to be kept. */
  get followers(): readonly Readonly<Pick<Progress, 'id' | 'match' | 'pendingSnapshot'>>[] {
    return this.isLeader ? this.#core.tracker.others : [];
  }

  /** Time passes. After a stall call it once, not once for every interval that was missed. */
  tick(): void {
    const core = this.#core;
    if (core.isLeader) {
      tickLeader(core);
    } else {
      tickElection(core);
      tickFormerLeader(core);
    }
    core.invariants();
  }

  /** In place of `tick` while a snapshot is installed: the replica does not campaign, but its vote may be needed. */
  tickWhileInstalling(): void {
    if (!standsByLeader(this.#core)) tickWitnesses(this.#core);
  }

  /** Takes a message from another replica. */
  step(message: Message): void {
    stepMessage(this.#core, message);
    this.#core.invariants();
  }

  /** Lengthens the running election timeout of a follower that knows no leader. It votes as ever. */
  deferCampaign(ticks: number): void {
    const core = this.#core;
    if (core.role === Role.follower && core.leader === 0) core.electionElapsed -= ticks;
  }

  /** Leader: stands for election again, in a term above this one and its own. Does nothing while it could not win. */
  renewAbove(term: Term): void {
    if (this.#core.isLeader) renewLeadership(this.#core, term);
    this.#core.invariants();
  }

  /** Campaigns without waiting for the timeout. False when this replica may not. */
  campaign(): boolean {
    const started = campaign(this.#core);
    this.#core.invariants();
    return started;
  }

  /**
   * Appends `data` on the leader. Returns its index, or a negative `ProposeError`. The index alone is no promise: it is
   * committed when it comes back in `committedEntries` with the term it was proposed in. `data` belongs to the log now.
   */
  propose(data: Uint8Array): number {
    const result = propose(this.#core, EntryType.normal, data);
    this.#core.invariants();
    return result;
  }

  /** Like `propose`, for a change of members. */
  proposeConfChange(change: ConfChange): number {
    const result = proposeConfChange(this.#core, change);
    this.#core.invariants();
    return result;
  }

  /**
   * Asks for an index at which a read that starts now is linearizable; it comes in `readStates` with `context`. On a
   * follower the leader is asked, and the question may be lost; on a leader that steps down the waiting reads are
   * dropped. So the host asks again after a while. False when nobody can be asked now.
   */
  readIndex(context: number): boolean {
    const asked = readIndex(this.#core, context);
    this.#core.invariants();
    return asked;
  }

  /** Starts handing leadership to another voter. To itself: takes that back. False when nothing was started. */
  transferLeader(to: ReplicaId): boolean {
    const started = transferLeader(this.#core, to);
    if (!started) maybeAutoLeave(this.#core);
    this.#core.invariants();
    return started;
  }

  /**
   * A follower that knows its leader to be gone stops waiting for it, and votes at once. False when it may not: it leads
   * itself, knows no leader, or has promised to stand by it.
   */
  forgetLeader(): boolean {
    const core = this.#core;
    if (core.isLeader || core.leader === 0 || standsByLeader(core)) return false;
    core.leader = 0;
    core.invariants();
    return true;
  }

  /** The leader that this replica stands by: it neither campaigns nor votes against it. 0 for nobody. */
  get promisedTo(): ReplicaId {
    return standsByLeader(this.#core) ? this.#core.promiseLeader : 0;
  }

  /** As `promisedTo`, without asking whether the promise still runs. */
  get promiseLeader(): ReplicaId {
    return this.#core.promiseLeader;
  }

  /** The promised leader may lead no more: asks it. If it does not, the promise ends with its answer. */
  questionLeader(): void {
    questionLeader(this.#core);
    this.#core.invariants();
  }

  hasReady(): boolean {
    const core = this.#core;
    const { log } = core;
    return (
      core.messages.length > 0 ||
      core.broadcastDue ||
      core.readRoundDue ||
      log.written < log.lastIndex ||
      log.applying < log.committed ||
      core.readStates.length > 0 ||
      core.snapshot !== null ||
      softStateChanged(core) ||
      hardStateChanged(core) ||
      (core.messagesAfterAppend.length > 0 && !log.hasOutstandingWrites)
    );
  }

  /** Everything there is to do now. See the head of this file. */
  ready(): Ready {
    const core = this.#core;
    if (core.isLeader) {
      flushAppends(core);
      flushReadRound(core);
    }
    const ready = takeReady(core, ++this.#sequence);
    core.invariants();
    return ready;
  }

  /** The storage has made durable what the Ready of `ticket` gave it, and with that everything before. */
  appended(ticket: AppendTicket): void {
    const core = this.#core;
    if (!core.log.acknowledge(ticket)) return;
    if (ticket.term === core.term && ticket.vote === core.vote) core.isVoteUnstable = false;
    if (core.isLeader) noteOwnStable(core);
    else if (ticket.vote === core.id) noteOwnVote(core, ticket.term);
    core.invariants();
  }

  /** The state machine has applied everything up to `index`. */
  appliedTo(index: LogIndex): void {
    const core = this.#core;
    core.log.appliedTo(index);
    maybeAutoLeave(core);
    core.invariants();
  }

  /** To be called once for each entry of type `confChange`, in order, before `appliedTo`. Returns the members from now on. */
  applyConfChange(change: ConfChange): ConfState {
    const confState = applyConfChange(this.#core, change);
    this.#core.invariants();
    return confState;
  }

  /** From `firstIndex` to `lastIndex`. */
  entryAt(index: LogIndex): Entry {
    return this.#core.log.entryAt(index);
  }

  /** Also of the entry before `firstIndex`. */
  termAt(index: LogIndex): Term {
    return this.#core.log.termAt(index);
  }

  /** Drops entries up to `index` (applied ones) from memory; those that are not durable yet are kept. */
  compact(index: LogIndex): void {
    this.#core.log.compact(index);
    this.#core.invariants();
  }

  /** Some member still needs the entries after this index; 0 when that is not known. A follower hears it with heartbeats. */
  get neededAfter(): LogIndex {
    return this.#core.isLeader ? lowestNeeded(this.#core) : this.#core.neededAfter;
  }

  /** The host keeps nothing before `firstIndex` any more: members that lack more do not count for `neededAfter`. */
  forgetOlderEntries(): void {
    const { tracker, log } = this.#core;
    for (const progress of tracker.others) {
      progress.isBeyondLog = Math.max(progress.match, progress.pendingSnapshot) < log.baseIndex;
    }
  }

  /** What `olderEntries` called pending can be asked for again. */
  resumeSending(): void {
    if (this.#core.isLeader) this.#core.broadcastDue = true;
  }

  /** Messages to `id` have been lost. False when that changes nothing. */
  reportUnreachable(id: ReplicaId): boolean {
    const isNews = reportUnreachable(this.#core, id);
    if (isNews) this.#core.invariants();
    return isNews;
  }

  /** A snapshot for `id`, which was `wanted` at that index, leaves now and is to be of the applied `index`. False: it stays as it is. */
  beginSnapshot(id: ReplicaId, wanted: LogIndex, index: LogIndex): boolean {
    const isBegun = beginSnapshot(this.#core, id, wanted, index);
    this.#core.invariants();
    return isBegun;
  }

  /** A snapshot for `id` was delivered, or was not. Must be called for each one, or `id` gets no entries any more. */
  reportSnapshot(id: ReplicaId, ok: boolean): void {
    reportSnapshot(this.#core, id, ok);
    this.#core.invariants();
  }

  /** Whether the content that belongs to this snapshot message is needed, or the log has it all. */
  wantsSnapshot(message: Message): boolean {
    return wantsSnapshot(this.#core, message);
  }

  /**
   * The state machine is now that of `snapshot`, durably, whatever has become of the term since it was offered. Term, vote and
   * promises stay, and so does a log that agrees: entries behind the snapshot may have been acknowledged. True when it does
   * not: it begins after the snapshot, and the host hands that to the storage before anything of the next Ready.
   */
  replaceState(snapshot: SnapshotMeta): boolean {
    const beginsAnew = replaceState(this.#core, snapshot);
    this.#core.invariants();
    return beginsAnew;
  }

  /** Another replica says what it knows to be committed. True when this log has it too, and so has committed it now. */
  learnCommit(index: LogIndex, term: Term): boolean {
    const core = this.#core;
    const known = learnCommit(core, index, term);
    core.invariants();
    return known;
  }

  /**
   * True while no other replica can have become leader, so that this one may read from its state machine, up to its
   * commit index, without asking (thesis 6.4.1). To be asked anew for each turn: it ends by itself. It needs the oracle, a
   * quorum that stands by this leader, an applied entry of this term, and no TimeoutNow sent in it.
   */
  hasLease(): boolean {
    return hasLease(this.#core);
  }

  /** With `lazyCommit`: what every follower that listens has been told of the commit index. */
  get sentCommit(): LogIndex {
    return this.#core.isLeader ? lowestSentCommit(this.#core) : this.commitIndex;
  }

  /** With `lazyCommit`: the next Ready tells the commit index to those who do not know it. */
  broadcastCommit(): void {
    const core = this.#core;
    if (core.isLeader && lowestSentCommit(core) < core.log.committed) core.broadcastDue = true;
  }

  status(): RaftStatus {
    return statusOf(this.#core);
  }

  /** Asserts what must always hold. Every call above ends with it. */
  invariants(): void {
    this.#core.invariants();
  }
}

function tickLeader(core: RaftCore): void {
  const { config } = core;
  core.electionElapsed++;
  if (core.electionElapsed >= config.electionTicks) {
    core.electionElapsed = 0;
    if (config.support === null && config.checkQuorum && !core.tracker.takeRecentlyActive()) {
      core.becomeFollower(core.term, 0);
      return;
    }
    if (core.transferee !== 0) {
      core.transferee = 0;
      maybeAutoLeave(core);
    }
  }
  if (config.support !== null && tickLeaderSupport(core)) {
    core.becomeFollower(core.term, 0);
    return;
  }
  if (config.support !== null && core.timeoutNowSent && core.transferee === 0) {
    renewLeadership(core);
    if (!core.isLeader) return;
  }
  tickReads(core);
  tickHeartbeats(core);
}

function softStateChanged(core: RaftCore): boolean {
  return core.leader !== core.lastSoftState.leader || core.role !== core.lastSoftState.role;
}

function voteChanged(core: RaftCore): boolean {
  return core.term !== core.lastHardState.term || core.vote !== core.lastHardState.vote;
}

function hardStateChanged(core: RaftCore): boolean {
  return core.log.committed !== core.lastHardState.commit || voteChanged(core);
}

function takeReady(core: RaftCore, sequence: number): Ready {
  const { log } = core;
  const entries = log.takeUnwritten();
  const { snapshot } = core;
  core.snapshot = null;
  const mustSync = entries.length > 0 || snapshot !== null || voteChanged(core);
  const ticket: AppendTicket = {
    sequence,
    term: core.term,
    vote: core.vote,
    index: entries.length > 0 ? log.written : 0,
    snapshotIndex: snapshot === null ? 0 : snapshot.index,
  };
  // What waits for durability waits for all writes before it; so it goes with the last of them, or with the next.
  const waits = mustSync || log.hasOutstandingWrites;
  const messages = waits ? core.messages : core.messages.concat(core.messagesAfterAppend);
  const messagesAfterAppend = mustSync ? core.messagesAfterAppend : [];
  if (messages.length > 0) core.messages = [];
  if (mustSync || !waits) core.messagesAfterAppend = [];
  if (mustSync) log.expect(ticket);
  const softState = softStateChanged(core) ? { leader: core.leader, role: core.role } : null;
  if (softState !== null) core.lastSoftState = softState;
  const hardState = hardStateChanged(core) ? { term: core.term, vote: core.vote, commit: log.committed } : null;
  if (hardState !== null) core.lastHardState = hardState;
  const committedEntries = log.takeCommitted(core.config.maxCommittedBytesPerReady);
  for (const entry of committedEntries) {
    core.uncommittedBytes = Math.max(0, core.uncommittedBytes - entry.data.length);
    if (entry.type === EntryType.confChange) core.confChangesInApply.push(entry.term);
  }
  const { readStates } = core;
  if (readStates.length > 0) core.readStates = [];
  return {
    softState,
    hardState,
    entries,
    snapshot,
    committedEntries,
    messages,
    messagesAfterAppend,
    readStates,
    mustSync,
    ticket,
  };
}
