/**
 * One tablet's newest state, above the node's store. A read asks these layers in turn:
 *
 *   in flight   evaluated by this leader, not committed (only with "newest")       pending-cells.ts
 *   young       committed since the last `beginFlush`                              generation.ts
 *   frozen      what the flush under way writes; nothing in it changes any more
 *   store       what earlier flushes moved down, with the read cache in front
 *
 * Each layer above the store has cells, one for each key that was written, and deleted ranges, which hide the layers below it.
 *
 * Invariants:
 *  1. A cell is newer than every range of its own layer. Hence "ranges first, then values" is the order of write batches and of flushes.
 *  2. While a range is active (until its flush has ended), no key of it is looked up in the store.
 *     The same holds for a key with an applied cell.
 *  3. Batches are committed in the order in which they were opened, or all discarded.
 *  4. What a flush writes stays visible here until `endFlush`, so it does not matter when the store begins to show it.
 *  5. The read cache may be out of date only for keys that have a cell or lie in a range. The flush that ends those corrects it.
 *
 * Used by one tablet; nothing here is asynchronous.
 */

import { assert } from '../../base/assert.ts';
import { Slab } from '../../base/slab.ts';
import type { ByteKey, KeyRange, OrderedStore, Visitor } from '../ordered-store.ts';
import { walkWriteBatch } from '../write-batch.ts';
import { FlushSet } from './flush-set.ts';
import { Generation } from './generation.ts';
import type { RecordPlace } from './hash-slots.ts';
import { HashedKey } from './hashed-key.ts';
import { type CellRange, MergedCells, NO_RANGES } from './merged-cells.ts';
import { PendingBatch } from './pending-batch.ts';
import { PENDING_CELL_BYTES, PendingCells } from './pending-cells.ts';
import { type ReadCache, ReadCachePool } from './read-cache.ts';
import { ScanMerge } from './scan-merge.ts';
import { WalkedKeys } from './walked-keys.ts';

export type { FlushSet } from './flush-set.ts';
export { PendingBatch } from './pending-batch.ts';

/** A log entry beside its data: the object, its Buffer and its place in the log. */
export const LOG_ENTRY_BYTES = 200;

const sought = new HashedKey();

