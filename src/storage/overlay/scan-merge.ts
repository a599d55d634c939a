/**
 * The ordered merge of the store's entries, which are pushed at it, with the cells of the overlay, which it pulls.
 * A cell stands before the store's entry of its key.
 */
import { threshold } from '../../base/thresholds.ts';
import type { ByteKey, OrderedStore, Visitor } from '../ordered-store.ts';
import type { CellRange, MergedCells } from './merged-cells.ts';
import { gapsOf } from './range-set.ts';
import type { ReadCache } from './read-cache.ts';

/** A stretch with so many deleted keys or ranges in a row is worth remembering. */
const PASSED_MIN = threshold('storage.passed-keys', 16, 2);

export class ScanMerge {
  /** Stretches in which the scan has passed much and found nothing; null while there are none. */
  empty: CellRange[] | null = null;
  readonly #cells: MergedCells;
  readonly #range: CellRange;
  readonly #visit: Visitor;
  #ended = false;
  /** The last key that was found, and what has been passed since. */
  #found: ByteKey | null = null;
  #passed = 0;

  /** `cells` are those of the range. */
  constructor(cells: MergedCells, range: CellRange, visit: Visitor) {
    this.#cells = cells;
    this.#range = range;
    this.#visit = visit;
  }

  run(store: OrderedStore, cache: ReadCache): void {
    const cells = this.#cells;
    const { lo, hi, reverse } = this.#range;
    if (cells.hidden.length === 0) cache.scan(store, lo, hi, reverse, this.#onStoreEntry);
    else {
      // Only the parts that nothing hides are read from the store: a deleted million is not walked through.
      for (const gap of gapsOf(cells.hidden, lo, hi, reverse)) {
        if (!this.#giveCellsBefore(reverse ? gap.hi : gap.lo)) return;
        cache.scan(store, gap.lo, gap.hi, reverse, this.#onStoreEntry);
        if (this.#ended) return;
        this.#passed += 1;
      }
    }
    if (!this.#ended && this.#giveCellsBefore(null)) this.#reached(null);
  }

  readonly #onStoreEntry: Visitor = (key, value) => {
    const cells = this.#cells;
    for (let next = cells.nextKey(); next !== null; next = cells.nextKey()) {
      if (this.#range.reverse ? next < key : next > key) break;
      if (!this.#give(next, cells.take(next))) return false;
      if (next === key) return true;
    }
    return this.#give(key, value);
  };

  /** The store has no more before `bound`, or at all. False when the scan has ended. */
  #giveCellsBefore(bound: ByteKey | null): boolean {
    const cells = this.#cells;
    for (let next = cells.nextKey(); next !== null; next = cells.nextKey()) {
      if (bound !== null && (this.#range.reverse ? next < bound : next >= bound)) break;
      if (!this.#give(next, cells.take(next))) return false;
    }
    return true;
  }

  #give(key: ByteKey, value: Buffer | null): boolean {
    if (value === null) {
      this.#passed += 1;
      return true;
    }
    this.#reached(key);
    this.#ended = !this.#visit(key, value);
    return !this.#ended;
  }

  /** Null is the end of the range. */
  #reached(key: ByteKey | null): void {
    if (this.#passed >= PASSED_MIN.value) {
      const { lo, hi, reverse } = this.#range;
      const [below, above] = reverse ? [key, this.#found] : [this.#found, key];
      this.empty ??= [];
      this.empty.push({ lo: below === null ? lo : `${below}\0`, hi: above ?? hi, reverse });
    }
    this.#found = key;
    this.#passed = 0;
  }
}
