/**
 * One replica of a tablet: a Raft group that replicates write batches, the overlay that they build, and on the leader the
 * evaluation of operations.
 *
 * Life of a write on the leader (thesis 3.5, and "proposer-evaluated" in docs/internals/architecture.md):
 *   submit   evaluate once over applied + in-flight state, into the open batch
 *   seal     end of the event-loop turn: the open batch becomes one log entry
 *   commit   a quorum has the entry on disk: the batch moves from in flight to applied, without being decoded
 *   complete the operations hear of it
 *
 * Invariants:
 *   1. Only a serving leader evaluates: it has applied an entry of its own term, so nothing that could still commit is
 *      missing from what it sees.
 *   2. Batches commit in the order in which they were evaluated, or a batch and everything evaluated after it is dropped
 *      (leadership was lost, or a proposal was refused).
 *   3. `done` is said after commit and apply; `notLeader` only when the effect is impossible; everything else is `unknown`.
 *   4. An operation is evaluated once, when it is submitted. Run later, it would fall behind its client's next commands. Only its door can
 *      keep those back, so an operation is suspended for the disk only if it asks for that (suspension.ts).
 *
 * Called by TabletHost only, on one thread.
 */

import { assert } from '../base/assert.ts';
import type { Clock } from '../base/clock.ts';
import type { Logger } from '../base/log.ts';
import { decodeConfChange } from '../raft/conf-change.ts';
import type { Raft } from '../raft/raft.ts';
import type { Ready } from '../raft/ready.ts';
import { type ConfChange, type ConfState, type Entry, EntryType, type ReplicaId, Role } from '../raft/types.ts';
import { isStateFault, type StateFault } from '../storage/errors.ts';
import type { KeyFinder, KeyRange } from '../storage/ordered-store.ts';
import type { Overlay, PendingBatch } from '../storage/overlay/overlay.ts';
import { isLarge } from './flush/write-pace.ts';
import { Handover } from './handover.ts';
import type { LongWork } from './long-work.ts';
import {
  COLD_READ,
  Outcome,
  RefusedError,
  type TabletOperation,
  type TabletRead,
  type Transaction,
} from './operation.ts';
import { QuorumReads } from './quorum-reads.ts';
import type { RequestBatch } from './request-batch.ts';
import { AppliedTransaction, LeaderTransaction } from './tablet-transaction.ts';

export interface TabletLimits {
  /** A batch this large is sealed before the turn ends, so that one entry stays a reasonable message. */
  readonly batchBytesMax: number;
  /** Bytes evaluated and not yet committed; past it writes are refused as overloaded. */
  readonly inFlightBytesMax: number;
  /**
   * Memory for changes that the store does not have yet; past it writes are refused until the store has caught up. Long before that
   * they are answered later (write-pace.ts).
   */
  readonly overlayBytesMax: number;
  /** After this long an operation whose fate is open is told `unknown`. */
  readonly requestTimeout_ms: number;
}

/** What a tablet asks of the host that drives it. */
export interface TabletHostLink {
  readonly clock: Clock;
  readonly work: LongWork;
  readonly requests: RequestBatch;
  /** The tablet has output to be taken at the end of this turn. */
  markDirty(tablet: Tablet): void;
  /** `operation.complete(outcome)` at the end of this turn, after all state has settled. */
  completeLater(operation: TabletOperation, outcome: Outcome): void;
  /** The same for all of them as `done`, after `delay_ms`. */
  completeAfter(delay_ms: number, operations: readonly TabletOperation[]): void;
  /** The leader that this replica knows, or whether it serves itself, has changed. */
  leadershipChanged(tablet: Tablet): void;
  /** Entries were applied. */
  applied(tablet: Tablet): void;
  /** Reading the state has failed, or found that it is not what was written: the replica is to serve nothing. */
  damaged(tablet: Tablet, error: StateFault): void;
}

interface Proposal {
  readonly batch: PendingBatch;
  readonly operations: TabletOperation[];
  /** Those that are answered as soon as it has committed, however slow the store is: what has read of it, and unpaced writes. */
  readonly prompt: TabletOperation[];
  readonly sequence: number;
  readonly bytes: number;
  readonly proposedAt_ms: number;
  index: number;
  term: number;
}

