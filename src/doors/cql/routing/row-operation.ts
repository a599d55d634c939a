/**
 * A row command on its way: submitted to the router, evaluated in a transaction on the leader of its tablet, here or on another node
 * (common/leader-operation.ts), and its result given to its owner. One object per command and nothing else, no promise and no closure.
 */

import type { NodeId } from '../../../cluster/view.ts';
import { isStateFault } from '../../../storage/errors.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import {
  COLD_READ,
  type DiskAccess,
  Outcome,
  RefusedError,
  type Suspendable,
  type Transaction,
} from '../../../tablet/operation.ts';
import { completeWithoutResult, type Ending as LeaderEnding, tryAgain } from '../../common/leader-operation.ts';
import { rowLimit } from '../answer-limit.ts';
import {
  CqlError,
  changedMeanwhile,
  clientGone,
  ErrorCode,
  invalidRequest,
  readOnlyError,
  type WriteType,
} from '../errors.ts';
import type { BatchPart, BatchWrite, RowCommand, RowPage, RowWrite, WriteResult } from '../rows/commands.ts';
import { HOLDS_TOO_MUCH } from '../rows/holding.ts';
import { meetsLargeCollections } from '../rows/large-collections.ts';
import { leaderStamp } from '../rows/leader-stamp.ts';
import { LongKeys } from '../rows/long-keys.ts';
import { readRows } from '../rows/read.ts';
import { decodePage, decodeWriteResult } from '../rows/result-codec.ts';
import { writeRows } from '../rows/write.ts';
import { beginBatch, doPart, endBatch, nextId } from './batch-log.ts';
import { changedRows, type QueuedCommand } from './partition-queues.ts';
import {
  type BatchDone,
  Ending,
  type ForwardableOperation,
  type LoggedBatch,
  type RowContext,
  type ViewWaiter,
  Woken,
} from './row-context.ts';
import { fits } from './sections/regroup.ts';
import { applyDelivery, type Queued } from './views/queue.ts';
import { QueuingTransaction } from './views/queuing-transaction.ts';

export interface RowOwner {
  /** Nobody waits for the rows of a read any more. */
  readonly isAbandoned?: boolean;
  /** `page`, `result` or `error` of the operation is set. Called once. */
  rowsDone(operation: RowOperation): void;
}

const DISK_FULL =
  'The disk is full on the node that leads the partition or on a majority of its replicas, so nothing was done; ' +
  'reads, DELETE of rows, TRUNCATE and DROP go on, and writes when some space has been freed';

const HELD_UP = new RefusedError('an earlier write to the partition waits for the disk', Outcome.notLeader);

/** Makes the tablet take back a trial that has succeeded. */
const TRIED = new RefusedError('the write was a trial', Outcome.done);

const longKeys = new LongKeys();
const NOTHING_QUEUED: readonly Queued[] = [];
const APPLIED: WriteResult = { applied: true, current: null };

export class RowOperation implements ForwardableOperation, BatchDone, ViewWaiter, Suspendable, QueuedCommand {
  readonly slot: number;
  readonly staleRead: boolean;
  readonly command: RowCommand;
  /** The result of a read. */
  page: RowPage | null = null;
  /** The result of a write. */
  result: WriteResult | null = null;
  error: CqlError | null = null;
  ending: Ending = Ending.done;
  readonly #owner: RowOwner;
  readonly #services: RowContext;
  /** The node that has forwarded it. */
  readonly #origin: NodeId | undefined;
  /** Its leader lacks the schema that the tablet asks for, has yet to migrate the rows of a logged batch, or its section is being or has been divided. */
  #lags = false;
  /** As it was logged. */
  #batch: LoggedBatch | null = null;
  /** What it has queued for views in other tablets, and how many of these queues are waited for. */
  #queued: readonly Queued[] = NOTHING_QUEUED;
  #awaited = 0;
  /** The id of its transaction, if that has deferred a deletion that views may have to follow. */
  #deferral: ByteKey | null = null;
  retryUntil_ms = 0;
  suspensions = 0;
  /** For the disk, or behind a write that does. */
  #isWaiting = false;
  #waitsSince_ms: number | undefined;

  /** `slot`: any slot of the tablet that the command is about. */
  constructor(
    services: RowContext,
    command: RowCommand,
    slot: number,
    owner: RowOwner,
    staleRead = false,
    origin?: NodeId,
  ) {
    this.#services = services;
    this.command = command;
    this.slot = slot;
    this.#owner = owner;
    this.staleRead = staleRead;
    this.#origin = origin;
    if (origin === undefined) services.hotPartitions.note(command);
  }