export class Overlay {
  /** The highest sequence of a batch in flight that a "newest" read has rested on. The caller sets it back to 0. */
  dependsOn = 0;
  /** The last lookup in memory has gone down to the read cache. */
  askedCache = false;
  /** The replica has left this node: the store below may have lost any of its keys. */
  isClosed = false;
  /** For the data of this tablet's log entries. */
  readonly slab = new Slab();
  readonly #store: OrderedStore;
  readonly #cache: ReadCache;
  readonly #pending = new PendingCells();
  #young = new Generation();
  #frozen: Generation | null = null;
  /** Batches in flight, open one included, oldest first. */
  readonly #inFlight: PendingBatch[] = [];
  /** Those of them that have range deletes, oldest first. */
  #inFlightRanges: PendingBatch[] = [];
  #flushing: FlushSet | null = null;
  #appliedIndex: number;
  #flushedIndex: number;
  #inFlightBytes = 0;
  /** Scans that are under way, one within the other, and the stretches that they have found empty. */
  #scans = 0;
  readonly #empty: KeyRange[] = [];
  readonly #onFirstRange = (batch: PendingBatch): void => {
    this.#inFlightRanges.push(batch);
  };

  /** `appliedIndex` is the log index that the store's contents correspond to. The cache is this overlay's own. */
  constructor(store: OrderedStore, appliedIndex = 0, cache = new ReadCachePool(0).open()) {
    this.#store = store;
    this.#cache = cache;
    this.#appliedIndex = appliedIndex;
    this.#flushedIndex = appliedIndex;
  }

  /** Index of the last entry that was applied here. */
  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** Everything up to here is durable in the store. */
  get flushedIndex(): number {
    return this.#flushedIndex;
  }

  get cellCount(): number {
    return this.#pending.size + this.#young.table.size + (this.#frozen?.table.size ?? 0);
  }

  /** The most young cells that a scan may have to sort or pass over before its visitor can end it. */
  get scanWork(): number {
    return Math.max(this.#young.order.largestGroup, this.#young.tombstones);
  }

  /** What the store has yet to take, rather more than less. */
  get bytes(): number {
    return this.#young.bytes + (this.#frozen?.bytes ?? 0) + this.#uncommittedBytes();
  }

  /** Memory that a flush would free, or will. The log keeps every value that a key has had since the last one. */
  get heldBytes(): number {
    return this.appliedBytes + this.#uncommittedBytes();
  }

  /** The part of it that is committed, and so can be flushed now. */
  get appliedBytes(): number {
    return this.#young.heldBytes + (this.#frozen?.heldBytes ?? 0);
  }

  #uncommittedBytes(): number {
    if (this.#inFlight.length === 0) return 0;
    const last = this.#inFlight[this.#inFlight.length - 1] as PendingBatch;
    return this.#pending.size * PENDING_CELL_BYTES + this.#inFlightBytes + last.bytes;
  }

  // ---- reads

  /** The committed value. It may be shared: read it only. */
  getApplied(key: ByteKey): Buffer | undefined {
    return this.#applied(key, sought.of(key));
  }

  #applied(key: ByteKey, hashed: HashedKey): Buffer | undefined {
    const seen = this.#inMemory(hashed);
    if (seen !== undefined && this.askedCache) this.#cache.countHit();
    if (seen !== undefined) return seen ?? undefined;
    const value = this.#store.get(key);
    this.#cache.add(key, hashed, value ?? null);
    return value;
  }

  /** What is committed: null for no value, and undefined where the store has to be asked. */
  #inMemory(key: HashedKey): Buffer | null | undefined {
    let seen = this.#young.get(key);
    if (seen === undefined) seen = this.#frozen?.get(key);
    this.askedCache = seen === undefined;
    return seen === undefined ? this.#cache.peek(key) : seen;
  }

  /** The newest value, or null for none. Undefined where the store has to be asked, or a write in flight may concern the key. */
  getSettled(key: HashedKey): Buffer | null | undefined {
    return this.#inFlightRanges.length > 0 || this.#pending.mayHave(key.hash) ? undefined : this.#inMemory(key);
  }

  /** What `getSettled` has found in the read cache was used. */
  countCacheHit(): void {
    this.#cache.countHit();
  }

  /** The first step of a run of lookups (key-run.ts). The result means nothing. */
  touchSlots(hash: number): number {
    return this.#young.table.touchSlot(hash) ^ (this.#frozen?.table.touchSlot(hash) ?? 0) ^ this.#cache.touchSlot(hash);
  }

  /** The second: where the key's record most likely is. False if it has none. */
  locate(hash: number, place: RecordPlace): boolean {
    return (
      this.#young.table.locate(hash, place) ||
      this.#frozen?.table.locate(hash, place) ||
      this.#cache.locate(hash, place)
    );
  }

  get coldReads(): OrderedStore['coldReads'] {
    return this.#store.coldReads;
  }

  get blocks(): OrderedStore['blocks'] {
    return this.#store.blocks;
  }

  /** What is committed and lies above the store's `blocks`. Valid until anything is applied or scanned. */
  appliedCells({ lo, hi }: KeyRange): MergedCells {
    return this.#above({ lo, hi, reverse: false }, false);
  }

  /** As `ColdReads.prefetch`. */
  prefetch(key: ByteKey): boolean {
    const hashed = sought.of(key);
    const isHere =
      this.#young.get(hashed) !== undefined ||
      this.#frozen?.get(hashed) !== undefined ||
      this.#cache.peek(hashed) !== undefined;
    return this.isClosed || this.coldReads.prefetch(isHere ? null : key);
  }

  /** As if a write of this batch had been read. */
  dependOn(sequence: number): void {
    const oldest = this.#inFlight[0]?.sequence ?? Number.POSITIVE_INFINITY;
    if (sequence >= oldest && sequence > this.dependsOn) this.dependsOn = sequence;
  }

  isInFlight(key: ByteKey): boolean {
    return this.#pending.get(key, sought.of(key).hash) !== undefined;
  }

  /** The value after all writes in flight; `dependsOn` rises to the batch that the answer came from. */
  getNewest(key: ByteKey): Buffer | undefined {
    const cell = this.#pending.get(key, sought.of(key).hash);
    if (cell !== undefined) {
      if (cell.sequence > this.dependsOn) this.dependsOn = cell.sequence;
      return cell.value ?? undefined;
    }
    for (let i = this.#inFlightRanges.length - 1; i >= 0; i -= 1) {
      const batch = this.#inFlightRanges[i] as PendingBatch;
      if (batch.ranges?.has(key) === true) {
        if (batch.sequence > this.dependsOn) this.dependsOn = batch.sequence;
        return undefined;
      }
    }
    return this.#applied(key, sought);
  }

  /**
   * Visits lo <= key < hi in order, descending when `reverse`; the visitor returns false to end, and reads values only. With `newest` the writes
   * in flight count, and `dependsOn` rises to the newest batch whose write was met or whose range delete touches [lo, hi).
   */
  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, newest: boolean, visit: Visitor): void {
    if (lo >= hi) return;
    const range = { lo, hi, reverse };
    const cells = this.#above(range, newest);
    if (cells.hidden.length === 0 && cells.nextKey() === null) {
      this.#cache.scan(this.#store, lo, hi, reverse, visit);
      return;
    }
    const merge = new ScanMerge(cells, range, visit);
    this.#scans += 1;
    try {
      merge.run(this.#store, this.#cache);
      if (merge.empty !== null) this.#noteEmpty(merge.empty, cells.hasMetInFlight);
    } finally {
      this.#scans -= 1;
      // Not under the cursors of an outer scan, and before anything else is applied.
      if (this.#scans === 0 && this.#empty.length > 0) {
        for (const empty of this.#empty.splice(0)) this.#young.vacate(empty.lo, empty.hi);
      }
    }
  }

  /** What is in flight may be discarded, so only a scan without it tells how far a stretch is empty. */
  #noteEmpty(stretches: readonly CellRange[], hasMetInFlight: boolean): void {
    for (const stretch of stretches) {
      if (hasMetInFlight) this.scan(stretch.lo, stretch.hi, stretch.reverse, false, () => false);
      else if (stretch.lo < stretch.hi) this.#empty.push(stretch);
    }
  }

  /** How many entries `scan` would visit; what it says of `dependsOn` holds here too. */
  count(lo: ByteKey, hi: ByteKey, newest: boolean): number {
    return this.#counted(lo, hi, newest).count();
  }

  /** The key that `scan` would visit after `index` others. */
  keyAt(lo: ByteKey, hi: ByteKey, index: number, newest: boolean): ByteKey | undefined {
    return this.#counted(lo, hi, newest).at(index);
  }

  #counted(lo: ByteKey, hi: ByteKey, newest: boolean): WalkedKeys {
    const cells = this.#above({ lo, hi, reverse: false }, newest);
    return new WalkedKeys(this.#store.keyWalker, cells, { lo, hi });
  }

  /** The first key, here or in the store; a key that was deleted since the last flush may count as there, and one in flight does. */
  firstKey(lo: ByteKey, hi: ByteKey): ByteKey | undefined {
    if (lo >= hi) return undefined;
    let key = hi;
    if (this.#pending.size > 0) key = this.#pending.cursor(lo, key, false)()?.key ?? key;
    for (const { order } of this.#generations()) key = order.cursor(lo, key, false)()?.key ?? key;
    return this.#store.firstKey(lo, key) ?? (key === hi ? undefined : key);
  }

  #generations(): Generation[] {
    return this.#frozen === null ? [this.#young] : [this.#young, this.#frozen];
  }

  #above(range: CellRange, newest: boolean): MergedCells {
    if (!newest) return new MergedCells(null, this.#generations(), range);
    let hidden = NO_RANGES;
    for (const { ranges, sequence } of this.#inFlightRanges) {
      if (ranges?.overlaps(range.lo, range.hi) !== true) continue;
      hidden = [...hidden, ranges];
      if (sequence > this.dependsOn) this.dependsOn = sequence;
    }
    return new MergedCells({ cells: this.#pending, ranges: hidden, rests: this }, this.#generations(), range);
  }

  // ---- the leader's writes

  /** Opens the batch that collects writes now. The one before must have been sealed. Sequences ascend for ever. */
  openBatch(sequence: number): PendingBatch {
    const last = this.#inFlight[this.#inFlight.length - 1];
    assert(last === undefined || (last.isSealed && last.sequence < sequence), 'batches are opened one after the other');
    assert(sequence > 0, 'sequences begin at 1');
    if (last !== undefined) this.#inFlightBytes += last.bytes;
    const batch = new PendingBatch(sequence, this.#pending, this.slab, this.#onFirstRange);
    this.#inFlight.push(batch);
    return batch;
  }

  /** The sealed batch, the oldest in flight, was committed as entry `index`: its writes become applied. */
  commit(batch: PendingBatch, index: number): void {
    assert(this.#inFlight[0] === batch && batch.isSealed, 'batches are committed in order, after they were sealed');
    this.#inFlight.shift();
    if (this.#inFlight.length > 0) this.#inFlightBytes -= batch.bytes;
    batch.end();
    if (batch.ranges !== null) this.#inFlightRanges.shift();
    this.#pending.end(batch.cells, batch.sequence);
    this.#apply(batch.data, index);
  }

  /** Leadership is lost: nothing in flight is visible any more. What was committed after all comes as `applyEncoded`. */
  discardPending(): void {
    for (const batch of this.#inFlight) batch.end();
    this.#pending.clear();
    this.#inFlight.length = 0;
    this.#inFlightRanges = [];
    this.#inFlightBytes = 0;
  }

  // ---- followers and replay

  /**
   * Applies an encoded batch. `data` belongs to the overlay from here on: values are views of it. Throws `DamagedError`
   * when it is no write batch; the replica is of no use then, because it cannot follow what was committed.
   */
  applyEncoded(data: Uint8Array, index: number): void {
    assert(this.#inFlight.length === 0, 'a replica with writes in flight applies its own batches');
    this.#apply(data, index);
  }

  #apply(data: Uint8Array, index: number): void {
    this.#advance(index, data.length);
    walkWriteBatch(data, this.#young);
  }

  /** Entry `index` carried no writes (a new leader's empty entry, a configuration change). */
  applyNothing(index: number): void {
    this.#advance(index, 0);
  }

  #advance(index: number, dataBytes: number): void {
    assert(index > this.#appliedIndex, 'entries are applied in order and once');
    this.#appliedIndex = index;
    this.#young.logBytes += dataBytes + LOG_ENTRY_BYTES;
  }

  // ---- flush

  /**
   * Freezes what is applied now, for the store to write: `ranges`, then `entries`. Null when nothing has been applied
   * since the last one. One at a time: `endFlush` or `abortFlush` comes before the next.
   */
  beginFlush(): FlushSet | null {
    assert(!this.isClosed, 'nothing is stored for a replica that has left');
    assert(this.#flushing === null, 'one flush at a time');
    if (this.#appliedIndex === this.#flushedIndex) return null;
    this.slab.restart();
    this.#frozen = this.#young;
    this.#young = new Generation();
    this.#flushing = new FlushSet(this.#appliedIndex, this.#frozen, this.#cache);
    return this.#flushing;
  }

  /** `set` is durable in the store: it is forgotten here. */
  endFlush(set: FlushSet): void {
    // After `clear` a flush that was under way has nothing to end any more.
    if (this.#flushing !== set) return;
    this.#flushing = null;
    this.#flushedIndex = set.throughIndex;
    while (set.correctCache());
    this.#cache.flushed();
    this.#frozen = null;
  }

  /** The store has any part of `set`, and takes no more: the next flush has it again, as far as it still counts. */
  abortFlush(set: FlushSet): void {
    if (this.#flushing !== set) return;
    this.#flushing = null;
    set.discard();
    const frozen = this.#frozen as Generation;
    frozen.absorb(this.#young);
    this.#young = frozen;
    this.#frozen = null;
  }

  /** The store has got keys of this tablet that no flush has brought, also where scans have found none. */
  forgetReads(): void {
    assert(this.#flushing === null, 'the store has one writer at a time');
    this.#cache.clear();
    if (this.#young.hidden === null) return;
    const applied = this.#young;
    this.#young = new Generation();
    this.#young.absorb(applied);
  }

  /** The replica has left this node. */
  close(): void {
    this.isClosed = true;
    this.#flushing?.discard();
    this.#cache.close();
  }

  /** Forgets everything; the store's contents now correspond to log index `appliedIndex` (a snapshot was installed). */
  clear(appliedIndex: number): void {
    this.discardPending();
    this.#flushing?.discard();
    this.#young = new Generation();
    this.#frozen = null;
    this.#cache.clear();
    this.#flushing = null;
    this.#appliedIndex = appliedIndex;
    this.#flushedIndex = appliedIndex;
  }
}
