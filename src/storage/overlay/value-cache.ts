/**
 * The values of one read cache (read-cache.ts). Records are appended to blocks, and the oldest block is forgotten as a whole. A hit
 * costs two cache misses and changes nothing. A block is never written twice, so a value that was handed out stays as it is.
 * Keys of the kinds that have been deleted by range go to other blocks than the rest, so that a flush can pass most blocks unseen.
 * A large value has a block to itself, which goes when the value does.
 *
 * A record, in words:   mark | the key (hashed-key.ts) | the value
 * The mark is the value's length in bytes plus one, or 0 for a key that the store does not have. It is inverted when the record is removed.
 */
import { viewOf } from '../../base/view-of.ts';
import { HashSlots, NO_SLOT, type RecordPlace } from './hash-slots.ts';
import { HashedKey, wordsOf } from './hashed-key.ts';
import { kindOf, RangeFilter } from './range-filter.ts';
import type { RangeSet } from './range-set.ts';

/** A value of more is large. */
export const SMALL_BYTES_MAX = 16 * 1024;

const KEY = 1;
const WORD_BYTES = 4;
/** A record's slot, with its share of the empty ones. */
const SLOT_BYTES = 16;
/** An address is the number of a block, from 1, and a place in it. */
const PLACE_BITS = 14;
const PLACE_MASK = 2 ** PLACE_BITS - 1;
const BLOCKS_MAX = 2 ** (31 - PLACE_BITS);
/** Each block has twice the size of the one before, so that a tablet that is hardly read takes little. */
const BLOCK_WORDS_MIN = 64;
/** A pool has at least so many blocks. */
const POOL_BLOCKS_MIN = 16;
/** A pool that has grown holds at most about this multiple of its live records. Under random overwrites, each then costs 0.7 moves. */
const HELD_PER_LIVE = 1.5;
/** Bytes of old blocks that are compacted for each byte that is added: enough to get through a stretch of blocks without garbage. */
const COMPACTED_PER_ADDED = 4;

export interface CacheBlock {
  readonly cache: ValueCache;
  readonly number: number;
  readonly memory: ArrayBuffer;
  readonly words: Int32Array;
  readonly bytes: Buffer;
  readonly isLarge: boolean;
  /** In words. */
  used: number;
  /** Of its keys (range-filter.ts). */
  kinds: number;
}

/** What the value caches of a node hold together. */
export class ValueMemory {
  /** Oldest first. */
  readonly blocks = new Set<CacheBlock>();
  /** Those of them that are one large value. */
  readonly largeBlocks = new Set<CacheBlock>();
  largeBytes = 0;
  readonly blockWords_max: number;
  heldBytes = 0;
  /** The part of it that has not been removed or replaced. */
  liveBytes = 0;
  /** Since the last call of `compact`. */
  addedBytes = 0;
  readonly #uncompactedBytes: number;
  #dueBytes = 0;

  /** Up to `bytesMax`, nothing is compacted. */
  constructor(bytesMax: number) {
    this.#uncompactedBytes = bytesMax;
    this.blockWords_max = Math.min(2 ** PLACE_BITS, Math.floor(bytesMax / POOL_BLOCKS_MIN / WORD_BYTES));
  }

  /**
   * Moves the live records of the oldest block to the newest, if much is garbage. Without that, overwrites of a few keys would fill all the
   * memory that the pool may borrow. A pool that has not grown only forgets its oldest block.
   */
  compact(): void {
    const isWasteful = this.heldBytes > this.#uncompactedBytes + HELD_PER_LIVE * this.liveBytes;
    if (isWasteful) this.#dueBytes += COMPACTED_PER_ADDED * this.addedBytes;
    if (isWasteful && this.#dueBytes > 0) {
      const [oldest] = this.blocks;
      this.#dueBytes -= oldest?.memory.byteLength ?? 0;
      oldest?.cache.evacuate(oldest);
    }
    this.addedBytes = 0;
  }

  shrinkTo(bytes: number): void {
    if (this.heldBytes <= bytes) return;
    // A byte of a small value saves more work, so large ones give way as long as they have more than half.
    for (const block of this.largeBlocks) {
      if (this.largeBytes <= bytes / 2) break;
      block.cache.forget(block);
      if (this.heldBytes <= bytes) return;
    }
    for (const block of this.blocks) {
      block.cache.forget(block);
      if (this.heldBytes <= bytes) return;
    }
  }
}

const walked = new HashedKey();

