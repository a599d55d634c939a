/**
 * The two transactions that an operation may be given: on the leader over applied state plus writes in flight, and, for
 * reads that may be stale, over what this replica has applied.
 */
import { assert, unreachable } from '../base/assert.ts';
import type { Clock } from '../base/clock.ts';
import { type ByteKey, KEY_BYTES_MAX, type Visitor } from '../storage/ordered-store.ts';
import type { Overlay, PendingBatch } from '../storage/overlay/overlay.ts';
import { DerivedStates } from './derived-states.ts';
import { LongWork } from './long-work.ts';
import { type History, Outcome, RefusedError, type Transaction } from './operation.ts';
import { type ReceiptRoom, ReceiptWriter } from './receipts/receipt-format.ts';
import type { ReceiptMemory } from './receipts/receipt-memory.ts';
import type { RequestBatch } from './request-batch.ts';
import { Suspension } from './suspension.ts';

/** An entry has to fit into one frame between nodes (1 GiB), behind the smaller ones that are in it already. */
export let ENTRY_BYTES_MAX = 1008 * 1_048_576;

/** For the simulator, whose frames are short enough to be outgrown. */
export function limitEntries(bytes: number): void {
  ENTRY_BYTES_MAX = bytes;
}

/** Time waits so long for a clock that stepped back. After a larger step it goes back, too, or nothing would expire meanwhile. */
const STANDSTILL_MS_MAX = 1_000;

const MUST_WAIT = new RefusedError('the read has to wait for a commit');

/** One per tablet, used for every operation in turn. */
export class LeaderTransaction implements Transaction {
  now_ms = 0;
  term = 0;
  sequence = 0;
  lineage = {};
  readonly derived = new DerivedStates(this);
  puts = 0;
  /** Whether the operation that ran last has written. */
  wrote = false;
  /** The batch that collects writes, null until the first one. The tablet takes it away when it seals. */
  batch: PendingBatch | null = null;
  /** Those of that batch. */
  receipts: ReceiptWriter | undefined;
  /** Set by the tablet. */
  receiptMemory: ReceiptMemory | undefined;
  history: History | undefined;
  readonly disk: Suspension;
  readonly #overlay: Overlay;
  readonly #clock: Pick<Clock, 'wall_ms' | 'doubt_ms'>;
  readonly #work: LongWork;
  #batchSequence = 0;
  #active = false;
  #refusal: Outcome = Outcome.done;
  /** An entry of more has no room on the disk. */
  roomBytes = Number.POSITIVE_INFINITY;
  isOnReserve = false;
  isStoreBehind = false;
  isReadOnly = false;
  /** Of the keys that may be written, which are `space u32 | slot u16 | ...`. */
  slotFirst = 0;
  slotLast = 0xffff;
  /** Set by the tablet. */
  deferHandover: () => (() => void) | undefined = () => undefined;

  constructor(overlay: Overlay, clock: Pick<Clock, 'wall_ms' | 'doubt_ms'>, work = new LongWork()) {
    this.#work = work;
    this.#overlay = overlay;
    this.disk = new Suspension(overlay);
    this.#clock = clock;
  }

  get doubt_ms(): number {
    return this.#clock.doubt_ms ?? 0;
  }

  /** Sequence of the batch that collects now, or would be opened next. Batches count from 1 and never start again. */
  get batchSequence(): number {
    return this.#batchSequence;
  }

  beginTerm(term: number): void {
    this.term = term;
    this.sequence = 0;
    this.endLineage();
  }

  endLineage(): void {
    this.lineage = {};
    this.derived.dropAll();
  }

  bypassedDoors(): void {
    this.lineage = {};
  }

  dependOn(batchSequence: number): void {
    this.#overlay.dependOn(batchSequence);
  }

  /** Where there is a `refusal`, the first write throws it, and what only reads is served. */
  begin(refusal: Outcome = Outcome.done, wall = this.#clock.wall_ms()): void {
    if (wall > this.now_ms || wall < this.now_ms - STANDSTILL_MS_MAX) this.now_ms = Math.floor(wall);
    this.sequence += 1;
    this.wrote = false;
    this.#active = true;
    this.#refusal = refusal;
    this.#overlay.dependsOn = 0;
  }

