/** The entries of a stack of runs in order, each key once, as its newest run has it. What a deleted range hides is not read. */
import { type ByteKey, common, type KeyRange } from '../ordered-store.ts';
import { firstGapOf, type RangeSet } from '../overlay/range-set.ts';
import { filterHashOf } from './key-bytes.ts';
import { firstAfter } from './key-ranges.ts';
import type { Run } from './layout.ts';
import type { OpenFiles } from './open-files.ts';
import { type BlockWish, RunCursor, type WholeBlock } from './run-cursor.ts';

/** Runs whose keys alternate are cheaper to step through. One that had so many entries in a row probably has more. */
const STREAK_MIN = 3;

export class MergedRuns {
  /** The deleted ranges of the runs. */
  readonly deleted: RangeSet[] = [];
  readonly #cursors: RunCursor[] = [];
  readonly #reverse: boolean;
  readonly #hi: ByteKey;
  #key: ByteKey | null = null;
  /** The cursor whose entry this is, and how many in a row it has had. */
  #current: RunCursor | null = null;
  #streak = 0;

  /** `empty` is known to have no key. This and `next` throw `StoreDamagedError`, and only for keys of `range` that are not hidden. */
  constructor(files: OpenFiles, runs: readonly Run[], range: KeyRange, reverse: boolean, empty?: RangeSet) {
    this.#reverse = reverse;
    this.#hi = range.hi;
    const hash = filterHashOf(range);
    let hidden: readonly RangeSet[] = empty === undefined ? [] : [empty];
    let interruption: unknown;
    for (const run of runs) {
      const within = common(run, range);
      const shown = within === null ? null : firstShown(run, within, hidden);
      if (within === null || shown === null) continue;
      const file = files.open(run.file, shown);
      try {
        if (hash === null || file.index.mayHave(hash)) this.#cursors.push(new RunCursor(file, within, hidden, reverse));
      } catch (error) {
        // The disk is asked for the blocks of all runs at once.
        if (!files.isInterruption(error)) throw error;
        interruption = error;
      }
      const deleted = file.deletedIn(run);
      if (deleted?.overlaps(within.lo, within.hi) !== true) continue;
      this.deleted.push(deleted);
      hidden = [...hidden, deleted];
    }
    if (interruption !== undefined) throw interruption;
  }

  /** About how many hidden ranges it has passed. */
  get gaps(): number {
    let gaps = 0;
    for (const cursor of this.#cursors) gaps += cursor.gaps;
    return gaps;
  }

  /** Stands at the next entry, which may be a deletion, until the next call. Null at the end. */
  next(): RunCursor | null {
    if (this.#key !== null) for (const cursor of this.#cursors) this.#passKey(cursor);
    let first = this.#first();
    // Only the first one: the others may have thousands of hidden ranges before them, which this walk may never reach.
    for (; first?.isUnsettled; first = this.#first()) first.settle();
    this.#key = first === null ? null : first.key;
    this.#streak = first === this.#current ? this.#streak + 1 : 1;
    this.#current = first;
    return first;
  }

  /** Of those with the same key, the newest. */
  #first(): RunCursor | null {
    let first: RunCursor | null = null;
    let firstKey: ByteKey = '';
    for (const cursor of this.#cursors) {
      const { key } = cursor;
      if (key === null || (first !== null && (this.#reverse ? key <= firstKey : key >= firstKey))) continue;
      first = cursor;
      firstKey = key;
    }
    return first;
  }

  #passKey(cursor: RunCursor): void {
    if (cursor.isUnsettled && cursor.key === this.#key) cursor.settle();
    if (cursor.key === this.#key) cursor.advance();
  }

  /** As `RunCursor.value`. */
  value(isOwned: boolean): Buffer {
    return (this.#current as RunCursor).value(isOwned);
  }

  /** As `RunCursor.takeBlock`, where no other run has a key within the block. */
  takeBlock(wish: BlockWish): WholeBlock | null {
    const current = this.#current as RunCursor;
    let end = this.#hi;
    for (const cursor of this.#cursors)
      if (cursor !== current && cursor.key !== null && cursor.key < end) end = cursor.key;
    const block = current.takeBlock(end, wish);
    this.#key = current.key;
    return block;
  }

  /** Ascending, passes up to `most` further values before `bound` where that is cheaper than `next`, and returns how many. */
  skip(most: number, bound = this.#hi): number {
    const current = this.#current as RunCursor;
    if (most === 0 || (this.#streak < STREAK_MIN && this.#cursors.length > 1)) return 0;
    let end = bound;
    for (const cursor of this.#cursors) {
      if (cursor === current) continue;
      this.#passKey(cursor);
      if (cursor.key !== null && cursor.key < end) end = cursor.key;
    }
    const passed = current.skip(end, most);
    this.#key = current.key;
    return passed;
  }
}

/** The first part of `range` in which the run may say something that is not hidden; null when there is none. */
function firstShown({ file: { extents } }: Run, range: KeyRange, hidden: readonly RangeSet[]): KeyRange | null {
  for (let at = firstAfter(extents, range.lo); at < extents.length; at += 1) {
    const part = common(extents[at] as KeyRange, range);
    if (part === null || hidden.length === 0) return part;
    const gap = firstGapOf(hidden, part.lo, part.hi, false);
    if (gap !== null) return gap;
  }
  return null;
}