export class ValueCache {
  readonly #memory: ValueMemory;
  #slots = new HashSlots();
  /** By number. */
  #blocks: (CacheBlock | undefined)[] = [undefined];
  #freeNumbers: number[] = [];
  /** For keys of other kinds than `#rangedKinds`, and for those. */
  readonly #open: (CacheBlock | undefined)[] = [undefined, undefined];
  #rangedKinds = 0;
  #liveBytes = 0;
  /** Calls of `removeRanges` that have not ended. */
  #removals = 0;

  constructor(memory: ValueMemory) {
    this.#memory = memory;
  }

  get size(): number {
    return this.#slots.size;
  }

  /** Null for a key that is known to be absent. */
  get(key: HashedKey): Buffer | null | undefined {
    const slot = this.#find(key);
    if (slot === NO_SLOT) return undefined;
    const address = this.#slots.address(slot);
    const { memory, words } = this.#blockOf(address);
    const at = address & PLACE_MASK;
    const mark = words[at] as number;
    return mark === 0 ? null : viewOf(memory, (at + KEY + key.recordWords) * WORD_BYTES, mark - 1);
  }

  /** As `HashSlots.touch`. */
  touchSlot(hash: number): number {
    return this.#slots.touch(hash);
  }

  /** As `KeyTable.locate`. */
  locate(hash: number, place: RecordPlace): boolean {
    const address = this.#slots.firstAddress(hash);
    if (address === 0) return false;
    place.words = this.#blockOf(address).words;
    place.at = address & PLACE_MASK;
    return true;
  }

  /** For a key that is not here. */
  add(key: HashedKey, value: Uint8Array | null): void {
    const mark = value === null ? 0 : value.length + 1;
    const size = KEY + key.recordWords + wordsOf(mark - 1);
    const kind = kindOf(key);
    const block = mark - 1 > SMALL_BYTES_MAX ? this.#largeBlock(size) : this.#blockWithRoom(size, kind);
    if (block === undefined) return;
    block.kinds |= kind;
    this.#memory.addedBytes += size * WORD_BYTES;
    const at = block.used;
    block.used += size;
    block.words[at] = mark;
    key.writeTo(block.words, at + KEY);
    if (value !== null) block.bytes.set(value, (at + KEY + key.recordWords) * WORD_BYTES);
    this.#slots.add(key.hash, (block.number << PLACE_BITS) | at);
    this.#count(1, size);
  }

  /** False when the key was not here. */
  remove(key: HashedKey): boolean {
    const slot = this.#find(key);
    if (slot === NO_SLOT) return false;
    const address = this.#slots.address(slot);
    const block = this.#blockOf(address);
    const { words } = block;
    const at = address & PLACE_MASK;
    words[at] = ~(words[at] as number);
    this.#slots.remove(slot);
    this.#count(-1, recordWords(words, at));
    if (block.isLarge) this.#release(block);
    return true;
  }

  /** Yields after about as much as the largest block holds. */
  *removeRanges(ranges: RangeSet): Generator<void> {
    const filter = new RangeFilter(ranges.toArray());
    this.#rangedKinds |= filter.kinds;
    let words = 0;
    this.#removals += 1;
    try {
      for (const block of this.#blocks.slice()) {
        if (block === undefined || this.#blocks[block.number] !== block || !filter.mayHaveKinds(block.kinds)) continue;
        this.#removeWithin(block, ranges, filter);
        words += block.isLarge ? KEY : block.used;
        if (words <= PLACE_MASK) continue;
        words = 0;
        yield;
      }
    } finally {
      this.#removals -= 1;
    }
  }

  /** Gives up the block, and keeps its records. Not during `removeRanges`: one could move to a block that it has passed, and stay. */
  evacuate(block: CacheBlock): void {
    if (block.isLarge) {
      this.#memory.blocks.delete(block);
      this.#memory.blocks.add(block);
      return;
    }
    this.#close(block);
    const { words, used } = block;
    for (let at = 0; at < used && this.#removals === 0; at += recordWords(words, at)) {
      if ((words[at] as number) >= 0) this.#move(words, at);
    }
    this.forget(block);
  }

  #move(words: Int32Array, at: number): void {
    const size = recordWords(words, at);
    const kind = kindOf(walked.ofRecord(words, at + KEY));
    const to = this.#blockWithRoom(size, kind);
    if (to === undefined) return;
    to.kinds |= kind;
    to.words.set(words.subarray(at, at + size), to.used);
    this.#slots.move(this.#find(walked), (to.number << PLACE_BITS) | to.used);
    to.used += size;
    words[at] = ~(words[at] as number);
  }

