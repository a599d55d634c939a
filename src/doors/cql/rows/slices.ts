/**
 * Slices of a partition from what WHERE says of the clustering columns, also where some of them descend: `(a, b) > (1, 2)` compares
 * values, and is then more than one slice of keys.
 */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Column, Table } from '../schema/model.ts';
import { partsEqualTo } from '../types/key-format.ts';
import type { Slice } from './commands.ts';
import { clusteringKey, clusteringPart } from './layout.ts';

/** A bound of the clustering columns that follow those which are equal. */
export interface Bound {
  readonly values: readonly Buffer[];
  readonly isInclusive: boolean;
}

export const WHOLE_PARTITION: Slice = { lo: '', hi: null, isRow: false };

/** The one row with all clustering columns given. */
export function rowSlice(table: Table, values: readonly Buffer[]): Slice {
  return { lo: clusteringKey(table, values), hi: null, isRow: true };
}

/** What bounds say of the clustering behind its first `count` columns, whatever these are. */
export function boundsOf(table: Table, count: number, lower: Bound | null, upper: Bound | null): Slice[] {
  const columns = table.clustering.slice(count);
  let slices: Slice[] = [WHOLE_PARTITION];
  if (lower !== null) slices = intersection(slices, beyond(columns, lower, 1));
  if (upper !== null) slices = intersection(slices, beyond(columns, upper, -1));
  return slices;
}

/** `bounds` behind `prefix`, which is made of the first `count` columns. */
export function slicesBehind(table: Table, prefix: ByteKey, count: number, bounds: readonly Slice[]): Slice[] {
  const whole = rowsEqualTo(table.clustering[count - 1], prefix);
  return bounds.map(({ lo, hi }) => ({
    lo: lo === '' ? whole.lo : prefix + lo,
    hi: hi === null ? whole.hi : prefix + hi,
    isRow: false,
  }));
}

/** `last`: the column whose value `prefix` ends with. */
function rowsEqualTo(last: Column | undefined, prefix: ByteKey): Slice {
  const { start, end } = partsEqualTo(last?.type, last?.isDescending === true, prefix);
  return { lo: start, hi: end, isRow: false };
}

/** Sorted, and without what overlaps: for IN on clustering columns. */
export function unionOfSlices(slices: readonly Slice[]): Slice[] {
  if (slices.length < 2) return [...slices];
  const sorted = [...slices].sort((a, b) => (a.lo < b.lo ? -1 : a.lo > b.lo ? 1 : 0));
  const union: Slice[] = [];
  for (const slice of sorted) {
    const last = union[union.length - 1];
    if (last === undefined || !reaches(last, slice)) union.push(slice);
    else if (!last.isRow && !slice.isRow && last.hi !== null && (slice.hi === null || slice.hi > last.hi)) {
      union[union.length - 1] = { lo: last.lo, hi: slice.hi, isRow: false };
    } else if (last.isRow && !slice.isRow) union[union.length - 1] = slice;
  }
  return union;
}

/** Whether a slice that begins no earlier overlaps or touches `slice`. */
function reaches(slice: Slice, next: Slice): boolean {
  if (slice.isRow) return slice.lo === next.lo;
  return slice.hi === null || next.lo < slice.hi || (next.lo === slice.hi && !next.isRow);
}

/** Everything greater (`direction` 1) or less than a bound: greater in the first column, or equal in it and greater in the next, and so on. */
function beyond(columns: readonly Column[], bound: Bound, direction: 1 | -1): Slice[] {
  const slices: Slice[] = [];
  let part = '';
  let equal = WHOLE_PARTITION;
  for (let i = 0; i < bound.values.length; i += 1) {
    const column = columns[i] as Column;
    part += clusteringPart(column, bound.values[i] as Buffer);
    const next = rowsEqualTo(column, part);
    const isUpwards = (direction === 1) !== column.isDescending;
    if (!isUpwards) slices.push({ lo: equal.lo, hi: next.lo, isRow: false });
    else if (next.hi !== null) slices.push({ lo: next.hi, hi: equal.hi, isRow: false });
    equal = next;
  }
  if (bound.isInclusive) slices.push(equal);
  return unionOfSlices(slices);
}

function intersection(left: readonly Slice[], right: readonly Slice[]): Slice[] {
  const slices: Slice[] = [];
  for (const a of left) {
    for (const b of right) {
      const lo = later(a.lo, b.lo);
      const hi = earlier(a.hi, b.hi);
      if (hi === null || lo < hi) slices.push({ lo, hi, isRow: false });
    }
  }
  return slices;
}

function later(a: ByteKey, b: ByteKey): ByteKey {
  if (a >= b) return a;
  return b;
}

function earlier(a: ByteKey | null, b: ByteKey | null): ByteKey | null {
  if (a === null || b === null) return a ?? b;
  if (a <= b) return a;
  return b;
}