  get isForwarded(): boolean {
    return this.#origin !== undefined;
  }

  /** A part of a batch or a delivery has its effect once, and a batch's end makes no difference. */
  get isRepeatable(): boolean {
    const { kind } = this.command;
    return kind !== 'write' && kind !== 'batch';
  }

  /** A DELETE of rows or partitions. */
  get usesReserve(): boolean {
    const { command } = this;
    return (
      command.kind === 'write' &&
      command.mutations.every(({ changes }) => changes.every(({ kind }) => kind !== 'upsert'))
    );
  }

  get isAbandoned(): boolean {
    return this.command.kind === 'read' && this.#owner.isAbandoned === true;
  }

  submit(): void {
    if (this.isAbandoned) {
      this.error = clientGone();
      this.finish(Ending.refused);
      return;
    }
    const { router, slots } = this.#services;
    const section = this.retryUntil_ms === 0 ? undefined : slots.sectionOf(this.slot);
    if (section === undefined || fits(this.command, section)) router.submit(this);
    else this.finish(Ending.regroup);
  }

  suspended(): void {
    this.#wait();
    // Reads of one partition wait side by side.
    if (this.command.kind !== 'read') this.#services.partitionQueues.join(this);
  }

  resume(): void {
    const { partitionQueues } = this.#services;
    // Writes may wait behind a read that has a place in a queue.
    if (partitionQueues.has(this) || !this.awaitsBacklog()) partitionQueues.resume(this);
  }