  /** For a read that is answered at once or not at all: it may not write, nor read on once it has met a write in flight. */
  beginRead(requests: RequestBatch): void {
    this.begin(Outcome.refused, requests.wall_ms(this.#clock));
    this.disk.interrupts();
  }

  get isOverloaded(): boolean {
    return this.#refusal === Outcome.overloaded;
  }

  #endIfInVain(): void {
    if (this.#refusal === Outcome.refused && this.#overlay.dependsOn !== 0) throw MUST_WAIT;
  }

  end(): void {
    this.#active = false;
    this.disk.blocks();
  }

  get(key: ByteKey): Buffer | undefined {
    this.#endIfInVain();
    const value = this.#overlay.getNewest(key);
    this.#work.step(value);
    return value;
  }

  put(key: ByteKey, value: Buffer): void {
    assert(key.length <= KEY_BYTES_MAX, 'a key is longer than the store allows');
    const batch = this.#writable(key);
    this.#work.step(value);
    batch.put(key, value);
    this.derived.written(key);
    this.puts += 1;
    if (batch.bytes > ENTRY_BYTES_MAX) throw new RefusedError('an entry is longer than a frame between nodes');
    if (batch.bytes > this.roomBytes) throw new RefusedError('the disk has no room for the entry', Outcome.full);
  }

  delete(key: ByteKey): void {
    this.#work.step();
    this.#writable(key).delete(key);
    this.derived.written(key);
  }

  deleteRange(lo: ByteKey, hi: ByteKey): void {
    assert(hi <= this.#endOfSlots(lo), 'a tablet removes keys of its own slots');
    this.#writable(lo).deleteRange(lo, hi);
    this.derived.rangeDeleted(lo, hi);
  }

  get spareBytes(): number {
    return Math.min(this.roomBytes, ENTRY_BYTES_MAX) - (this.batch?.bytes ?? 0);
  }

  addReceipt(node: number, call: number, length: number): ReceiptRoom {
    const batch = this.#openBatch();
    this.receipts ??= new ReceiptWriter();
    const { receipts } = this;
    const before = receipts.length;
    receipts.reserve(node, call, length);
    batch.bytes += receipts.length - before;
    return receipts;
  }

  awaitReceipts(): ReceiptMemory | undefined {
    if (this.#batchSequence > 0) this.dependOn(this.#batchSequence);
    return this.receiptMemory;
  }

  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    this.#endIfInVain();
    this.#work.scan(this.#overlay, lo, hi, reverse, true, visit);
  }

  count(lo: ByteKey, hi: ByteKey): number {
    return this.#overlay.count(lo, hi, true);
  }

  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined {
    return this.#overlay.keyAt(lo, hi, index, true);
  }

  /** Behind the tablet's keys in the space of `key`. */
  #endOfSlots(key: ByteKey): ByteKey {
    const slot = this.slotLast + 1;
    return slot > 0xffff ? '\u0100' : key.slice(0, 4) + String.fromCharCode(slot >>> 8, slot & 0xff);
  }

  #writable(key: ByteKey): PendingBatch {
    const slot = (key.charCodeAt(4) << 8) | key.charCodeAt(5);
    assert(this.slotFirst <= slot && slot <= this.slotLast, 'a tablet writes keys of its own slots');
    return this.#openBatch();
  }

  #openBatch(): PendingBatch {
    assert(this.#active, 'a transaction is used outside execute');
    if (this.#refusal !== Outcome.done) throw new RefusedError('the tablet takes no writes now', this.#refusal);
    this.wrote = true;
    this.disk.blocks();
    if (this.batch === null) {
      assert(this.receipts === undefined, 'receipts end with the batch whose writes they tell of');
      this.#batchSequence += 1;
      this.batch = this.#overlay.openBatch(this.#batchSequence);
    }
    return this.batch;
  }
}

/** Reads what this replica has applied, leader or not. */
export class AppliedTransaction implements Transaction {
  now_ms = 0;
  readonly term = 0;
  readonly sequence = 0;
  readonly disk: Suspension;
  readonly #overlay: Overlay;
  readonly #work: LongWork;

  constructor(overlay: Overlay, work: LongWork) {
    this.#overlay = overlay;
    this.disk = new Suspension(overlay);
    this.#work = work;
  }

  get(key: ByteKey): Buffer | undefined {
    const value = this.#overlay.getApplied(key);
    this.#work.step(value);
    return value;
  }

  put(): void {
    unreachable('a read of applied state cannot write');
  }

  delete(): void {
    unreachable('a read of applied state cannot write');
  }

  deleteRange(): void {
    unreachable('a read of applied state cannot write');
  }

  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    this.#work.scan(this.#overlay, lo, hi, reverse, false, visit);
  }

  count(lo: ByteKey, hi: ByteKey): number {
    return this.#overlay.count(lo, hi, false);
  }

  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined {
    return this.#overlay.keyAt(lo, hi, index, false);
  }
}
