/**
 * Counts the keys of a range in one walk through the store and the cells above it, and skips the stretches between the cells. A seek
 * for each cell would read a block of every run each time.
 */
import { type ByteKey, type KeyRange, type KeySkipper, type KeyWalker, SKIPPED_MAX } from '../ordered-store.ts';
import type { MergedCells } from './merged-cells.ts';
import { gapsOf } from './range-set.ts';

/** Answers one question. */
export class WalkedKeys {
  readonly #store: KeyWalker;
  readonly #cells: MergedCells;
  readonly #range: KeyRange;
  /** The walk ends at the key that has so many before it. */
  #index = Number.POSITIVE_INFINITY;
  #passed = 0;
  #found: ByteKey | undefined;

  /** `cells` are those of the range, ascending. */
  constructor(store: KeyWalker, cells: MergedCells, range: KeyRange) {
    this.#store = store;
    this.#cells = cells;
    this.#range = range;
  }

  count(): number {
    this.#walk();
    return this.#passed;
  }

  /** The key with `index` others before it. */
  at(index: number): ByteKey | undefined {
    this.#index = index;
    this.#walk();
    return this.#found;
  }

  #walk(): void {
    const { hidden } = this.#cells;
    const { lo, hi } = this.#range;
    if (lo >= hi) return;
    for (const gap of hidden.length === 0 ? [this.#range] : gapsOf(hidden, lo, hi)) {
      if (!this.#passCellsBefore(gap.lo)) return;
      this.#store.walkKeys(gap.lo, gap.hi, this.#onStoredKey);
      if (this.#found !== undefined) return;
    }
    this.#passCellsBefore(hi);
  }

  readonly #onStoredKey = (key: ByteKey, rest: KeySkipper): boolean => {
    const cells = this.#cells;
    if (!this.#passCellsBefore(key)) return false;
    if (cells.nextKey() === key) return cells.take(key) === null || this.#pass(key);
    if (!this.#pass(key)) return false;
    this.#passed += rest.skip(Math.min(SKIPPED_MAX, this.#index - this.#passed), cells.nextKey() ?? undefined);
    return true;
  };

  /** This and `#pass` return false when the walk has ended. */
  #passCellsBefore(end: ByteKey): boolean {
    const cells = this.#cells;
    for (let key = cells.nextKey(); key !== null && key < end; key = cells.nextKey()) {
      if (cells.take(key) !== null && !this.#pass(key)) return false;
    }
    return true;
  }

  #pass(key: ByteKey): boolean {
    if (this.#passed === this.#index) this.#found = key;
    else this.#passed += 1;
    return this.#found === undefined;
  }
}