/** Entries that a replica may miss and still count as caught up: less than one turn under load makes. */
export const CAUGHT_UP_ENTRIES = 64;

export class Tablet {
  readonly id: number;
  readonly replica: ReplicaId;
  /** Replaced as a whole when a snapshot has been installed. */
  raft: Raft;
  readonly overlay: Overlay;
  /** The key ranges of this tablet that may hold something of `content`: spaces come and go. Null: not known yet. */
  readonly ranges: (content: KeyFinder) => readonly KeyRange[] | null;
  /** Term of the entry applied last. */
  appliedTerm: number;
  confState: ConfState;
  /** Set while a snapshot's content replaces the state: nothing may be read or appended. */
  installing = false;
  /** The state is not what was written: nothing of it is served any more. */
  damaged = false;
  /** A read of the state has failed: nothing is served until that succeeds. It still votes and applies, which reads nothing (failed-reads.ts). */
  isUnreadable = false;
  /** Until this monotonic time a promise that Raft has forgotten may hold; see `Raft.votesWithheld`. */
  votesWithheldUntil_ms = 0;
  /** Where the log ended that was found when the node started. */
  earlierLog = { index: 0, term: 0 };
  /** Below this applied index the state is a mixture, see `TabletMeta`. */
  consistentIndex = 0;
  /** True while the host's dirty list holds this tablet. */
  dirty = false;
  /** It gets no ticks; and for how many it has been quiet, with which last entry (ticker.ts). */
  isAsleep = true;
  quietTicks = 0;
  quietIndex = 0;
  /** False while the disks of too many replicas are full: writes are refused. Set by `setHasRoom`. */
  hasRoom = true;
  /** True while this node's disk is full, whatever room the majority has. Set by the host, and never for the metadata. */
  isNodeFull = false;
  /** Whether the log's reserve still takes an entry of so many bytes. Set by the host. */
  reserveTakes: (bytes: number, isRemoval: boolean) => boolean = () => false;
  /** Takes room in the node's log for an entry of so many bytes; false when there is none now. Set by the host. */
  admit: (bytes: number) => boolean = () => true;
  /** False while all tablets of this node together hold too much for the store: writes are refused. */
  hasMemory = true;
  /** The largest entry that this node's disk has room for. */
  entryBytesMax = Number.POSITIVE_INFINITY;
  /** So long answers to writes are held back, because the store is slower than those who write. */
  writeDelay_ms = 0;
  /** The commit index that waits to be told to followers, 0 while none does (commit-news.ts). */
  untoldCommit = 0;
  /** The commit index in the last append of a leader. */
  leaderCommit = Number.POSITIVE_INFINITY;
  /** While a backup marks its moment, what is evaluated is not proposed. */
  isHeld = false;
  /** A backup has yet to read the log after this index. */
  keepLogAfter = Number.POSITIVE_INFINITY;

