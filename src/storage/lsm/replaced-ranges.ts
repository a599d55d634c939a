/**
 * Makes way in the layout for slices that are taken in. Their files become the only runs of a stripe of their own: above a small older
 * run, a merge would soon rewrite all of them.
 */
import { assert } from '../../base/assert.ts';
import { hidesKeys } from '../errors.ts';
import type { KeyRange } from '../ordered-store.ts';
import { rangesOfSlice } from '../slices/slice.ts';
import { clipped, firstAfter, hullOf, overlapping, setOf } from './key-ranges.ts';
import { extentsOf, RECORDS_FIRST, type Run, runOf, type Stripe, stripeOf } from './layout.ts';
import type { OpenFiles } from './open-files.ts';

export interface ReplacedRanges {
  /** Those that are worth a stripe. */
  readonly large: readonly KeyRange[];
  /** Those that are deleted and written, as by a flush. */
  readonly small: readonly KeyRange[];
}

/** Throws `DamagedError`. */
export function replacedBy(slices: readonly Buffer[], largeBytes: number): ReplacedRanges {
  const lists = slices.map(rangesOfSlice);
  const all = lists.flat();
  assert(
    all.every(({ lo, hi }, at) => (all[at - 1]?.hi ?? '') <= lo && lo < hi && hi <= RECORDS_FIRST),
    'the ranges of slices ascend, and have no records',
  );
  const ranges = setOf(all).toArray();
  const bytes = ranges.map(() => 0);
  // Most of a large range is in slices that have no other.
  for (const [at, [only, other]] of lists.entries()) {
    if (only === undefined || other !== undefined) continue;
    const place = firstAfter(ranges, only.lo);
    bytes[place] = (bytes[place] as number) + (slices[at] as Buffer).length;
  }
  const isLarge = (at: number): boolean => (bytes[at] as number) >= largeBytes;
  return { large: ranges.filter((_, at) => isLarge(at)), small: ranges.filter((_, at) => !isLarge(at)) };
}

/** With a stripe without runs in the place of `range`. */
export function withEmptied(files: OpenFiles, stripes: readonly Stripe[], range: KeyRange): readonly Stripe[] {
  const first = firstAfter(stripes, range.lo);
  const old = overlapping(stripes, range);
  const [left, right] = [old[0], old.at(-1)] as [Stripe, Stripe];
  const rest = ({ runs, written_ms }: Stripe, bounds: KeyRange): Stripe[] =>
    bounds.lo < bounds.hi
      ? [stripeOf(bounds, { runs: runs.flatMap((run) => partIn(files, run, bounds) ?? []), written_ms })]
      : [];
  return stripes.toSpliced(
    first,
    old.length,
    ...rest(left, { lo: left.lo, hi: range.lo }),
    stripeOf(range, { runs: [], written_ms: 0 }),
    ...rest(right, { lo: range.hi, hi: right.hi }),
  );
}

/** Its amounts come from the index, so that a file of which little is left is known as one. */
function partIn(files: OpenFiles, run: Run, bounds: KeyRange): Run | null {
  if (bounds.lo <= run.lo && run.hi <= bounds.hi) return run;
  const hull = hullOf(clipped(extentsOf(run), bounds));
  if (hull === null) return null;
  try {
    const { index } = files.open(run.file, hull);
    return runOf(hull, run.file, index.totalsOf(...index.blocksOf(hull)), run.hiddenBytes);
  } catch (error) {
    if (!hidesKeys(error)) throw error;
    return runOf(hull, run.file, run, run.hiddenBytes);
  }
}
