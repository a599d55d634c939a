/** Ranges of keys, and lists of them that ascend without overlapping. */
import { type ByteKey, common, type KeyRange } from '../ordered-store.ts';
import { RangeSet } from '../overlay/range-set.ts';

/** The place of the first range that ends after `key`, or the length of the list. */
export function firstAfter(ranges: readonly KeyRange[], key: ByteKey): number {
  let low = 0;
  let high = ranges.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ranges[middle] as KeyRange).hi <= key) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function touches(ranges: readonly KeyRange[], { lo, hi }: KeyRange): boolean {
  const first = ranges[firstAfter(ranges, lo)];
  return first !== undefined && first.lo < hi && lo < hi;
}

/** Those of the list that have a key of `range`. */
export function overlapping<Range extends KeyRange>(ranges: readonly Range[], range: KeyRange): Range[] {
  const first = firstAfter(ranges, range.lo);
  let end = first;
  while (end < ranges.length && (ranges[end] as Range).lo < range.hi) end += 1;
  return range.lo < range.hi ? ranges.slice(first, end) : [];
}

/** The parts of the list that lie within `range`. */
export function clipped(ranges: readonly KeyRange[], range: KeyRange): KeyRange[] {
  return overlapping(ranges, range).map((each) => common(each, range) as KeyRange);
}

/** The least range that has all of the list; null for an empty one. */
export function hullOf(ranges: readonly KeyRange[]): KeyRange | null {
  const [first] = ranges;
  return first === undefined ? null : { lo: first.lo, hi: (ranges.at(-1) as KeyRange).hi };
}

export function setOf(ranges: readonly KeyRange[]): RangeSet {
  const set = new RangeSet();
  for (const { lo, hi } of ranges) set.add(lo, hi);
  return set;
}
