/**
 * Where the blocks of a file are and what they hold, its filter, and its deleted ranges (docs/internals/store-format.md). Only the root is
 * kept here. Any method may read a page (index-pages.ts), and so throw what a read throws.
 *
 * A page's *fence* is its last key. All keys between two fences begin as both do, and the four bytes after that are a key's *hint*. Hints
 * ascend with the keys and lie close together, so a search compares only keys with the same hint, and seldom misses the processor's cache.
 */
import type { ByteKey, KeyRange } from '../ordered-store.ts';
import type { BlockCache } from './block-cache.ts';
import { FieldReader } from './fields.ts';
import { FILTER_PAGE_BYTES, lineOf, mayContain } from './filter.ts';
import { type BlockLoader, IndexPages, UNREADABLE } from './index-pages.ts';
import { KeyBytes } from './key-bytes.ts';
import type { Amount } from './layout.ts';

/** A row for each block. Every column is a sum over the blocks up to this one, so the row before says where a block begins. */
export const Column = { bytes: 0, rawBytes: 1, entries: 2, tombstones: 3, firstKey: 4, lastKey: 5 } as const;
export const COLUMNS = 6;
export const CELL_BYTES = 4;
const ROW_BYTES = COLUMNS * CELL_BYTES;

export interface Totals extends Amount {
  readonly tombstones: number;
}

export interface PageSource {
  readonly rootAt: number;
  readonly cache: BlockCache;
  readonly load: BlockLoader;
  /** Throws: a page is damaged. */
  fail(): never;
  /** The page that has just been unreadable has wrong bytes. Otherwise its read has failed. */
  isDamage(): boolean;
}

const bound = new KeyBytes();

export class FileIndex {
  readonly blocks: number;
  readonly deleted: readonly KeyRange[];
  readonly pages: IndexPages;
  readonly #source: PageSource;
  readonly #cache: BlockCache;
  readonly #pageShift: number;
  readonly #filterBytes: number;
  /** The pages of the filter follow so many with rows. */
  readonly #rowPages: number;
  /** The row before each page, and the last. */
  readonly #sums: Buffer;
  #isFilterDamaged = false;
  readonly #fenceEnds: DataView;
  readonly #fences: Buffer;
  /** After `#rowOf`: where the rows of that page begin and end in the cache. */
  #rowsAt = 0;
  #rowsEnd = 0;

  constructor(root: Buffer, source: PageSource) {
    const fields = new FieldReader(root);
    this.#source = source;
    this.#cache = source.cache;
    this.blocks = fields.number();
    this.#pageShift = fields.number();
    this.#filterBytes = fields.number();
    this.pages = new IndexPages(fields.bytes(), source.rootAt, source.cache, source.load);
    this.#sums = fields.bytes();
    const ends = fields.bytes();
    this.#fenceEnds = new DataView(ends.buffer, ends.byteOffset, ends.length);
    this.#rowPages = ends.length / CELL_BYTES - 1;
    this.#fences = fields.bytes();
    this.deleted = fields.list(() => fields.range());
  }

