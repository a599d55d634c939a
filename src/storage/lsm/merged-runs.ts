/** The entries of a stack of runs in order, each key once, as its newest run has it. What a deleted range hides is not read. */
import { type ByteKey, common, type KeyRange } from '../ordered-store.ts';
import { firstGapOf, gapsOf, type RangeSet } from '../overlay/range-set.ts';
import { hasOnePrefix, KeyBytes } from './key-bytes.ts';
import { firstAfter } from './key-ranges.ts';
import type { Run } from './layout.ts';
import type { OpenFiles } from './open-files.ts';
import { type BlockEntries, copyOf, type SortedFile } from './sorted-file.ts';

const NO_ENTRIES: BlockEntries = { keys: [], places: [], contents: null };
const prefix = new KeyBytes();

export class MergedRuns {
  /** The deleted ranges of the runs. */
  readonly deleted: RangeSet[] = [];
  readonly #cursors: RunCursor[] = [];
  readonly #reverse: boolean;
  #key: ByteKey | null = null;

  /** `empty` is known to have no key. This and `next` throw `StoreDamagedError`, and only for keys of `range` that are not hidden. */
  constructor(files: OpenFiles, runs: readonly Run[], range: KeyRange, reverse: boolean, empty?: RangeSet) {
    this.#reverse = reverse;
    const prefixHash = hasOnePrefix(range.lo, range.hi) ? prefix.of(range.lo).hashed().prefixHash : null;
    let hidden: readonly RangeSet[] = empty === undefined ? [] : [empty];
    for (const run of runs) {
      const within = common(run, range);
      const shown = within === null ? null : firstShown(run, within, hidden);
      if (within === null || shown === null) continue;
      const file = files.open(run.file, shown);
      if (prefixHash === null || file.index.mayHave(prefixHash))
        this.#cursors.push(new RunCursor(file, within, hidden, reverse));
      const deleted = file.deletedIn(run);
      if (deleted?.overlaps(within.lo, within.hi) !== true) continue;
      this.deleted.push(deleted);
      hidden = [...hidden, deleted];
    }
  }

  /** About how many hidden ranges it has passed. */
  get gaps(): number {
    let gaps = 0;
    for (const cursor of this.#cursors) gaps += cursor.gaps;
    return gaps;
  }

  /** Stands at the next entry, which may be a deletion, until the next call. Null at the end. */
  next(): RunCursor | null {
    let first: RunCursor | null = null;
    let firstKey: ByteKey = '';
    for (const cursor of this.#cursors) {
      if (this.#key !== null && cursor.key === this.#key) cursor.advance();
      const { key } = cursor;
      if (key === null || (first !== null && (this.#reverse ? key <= firstKey : key >= firstKey))) continue;
      first = cursor;
      firstKey = key;
    }
    this.#key = first === null ? null : firstKey;
    return first;
  }
}

/** The first part of `range` in which the run may say something that is not hidden; null when there is none. */
function firstShown({ file: { extents } }: Run, range: KeyRange, hidden: readonly RangeSet[]): KeyRange | null {
  for (const gap of hidden.length === 0 ? [range] : gapsOf(hidden, range.lo, range.hi)) {
    const extent = extents[firstAfter(extents, gap.lo)];
    if (extent === undefined) return null;
    if (extent.lo < gap.hi) return common(extent, gap);
  }
  return null;
}

/** Goes through the gaps between the hidden ranges, through the blocks of each gap, and through the entries of each block. */
export class RunCursor {
  /** Null at the end. */
  key: ByteKey | null = null;
  /** Beyond the first. */
  gaps = -1;
  readonly #file: SortedFile;
  readonly #hidden: readonly RangeSet[];
  readonly #reverse: boolean;
  /** What is left after this gap. */
  #rest: KeyRange;
  #gap: KeyRange;
  /** The blocks of the gap that are left. */
  #first = 0;
  #end = 0;
  #block = 0;
  #entries = NO_ENTRIES;
  #at = 0;

  constructor(file: SortedFile, range: KeyRange, hidden: readonly RangeSet[], reverse: boolean) {
    this.#file = file;
    this.#hidden = hidden;
    this.#reverse = reverse;
    this.#rest = range;
    this.#gap = range;
    this.advance();
  }

  get isDeleted(): boolean {
    return (this.#entries.places[2 * this.#at] as number) < 0;
  }

  /** `isOwned`: the caller may keep and change it. Otherwise it is a view of a block that others read. */
  value(isOwned: boolean): Buffer {
    const { contents, places } = this.#entries;
    if (contents === null) return this.#file.valueOf(this.#block);
    const from = places[2 * this.#at] as number;
    const to = places[2 * this.#at + 1] as number;
    return isOwned ? copyOf(contents, from, to) : contents.subarray(from, to);
  }

  advance(): void {
    this.#at += this.#reverse ? -1 : 1;
    while (this.#at < 0 || this.#at >= this.#entries.keys.length) {
      if (this.#first < this.#end) this.#nextBlock();
      else if (!this.#nextGap()) {
        this.key = null;
        return;
      }
    }
    this.key = this.#entries.keys[this.#at] as ByteKey;
  }

  #nextBlock(): void {
    this.#block = this.#reverse ? --this.#end : this.#first++;
    this.#entries = this.#file.entriesOf(this.#block, this.#gap);
    this.#at = this.#reverse ? this.#entries.keys.length - 1 : 0;
  }

  #nextGap(): boolean {
    const { lo, hi } = this.#rest;
    const gap = lo < hi ? firstGapOf(this.#hidden, lo, hi, this.#reverse) : null;
    if (gap === null) return false;
    this.gaps += 1;
    this.#gap = gap;
    this.#rest = this.#reverse ? { lo, hi: gap.lo } : { lo: gap.hi, hi };
    [this.#first, this.#end] = this.#file.index.blocksOf(gap);
    return true;
  }
}
