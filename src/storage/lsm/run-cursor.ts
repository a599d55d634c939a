/** Goes through the entries of one run: through the gaps between the hidden ranges, the blocks of each gap, and the entries of each block. */
import { assert } from '../../base/assert.ts';
import type { ByteKey, KeyRange } from '../ordered-store.ts';
import { firstGapOf, type RangeSet } from '../overlay/range-set.ts';
import type { EntryReader } from './entry-reader.ts';
import { KeyBytes } from './key-bytes.ts';
import type { SortedFile } from './sorted-file.ts';

const bound = new KeyBytes();
/** Where all cursors put their keys together, and which of them did last. A buffer for each would cost more than a seek. */
const scratch = new KeyBytes();
let scratchUser = 0;
let cursors = 0;

/** A block of several values and no deletion. It is valid until any file is read again. */
export interface WholeBlock {
  readonly first: ByteKey;
  readonly last: ByteKey;
  /** At its start. */
  readonly entries: EntryReader;
  readonly stored: Buffer;
}

/** Which blocks are worth taking whole: those with so many bytes or entries, before so many further ones without a foreign key. */
export interface BlockWish {
  readonly bytes: number;
  readonly entries: number;
  readonly further: number;
}

export class RunCursor {
  /** Null at the end. */
  key: ByteKey | null = null;
  isDeleted = false;
  /** It has left its gap and stands at no entry, and has none before `key`. Only `settle` may be called. */
  isUnsettled = false;
  /** The hidden ranges that had entries of this run, and that it has passed. */
  gaps = 0;
  /** It has advanced to the first entry of a block. */
  beginsBlock = false;
  readonly #id = ++cursors;
  readonly #file: SortedFile;
  readonly #range: KeyRange;
  readonly #hidden: readonly RangeSet[];
  readonly #reverse: boolean;
  #gap: KeyRange;
  #block = -2;
  /** It has come from this block without leaving one out. */
  #origin = 0;
  #isOneValue = false;
  /** The value, as offsets in the block. The entry after it begins where it ends. */
  #valueAt = 0;
  #valueEnd = 0;
  /** Descending: the offsets of the entries before this one, and what its key shares with the last of them. */
  #before: number[] | undefined;
  #shared = 0;

  constructor(file: SortedFile, range: KeyRange, hidden: readonly RangeSet[], reverse: boolean) {
    this.#file = file;
    this.#range = range;
    this.#hidden = hidden;
    this.#reverse = reverse;
    this.#gap = range;
    this.#enterGap(firstGapOf(hidden, range.lo, range.hi, reverse));
    this.#checkGap();
  }