  forget(block: CacheBlock): void {
    const { words, used } = block;
    for (let at = 0; at < used; at += recordWords(words, at))
      if ((words[at] as number) >= 0) this.remove(walked.ofRecord(words, at + KEY));
    if (!block.isLarge) this.#release(block);
  }

  clear(): void {
    for (const block of this.#blocks) if (block !== undefined) this.#release(block);
    this.#memory.heldBytes -= this.size * SLOT_BYTES;
    this.#memory.liveBytes -= this.#liveBytes;
    this.#liveBytes = 0;
    this.#slots = new HashSlots();
    this.#blocks = [undefined];
    this.#freeNumbers = [];
  }

  #find(key: HashedKey): number {
    const slots = this.#slots;
    let slot = slots.first(key.hash);
    for (; slot !== NO_SLOT; slot = slots.next(slot, key.hash)) {
      const address = slots.address(slot);
      if (key.isAt(this.#blockOf(address).words, (address & PLACE_MASK) + KEY)) break;
    }
    return slot;
  }

  #blockOf(address: number): CacheBlock {
    return this.#blocks[address >> PLACE_BITS] as CacheBlock;
  }

  #removeWithin({ words, bytes, used }: CacheBlock, ranges: RangeSet, filter: RangeFilter): void {
    for (let at = 0; at < used; at += recordWords(words, at)) {
      if ((words[at] as number) < 0 || !filter.mayHave(words, at + KEY)) continue;
      const from = (at + KEY + 1) * WORD_BYTES;
      if (ranges.hasBytes(bytes, from, from + (words[at + KEY] as number)))
        this.remove(walked.ofRecord(words, at + KEY));
    }
  }

  #count(sign: number, words: number): void {
    const bytes = sign * (SLOT_BYTES + words * WORD_BYTES);
    this.#liveBytes += bytes;
    this.#memory.liveBytes += bytes;
    this.#memory.heldBytes += sign * SLOT_BYTES;
  }

  #blockWithRoom(words: number, kind: number): CacheBlock | undefined {
    const place = (kind & this.#rangedKinds) === 0 ? 0 : 1;
    const open = this.#open[place];
    if (open !== undefined && open.used + words <= open.words.length) return open;
    const doubled = Math.max(BLOCK_WORDS_MIN, 2 * (open?.words.length ?? 0));
    const block = this.#newBlock(Math.max(words, Math.min(doubled, this.#memory.blockWords_max)), false);
    this.#open[place] = block ?? open;
    return block;
  }

  #largeBlock(words: number): CacheBlock | undefined {
    // They leave half of the addresses to small values.
    const block =
      this.#blocks.length - this.#freeNumbers.length < BLOCKS_MAX / 2 ? this.#newBlock(words, true) : undefined;
    if (block === undefined) return undefined;
    this.#memory.largeBlocks.add(block);
    this.#memory.largeBytes += block.memory.byteLength;
    return block;
  }

  /** Undefined when the addresses are used up, at 8 GiB for one tablet. */
  #newBlock(size: number, isLarge: boolean): CacheBlock | undefined {
    const number = this.#freeNumbers.pop() ?? this.#blocks.length;
    if (number >= BLOCKS_MAX) return undefined;
    const memory = new ArrayBuffer(size * WORD_BYTES);
    const [words, bytes] = [new Int32Array(memory), Buffer.from(memory)];
    const block = { cache: this, number, memory, words, bytes, isLarge, used: 0, kinds: 0 };
    this.#blocks[number] = block;
    this.#memory.blocks.add(block);
    this.#memory.heldBytes += memory.byteLength;
    return block;
  }

  #close(block: CacheBlock): void {
    const place = this.#open.indexOf(block);
    if (place >= 0) this.#open[place] = undefined;
  }

  #release(block: CacheBlock): void {
    this.#close(block);
    this.#blocks[block.number] = undefined;
    this.#freeNumbers.push(block.number);
    this.#memory.blocks.delete(block);
    this.#memory.heldBytes -= block.memory.byteLength;
    if (this.#memory.largeBlocks.delete(block)) this.#memory.largeBytes -= block.memory.byteLength;
  }
}

function recordWords(words: Int32Array, at: number): number {
  const mark = words[at] as number;
  return KEY + 1 + wordsOf(words[at + KEY] as number) + wordsOf((mark < 0 ? ~mark : mark) - 1);
}
