/**
 * Counts the keys of a range without visiting them: the store counts those that no cell is about, which costs it a small part of
 * handing them out, and only the cells of the range are looked at one by one. This suits LMDB; sorted files have walked-keys.ts.
 */
import { threshold } from '../../base/thresholds.ts';
import type { ByteKey, KeyRange, OrderedStore } from '../ordered-store.ts';
import type { MergedCells } from './merged-cells.ts';
import { gapsOf, type RangeSet } from './range-set.ts';

/** Lower indexes are asked for in short ranges, where a second look into the store would double the cost. */
const PROBED_INDEX_MIN = threshold('storage.probed-index', 256);

/** The keys of [lo, hi) as the cells show them above the store, of which `hidden` is not seen. */
export class CountedKeys {
  readonly #store: OrderedStore;
  readonly #hidden: readonly RangeSet[];
  readonly #cells: MergedCells;
  readonly #lo: ByteKey;
  readonly #hi: ByteKey;

  /** `cells` are those of the range, ascending. */
  constructor(
    store: OrderedStore,
    hidden: readonly RangeSet[],
    cells: MergedCells,
    { lo, hi }: { readonly lo: ByteKey; readonly hi: ByteKey },
  ) {
    this.#store = store;
    this.#hidden = hidden;
    this.#cells = cells;
    this.#lo = lo;
    this.#hi = hi;
  }

  count(): number {
    let count = 0;
    for (const { lo, hi } of this.#shown(this.#lo, this.#hi)) count += this.#store.count(lo, hi);
    const cells = this.#cells;
    for (let key = cells.nextKey(); key !== null; key = cells.nextKey()) {
      count += (cells.take(key) === null ? 0 : 1) - (this.#isBelow(key) ? 1 : 0);
    }
    return count;
  }

  /** The key with `index` others before it. */
  at(index: number): ByteKey | undefined {
    const cells = this.#cells;
    let left = index;
    let from = this.#lo;
    for (let key = cells.nextKey(); key !== null; key = cells.nextKey()) {
      for (const { lo, hi } of this.#shown(from, key)) {
        const count = this.#countBeyond(lo, hi, left);
        if (left < count) return this.#store.keyAt(lo, hi, left);
        left -= count;
      }
      if (cells.take(key) !== null) {
        if (left === 0) return key;
        left -= 1;
      }
      from = `${key}\0`;
    }
    const rest = this.#shown(from, this.#hi);
    const last = rest.pop();
    for (const { lo, hi } of rest) {
      const count = this.#countBeyond(lo, hi, left);
      if (left < count) return this.#store.keyAt(lo, hi, left);
      left -= count;
    }
    return last === undefined ? undefined : this.#store.keyAt(last.lo, last.hi, left);
  }

  /** The store's count, or any number above `index` if it has more: millions are not counted to skip thousands. */
  #countBeyond(lo: ByteKey, hi: ByteKey, index: number): number {
    if (index === 0) return this.#store.keyAt(lo, hi, 0) === undefined ? 0 : 1;
    const hasMore = index >= PROBED_INDEX_MIN.value && this.#store.keyAt(lo, hi, index) !== undefined;
    return hasMore ? index + 1 : this.#store.count(lo, hi);
  }

  /** The parts of [lo, hi) in which the store is seen. */
  #shown(lo: ByteKey, hi: ByteKey): KeyRange[] {
    if (lo >= hi) return [];
    return this.#hidden.length === 0 ? [{ lo, hi }] : [...gapsOf(this.#hidden, lo, hi)];
  }

  /** Whether the store shows the key. */
  #isBelow(key: ByteKey): boolean {
    return !this.#hidden.some((ranges) => ranges.has(key)) && this.#store.count(key, `${key}\0`) > 0;
  }
}