  /** `isOwned`: the caller may keep and change it. Otherwise it is a view, which the next read of these files may overwrite. */
  value(isOwned: boolean): Buffer {
    if (this.#isOneValue) return this.#file.valueOf(this.#block, this.#origin);
    const reader = this.#open();
    const from = reader.start + this.#valueAt;
    const to = reader.start + this.#valueEnd;
    return isOwned ? reader.copy(from, to) : reader.view(from, to);
  }

  advance(): void {
    assert(!this.isUnsettled, 'a cursor advances from an entry');
    if (!this.#reverse) {
      this.beginsBlock = !this.#step();
      if (this.beginsBlock) this.#enterFromStart(this.#block + 1);
    } else if (!this.#stepBack()) this.#enterFromEnd(this.#block - 1);
    this.#checkGap();
  }

  /**
   * Ascending, passes up to `most` further values whose keys are before `end`, and returns how many. It then stands at the last entry that it
   * has passed. The blocks in between are counted by the index, and not read.
   */
  skip(end: ByteKey, most: number): number {
    assert(!this.#reverse && most > 0, 'only an ascending cursor skips');
    this.beginsBlock = false;
    const { index } = this.#file;
    bound.of(end < this.#gap.hi ? end : this.#gap.hi);
    let passed = this.#isOneValue ? 0 : this.#skipInBlock(most);
    const next = this.#block + 1;
    if (passed === most || next === index.blocks || index.compareWithFirst(bound, next) <= 0) return passed;
    const last = index.blockWithValue(next, index.blocksBefore(bound), most - passed);
    passed += index.valuesOf(next, last);
    this.#valueEnd = 0;
    return passed + (this.#enter(last) ? 1 : this.#skipInBlock(most - passed));
  }

  /** The block that it begins, if all of that is before `end`. It then stands at the block's last entry, and may only advance. */
  takeBlock(end: ByteKey, wish: BlockWish): WholeBlock | null {
    assert(this.beginsBlock && !this.isUnsettled, 'a block is taken from its first entry');
    const { index } = this.#file;
    const block = this.#block;
    if (this.#isOneValue || block + wish.further >= index.blocks) return null;
    bound.of(end < this.#gap.hi ? end : this.#gap.hi);
    // One by one: a page of the index beyond the bound may be damaged, and is not needed.
    for (let each = block; each <= block + wish.further; each += 1)
      if (index.compareWithLast(bound, each) <= 0) return null;
    const totals = index.totalsOf(block, block + 1);
    const [first, last] = [this.key as ByteKey, index.lastKey(block)];
    const entries = this.#open();
    const bytes = entries.end - entries.start;
    if (totals.tombstones > 0 || (bytes < wish.bytes && totals.entries < wish.entries)) return null;
    const stored = this.#file.storedBlock(block);
    if (stored === null) return null;
    this.key = last;
    this.beginsBlock = false;
    this.#valueEnd = bytes;
    return { first, last, entries, stored };
  }

  #skipInBlock(most: number): number {
    const reader = this.#open();
    const isWhole = this.#file.index.compareWithLast(bound, this.#block) > 0;
    if (!isWhole) reader.seek(bound);
    const end = isWhole ? reader.end : reader.at;
    reader.at = reader.start + this.#valueEnd;
    if (reader.at >= end) return 0;
    const key = this.#keyBytes();
    let passed = 0;
    while (reader.at < end && passed < most) {
      reader.read();
      reader.copyKey(key);
      if (!reader.isDeleted) passed += 1;
    }
    this.#standAt(reader);
    return passed;
  }

  /** Goes to the first gap from its key on, so gaps without entries cost nothing. If that has none either, it is unsettled again. */
  settle(): void {
    const reverse = this.#reverse;
    const key = this.key as ByteKey;
    const { lo, hi } = this.#range;
    const gap = firstGapOf(this.#hidden, reverse ? lo : key, reverse ? `${key}\0` : hi, reverse);
    if (gap !== null && (reverse ? gap.hi <= key : gap.lo > key)) this.gaps += 1;
    this.#enterGap(gap);
    this.#checkGap();
  }

  #checkGap(): void {
    this.isUnsettled = false;
    if (!this.#isBeyond(this.#gap)) return;
    if (this.#isBeyond(this.#range)) this.key = null;
    else this.isUnsettled = true;
  }

  #isBeyond({ lo, hi }: KeyRange): boolean {
    return this.key !== null && (this.#reverse ? this.key < lo : this.key >= hi);
  }

  #enterGap(gap: KeyRange | null): void {
    const { index } = this.#file;
    this.key = null;
    this.beginsBlock = false;
    if (gap === null) return;
    this.#gap = gap;
    if (this.#reverse) this.#enterFromEnd(index.blocksBefore(bound.of(gap.hi)) - 1);
    else this.#enterFromStart(index.blockFrom(bound.of(gap.lo)), bound);
  }

  /** Stands at the block's first entry, or its first from `lo` on. A block after the gap is not read: only the key is its first. */
  #enterFromStart(block: number, lo?: KeyBytes): void {
    const { index } = this.#file;
    scratchUser = 0;
    if (block === index.blocks) this.key = null;
    else if (index.compareWithFirst(scratch.of(this.#gap.hi), block) <= 0) this.key = index.firstKey(block);
    else if (!this.#enter(block)) {
      const reader = this.#open();
      if (lo !== undefined) reader.seek(lo);
      this.key = this.#gap.lo;
      this.#valueEnd = reader.at - reader.start;
      this.#step();
    }
  }

  /** Stands at the block's last entry before the end of the gap. A block before the gap is not read: only the key is its last. */
  #enterFromEnd(block: number): void {
    const { index } = this.#file;
    this.#before = [];
    this.#shared = 0;
    if (block < 0) this.key = null;
    else if (index.compareWithLast(bound.of(this.#gap.lo), block) > 0) this.key = index.lastKey(block);
    else if (!this.#enter(block)) {
      this.#open().seek(bound.of(this.#gap.hi), this.#before);
      this.#stepBack();
    }
  }

  /** True when the block is one value, at which the cursor then stands. */
  #enter(block: number): boolean {
    const { index } = this.#file;
    if (Math.abs(block - this.#block) > 1) this.#origin = block;
    this.#block = block;
    this.#isOneValue = index.isOneValue(block);
    if (!this.#isOneValue) return false;
    this.key = index.firstKey(block);
    this.isDeleted = false;
    return true;
  }

  /** False at the end of the block. */
  #step(): boolean {
    if (this.#isOneValue) return false;
    const reader = this.#open();
    reader.at += this.#valueEnd;
    if (reader.at === reader.end) return false;
    reader.read();
    reader.copyKey(this.#keyBytes());
    this.#standAt(reader);
    return true;
  }

  /** False at the start of the block. Each byte of the key comes from the last entry up to this one that has it as its own. */
  #stepBack(): boolean {
    const before = this.#before as number[];
    const offset = before.pop();
    if (offset === undefined) return false;
    const reader = this.#open();
    const key = this.#keyBytes();
    reader.at += offset;
    reader.read();
    reader.copyKey(key);
    let missing = reader.shared;
    for (let earlier = before.length - 1; missing > this.#shared; earlier -= 1) {
      reader.at = reader.start + (before[earlier] as number);
      reader.read();
      reader.copyKey(key, missing);
      missing = Math.min(missing, reader.shared);
    }
    reader.at = reader.start + offset;
    reader.read();
    this.#shared = reader.shared;
    this.#standAt(reader);
    return true;
  }

  /** They begin with `key`, unless a block is being entered, whose first entry shares nothing. */
  #keyBytes(): Buffer {
    if (scratchUser !== this.#id) scratch.of(this.key ?? '');
    scratchUser = this.#id;
    return scratch.bytes;
  }

  #standAt(reader: EntryReader): void {
    this.key = scratch.bytes.latin1Slice(0, reader.keyLength);
    this.isDeleted = reader.isDeleted;
    this.#valueAt = reader.valueAt - reader.start;
    this.#valueEnd = reader.at - reader.start;
  }

  #open(): EntryReader {
    return this.#file.entriesOf(this.#block, this.#gap, this.#origin);
  }
}
