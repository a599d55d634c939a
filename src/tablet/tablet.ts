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
 * Its parts own their state: replica-state.ts, leadership.ts, open-batch.ts and proposals.ts. Called by TabletHost only, on one thread.
 */

import { assert } from '../base/assert.ts';
import type { Clock } from '../base/clock.ts';
import type { Logger } from '../base/log.ts';
import type { Raft } from '../raft/raft.ts';
import type { Ready } from '../raft/ready.ts';
import {
  type ConfChange,
  type ConfState,
  type Entry,
  EntryType,
  type ReplicaId,
  Role,
  type SnapshotMeta,
} from '../raft/types.ts';
import { isStateFault, type StateFault } from '../storage/errors.ts';
import type { KeyFinder, KeyRange } from '../storage/ordered-store.ts';
import type { Overlay, PendingBatch } from '../storage/overlay/overlay.ts';
import { RECEIPTS_AT, receiptsEnd } from '../storage/write-batch.ts';
import { isLarge } from './flush/write-pace.ts';
import { Handover } from './handover.ts';
import { Leadership } from './leadership.ts';
import { historyOf } from './log/key-history.ts';
import type { LongWork } from './long-work.ts';
import { OpenBatch } from './open-batch.ts';
import {
  COLD_READ,
  Outcome,
  RefusedError,
  type TabletOperation,
  type TabletRead,
  type Transaction,
} from './operation.ts';
import { type Completions, Proposals } from './proposals.ts';
import { QuorumReads } from './quorum-reads.ts';
import type { ReceiptMemory } from './receipts/receipt-memory.ts';
import { ReplicaState } from './replica-state.ts';
import type { RequestBatch } from './request-batch.ts';
import { BackupHold, RoomLimit, Schedule, Throttle } from './tablet-notes.ts';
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
export interface TabletHostLink extends Completions {
  readonly clock: Clock;
  readonly work: LongWork;
  readonly requests: RequestBatch;
  /** The tablet has output to be taken at the end of this turn. */
  markDirty(tablet: Tablet): void;
  /** Takes room in the node's log for an entry of so many bytes; false when there is none now. */
  admit(tablet: Tablet, bytes: number, onlyRemoves: boolean): boolean;
  /** The leader that this replica knows, or whether it serves itself, has changed. */
  leadershipChanged(tablet: Tablet): void;
  /** Entries were applied. */
  applied(tablet: Tablet): void;
  /** Reading the state has failed, or found that it is not what was written: the replica is to serve nothing. */
  damaged(tablet: Tablet, error: StateFault): void;
}

export class Tablet extends ReplicaState {
  readonly id: number;
  readonly replica: ReplicaId;
  readonly overlay: Overlay;
  /** The key ranges of this tablet that may hold something of `content`: spaces come and go. Null: not known yet. */
  readonly ranges: (content: KeyFinder) => readonly KeyRange[] | null;
  readonly schedule = new Schedule();
  readonly throttle = new Throttle();
  readonly backup = new BackupHold();
  readonly room = new RoomLimit();