  /** A damaged filter lets every key pass. */
  mayHave(hash: number): boolean {
    if (this.#isFilterDamaged) return true;
    const line = lineOf(this.#filterBytes, hash);
    const start = this.pages.open(this.#rowPages + Math.floor(line / FILTER_PAGE_BYTES));
    if (start === UNREADABLE) this.#isFilterDamaged = this.#source.isDamage();
    return start === UNREADABLE || mayContain(this.#cache.bytes, start + (line % FILTER_PAGE_BYTES), hash);
  }

  /** The first block whose last key is not before `key`, or `blocks`. */
  blockFrom(key: KeyBytes): number {
    const page = this.#pageFrom(key);
    return page === this.#rowPages ? this.blocks : this.#blockIn(page, key);
  }

  /** By the root alone, about the bytes of a range. Small ones that are scattered are right on average. */
  roughBytesOf({ lo, hi }: KeyRange): number {
    const startOf = (key: ByteKey): number => Math.min(this.blocks, this.#pageFrom(bound.of(key)) << this.#pageShift);
    return this.totalsOf(startOf(lo), startOf(hi)).bytes;
  }

  #pageFrom(key: KeyBytes): number {
    let page = 0;
    for (let end = this.#rowPages; page < end;) {
      const middle = (page + end) >>> 1;
      if (key.compare(this.#fences, this.#fenceEnd(middle - 1), this.#fenceEnd(middle)) > 0) page = middle + 1;
      else end = middle;
    }
    return page;
  }

  #blockIn(page: number, key: KeyBytes): number {
    const start = this.#open(page);
    const first = page << this.#pageShift;
    const last = first + this.#blocksIn(page) - 1;
    const hint = hintOf(key.bytes, this.#cell(start, 0), key.length);
    let low = first;
    while (low < last && this.#cell(start, 1 + low - first) < hint) low += 1;
    let high = low;
    while (high < last && this.#cell(start, 1 + high - first) === hint) high += 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.compareWithLast(key, middle) > 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** How many blocks have a key before `key`. */
  blocksBefore(key: KeyBytes): number {
    const block = this.blockFrom(key);
    return block < this.blocks && this.compareWithFirst(key, block) > 0 ? block + 1 : block;
  }

  compareWithLast(key: KeyBytes, block: number): number {
    const row = this.#rowOf(block);
    return key.compare(this.#cache.bytes, this.#keyAt(row, Column.firstKey), this.#keyAt(row, Column.lastKey));
  }

  compareWithFirst(key: KeyBytes, block: number): number {
    const row = this.#rowOf(block);
    return key.compare(
      this.#cache.bytes,
      this.#keyAt(row - ROW_BYTES, Column.lastKey),
      this.#keyAt(row, Column.firstKey),
    );
  }

  /** The blocks first <= block < end are those that may have a key of the range. */
  blocksOf({ lo, hi }: KeyRange): [first: number, end: number] {
    return [this.blockFrom(bound.of(lo)), this.blocksBefore(bound.of(hi))];
  }

  /** Where the rows of the blocks first <= block < end are in the file. */
  pagesOf(first: number, end: number): { from: number; to: number } {
    const { pages } = this;
    return {
      from: pages.positionOf(first >> this.#pageShift),
      to: pages.positionOf(((end - 1) >> this.#pageShift) + 1),
    };
  }

  firstKey(block: number): ByteKey {
    const row = this.#rowOf(block);
    return this.#cache.bytes.latin1Slice(
      this.#keyAt(row - ROW_BYTES, Column.lastKey),
      this.#keyAt(row, Column.firstKey),
    );
  }

  lastKey(block: number): ByteKey {
    const row = this.#rowOf(block);
    return this.#cache.bytes.latin1Slice(this.#keyAt(row, Column.firstKey), this.#keyAt(row, Column.lastKey));
  }

  rangeOf(block: number): KeyRange {
    return { lo: this.firstKey(block), hi: `${this.lastKey(block)}\0` };
  }

  /** Where the block begins in the file; for `blocks`, where the last one ends. */
  positionOf(block: number): number {
    return this.#before(block, Column.bytes);
  }

  endOf(block: number): number {
    return this.#cell(this.#rowOf(block), Column.bytes);
  }

  /** Such a block holds nothing but the value, so nobody reads a large one to pass its key. */
  isOneValue(block: number): boolean {
    const row = this.#rowOf(block);
    return (
      this.#cell(row, Column.entries) === this.#cell(row - ROW_BYTES, Column.entries) + 1 &&
      this.#cell(row, Column.tombstones) === this.#cell(row - ROW_BYTES, Column.tombstones)
    );
  }

  totalsOf(first: number, end: number): Totals {
    const indexBytes = (end - first) * ROW_BYTES + this.#between(first, end, Column.lastKey);
    return {
      bytes: this.#between(first, end, Column.bytes) + indexBytes,
      rawBytes: this.#between(first, end, Column.rawBytes),
      entries: this.#between(first, end, Column.entries),
      tombstones: this.#between(first, end, Column.tombstones),
    };
  }

  /** The entries that are no deletions. */
  valuesOf(first: number, end: number): number {
    return this.#between(first, end, Column.entries) - this.#between(first, end, Column.tombstones);
  }

  /** The block in which `column` has grown by `amount` since the start of block `first`; before `end` in any case. */
  blockAfter(first: number, end: number, column: 'bytes' | 'rawBytes', amount: number): number {
    return firstOrLast(
      first,
      end,
      this.#pageShift,
      (block) => this.#between(first, block + 1, Column[column]) > amount,
    );
  }

  /** The block that has value number `count`, from 1 and from the start of block `first`; before `end` in any case. */
  blockWithValue(first: number, end: number, count: number): number {
    return firstOrLast(first, end, this.#pageShift, (block) => this.valuesOf(first, block + 1) >= count);
  }

  #between(first: number, end: number, column: number): number {
    return this.#before(end, column) - this.#before(first, column);
  }

  /** The sum over the blocks before this one. Each page begins with the last row of the page before. */
  #before(block: number, column: number): number {
    const page = block === this.blocks ? this.#rowPages : block >> this.#pageShift;
    if (page << this.#pageShift < block) return this.#cell(this.#rowOf(block) - ROW_BYTES, column);
    return this.#sums.readUInt32LE(page * ROW_BYTES + column * CELL_BYTES);
  }

  /** Where the block's row is in the cache, until the next page is opened. */
  #rowOf(block: number): number {
    const page = block >> this.#pageShift;
    const count = this.#blocksIn(page);
    this.#rowsAt = this.#open(page) + (1 + count) * CELL_BYTES;
    this.#rowsEnd = this.#rowsAt + (1 + count) * ROW_BYTES;
    return this.#rowsAt + (1 + block - (page << this.#pageShift)) * ROW_BYTES;
  }

  /** Where a key of the row ends in the cache. */
  #keyAt(row: number, column: number): number {
    return this.#rowsEnd + this.#cell(row, column) - this.#cell(this.#rowsAt, Column.lastKey);
  }

  #cell(at: number, column: number): number {
    return this.#cache.view.getUint32(at + column * CELL_BYTES, true);
  }

  #blocksIn(page: number): number {
    return Math.min(1 << this.#pageShift, this.blocks - (page << this.#pageShift));
  }

  #open(page: number): number {
    const start = this.pages.open(page);
    return start === UNREADABLE ? this.#source.fail() : start;
  }

  #fenceEnd(page: number): number {
    return this.#fenceEnds.getUint32((page + 1) * CELL_BYTES, true);
  }
}

export function hintOf(bytes: Uint8Array, from: number, end: number): number {
  let hint = 0;
  for (let at = from; at < from + CELL_BYTES; at += 1) hint = (hint << 8) | (at < end ? (bytes[at] as number) : 0);
  return hint >>> 0;
}

/** The first block from which on `isReached` holds, or the last one before `end`. */
function firstOrLast(first: number, end: number, pageShift: number, isReached: (block: number) => boolean): number {
  let low = first;
  let high = end - 1;
  while (low < high) {
    // The root has the sums at the ends of pages, so only the last steps read one.
    const lowPage = low >> pageShift;
    const highPage = high >> pageShift;
    const middle = lowPage < highPage ? (((lowPage + highPage + 1) >>> 1) << pageShift) - 1 : (low + high) >>> 1;
    if (isReached(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
