/**
 * Marks say which keys of the old file have been deleted since it is only read. They are entries of the sorted files, in two spaces that
 * no tablet owns:
 *
 *   fffffffc | key               nothing                             the key is deleted
 *   fffffffd | number of write   JSON: a list of { lo, hi }          the keys of these ranges are deleted
 *
 * Ranges are also kept in memory, so only many keys in a row become one.
 *
 * Invariants:
 *  1. Each key of the old file that a write deletes is marked by it. Where the old file cannot be read, the whole deleted range is.
 *  2. No other key of the old file is: a mark begins at a deleted key, and a range ends at the first key that stays.
 *  3. Each mark fits into a key, and no range is empty.
 */
import { assert } from '../../base/assert.ts';
import { threshold } from '../../base/thresholds.ts';
import { StoreDamagedError } from '../errors.ts';
import { type ByteKey, KEY_BYTES_MAX, type KeyFinder, type KeyRange, rangeOfKey } from '../ordered-store.ts';
import { END } from './progress.ts';

export const KEY_MARKS: KeyRange = { lo: '\xff\xff\xff\xfc', hi: '\xff\xff\xff\xfd' };
export const RANGE_MARKS: KeyRange = { lo: KEY_MARKS.hi, hi: '\xff\xff\xff\xfe' };
export const MARKS: KeyRange = { lo: KEY_MARKS.lo, hi: RANGE_MARKS.hi };

/** So many deleted keys in a row are taken as a range. */
export const RANGE_KEYS_MIN = threshold('storage.marked-range-keys', 32, 1);
/** About 2 ms. */
const SEEKS_PER_TURN = 512;
/** Of a write's deletions, so many are looked up again for invariant 1. */
const SAMPLES = 8;
const NOTHING = Buffer.alloc(0);

export interface Marks {
  readonly keys: readonly ByteKey[];
  readonly ranges: readonly KeyRange[];
}

/** Null for a key that is too long for a mark of its own. */
export function markOf(key: ByteKey): ByteKey | null {
  return key.length + KEY_MARKS.lo.length <= KEY_BYTES_MAX ? KEY_MARKS.lo + key : null;
}

export function isMark(key: ByteKey): boolean {
  return MARKS.lo <= key && key < MARKS.hi;
}

/** The keys that a part of `KEY_MARKS` is about. */
export function markedBy({ lo, hi }: KeyRange): KeyRange {
  return { lo: lo.slice(KEY_MARKS.lo.length), hi: hi === KEY_MARKS.hi ? END : hi.slice(KEY_MARKS.lo.length) };
}

export function markEntries({ keys, ranges }: Marks, write: number): [ByteKey, Buffer][] {
  const entries = keys.map((key): [ByteKey, Buffer] => {
    const mark = markOf(key);
    assert(mark !== null, 'a mark fits into a key');
    return [mark, NOTHING];
  });
  assertRanges(ranges);
  if (ranges.length > 0) entries.push([RANGE_MARKS.lo + write, Buffer.from(JSON.stringify(ranges))]);
  return entries;
}

export function decodeRanges(value: Buffer): KeyRange[] {
  const ranges = JSON.parse(String(value)) as KeyRange[];
  assertRanges(ranges);
  return ranges;
}

function assertRanges(ranges: readonly KeyRange[]): void {
  for (const { lo, hi } of ranges) assert(lo < hi && hi <= END, 'a marked range has keys, and only such of a node');
}

/** The marks for what `old` has in `deleted`, whose lower bounds ascend. What it does not have needs none. */
export async function marksFor(
  deleted: readonly KeyRange[],
  old: KeyFinder,
  nextTurn: () => Promise<unknown>,
): Promise<Marks> {
  const keys: ByteKey[] = [];
  const ranges: KeyRange[] = [];
  /** The first of the deleted keys that follow each other up to `end`, and the old key after them. */
  let row: ByteKey[] = [];
  let end = '';
  let next: ByteKey | null = null;
  let seeks = 0;
  const endRow = (): void => {
    const isRange = row.length >= RANGE_KEYS_MIN.value || row.some((key) => markOf(key) === null);
    assert(row.length === 0 || next === null || end <= next, 'a marked range ends at the first key that stays');
    if (isRange) ranges.push({ lo: row[0] as ByteKey, hi: end });
    else keys.push(...row);
    row = [];
  };
  const seek = (from: ByteKey): ByteKey => {
    seeks += 1;
    return old.firstKey(from, END) ?? END;
  };
  for (const [at, range] of deleted.entries()) {
    assert((deleted[at - 1]?.lo ?? '') <= range.lo, 'deletions are marked in order');
    try {
      if (next === null || next < range.lo) {
        endRow();
        next = seek(range.lo);
      }
      for (; next < range.hi; next = seek(end)) {
        assert(next >= range.lo, 'only a deleted key is marked');
        if (row.length < RANGE_KEYS_MIN.value) row.push(next);
        end = row.length < RANGE_KEYS_MIN.value ? rangeOfKey(next).hi : range.hi;
      }
    } catch (error) {
      if (!(error instanceof StoreDamagedError)) throw error;
      ranges.push(range);
      next = null;
    }
    if (seeks < SEEKS_PER_TURN) continue;
    seeks = 0;
    await nextTurn();
  }
  endRow();
  assertMarked(deleted, old, { keys, ranges });
  return { keys, ranges };
}

function assertMarked(deleted: readonly KeyRange[], old: KeyFinder, { keys, ranges }: Marks): void {
  for (let at = deleted.length - 1; at >= 0; at -= Math.ceil(deleted.length / SAMPLES)) {
    const range = deleted[at] as KeyRange;
    const key = unlessDamaged(() => old.firstKey(range.lo, range.hi), undefined);
    const isMarked = key === undefined || keys.includes(key) || ranges.some(({ lo, hi }) => lo <= key && key < hi);
    assert(isMarked, 'a deleted key of the old file is marked');
  }
}

export function unlessDamaged<T>(read: () => T, otherwise: T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof StoreDamagedError) return otherwise;
    throw error;
  }
}
