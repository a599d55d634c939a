/**
 * A set of keys kept as sorted, disjoint ranges [lo, hi). The overlay keeps deleted ranges in it; a tablet that deletes
 * ten thousand collections between two flushes still finds the one that hides a key by binary search.
 *
 * Invariant: lo[i] < hi[i] < lo[i + 1].
 */
import type { ByteKey, KeyRange } from '../ordered-store.ts';

export class RangeSet {
  readonly #lo: ByteKey[] = [];
  readonly #hi: ByteKey[] = [];

  get size(): number {
    return this.#lo.length;
  }

  /** Adds lo <= key < hi. An empty range is fine. */
  add(lo: ByteKey, hi: ByteKey): void {
    if (lo >= hi) return;
    // Ranges that overlap or touch the new one are first..end-1; they melt into it.
    const first = this.#firstWithHiAtLeast(lo);
    let end = first;
    let newLo = lo;
    let newHi = hi;
    while (end < this.#lo.length && (this.#lo[end] as ByteKey) <= hi) {
      if ((this.#lo[end] as ByteKey) < newLo) newLo = this.#lo[end] as ByteKey;
      if ((this.#hi[end] as ByteKey) > newHi) newHi = this.#hi[end] as ByteKey;
      end += 1;
    }
    this.#lo.splice(first, end - first, newLo);
    this.#hi.splice(first, end - first, newHi);
  }

  has(key: ByteKey): boolean {
    // A range that ends at the key does not hold it, and the next one begins above it (the invariant).
    const at = this.#firstWithHiAtLeast(key);
    return at < this.#lo.length && (this.#lo[at] as ByteKey) <= key && key < (this.#hi[at] as ByteKey);
  }

  /** As `has` for the key data[from, to). A string for each key would cost most of the time. */
  hasBytes(data: Uint8Array, from: number, to: number): boolean {
    let low = 0;
    let high = this.#hi.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isBelow(data, from, to, this.#hi[middle] as ByteKey)) high = middle;
      else low = middle + 1;
    }
    return low < this.#lo.length && !isBelow(data, from, to, this.#lo[low] as ByteKey);
  }

  /** The first part of [lo, hi) that is not in the set, or the last with `reverse`; null when there is none. */
  firstGap(lo: ByteKey, hi: ByteKey, reverse: boolean): KeyRange | null {
    const at = this.#firstWithHiAtLeast(reverse ? hi : lo);
    const start = this.#lo[at];
    // The gap before range `next`.
    const next = !reverse && start !== undefined && start <= lo ? at + 1 : at;
    const [from, to] = [next === 0 ? lo : (this.#hi[next - 1] as ByteKey), this.#lo[next] ?? hi];
    const gap = { lo: from > lo ? from : lo, hi: to < hi ? to : hi };
    return gap.lo < gap.hi ? gap : null;
  }

  /** True when some key of [lo, hi) is in the set. */
  overlaps(lo: ByteKey, hi: ByteKey): boolean {
    if (lo >= hi) return false;
    let at = this.#firstWithHiAtLeast(lo);
    if (at < this.#lo.length && (this.#hi[at] as ByteKey) === lo) at += 1;
    return at < this.#lo.length && (this.#lo[at] as ByteKey) < hi;
  }

  toArray(): KeyRange[] {
    return this.#lo.map((lo, i) => ({ lo, hi: this.#hi[i] as ByteKey }));
  }

  #firstWithHiAtLeast(key: ByteKey): number {
    let low = 0;
    let high = this.#hi.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#hi[middle] as ByteKey) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function isBelow(data: Uint8Array, from: number, to: number, bound: ByteKey): boolean {
  const length = Math.min(to - from, bound.length);
  for (let i = 0; i < length; i += 1) {
    const difference = (data[from + i] as number) - bound.charCodeAt(i);
    if (difference !== 0) return difference < 0;
  }
  return to - from < bound.length;
}

/** As `firstGap`, for what is in none of the sets. */
export function firstGapOf(sets: readonly RangeSet[], lo: ByteKey, hi: ByteKey, reverse: boolean): KeyRange | null {
  let gap = { lo, hi };
  for (let at = 0; at < sets.length; at += 1) {
    const own = (sets[at] as RangeSet).firstGap(reverse ? lo : gap.lo, reverse ? gap.hi : hi, reverse);
    if (own === null) return null;
    if (reverse ? own.hi === gap.hi : own.lo === gap.lo) {
      if (reverse ? own.lo > gap.lo : own.hi < gap.hi) gap = own;
      continue;
    }
    // It begins further on, where the sets before this one have yet to be asked.
    gap = own;
    if (at > 0) at = -1;
  }
  return gap.lo < gap.hi ? gap : null;
}

/** The parts of [lo, hi) that are in none of the sets, each worked out when it is taken. */
export function* gapsOf(sets: readonly RangeSet[], lo: ByteKey, hi: ByteKey, reverse = false): Generator<KeyRange> {
  let gap = firstGapOf(sets, lo, hi, reverse);
  for (; gap !== null; gap = firstGapOf(sets, reverse ? lo : gap.hi, reverse ? gap.lo : hi, reverse)) yield gap;
}
