/**
 * How doors use a tablet: they submit operations, objects with two methods, so that the hot path makes no promise and no
 * closure. A tablet knows nothing of the doors' meaning of keys and values.
 */
import type { ByteKey, Visitor } from '../storage/ordered-store.ts';
import type { DerivedStates } from './derived-states.ts';
import type { ReceiptRoom } from './receipts/receipt-format.ts';
import type { ReceiptMemory } from './receipts/receipt-memory.ts';

/**
 * One serializable transaction on one tablet. `execute` runs on the leader, in the turn in which it was submitted, over the
 * committed state plus the writes in flight; `complete` is told when what it wrote is durable on a quorum and applied, or
 * when what it read is known to be committed.
 *
 * `execute` validates before its first write: there is no rollback. It may run again, on this or another node, only after
 * an attempt that is known to have had no effect (`Outcome.notLeader`, or a suspension), so it starts from the operation's inputs each time.
 * The one way to end it in the middle is `RefusedError`, thrown by `Transaction.put` or by the operation itself.
 */
export interface TabletOperation {
  /** It frees space, or is needed for that, so it is taken while the disks are full. Asked only then. */
  readonly usesReserve?: boolean;
  execute(transaction: Transaction): void;
  complete(outcome: Outcome): void;
}

/** An operation that is answered at once or not at all. A write in it is refused. */
export type TabletRead = Pick<TabletOperation, 'execute'>;

export const Outcome = {
  /** Committed, durable and applied; or, for a read, linearizable. */
  done: 0,
  /** Certainly had no effect, because this replica does not lead (any more). Submit it again elsewhere. */
  notLeader: 1,
  /** May or may not have had its effect, now or later. It is retried only if receipts prove that it has had none. */
  unknown: 2,
  /** A write that certainly had no effect: the tablet's queue of writes in flight, or for the store, is full. */
  overloaded: 3,
  /** Certainly had no effect: no leader could be reached before the deadline. */
  unavailable: 4,
  /** Certainly had no effect, and would fare no better elsewhere: it threw `RefusedError`, or wrote too much. */
  refused: 5,
  /** A write that certainly had no effect: the disks of too many replicas have no room. Trying again is of use only when they have. */
  full: 6,
  /** A write that certainly had no effect: the cluster is a standby. */
  readOnly: 7,
} as const;
export type Outcome = (typeof Outcome)[keyof typeof Outcome];

/** Goes through `execute` to the tablet, which takes back what the operation has written and tells it `outcome`. */
export class RefusedError extends Error {
  override readonly name = 'RefusedError';
  readonly outcome: Outcome;

  constructor(text: string, outcome: Outcome = Outcome.refused) {
    super(text);
    this.outcome = outcome;
  }
}

/** Ends an operation that is to be suspended. */
export const COLD_READ = new RefusedError('a block is being read in the background');

export interface Suspendable {
  /** How often it has been suspended. */
  suspensions: number;
  /** Called in place of `complete`. It has had no effect, and its door keeps back what must not overtake it. */
  suspended(): void;
  /** Called later: it is to be submitted again. */
  resume(): void;
}

/** What a transaction does about blocks that are not in memory. Unless it is told otherwise, the thread waits for them. */
export interface DiskAccess {
  /** Reads have needed the disk lately. Only then are `prefetch` and `fetch` worth their cost. */
  readonly isLikely: boolean;
  /** Before any write: until the first, or `blocks`, a read that needs the disk throws `COLD_READ`. */
  suspends(operation: Suspendable): void;
  blocks(): void;
  /** Has these keys read in the background, all at once. True when they are in memory. */
  prefetch(keys: Iterable<ByteKey>): boolean;
  /** The same, and throws as a read of them would. */
  fetch(keys: Iterable<ByteKey>): void;
}

/** What a leader's log says about the recent past, also of earlier leaders. */
export interface History {
  /** Of the entry applied last, which is of this leader's term. */
  readonly index: number;
  /** True only if nobody has written the key behind that entry, not even by a write in flight. */
  isUnwrittenSince(key: ByteKey, index: number, term: number): boolean;
}

/** Valid only during `execute`. */
export interface Transaction {
  /** The cluster's time on the leader, milliseconds since 1970. Goes back when it is corrected by more than a second. */
  readonly now_ms: number;
  /**
   * How much later than `now_ms` it may be, while no majority of the clocks agrees. A lifetime that begins now is longer by
   * this, so that it does not end early when the time is confirmed.
   */
  readonly doubt_ms?: number;
  /** The disks are full, and this operation was taken for its `usesReserve`. */
  readonly isOnReserve?: boolean;
  /** The term and a counter within it: the pair is different for every call of `execute` on this tablet, for ever. */
  readonly term: number;
  readonly sequence: number;
  /**
   * On a leader: the same object for as long as the tablet changes only by what its transactions write, and none of that is taken
   * back. What a door derives from the state can be kept under it.
   */
  readonly lineage?: object | undefined;
  /** On a leader: keys were written past the doors. The lineage ends, but for `derived`, which has heard of them. */
  bypassedDoors?(): void;
  /** On a leader: what is kept for one lineage, and has to hear of writes. */
  readonly derived?: DerivedStates | undefined;
  /**
   * On a leader: keeps it from handing the tablet over until the result is called, once, soon, and outside of any `execute`. Undefined
   * when a handover waits already, or has just happened.
   */
  deferHandover?(): (() => void) | undefined;
  /** On a leader: the slots of the tablet. */
  readonly slotFirst?: number;
  readonly slotLast?: number;
  /** On a leader: the calls of `put` in all transactions of this replica so far. */
  readonly puts?: number;
  /** Clients' writes are slowed down until the store has caught up, or soon would be (write-pace.ts). */
  readonly isStoreBehind?: boolean;
  /** A write would be refused as `overloaded`. */
  readonly isOverloaded?: boolean;
  /** The cluster is a standby: a write would be refused as `readOnly`, and keys change without passing through a door. */
  readonly isReadOnly?: boolean;
  readonly disk?: DiskAccess | undefined;
  readonly history?: History | undefined;
  /** On a leader: this operation has written. */
  readonly wrote?: boolean;
  /** On a leader: how much the log entry may grow without being refused. */
  readonly spareBytes?: number;
  /** On a leader: room for `length` bytes in the receipt of another node's call. It counts as a write, and is refused like one. */
  addReceipt?(node: number, call: number, length: number): ReceiptRoom;
  /** On a leader: the operation completes behind all that was evaluated before it. The memory then has those receipts. */
  awaitReceipts?(): ReceiptMemory | undefined;
  /** The value or undefined. Shared with others: read it, never change it, copy it to keep a part of it for long. */
  get(key: ByteKey): Buffer | undefined;
  /**
   * `value` belongs to the tablet from here on and must not be changed. Keys are at most KEY_BYTES_MAX bytes. Throws
   * `RefusedError` when the log entry would have more than ENTRY_BYTES_MAX.
   */
  put(key: ByteKey, value: Buffer): void;
  delete(key: ByteKey): void;
  /** Deletes lo <= key < hi. */
  deleteRange(lo: ByteKey, hi: ByteKey): void;
  /** Visits lo <= key < hi in order (descending when `reverse`), writes of this transaction included. The visitor must not write. */
  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void;
  /** The number of entries that such a scan would visit, at a small part of its cost. */
  count(lo: ByteKey, hi: ByteKey): number;
  /** The key that the ascending scan would visit after `index` others; undefined when there are not so many. */
  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined;
}
