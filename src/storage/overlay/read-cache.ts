/**
 * What was read from the store lately: single values (value-cache.ts) and runs of entries (run-cache.ts). A read of the store with its
 * checksum costs more than all the rest of a pipelined GET.
 *
 * Each overlay has a cache of its own, and those of a node share a pool of memory: what is read gets the room, and who changes a
 * range looks through the keys of one tablet only. Runs take up to half of the pool, in two generations; values take the rest.
 * A pool can be given more memory than it began with. Only values get that, since runs are objects that V8 has to mark.
 *
 * Once the room is nearly used, a key gets in only when it was asked for twice within a while: under reads that are spread
 * over more keys than there is room for, nearly everything would be forgotten before it is read again. A large value always
 * has to be asked for twice (large-reads.ts), and leaves when it is written.
 *
 * Whoever changes the store says so here (`replace`, `deleteRanges`, `flushed`, `clear`).
 */

import type { ByteKey, OrderedStore, Visitor } from '../ordered-store.ts';
import type { RecordPlace } from './hash-slots.ts';
import type { HashedKey } from './hashed-key.ts';
import { LargeReads } from './large-reads.ts';
import type { RangeSet } from './range-set.ts';
import { RunCache, type RunMemory } from './run-cache.ts';
import { SMALL_BYTES_MAX, ValueCache, ValueMemory } from './value-cache.ts';

/** Up to this part of their room, values get in at their first read. */
const OPEN_PART = 3 / 4;
/** A value takes at most this part of the pool, and no more than can be copied in a few milliseconds. */
const LARGE_PART = 1 / 8;
const LARGE_BYTES_MAX = 16 * 1_048_576;
/** Bits that remember keys which were asked for once, by hash; emptied when a quarter of them may be set. */
const SEEN_BITS = { min: 2 ** 18, max: 2 ** 28 };
/** About one bit for each value that fits. With fewer, a large pool that is full would admit next to nothing. */
const BYTES_PER_SEEN_BIT = 256;

export class ReadCache {
  readonly #pool: ReadCachePool;
  readonly #values: ValueCache;
  readonly #ascending: RunCache;
  readonly #descending: RunCache;
  /** Since the last flush. */
  #isRead = false;

  /** Made by its pool. */
  constructor(pool: ReadCachePool) {
    this.#pool = pool;
    this.#values = new ValueCache(pool.values);
    this.#ascending = new RunCache(pool, false);
    this.#descending = new RunCache(pool, true);
  }

  /** Keys, and runs of keys. */
  get size(): number {
    return this.#values.size + this.#ascending.size + this.#descending.size;
  }

  /** False on a follower that nobody reads: `replace` would do nothing. */
  get isInUse(): boolean {
    return this.#isRead || this.#values.size > 0;
  }

  /** Shared with every other reader: not to be changed. Null for a key that the store is known not to have. */
  peek(key: HashedKey): Buffer | null | undefined {
    this.#isRead = true;
    return this.#values.get(key);
  }

  /** What `peek` has found was used. A look ahead of the read does not count. */
  countHit(): void {
    this.#pool.hits += 1;
  }

  touchSlot(hash: number): number {
    return this.#values.touchSlot(hash);
  }

  locate(hash: number, place: RecordPlace): boolean {
    return this.#values.locate(hash, place);
  }