  readonly #host: TabletHostLink;
  readonly #limits: TabletLimits;
  readonly #log: Logger;
  readonly #receipts: ReceiptMemory;
  readonly #transaction: LeaderTransaction;
  readonly #appliedTransaction: AppliedTransaction;
  readonly #handover = new Handover();
  readonly #leadership: Leadership;
  readonly #open: OpenBatch;
  readonly #proposals: Proposals;
  readonly #quorumReads = new QuorumReads({
    confirmed: (dependsOn, operation) => this.#proposals.completeAfterCommit(dependsOn, operation),
    failed: (operation) => this.#host.completeLater(operation, Outcome.notLeader),
  });
  #lastWriteIndex = 0;
  /** Until this monotonic time a promise that Raft has forgotten may hold; see `Raft.votesWithheld`. */
  #votesWithheldUntil_ms = 0;
  /** The tablet is about to be split or merged, or has been. */
  #isFrozen = false;
  /** Completed behind the dropped operations: they hear of it before their clients' next ones are evaluated. */
  readonly #healing: TabletOperation = { execute: () => undefined, complete: () => this.#healIfDrained() };

  constructor(options: {
    id: number;
    replica: ReplicaId;
    raft: Raft;
    overlay: Overlay;
    receipts: ReceiptMemory;
    ranges: (content: KeyFinder) => readonly KeyRange[] | null;
    appliedTerm: number;
    confState: ConfState;
    host: TabletHostLink;
    limits: TabletLimits;
    logger: Logger;
  }) {
    super(options.raft, options.appliedTerm, options.confState);
    this.id = options.id;
    this.replica = options.replica;
    this.overlay = options.overlay;
    this.ranges = options.ranges;
    this.#host = options.host;
    this.#limits = options.limits;
    this.#log = options.logger;
    this.#receipts = options.receipts;
    this.#transaction = new LeaderTransaction(options.overlay, options.host.clock, options.host.work);
    this.#transaction.receiptMemory = options.receipts;
    this.#transaction.history = historyOf(options.raft, options.overlay, options.host.work);
    // Raft may have stepped down in this turn, which `serving` shows only at its end.
    this.#transaction.deferHandover = () => (this.raft.isLeader ? this.#handover.defer() : undefined);
    this.#appliedTransaction = new AppliedTransaction(options.overlay, options.host.work);
    this.#leadership = new Leadership(options.raft);
    this.#open = new OpenBatch(this.#transaction, options.host);
    this.#proposals = new Proposals(options.host);
  }

  /** Whether operations submitted now are evaluated here. */
  get serving(): boolean {
    return this.#isInCharge && !this.#open.waitsForLog;
  }

  get #isInCharge(): boolean {
    const { isEstablished, isPoisoned } = this.#leadership;
    return isEstablished && !isPoisoned && !this.#isFrozen && this.isSound && this.transferee === 0;
  }

  /** To whom the tablet is being handed over; 0 for nobody. */
  get transferee(): ReplicaId {
    return this.#leadership.heir || this.raft.transferee;
  }

  /** It leads and has applied all that was committed before its term, whether or not it serves. */
  get isLeading(): boolean {
    return this.#leadership.isEstablished && this.raft.isLeader;
  }

  /** A frozen leader evaluates nothing. What it has evaluated is still proposed and answered. */
  setFrozen(isFrozen: boolean): void {
    if (isFrozen === this.#isFrozen) return;
    this.#isFrozen = isFrozen;
    this.#host.leadershipChanged(this);
  }

  /** On a leader: the entries after this one may use the log's reserve. Those of earlier leaders count as writes. */
  get lastWriteIndex(): number {
    return this.#lastWriteIndex;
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

  /** Operations whose fate is open, for metrics and draining. */
  get openOperationCount(): number {
    return this.#open.operationCount + this.#proposals.operationCount + this.#quorumReads.unaskedCount;
  }

  /** Nothing waits here that could time out. */
  get isIdle(): boolean {
    return this.#proposals.isEmpty && !this.#needsLeadership() && this.#leadership.heir === 0;
  }

  get inFlightBytes(): number {
    return this.#proposals.inFlightBytes;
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
    const usesReserve = !this.room.takesWrites && operation.usesReserve === true;
    transaction.isOnReserve = usesReserve;
    transaction.isStoreBehind = this.throttle.delay_ms > 0 || isLarge(this.overlay, this.#limits);
    // Writes that fit one by one wait for room together, whereas a batch of removals gets none but the reserve.
    transaction.roomBytes = this.room.entryBytesMax + (usesReserve ? 0 : this.#openBytes);
    transaction.isReadOnly = isReadOnly;
    transaction.begin(isReadOnly ? Outcome.readOnly : this.#refusal(usesReserve));
    const { work } = this.#host;
    work.begin(this.raft);
    try {
      operation.execute(transaction);
      if (transaction.wrote && this.#openBytes > transaction.roomBytes) {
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
      this.#open.add(operation, isPaced);
      if (!usesReserve) this.#open.noteWrite();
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
    const { work, requests } = this.#host;
    transaction.isOnReserve = false;
    transaction.isReadOnly = isReadOnly;
    transaction.beginRead(requests);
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
    return work.hadLease || this.#leadership.hasLease(requests.id, this.#transaction.now_ms);
  }

  get #openBytes(): number {
    return this.#transaction.batch?.bytes ?? 0;
  }

  /** What a write that comes now is refused with; `done` when it is not. */
  #refusal(usesReserve: boolean): Outcome {
    // Waiting for memory would be in vain: the store takes nothing until something is removed.
    if (usesReserve) return this.#openBytes < this.room.entryBytesMax ? Outcome.done : Outcome.full;
    if (!this.room.takesWrites) return Outcome.full;
    const inFlightBytes = this.inFlightBytes + this.#openBytes;
    const isOver =
      inFlightBytes > this.#limits.inFlightBytesMax || this.overlay.heldBytes > this.#limits.overlayBytesMax;
    return isOver || !this.throttle.hasMemory ? Outcome.overloaded : Outcome.done;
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
    if (!this.isWhole || !this.isSound) return false;
    this.#appliedTransaction.now_ms = Math.floor(this.#host.clock.wall_ms());
    const { disk } = this.#appliedTransaction;
    const { coldReads } = this.overlay;
    // This may be the middle of an operation on another tablet.
    const outer = coldReads.interruptWith(null);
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
      coldReads.interruptWith(outer);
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
    return this.#isInCharge ? this.#handover.request(() => this.#beginTransfer(to)) : this.#beginTransfer(to);
  }

  #beginTransfer(to: ReplicaId): boolean {
    this.#proposeOpenBatch();
    this.#host.markDirty(this);
    const mustWait = this.#needsLeadership() && to !== this.replica && this.confState.voters.includes(to);
    return this.#leadership.handTo(to, mustWait);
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
    this.#proposeOpenBatch();
    this.#transferIfDue();
  }

  #transferIfDue(): void {
    const { heir } = this.#leadership;
    if (heir !== 0 && !this.#needsLeadership()) this.#beginTransfer(heir);
  }

  #proposeOpenBatch(): void {
    const batch = this.#transaction.batch;
    if (batch === null || this.backup.isHeld || this.#waitsForRoom(batch)) return;
    const { onlyRemoves, waitsForLog } = this.#open;
    if (!this.#host.admit(this, batch.bytes, onlyRemoves)) {
      this.#open.foundNoRoomInLog();
      return;
    }
    const data = batch.seal(this.#transaction.receipts?.finish());
    const index = this.raft.propose(data);
    if (index > 0) {
      this.#proposals.add(this.#open.toProposal(index, this.raft.term, data.length, this.#host.clock.monotonic_ms()));
      if (!onlyRemoves) this.#lastWriteIndex = index;
      if (waitsForLog) this.#host.leadershipChanged(this);
    } else {
      this.#log.warn({ tablet: this.id, reason: index }, 'a batch was refused after it was evaluated');
      this.#dropOpenBatch();
    }
  }

  /**
   * A large batch follows when what is in flight leaves room for it, or is gone. Raft would refuse it, and whoever tries again would find
   * other writes in flight each time. Meanwhile there is no room for more.
   */
  #waitsForRoom(batch: PendingBatch): boolean {
    return this.inFlightBytes > 0 && this.inFlightBytes + batch.bytes > this.#limits.inFlightBytesMax;
  }

  /**
   * There is no rollback of one operation: what was evaluated with it goes too, and is tried again by whoever sent it. What the dropped
   * batch wrote is still seen, so nothing more is evaluated until the overlay is clean again.
   */
  #dropOpenBatch(): void {
    this.#open.drop();
    this.#leadership.poison();
    this.#transaction.endLineage();
    this.#host.completeLater(this.#healing, Outcome.done);
  }

  /** Whether this turn, or an earlier one, has evaluated writes that are not proposed yet. */
  get hasOpenBatch(): boolean {
    return this.#transaction.batch !== null;
  }

  /** The open batch has found no room in the node's log. Requests wait in the router meanwhile, maybe for another leader. */
  get waitsForLog(): boolean {
    return this.#open.waitsForLog;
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
    if (this.#leadership.heir !== 0 && ready.readStates.length > 0) this.#host.markDirty(this);
    if (this.#leadership.establishIfDue()) {
      assert(this.isWhole, 'a leader serves a whole state');
      assert(this.appliedTerm === this.raft.term, 'a leader serves when it has applied an entry of its own term');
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

  override beginInstall(): void {
    super.beginInstall();
    this.abandon();
  }

  /** The log begins anew: what was in flight will never be heard of. */
  override finishInstall(snapshot: SnapshotMeta, consistentIndex: number): void {
    assert(!this.#leadership.hasBegun, 'a state is replaced while nothing is served from it');
    super.finishInstall(snapshot, consistentIndex);
    this.#proposals.giveUpOrphans(snapshot.index);
    this.#receipts.noteGap();
  }

  /** At least until `until_ms` this replica neither votes nor campaigns. */
  withholdVotes(until_ms: number, now_ms: number): void {
    this.#votesWithheldUntil_ms = Math.max(this.#votesWithheldUntil_ms, until_ms);
    this.raft.votesWithheld = now_ms < this.#votesWithheldUntil_ms;
  }

  /** Gives up waiting for what is too old. Called at every tick. */
  expire(now_ms: number): void {
    // A batch waits for the disk to be free, but not for one that is full or hangs: only what is proposed can commit or expire.
    if (this.#open.tick()) {
      this.seal();
      if (this.waitsForLog) this.#dropOpenBatch();
      this.#host.markDirty(this);
    }
    this.#transferIfDue();
    this.#proposals.expire(now_ms - this.#limits.requestTimeout_ms, this.#proposalTimedOut);
    this.#quorumReads.expire(now_ms);
    if (this.raft.votesWithheld) this.raft.votesWithheld = now_ms < this.#votesWithheldUntil_ms;
  }

  /** A large batch that waits behind that proposal would otherwise wait without a limit. */
  readonly #proposalTimedOut = (): void => {
    const { batch } = this.#transaction;
    if (batch !== null && this.#waitsForRoom(batch)) this.#dropOpenBatch();
  };

  /**
   * Stops serving for good. What was evaluated and not proposed is dropped, the half transaction that met the damage included;
   * what is in the log may still be committed by whoever leads next.
   */
  override becomeDamaged(): void {
    super.becomeDamaged();
    this.#stepDown();
  }

  /** The replica leaves this node, or the node stops: nobody will hear of what is open. */
  abandon(): void {
    this.#stepDown();
    this.#proposals.giveUpOrphans(Number.POSITIVE_INFINITY);
  }

  #apply(entry: Entry): void {
    const index = entry.index;
    assert(index === this.overlay.appliedIndex + 1, 'entries are applied without a gap');
    this.advanceTo(entry);
    if (entry.type === EntryType.confChange || entry.data.length === 0) {
      this.overlay.applyNothing(index);
    } else {
      const proposal = this.#proposals.takeCommitted(entry);
      if (proposal !== null) {
        if (this.hasOpenBatch) this.#host.markDirty(this);
        this.overlay.commit(proposal.batch, index);
        this.#proposals.acknowledge(proposal, this.throttle.delay_ms);
        if (this.#leadership.isPoisoned) this.#host.completeLater(this.#healing, Outcome.done);
      } else {
        this.overlay.applyEncoded(entry.data, index);
      }
      const end = receiptsEnd(entry.data);
      if (end > 0) this.#receipts.add(entry.data, RECEIPTS_AT, end);
    }
    this.#proposals.settleOrphans(entry);
  }

  #roleChanged(): void {
    const leadership = this.#leadership;
    const isLeader = this.raft.role === Role.leader;
    if (leadership.hasBegun && (!isLeader || this.#transaction.term !== this.raft.term)) this.#stepDown();
    if (isLeader && !leadership.hasBegun) {
      assert(!this.#proposals.hasInFlight && !this.hasOpenBatch, 'a term begins with nothing evaluated');
      leadership.begin();
      this.#lastWriteIndex = this.raft.lastIndex - 1;
      this.#transaction.beginTerm(this.raft.term);
    }
    this.#host.leadershipChanged(this);
  }

  #stepDown(): void {
    this.#transaction.endLineage();
    this.#handover.cancel();
    this.#leadership.end();
    if (this.hasOpenBatch) this.#open.drop();
    this.#proposals.orphanAll();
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
    if (this.#open.is(sequence)) {
      this.#open.add(operation, false);
      return;
    }
    // Votes for the batch may already be under way while their givers elect someone else: its commit alone does not prove
    // that this replica led when the read ran. A lease does; so does a batch that is proposed after the read (above).
    if (this.#ranUnderLease()) this.#proposals.completeAfterCommit(sequence, operation);
    else this.#awaitQuorum(sequence, operation);
  }

  /** The state that was read is the newest if this replica still led afterwards. */
  #awaitQuorum(dependsOn: number, operation: TabletOperation): void {
    this.#quorumReads.add(dependsOn, operation);
    this.#host.markDirty(this);
  }

  #healIfDrained(): void {
    if (!this.#leadership.isPoisoned || this.#proposals.hasInFlight || this.hasOpenBatch) return;
    this.overlay.discardPending();
    this.#leadership.heal();
    this.#host.leadershipChanged(this);
  }
}
