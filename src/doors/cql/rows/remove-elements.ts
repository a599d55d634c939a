/**
 * Removes elements of one row, within the memory of its `Holding`.
 *
 *   1. Up to a piece goes key by key, and indexes and views follow each element.
 *   2. More goes as ranges between the elements that stay. Views get the same ranges, and indexes are left to their check.
 *   3. Where too many ranges would be needed, they go key by key after all: as `Holding.excess` says, if they do not fit.
 */
import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { ChangedElements } from './changed-elements.ts';
import { HOLDS_TOO_MUCH, type Holding } from './holding.ts';
import { elementBytes } from './row-view.ts';

const RANGES_MAX = 64;

interface Sorted {
  /** The first of those that go, at least one; all of them if `isWhole`. */
  readonly keys: ByteKey[];
  /** Only where indexes or views follow. */
  readonly values: Buffer[];
  isWhole: boolean;
  /** All that go; null when that takes too many. */
  ranges: KeyRange[] | null;
  keepsAny: boolean;
}

/** `stays` may be asked twice about an element. More than `oneByOneMax` are deleted as one range if none stays. */
export function removeElements(
  transaction: Transaction,
  range: KeyRange,
  stays: (value: Buffer) => boolean,
  holding: Holding,
  oneByOneMax = Number.POSITIVE_INFINITY,
): { hasRemoved: boolean; keepsAny: boolean } {
  const changed = transaction instanceof ChangedElements ? transaction : null;
  const stored = changed?.stored ?? transaction;
  let sorted = sort(stored, range, stays, changed, holding.piece_bytes);
  if (!sorted.isWhole && sorted.ranges !== null) {
    for (const each of sorted.ranges) {
      changed?.noteRange(each);
      stored.deleteRange(each.lo, each.hi);
    }
    return { hasRemoved: true, keepsAny: sorted.keepsAny };
  }
  if (!sorted.isWhole && holding.excess !== 'left') {
    sorted = sort(stored, range, stays, changed, holding.room_bytes);
    if (!sorted.isWhole) throw HOLDS_TOO_MUCH;
  }
  const { keys, values, isWhole } = sorted;
  const keepsAny = sorted.keepsAny || !isWhole;
  if (!isWhole) holding.isUnfinished = true;
  for (const [i, key] of keys.entries()) {
    if (changed === null) holding.add(key);
    else changed.noteRemoval(key, values[i] as Buffer);
  }
  if (keys.length > oneByOneMax && !keepsAny) stored.deleteRange(range.lo, range.hi);
  else for (const key of keys) stored.delete(key);
  return { hasRemoved: keys.length > 0, keepsAny };
}

function sort(
  transaction: Transaction,
  { lo, hi }: KeyRange,
  stays: (value: Buffer) => boolean,
  changed: ChangedElements | null,
  bytes_max: number,
): Sorted {
  const ranges = changed?.takesRanges === false ? null : [];
  const sorted: Sorted = { keys: [], values: [], isWhole: true, ranges, keepsAny: false };
  let bytes = 0;
  let start: ByteKey | undefined;
  const endRange = (end: ByteKey): void => {
    if (start !== undefined && (sorted.ranges?.push({ lo: start, hi: end }) ?? 0) > RANGES_MAX) sorted.ranges = null;
    start = undefined;
  };
  transaction.scan(lo, hi, false, (key, value) => {
    if (stays(value)) {
      sorted.keepsAny = true;
      endRange(key);
    } else {
      start ??= key;
      bytes += elementBytes(key, changed === null ? undefined : value);
      if (bytes > bytes_max) sorted.isWhole = false;
      if (sorted.isWhole || sorted.keys.length === 0) {
        sorted.keys.push(key);
        if (changed !== null) sorted.values.push(value);
      }
    }
    return sorted.isWhole || sorted.ranges !== null;
  });
  endRange(hi);
  return sorted;
}