  /** True for a forwarded read that goes on by itself, when earlier replies to its node have left. */
  awaitsBacklog(): boolean {
    if (this.#origin === undefined || this.command.kind !== 'read') return false;
    const { router, deadline_ms } = this.#services;
    const backlog = router.replyBacklog?.(this.#origin);
    backlog?.wait(deadline_ms, (isLinkOpen) => (isLinkOpen ? this.proceed() : this.end(Ending.notExecuted)));
    return backlog !== undefined;
  }

  proceed(): boolean {
    this.#isWaiting = false;
    this.submit();
    return !this.#isWaiting;
  }

  #wait(): void {
    this.#isWaiting = true;
    this.#waitsSince_ms ??= this.#services.clock.monotonic_ms();
  }

  /** A late part from another node says how old it was when it was sent. */
  #aged(part: BatchPart): BatchPart {
    if (!this.isForwarded || part.age_ms === 0 || this.#waitsSince_ms === undefined) return part;
    return { ...part, age_ms: part.age_ms + Math.ceil(this.#services.clock.monotonic_ms() - this.#waitsSince_ms) };
  }

  #awaitEarlierWrites({ disk }: Transaction): void {
    if (this.staleRead || !this.#services.partitionQueues.holdsUp(this)) return;
    this.#wait();
    disk?.prefetch(changedRows(this.command));
    throw HELD_UP;
  }

  /** After a write it is too late to wait for the disk, so all rows are asked for first. */
  #prepareReads(disk: DiskAccess): void {
    const { command } = this;
    // Deliveries to views have an order of their own.
    if (command.kind === 'views' || command.kind === 'batchEnd') return;
    disk.suspends(this);
    if (command.kind !== 'read' && disk.isLikely) disk.fetch(changedRows(command));
  }

  execute(transaction: Transaction): void {
    this.#awaitEarlierWrites(transaction);
    const { command } = this;
    const { slots, divisions, tables, deferrals } = this.#services;
    const section = slots.sectionOf(this.slot);
    const slotFirst = section?.slotFirst ?? this.slot;
    const division = divisions.size === 0 || this.staleRead ? undefined : divisions.get(slotFirst);
    const mayChangeViews = command.kind !== 'read' && tables.hasViews;
    this.error = null;
    this.result = null;
    this.#queued = NOTHING_QUEUED;
    this.#deferral = null;
    this.#batch = null;
    this.#lags =
      (!this.staleRead && !this.#services.isSchemaCurrent(transaction, slotFirst)) ||
      (section !== undefined && !fits(command, section)) ||
      (division?.isHolding === true && mayChangeViews && command.kind !== 'views');
    if (this.#lags) return;
    if (transaction.disk !== undefined) this.#prepareReads(transaction.disk);
    try {
      const own = longKeys.over(transaction, slotFirst);
      const keys = division === undefined ? own : division.mirrored(own, transaction);
      if (tables.old.mayHoldUp && this.#awaitsMigration(keys, slotFirst)) return;
      const queues = mayChangeViews && (command.kind !== 'write' || this.#feedsViews(command));
      const queuing = queues ? new QueuingTransaction(keys, this.#services, slotFirst) : null;
      const deferred = deferrals.over(queuing ?? keys, slotFirst, command);
      this.#evaluate(deferred ?? queuing ?? keys, command, slotFirst);
      if (deferred?.hasDeferred) this.#noteDeferral(keys, slotFirst, queues);
      if (queuing !== null) this.#queued = queuing.finish();
    } catch (error) {
      if (error === COLD_READ || error === TRIED || isStateFault(error)) throw error;
      if (!(error instanceof CqlError)) this.#takeBack(error);
      this.error = error;
    }
  }

  #awaitsMigration(transaction: Transaction, slotFirst: number): boolean {
    const refusal = this.#services.oldKeys.refusalOf(transaction, this.command, slotFirst);
    if (refusal === null) return false;
    // A part of a logged batch that was refused would be left out of it.
    if (this.command.kind === 'part') this.#lags = true;
    else this.error = refusal;
    return true;
  }

  #noteDeferral(transaction: Transaction, slotFirst: number, feedsViews: boolean): void {
    this.#services.deferrals.added(slotFirst);
    // A later leader that had not heard of the table's views would leave their rows behind.
    this.#services.requireSchema(transaction, slotFirst);
    this.#services.wake(slotFirst, Woken.deletions);
    if (feedsViews) this.#deferral = nextId(transaction);
  }

  /** By the schema of this moment, which the write is carried out with. */
  #feedsViews({ mutations }: RowWrite): boolean {
    const { tables } = this.#services;
    return mutations.some(({ table }) => tables.tableOfSpace(table.space)?.views.length !== 0);
  }

  /**
   * About a defect that a command meets, an assertion too, its owner is told, and the tablet takes back what was written: whoever else led it would
   * meet the same next.
   */
  #takeBack(error: unknown): never {
    if (error instanceof RefusedError) {
      this.error =
        error === HOLDS_TOO_MUCH
          ? rowLimit.writeRefusal()
          : invalidRequest('The write is too large for one entry of the log');
      throw error;
    }
    this.error = this.#services.defect(error, this.command);
    throw new RefusedError('a command met a defect');
  }

  #evaluate(transaction: Transaction, command: RowCommand, slotFirst: number): void {
    const { ceilings } = this.#services;
    switch (command.kind) {
      case 'read':
        this.page = readRows(transaction, this.#services.renewed(command), slotFirst);
        return;
      case 'write':
        this.result = writeRows(transaction, this.#services.renewed(command), slotFirst, 0, ceilings);
        return;
      case 'stamp':
        this.result = this.#stampFor(transaction, command.write, slotFirst);
        return;
      case 'trial':
        this.#try(transaction, this.#services.renewed(command.write), slotFirst);
        return;
      case 'batch':
        this.#beginBatch(transaction, command, slotFirst);
        return;
      case 'part':
        this.result = doPart(transaction, this.#services.surviving(this.#aged(command)), slotFirst, ceilings);
        return;
      case 'views':
        applyDelivery(transaction, command, slotFirst, this.#services.tables);
        this.result = APPLIED;
        return;
      default:
        endBatch(transaction, command.batch);
        this.result = APPLIED;
    }
  }

  #stampFor(transaction: Transaction, write: RowWrite, slotFirst: number): WriteResult {
    const { stamp, beats } = leaderStamp(
      transaction,
      this.#services.renewed(write),
      slotFirst,
      this.#services.ceilings,
    );
    return { ...APPLIED, stamp, beats };
  }

  /** Taking a write back makes its tablet evaluate the other open ones again, so only a write that might be refused is run. */
  #try(transaction: Transaction, write: RowWrite, slotFirst: number): void {
    this.result = APPLIED;
    if (!meetsLargeCollections(transaction, write)) return;
    writeRows(transaction, write, slotFirst, 0, this.#services.ceilings);
    throw TRIED;
  }

  #beginBatch(transaction: Transaction, { parts }: BatchWrite, slotFirst: number): void {
    const renewed = parts.map(({ slot, write }) => ({ slot, write: this.#services.renewed(write) }));
    const { name, own } = beginBatch(
      transaction,
      { kind: 'batch', parts: renewed },
      slotFirst,
      this.#services.ceilings,
    );
    this.#batch = { ...name, logged_ms: this.#services.clock.monotonic_ms() };
    this.result = own ?? APPLIED;
  }

  complete(outcome: Outcome): void {
    if (this.#isWaiting) return;
    if (outcome !== Outcome.done) {
      this.#queued = NOTHING_QUEUED;
      this.#deferral = null;
    }
    if (outcome === Outcome.done) this.#done();
    else if (outcome === Outcome.refused) this.finish(Ending.refused);
    else if (outcome === Outcome.full) this.#endFull();
    else if (outcome === Outcome.readOnly) this.#endReadOnly();
    else completeWithoutResult(this, this.#services, outcome);
  }

  #done(): void {
    if (this.result?.isSuperseded === true) this.#services.supersededWrites += 1;
    if (this.#lags) tryAgain(this, this.#services);
    else if (this.error !== null) this.finish(Ending.refused);
    else if (this.command.kind === 'batch' && this.#batch !== null) {
      this.#services.startBatch(this.#batch, this.command.parts.slice(1), this);
    } else this.finish(Ending.done);
  }

  #endFull(): void {
    const { kind } = this.command;
    // A batch that is logged happens, sooner or later: what is refused for good would be left out of it.
    if (kind === 'part' || kind === 'batchEnd') {
      this.end(Ending.overloaded);
      return;
    }
    this.error = new CqlError(ErrorCode.overloaded, DISK_FULL);
    this.finish(Ending.refused);
  }

  #endReadOnly(): void {
    this.error = readOnlyError();
    this.finish(Ending.refused);
  }

  elsewhere(node: NodeId): void {
    if (this.isForwarded) this.end(Ending.notExecuted);
    else this.#services.forward(this, node);
  }

  answered(ending: number, bytes: Buffer): boolean {
    if (ending === Ending.refused) {
      this.error = new CqlError(bytes.readUInt16BE(0) as ErrorCode, bytes.toString('utf8', 2));
    } else if (ending !== Ending.done) return false;
    else if (this.command.kind === 'read' && this.#services.tables.isDisplaced(this.command.table)) {
      this.error = changedMeanwhile();
      this.finish(Ending.refused);
      return true;
    } else {
      try {
        if (this.command.kind === 'read') this.page = decodePage(bytes);
        else this.result = decodeWriteResult(bytes);
      } catch (error) {
        this.failByDefect(error);
        return true;
      }
    }
    this.finish(ending);
    return true;
  }

  failByDefect(error: unknown): void {
    // A part of a logged batch that was refused would be left out of it.
    if (this.command.kind !== 'read') throw error;
    this.error = this.#services.defect(error, this.command);
    this.finish(Ending.refused);
  }

  batchDone(error: CqlError | null): void {
    this.error = error;
    this.finish(error === null ? Ending.done : Ending.refused);
  }

  batchLate(): void {
    this.end(Ending.unknown);
  }

  end(ending: LeaderEnding): void {
    this.error = errorOf(ending, this.command);
    this.finish(ending);
  }

  finish(ending: Ending): void {
    this.ending = ending;
    const { views, slots } = this.#services;
    const deferral = this.#deferral;
    this.#awaited = this.#queued.length + (deferral === null ? 0 : 1);
    if (this.#awaited === 0) this.#owner.rowsDone(this);
    else views.carry(this.#queued, this);
    if (deferral !== null) views.awaitDeletion(slots.firstSlot(this.slot), deferral, this);
  }

  viewsCarried(): void {
    this.#awaited -= 1;
    if (this.#awaited === 0) this.#owner.rowsDone(this);
  }
}

function errorOf(ending: LeaderEnding, command: RowCommand): CqlError {
  switch (ending) {
    case Ending.unknown:
      return unknownOutcome(writeTypeOf(command));
    case Ending.overloaded:
      return new CqlError(
        ErrorCode.overloaded,
        'The queue of writes in flight is full, or the memory for writes that await the disk is used up; nothing was done: write more slowly',
      );
    default:
      return new CqlError(ErrorCode.unavailable, 'No leader could be reached; nothing was done');
  }
}

/** May or may not have its effect, now or later. */
export function unknownOutcome(writeType: WriteType): CqlError {
  if (writeType === 'CAS') {
    return new CqlError(
      ErrorCode.casWriteUnknown,
      'CAS operation result is unknown - proposal accepted by 0 but not a quorum.',
      { writeType },
    );
  }
  return new CqlError(ErrorCode.writeTimeout, 'Operation timed out - received only 0 responses.', { writeType });
}

function writeTypeOf(command: RowCommand): WriteType {
  if (command.kind === 'batch') return 'BATCH';
  if (command.kind !== 'write') return 'SIMPLE';
  const { mutations, conditions } = command;
  if (conditions !== null) return 'CAS';
  if (mutations[0]?.table.isCounter === true) return 'COUNTER';
  return mutations.length > 1 ? 'UNLOGGED_BATCH' : 'SIMPLE';
}
