/** What operations on rows need of the node that they are on. `RowServices` is it; said here so that operations know no more of it. */

import type { NodeId } from '../../../cluster/view.ts';
import type { OldKeyGate } from '../../../migrations/cql/old-key-gate.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { type LeaderAccess, Ending as LeaderEnding, type LeaderOperation } from '../../common/leader-operation.ts';
import type { CqlError } from '../errors.ts';
import type { BatchName, BatchPart, BatchWritePart, RowCommand, RowRead, RowWrite } from '../rows/commands.ts';
import type { StampCeilings } from '../rows/stamp-ceilings.ts';
import type { Deferrals } from './deferrals.ts';
import type { PartitionQueues } from './partition-queues.ts';
import type { SectionDivision } from './sections/division.ts';
import type { TablesBySpace } from './tables.ts';
import type { TabletSlots } from './tablet-slots.ts';
import type { Queued } from './views/queue.ts';

/**
 * The endings of all doors, and `refused`: the error is the command's own, wherever it is done. `regroup` never leaves a node:
 * nothing was done, since the command's section has been divided, and its owner is to send one to each half.
 */
export const Ending = { ...LeaderEnding, refused: 5, regroup: 6 } as const;
export type Ending = (typeof Ending)[keyof typeof Ending];

/** The sweeps that others wake by name. */
export const Woken = { deletions: 'cql_deletions', viewBuild: 'cql_view_build' } as const;

/** As it is sent to another node. */
export interface ForwardableOperation extends LeaderOperation {
  /** It is a read that nobody waits for. */
  readonly isAbandoned: boolean;
  readonly command: RowCommand;
  /** Ends a read that could not be encoded or decoded. Throws the error for other commands. */
  failByDefect(error: unknown): void;
}

/** A batch that was logged here just now. */
export interface LoggedBatch extends BatchName {
  /** When, by the monotonic clock. */
  readonly logged_ms: number;
}

export interface BatchDone {
  /** All parts are done. `error`: of one that could not be. */
  batchDone(error: CqlError | null): void;
  /** Not within the deadline, and it will be; or done as of its time, while something newer has stayed. */
  batchLate(): void;
}

export interface ViewWaiter {
  /** What was put into one queue has arrived, or is waited for no longer. */
  viewsCarried(): void;
}

export interface RowContext extends LeaderAccess {
  readonly slots: TabletSlots;
  readonly tables: TablesBySpace;
  readonly ceilings: StampCeilings;
  readonly oldKeys: OldKeyGate;
  readonly hotPartitions: { note(command: RowCommand): void };
  /** Writes in tablets led here of which something has lost to a newer stamp. */
  supersededWrites: number;
  readonly views: {
    carry(queued: readonly Queued[], waiter: ViewWaiter): void;
    awaitDeletion(source: number, id: ByteKey, waiter: ViewWaiter): void;
  };
  /** Every node understands a range in a parcel (views/queue.ts). */
  readonly viewsTakeRanges: boolean;
  readonly deferrals: Deferrals;
  readonly partitionQueues: PartitionQueues;
  /** By the first slot of the section. */
  readonly divisions: ReadonlyMap<number, SectionDivision>;
  /** Has the sweeps of this name run on the tablet of the slot; all of them without a name. */
  wake(slot: number, name?: string): void;
  isSchemaCurrent(transaction: Transaction, slotFirst: number): boolean;
  requireSchema(transaction: Transaction, slotFirst: number): void;
  /** The command with its tables as they are now. Throws when something that it names is gone. */
  renewed<Command extends RowRead | RowWrite>(command: Command): Command;
  /** The same for a part of a batch that has begun: what is gone is left out. */
  surviving(part: BatchPart): BatchPart;
  /** Logs a defect that a command has met, and says what its owner is told. */
  defect(error: unknown, command?: RowCommand): CqlError;
  forward(operation: ForwardableOperation, node: NodeId): void;
  /** `parts`: without the one that was done with its record. */
  startBatch(batch: LoggedBatch, parts: readonly BatchWritePart[], done: BatchDone): void;
}