  /** `value` is what the store has for `key`, which the cache does not have. */
  add(key: ByteKey, hashed: HashedKey, value: Buffer | null): void {
    this.#pool.misses += 1;
    const bytes = value?.length ?? 0;
    if (bytes > SMALL_BYTES_MAX ? this.#pool.admitsLargeValue(key, bytes) : this.#pool.admitsValue(key))
      this.#add(hashed, value);
  }

  /** As `scan` of the store, without the cells above it. Values are shared: not to be changed. */
  scan(store: OrderedStore, lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    (reverse ? this.#descending : this.#ascending).scan(store, lo, hi, visit);
  }

  /** A flush has ended: cells hide no longer what it wrote. */
  flushed(): void {
    this.#isRead = false;
    this.#ascending.clear();
    this.#descending.clear();
  }

  /**
   * The store gets another value for the key, or none. With a small one, a key that is here stays, and others get in while there is room
   * to spare: what was written is soon read, if only by its next write.
   */
  replace(key: HashedKey, value: Buffer | null): void {
    const isKept = this.#values.remove(key) || (this.#isRead && this.#pool.hasSpareRoom);
    if (isKept && value !== null && value.length <= SMALL_BYTES_MAX) this.#add(key, value);
  }

  /** The store has nothing left in these ranges. It is done in steps, and no key of them may be added meanwhile. */
  deleteRanges(ranges: RangeSet): Generator<void> {
    return this.#values.removeRanges(ranges);
  }

  clear(): void {
    this.#values.clear();
    this.flushed();
  }

  /** Nobody reads here any more: the pool has its memory back. */
  close(): void {
    this.clear();
    this.#pool.closed(this);
  }

  /** Called by the pool: a generation of runs is full. Returns whether something was forgotten. */
  turn(): boolean {
    return [this.#ascending.turn(), this.#descending.turn()].includes(true);
  }

  #add(key: HashedKey, value: Buffer | null): void {
    this.#values.add(key, value);
    this.#pool.makeRoom();
    this.#pool.values.compact();
  }
}

/** The memory of the read caches of a node. */
export class ReadCachePool implements RunMemory {
  readonly values: ValueMemory;
  /** Reads of single keys. A miss counts when the store has answered, so only once for a read that waits for the disk and begins anew. */
  hits = 0;
  misses = 0;
  readonly #caches = new Set<ReadCache>();
  readonly #largeValues = new LargeReads();
  readonly #largeRuns = new LargeReads();
  readonly #firstBytesMax: number;
  #bytesMax: number;
  #youngBytes = 0;
  #oldBytes = 0;
  #hasForgottenRuns = false;
  #seen: Uint32Array | null = null;
  #seenCount = 0;

  /** `bytesMax` is the memory to use, approximately. 0 caches nothing. */
  constructor(bytesMax: number) {
    this.values = new ValueMemory(bytesMax);
    this.#bytesMax = bytesMax;
    this.#firstBytesMax = bytesMax;
  }

  get bytesMax(): number {
    return this.#bytesMax;
  }

  get heldBytes(): number {
    return this.values.heldBytes + this.#youngBytes + this.#oldBytes;
  }

  /** Of runs. */
  get #generationBytes(): number {
    return Math.min(this.#firstBytesMax, this.#bytesMax) / 4;
  }

  /** Forgets at once what does not fit. */
  limitTo(bytesMax: number): void {
    this.#bytesMax = bytesMax;
    while (Math.max(this.#youngBytes, this.#oldBytes) > this.#generationBytes) this.#turn();
    this.makeRoom();
    if (this.#seen !== null && this.#seen.length * 32 < this.#seenBits()) this.#seen = null;
  }

  open(): ReadCache {
    const cache = new ReadCache(this);
    this.#caches.add(cache);
    return cache;
  }

  /** Called by the cache. */
  closed(cache: ReadCache): void {
    this.#caches.delete(cache);
  }

  admits(key: ByteKey): boolean {
    return this.#bytesMax > 0 && (!this.#hasForgottenRuns || this.#wasAskedFor(key));
  }

  admitsValue(key: ByteKey): boolean {
    return this.#bytesMax > 0 && (this.hasSpareRoom || this.#wasAskedFor(key));
  }

  admitsLargeValue(key: ByteKey, bytes: number): boolean {
    if (bytes > Math.min(LARGE_BYTES_MAX, this.#bytesMax * LARGE_PART)) return false;
    return this.#largeValues.isRepeated(hashOf(key), bytes, this.#bytesMax);
  }

  admitsLargeRun(key: ByteKey, bytes: number): boolean {
    return this.#largeRuns.isRepeated(hashOf(key), bytes, 2 * this.#generationBytes);
  }

  get largeRunBytesMax(): number {
    return Math.min(LARGE_BYTES_MAX, this.#generationBytes / 4);
  }

  get hasSpareRoom(): boolean {
    return this.values.liveBytes < this.#valueBytesMax() * OPEN_PART;
  }

  /** Forgets the oldest values while the pool holds too much. */
  makeRoom(): void {
    this.values.shrinkTo(this.#valueBytesMax());
  }

  #valueBytesMax(): number {
    return this.#bytesMax - this.#youngBytes - this.#oldBytes;
  }

  #seenBits(): number {
    const bits = 2 ** Math.floor(Math.log2(this.#bytesMax / BYTES_PER_SEEN_BIT));
    return Math.min(SEEN_BITS.max, Math.max(SEEN_BITS.min, bits));
  }

  /** Remembers that it is asked for now. */
  #wasAskedFor(key: ByteKey): boolean {
    this.#seen ??= new Uint32Array(this.#seenBits() / 32);
    const seen = this.#seen;
    const bits = seen.length * 32;
    const hash = hashOf(key) & (bits - 1);
    const word = seen[hash >>> 5] as number;
    const bit = 1 << (hash & 31);
    if ((word & bit) !== 0) return true;
    this.#seenCount += 1;
    if (this.#seenCount > bits / 4) {
      this.#seenCount = 0;
      seen.fill(0);
    } else seen[hash >>> 5] = word | bit;
    return false;
  }

  /** Room in the young generation; false when there is never enough. */
  claim(bytes: number): boolean {
    if (this.#youngBytes + bytes > this.#generationBytes) {
      this.#turn();
      if (bytes > this.#generationBytes) return false;
    }
    this.#youngBytes += bytes;
    this.makeRoom();
    return true;
  }

  /** What was claimed is not used any more. */
  release(youngBytes: number, oldBytes: number): void {
    this.#youngBytes -= youngBytes;
    this.#oldBytes -= oldBytes;
  }

  #turn(): void {
    this.#oldBytes = this.#youngBytes;
    this.#youngBytes = 0;
    for (const cache of this.#caches) if (cache.turn()) this.#hasForgottenRuns = true;
  }
}

/** FNV-1a, which unlike the tables' hash is the same in every process: what is cached decides what a simulation reads. */
function hashOf(key: ByteKey): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  return (hash ^ (hash >>> 15)) >>> 0;
}