  readonly #host: TabletHostLink;
  readonly #limits: TabletLimits;
  readonly #log: Logger;
  readonly #transaction: LeaderTransaction;
  readonly #appliedTransaction: AppliedTransaction;
  readonly #handover = new Handover();
  #openOperations: TabletOperation[] = [];
  #openPrompt: TabletOperation[] = [];
  #inFlight: Proposal[] = [];
  #inFlightHead = 0;
  #inFlightBytes = 0;
  /**
   * Proposals of leaderships that are over, whose entries may still commit; by log index. Of several at one index only what
   * commits there tells which had an effect: a log that this replica has lost may be the one that wins.
   */
  readonly #orphans = new Map<number, Proposal[]>();
  readonly #quorumReads = new QuorumReads({
    confirmed: (dependsOn, operation) => this.#completeAfterCommit(dependsOn, operation),
    failed: (operation) => this.#host.completeLater(operation, Outcome.notLeader),
  });
  /** Sequence of the newest batch when `expire` ran last. */
  #sequenceAtTick = 0;
  /** Sequence of the last batch for which the log had no room. */
  #sequenceNotAdmitted = 0;
  /** The last batch that was opened while there was room, and the last entry that may have come of such a batch. */
  #lastWriteSequence = 0;
  #lastWriteIndex = 0;
  /** The batch of requests during which the lease was last found to hold, and the time by which expiry was judged then. */
  #leasedIn = Number.NaN;
  #leasedAt_ms = 0;
  #termStartIndex = 0;
  #leading = false;
  #serving = false;
  /** The tablet is about to be split or merged, or has been. */
  #isFrozen = false;
  /** A proposal was refused after evaluation: evaluate nothing until what is in flight has drained. */
  #poisoned = false;
  /** Who is to lead, while the handover waits for what was evaluated before it; otherwise 0. */
  #heir: ReplicaId = 0;
  /** Completed behind the dropped operations: they hear of it before their clients' next ones are evaluated. */
  readonly #healing: TabletOperation = { execute: () => undefined, complete: () => this.#healIfDrained() };

  constructor(options: {
    id: number;
    replica: ReplicaId;
    raft: Raft;
    overlay: Overlay;
    ranges: (content: KeyFinder) => readonly KeyRange[] | null;
    appliedTerm: number;
    confState: ConfState;
    host: TabletHostLink;
    limits: TabletLimits;
    logger: Logger;
  }) {
    this.id = options.id;
    this.replica = options.replica;
    this.raft = options.raft;
    this.overlay = options.overlay;
    this.ranges = options.ranges;
    this.appliedTerm = options.appliedTerm;
    this.confState = options.confState;
    this.#host = options.host;
    this.#limits = options.limits;
    this.#log = options.logger;
    this.#transaction = new LeaderTransaction(options.overlay, options.host.clock, options.host.work);
    // Raft may have stepped down in this turn, which `serving` shows only at its end.
    this.#transaction.deferHandover = () => (this.raft.isLeader ? this.#handover.defer() : undefined);
    this.#appliedTransaction = new AppliedTransaction(options.overlay, options.host.work);
  }

  /** Whether operations submitted now are evaluated here. */
  get serving(): boolean {
    return this.#serving && !this.#poisoned && !this.#isFrozen && this.#isSound && this.transferee === 0;
  }

  get #isSound(): boolean {
    return !this.damaged && !this.isUnreadable;
  }

  /** To whom the tablet is being handed over; 0 for nobody. */
  get transferee(): ReplicaId {
    return this.#heir || this.raft.transferee;
  }

  /** It leads and has applied all that was committed before its term, whether or not it serves. */
  get isLeading(): boolean {
    return this.#serving && this.raft.isLeader;
  }

  /** A frozen leader evaluates nothing. What it has evaluated is still proposed and answered. */
  setFrozen(isFrozen: boolean): void {
    if (isFrozen === this.#isFrozen) return;
    this.#isFrozen = isFrozen;
    this.#host.leadershipChanged(this);
  }

  setHasRoom(hasRoom: boolean): void {
    if (this.hasRoom && !hasRoom) {
      this.#lastWriteSequence = this.#transaction.batchSequence;
      this.#lastWriteIndex = this.raft.lastIndex;
    }
    this.hasRoom = hasRoom;
  }

  /** On a leader without room: the entries after this one only remove. A change of members may overtake writes that are still open. */
  get lastWriteIndex(): number {
    const isOpen = this.hasOpenBatch && this.#transaction.batchSequence === this.#lastWriteSequence;
    return isOpen ? this.raft.lastIndex + 1 : this.#lastWriteIndex;
  }

  /** From now on a write to a key of another slot is a defect: it would reach into another tablet's part of the store. */
  limitWrites(slotFirst: number, slotLast: number): void {
    this.#transaction.slotFirst = slotFirst;
    this.#transaction.slotLast = slotLast;
  }

  /** Calls `act` once nobody defers a handover any more; never, if the leadership ends first. */
  whenNotDeferred(act: () => void): void {
    this.#handover.request(() => {
      act();
      return true;
    });
  }

  /**
   * Whether everything is applied that an earlier life of this replica can have applied. After a restart the state may have gone
   * back, as far as the store lags behind; what was committed then is in the log that was found, or below the first entry of
   * a later term (leader completeness, thesis 3.6.3). What a node has read of an unreadable replica may be older than what is applied.
   */
  get isCurrent(): boolean {
    if (this.isUnreadable) return false;
    return this.raft.appliedIndex >= this.earlierLog.index || this.appliedTerm > this.earlierLog.term;
  }

  /** It leads, or has applied nearly all that its leader has committed. */
  get hasCaughtUp(): boolean {
    return this.raft.isLeader || (!this.installing && this.raft.appliedIndex + CAUGHT_UP_ENTRIES >= this.leaderCommit);
  }

  /** Operations whose fate is open, for metrics and draining. */
  get openOperationCount(): number {
    let count = this.#openOperations.length + this.#openPrompt.length + this.#quorumReads.unaskedCount;
    for (let i = this.#inFlightHead; i < this.#inFlight.length; i++) {
      const { operations, prompt } = this.#proposal(i);
      count += operations.length + prompt.length;
    }
    return count;
  }

  /** Nothing waits here that could time out. */
  get isIdle(): boolean {
    return this.#inFlight.length + this.#orphans.size === 0 && !this.#needsLeadership() && this.#heir === 0;
  }

  get inFlightBytes(): number {
    return this.#inFlightBytes;
  }

  /**
   * Evaluates one operation. `complete` may be called before this returns (a read under the lease). `isPaced`: a write is answered later
   * while the store is slow. Not for work that is bounded in itself and goes on when it is answered: removing what has expired at the
   * pace of clients would leave ever more of it.
   */
  submit(operation: TabletOperation, isPaced = true, isReadOnly = false): void {
    if (!this.serving) {
      operation.complete(Outcome.notLeader);
      return;
    }
    const transaction = this.#transaction;
    const usesReserve = !this.hasRoom && operation.usesReserve === true;
    transaction.isOnReserve = usesReserve;
    transaction.isStoreBehind = this.writeDelay_ms > 0 || isLarge(this.overlay, this.#limits);
    transaction.roomBytes = this.entryBytesMax;
    transaction.isReadOnly = isReadOnly;
    transaction.begin(isReadOnly ? Outcome.readOnly : this.#refusal(usesReserve));
    const { work } = this.#host;
    work.begin(this.raft);
    try {
      operation.execute(transaction);
      // An entry that outgrows the log's reserve would stall the log, and with it every later removal.
      const needsReserve = (usesReserve || this.isNodeFull) && transaction.wrote;
      if (needsReserve && !this.reserveTakes(this.#openBytes, operation.usesReserve === true)) {
        throw new RefusedError('the log has no room for the entry', Outcome.full);
      }
    } catch (error) {
      work.end();
      if (error === COLD_READ) transaction.disk.suspend();
      transaction.end();
      if (error === COLD_READ) return;
      if (error instanceof RefusedError) {
        if (transaction.wrote) this.#dropOpenBatch();
        operation.complete(error.outcome);
        return;
      }
      this.#foundDamage(error);
      // It may have been cut short in a write, or in a change of what its door derives from the state.
      if (!this.damaged) this.#dropOpenBatch();
      operation.complete(Outcome.notLeader);
      return;
    }
    work.end();
    transaction.end();
    if (transaction.wrote) {
      (isPaced ? this.#openOperations : this.#openPrompt).push(operation);
      this.#host.markDirty(this);
      if (transaction.batch !== null && transaction.batch.bytes >= this.#limits.batchBytesMax) this.seal();
      return;
    }
    const dependsOn = this.overlay.dependsOn;
    if (dependsOn !== 0) {
      this.#completeWithBatch(dependsOn, operation);
    } else if (this.#ranUnderLease()) {
      operation.complete(Outcome.done);
    } else {
      this.#awaitQuorum(0, operation);
    }
  }

  /** Evaluates a read on a serving leader. True when its result may be given out at once; otherwise it is to be submitted. */
  readNow(read: TabletRead, isReadOnly = false): boolean {
    const transaction = this.#transaction;
    const { work } = this.#host;
    transaction.isOnReserve = false;
    transaction.isReadOnly = isReadOnly;
    transaction.beginRead();
    work.begin(this.raft);
    try {
      if (!this.#ranUnderLease()) return false;
      read.execute(transaction);
    } catch (error) {
      transaction.disk.blocks();
      if (!(error instanceof RefusedError)) this.#foundDamage(error);
      return false;
    } finally {
      work.end();
      transaction.end();
    }
    return this.overlay.dependsOn === 0;
  }

  /** Of the operation that began last. */
  #ranUnderLease(): boolean {
    const { work, requests } = this.#host;
    const { now_ms } = this.#transaction;
    if (work.hadLease || (this.#leasedIn === requests.id && this.#leasedAt_ms === now_ms)) return true;
    if (!this.raft.hasLease()) return false;
    this.#leasedIn = requests.id;
    this.#leasedAt_ms = now_ms;
    return true;
  }

  get #openBytes(): number {
    return this.#transaction.batch?.bytes ?? 0;
  }

  /** What a write that comes now is refused with; `done` when it is not. */
  #refusal(usesReserve: boolean): Outcome {
    if (!this.hasRoom && !usesReserve) return Outcome.full;
    // Waiting for memory would be in vain: the store takes nothing until something is removed.
    if (usesReserve) return this.reserveTakes(this.#openBytes + 1, true) ? Outcome.done : Outcome.full;
    const inFlightBytes = this.#inFlightBytes + this.#openBytes;
    const isOver =
      inFlightBytes > this.#limits.inFlightBytesMax || this.overlay.heldBytes > this.#limits.overlayBytesMax;
    return isOver || !this.hasMemory || this.waitsForLog ? Outcome.overloaded : Outcome.done;
  }

  /** Serves a read from what is applied here, however old; false when this replica's state is not fit to be read. */
  readApplied(operation: TabletOperation): boolean {
    // One that waits for its first snapshot, or is being wiped, would deny keys that have always been there.
    if (this.raft.appliedIndex === 0 || this.overlay.isClosed) return false;
    let isDone = false;
    const isRead = this.readLocal((transaction) => {
      operation.execute(transaction);
      isDone = true;
    });
    if (isDone) operation.complete(Outcome.done);
    return isRead;
  }

  /** Runs `read` on what is applied here; false when this replica's state is not fit to be read. */
  readLocal(read: (transaction: Transaction) => void): boolean {
    if (this.installing || !this.#isSound || this.raft.appliedIndex < this.consistentIndex) return false;
    this.#appliedTransaction.now_ms = Math.floor(this.#host.clock.wall_ms());
    const { disk } = this.#appliedTransaction;
    const { coldReads } = this.overlay;
    // This may be the middle of an operation on another tablet.
    const outer = coldReads?.interruptWith(null) ?? null;
    try {
      read(this.#appliedTransaction);
    } catch (error) {
      if (error === COLD_READ) disk.suspend();
      else {
        disk.blocks();
        this.#foundDamage(error);
        return false;
      }
    } finally {
      disk.blocks();
      coldReads?.interruptWith(outer);
    }
    return true;
  }

  proposeConfChange(change: ConfChange): boolean {
    const index = this.raft.proposeConfChange(change);
    this.#host.markDirty(this);
    return index > 0;
  }

  renewAbove(term: number): void {
    this.raft.renewAbove(term);
    this.#host.markDirty(this);
  }

  /** False when it cannot be handed to that replica now. */
  transferLeadership(to: ReplicaId): boolean {
    return this.serving ? this.#handover.request(() => this.#beginTransfer(to)) : this.#beginTransfer(to);
  }

  #beginTransfer(to: ReplicaId): boolean {
    this.#heir = 0;
    this.seal();
    this.#host.markDirty(this);
    const mustWait = this.#needsLeadership() && to !== this.replica && this.confState.voters.includes(to);
    if (!mustWait) return this.raft.transferLeader(to);
    this.#heir = to;
    return true;
  }

  /**
   * Something was evaluated that a successor cannot finish: a batch that is not proposed yet, or a read that is not confirmed. It would
   * be given back, maybe after its client's next commands have run elsewhere.
   */
  #needsLeadership(): boolean {
    return this.hasOpenBatch || !this.#quorumReads.isEmpty;
  }

  /** Proposes what has been evaluated. Called by the host at the end of a turn in which the disk is free. */
  seal(): void {
    if (!this.isHeld) this.#proposeOpenBatch();
    this.#transferIfDue();
  }

  #transferIfDue(): void {
    if (this.#heir !== 0 && !this.#needsLeadership()) this.#beginTransfer(this.#heir);
  }

  #proposeOpenBatch(): void {
    const batch = this.#transaction.batch;
    if (batch === null || this.#waitsForRoom(batch)) return;
    if (!this.admit(batch.bytes)) {
      this.#sequenceNotAdmitted = this.#transaction.batchSequence;
      return;
    }
    const operations = this.#openOperations;
    const prompt = this.#openPrompt;
    this.#openOperations = [];
    this.#openPrompt = [];
    this.#transaction.batch = null;
    const data = batch.seal();
    const index = this.raft.propose(data);
    if (index > 0) {
      this.#inFlight.push({
        batch,
        operations,
        prompt,
        sequence: this.#transaction.batchSequence,
        bytes: data.length,
        proposedAt_ms: this.#host.clock.monotonic_ms(),
        index,
        term: this.raft.term,
      });
      this.#inFlightBytes += data.length;
      if (this.#transaction.batchSequence === this.#lastWriteSequence) this.#lastWriteIndex = index;
    } else {
      this.#log.warn({ tablet: this.id, reason: index }, 'a batch was refused after it was evaluated');
      this.#dropped([...operations, ...prompt]);
    }
  }

  /**
   * A large batch follows when what is in flight leaves room for it, or is gone. Raft would refuse it, and whoever tries again would find
   * other writes in flight each time. Meanwhile there is no room for more.
   */
  #waitsForRoom(batch: PendingBatch): boolean {
    return this.#inFlightBytes > 0 && this.#inFlightBytes + batch.bytes > this.#limits.inFlightBytesMax;
  }

  /** There is no rollback of one operation: what was evaluated with it goes too, and is tried again by whoever sent it. */
  #dropOpenBatch(): void {
    const operations = [...this.#openOperations, ...this.#openPrompt];
    this.#openOperations = [];
    this.#openPrompt = [];
    this.#transaction.batch = null;
    this.#dropped(operations);
  }

  /** What the dropped batch wrote is still seen, so nothing more is evaluated until the overlay is clean again. */
  #dropped(operations: readonly TabletOperation[]): void {
    for (const operation of operations) this.#host.completeLater(operation, Outcome.notLeader);
    this.#poisoned = true;
    this.#transaction.endLineage();
    this.#host.completeLater(this.#healing, Outcome.done);
  }

  /** Whether this turn, or an earlier one, has evaluated writes that are not proposed yet. */
  get hasOpenBatch(): boolean {
    return this.#transaction.batch !== null;
  }

  /** The open batch has found no room in the node's log, and takes no more writes. */
  get waitsForLog(): boolean {
    return this.#sequenceNotAdmitted === this.#transaction.batchSequence && this.hasOpenBatch;
  }

  /** Asks a quorum about the reads of this turn that ran without a lease. */
  confirmReads(): void {
    if (this.#quorumReads.unaskedCount > 0) this.#quorumReads.ask(this.raft, this.#host.clock.monotonic_ms());
  }

  /** Deals with the parts of a Ready that concern the state machine. The host has taken care of storage and messages. */
  take(ready: Ready): void {
    if (ready.softState !== null) this.#roleChanged();
    // While a snapshot's content replaces the state, there is none that an entry could change: what is committed is in the
    // snapshot or will be sent again after it.
    if (!this.installing) this.#applyAll(ready.committedEntries);
    for (const state of ready.readStates) this.#quorumReads.confirm(state.context);
    if (this.#heir !== 0 && ready.readStates.length > 0) this.#host.markDirty(this);
    if (this.#leading && !this.#serving && this.raft.appliedIndex >= this.#termStartIndex) {
      assert(!this.installing && this.raft.appliedIndex >= this.consistentIndex, 'a leader serves a whole state');
      assert(this.appliedTerm === this.raft.term, 'a leader serves when it has applied an entry of its own term');
      this.#serving = true;
      this.#host.leadershipChanged(this);
    }
  }

  #applyAll(entries: readonly Entry[]): void {
    const last = entries[entries.length - 1];
    if (last === undefined) return;
    for (const entry of entries) this.#apply(entry);
    this.raft.appliedTo(last.index);
    this.#host.applied(this);
  }

  /** After a snapshot: the log begins anew, what was in flight will never be heard of. */
  restored(index: number, term: number, confState: ConfState): void {
    assert(this.installing && !this.#leading, 'a state is replaced while nothing is served from it');
    assert(term >= this.appliedTerm, 'a snapshot is no older than the state that it replaces');
    this.appliedTerm = term;
    this.confState = confState;
    for (const [orphanIndex, orphans] of this.#orphans) {
      if (orphanIndex > index) continue;
      this.#orphans.delete(orphanIndex);
      for (const orphan of orphans) this.#finish(orphan, Outcome.unknown);
    }
  }

  /** Until `until_ms` this replica neither votes nor campaigns. */
  withholdVotes(until_ms: number, now_ms: number): void {
    this.votesWithheldUntil_ms = until_ms;
    this.raft.votesWithheld = now_ms < until_ms;
  }

  /** Gives up waiting for what is too old. Called at every tick. */
  expire(now_ms: number): void {
    this.#sealIfOverdue();
    this.#transferIfDue();
    const oldest_ms = now_ms - this.#limits.requestTimeout_ms;
    for (let i = this.#inFlightHead; i < this.#inFlight.length; i++) {
      const proposal = this.#proposal(i);
      if (proposal.proposedAt_ms > oldest_ms) break;
      this.#finish(proposal, Outcome.unknown);
      const open = this.#transaction.batch;
      if (open !== null && this.#waitsForRoom(open)) this.#dropOpenBatch();
    }
    for (const [index, orphans] of this.#orphans) {
      // The oldest comes first.
      while (orphans[0] !== undefined && orphans[0].proposedAt_ms <= oldest_ms) {
        this.#finish(orphans.shift() as Proposal, Outcome.unknown);
      }
      if (orphans.length === 0) this.#orphans.delete(index);
    }
    this.#quorumReads.expire(now_ms);
  }

  /** A batch waits for the disk to be free, but not for one that is full or hangs: only what is proposed can commit or expire. */
  #sealIfOverdue(): void {
    const sequence = this.#transaction.batchSequence;
    if (this.hasOpenBatch && sequence === this.#sequenceAtTick) {
      this.seal();
      if (this.waitsForLog) this.#dropOpenBatch();
      this.#host.markDirty(this);
    }
    this.#sequenceAtTick = sequence;
  }

  /**
   * Stops serving for good. What was evaluated and not proposed is dropped, the half transaction that met the damage included;
   * what is in the log may still be committed by whoever leads next.
   */
  becomeDamaged(): void {
    this.damaged = true;
    this.#stepDown();
  }

  /** The replica leaves this node, or the node stops: nobody will hear of what is open. */
  abandon(): void {
    this.#stepDown();
    for (const orphans of this.#orphans.values()) {
      for (const orphan of orphans) this.#finish(orphan, Outcome.unknown);
    }
    this.#orphans.clear();
  }

  #apply(entry: Entry): void {
    const index = entry.index;
    assert(index === this.overlay.appliedIndex + 1, 'entries are applied without a gap');
    assert(entry.term >= this.appliedTerm, 'the terms of applied entries ascend');
    if (entry.type === EntryType.confChange) {
      this.confState = this.raft.applyConfChange(decodeConfChange(entry.data));
      this.overlay.applyNothing(index);
    } else if (entry.data.length === 0) {
      this.overlay.applyNothing(index);
    } else {
      const proposal = this.#inFlightHead < this.#inFlight.length ? this.#proposal(this.#inFlightHead) : null;
      if (proposal !== null && proposal.index === index) {
        assert(proposal.term === entry.term, 'a leader committed an entry that it did not propose at that index');
        this.#popInFlight();
        if (this.hasOpenBatch) this.#host.markDirty(this);
        this.overlay.commit(proposal.batch, index);
        if (this.writeDelay_ms > 0 && proposal.operations.length > 0) {
          this.#host.completeAfter(this.writeDelay_ms, proposal.operations.splice(0));
        }
        this.#finish(proposal, Outcome.done);
        if (this.#poisoned) this.#host.completeLater(this.#healing, Outcome.done);
      } else {
        this.overlay.applyEncoded(entry.data, index);
      }
    }
    if (this.#orphans.size > 0) {
      const orphans = this.#orphans.get(index);
      if (orphans !== undefined) {
        this.#orphans.delete(index);
        // Where another entry took its place in the log it can never commit (log matching, thesis 3.5).
        for (const orphan of orphans) {
          this.#finish(orphan, orphan.term === entry.term ? Outcome.done : Outcome.notLeader);
        }
      }
    }
    this.appliedTerm = entry.term;
  }

  #roleChanged(): void {
    const leading = this.raft.role === Role.leader;
    if (leading && (!this.#leading || this.#transaction.term !== this.raft.term)) {
      if (this.#leading) this.#stepDown();
      assert(this.#inFlight.length === 0 && !this.hasOpenBatch, 'a term begins with nothing evaluated');
      this.#leading = true;
      this.#termStartIndex = this.raft.lastIndex;
      this.#lastWriteIndex = this.#termStartIndex - 1;
      this.#transaction.beginTerm(this.raft.term);
    } else if (!leading && this.#leading) {
      this.#stepDown();
    }
    this.#host.leadershipChanged(this);
  }

  #stepDown(): void {
    this.#transaction.endLineage();
    this.#handover.cancel();
    this.#heir = 0;
    this.#leading = false;
    this.#serving = false;
    this.#poisoned = false;
    const batch = this.#transaction.batch;
    if (batch !== null) {
      this.#transaction.batch = null;
      for (const operation of this.#openOperations) this.#host.completeLater(operation, Outcome.notLeader);
      for (const operation of this.#openPrompt) this.#host.completeLater(operation, Outcome.notLeader);
      this.#openOperations = [];
      this.#openPrompt = [];
    }
    for (let i = this.#inFlightHead; i < this.#inFlight.length; i++) {
      const proposal = this.#proposal(i);
      const older = this.#orphans.get(proposal.index);
      if (older === undefined) this.#orphans.set(proposal.index, [proposal]);
      else older.push(proposal);
    }
    this.#inFlight = [];
    this.#inFlightHead = 0;
    this.#inFlightBytes = 0;
    this.overlay.discardPending();
    this.#quorumReads.failAll();
  }

  /** Rethrows what is neither damage nor a failed read. */
  #foundDamage(error: unknown): void {
    if (!isStateFault(error)) throw error;
    this.#host.damaged(this, error);
  }

  /** A read that saw a write in flight is true only once that write has committed. */
  #completeWithBatch(sequence: number, operation: TabletOperation): void {
    if (sequence === this.#transaction.batchSequence && this.#transaction.batch !== null) {
      this.#openPrompt.push(operation);
      return;
    }
    // Votes for the batch may already be under way while their givers elect someone else: its commit alone does not prove
    // that this replica led when the read ran. A lease does; so does a batch that is proposed after the read (above).
    if (this.#ranUnderLease()) this.#completeAfterCommit(sequence, operation);
    else this.#awaitQuorum(sequence, operation);
  }

  /** The state that was read is the newest if this replica still led afterwards. */
  #awaitQuorum(dependsOn: number, operation: TabletOperation): void {
    this.#quorumReads.add(dependsOn, operation);
    this.#host.markDirty(this);
  }

  /** Within one leadership, a proposed batch that is no longer in flight has committed. */
  #completeAfterCommit(sequence: number, operation: TabletOperation): void {
    const head = this.#inFlight[this.#inFlightHead];
    if (head === undefined || sequence < head.sequence) {
      this.#host.completeLater(operation, Outcome.done);
      return;
    }
    const proposal = this.#proposal(this.#inFlightHead + sequence - head.sequence);
    assert(proposal.sequence === sequence, 'batches in flight are numbered without gaps');
    proposal.prompt.push(operation);
  }

  #healIfDrained(): void {
    if (!this.#poisoned || this.#inFlightHead < this.#inFlight.length || this.#transaction.batch !== null) return;
    this.overlay.discardPending();
    this.#poisoned = false;
    this.#host.leadershipChanged(this);
  }

  #finish(proposal: Proposal, outcome: Outcome): void {
    for (const operation of proposal.operations) this.#host.completeLater(operation, outcome);
    for (const operation of proposal.prompt) this.#host.completeLater(operation, outcome);
    proposal.operations.length = 0;
    proposal.prompt.length = 0;
  }

  #proposal(position: number): Proposal {
    const proposal = this.#inFlight[position];
    assert(proposal !== undefined, 'a proposal in flight is missing');
    return proposal;
  }

  #popInFlight(): void {
    this.#inFlightBytes -= this.#proposal(this.#inFlightHead).bytes;
    this.#inFlightHead += 1;
    if (this.#inFlightHead === this.#inFlight.length) {
      assert(this.#inFlightBytes === 0, 'no bytes are in flight without a proposal');
      this.#inFlight.length = 0;
      this.#inFlightHead = 0;
    } else if (this.#inFlightHead >= 1024) {
      this.#inFlight.splice(0, this.#inFlightHead);
      this.#inFlightHead = 0;
    }
  }
}
