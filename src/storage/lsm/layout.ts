/**
 * Which files hold which keys. The key space is cut into stripes, each with a stack of runs. A run is the part of one file that lies
 * within its bounds. Nothing here is changed in place or touches a file: a flush or a merge gives a new layout.
 *
 *   stripe      [ ''        ..       k1 ) [ k1      ..      k2 ) [ k2   ..   RECORDS_FIRST )
 *   newest        [ ------------ file 9-0 -------------- )
 *                 [ file 7-0 )                                     [ file 8-0 )
 *   oldest        [ ---- file 5-0 ----- ) [ ---- file 6-0 ---- )   [ ---- file 6-1 ---- )
 *
 * Invariants:
 *  1. The stripes ascend, and cover every key below `RECORDS_FIRST` once.
 *  2. A run lies within its stripe, and says nothing of keys outside its own bounds.
 *  3. The first run that has an entry for a key, or a deleted range with it, says what the key is. Within a run, the entry counts.
 *  4. Whatever a file says lies within its extents.
 *  5. A merge replaces runs that follow each other, and only if all are still there. Only one that takes the oldest drops deletions.
 *  6. A run has a part of its file's extents, and its amounts are whole numbers.
 */
import { assert } from '../../base/assert.ts';
import { type ByteKey, common, type KeyRange } from '../ordered-store.ts';
import { clipped, firstAfter, hullOf, overlapping, touches } from './key-ranges.ts';

/** The keys from here on are the records of replicas. They are kept in the manifest, and in no file. */
export const RECORDS_FIRST: ByteKey = '\xff\xff\xff\xff';

const COMPRESSION_MAX = 16;

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
  /** Where its blocks end and its index begins. */
  readonly indexAt: number;
  /** What its largest block takes. */
  readonly largestBytes: number;
  /** For each space of keys, a range. They tell whom the file concerns when it cannot be read. */
  readonly extents: readonly KeyRange[];
}

/** What the blocks of a range hold. Those at its ends count whole. */
export interface Amount {
  /** With their part of the index. */
  readonly bytes: number;
  /** Of keys and values, before compression. */
  readonly rawBytes: number;
  readonly entries: number;
}

export interface Run extends KeyRange, Amount {
  readonly file: StoredFile;
  /** About what its deletions hide of the runs below. */
  readonly hiddenBytes: number;
}

export interface Stripe extends KeyRange {
  /** Newest first. */
  readonly runs: readonly Run[];
  /** When a flush last changed it; not stored. */
  readonly written_ms: number;
}

/** The newest runs of a stripe, which a merge is to make one. */
export interface MergeInput extends KeyRange {
  readonly runs: readonly Run[];
  /** They are all of its runs. */
  readonly isFull: boolean;
}

export const EMPTY_STRIPES: readonly Stripe[] = [{ lo: '', hi: RECORDS_FIRST, runs: [], written_ms: 0 }];

export function bytesOf(runs: readonly Amount[]): number {
  return runs.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** What files and stripes are cut by. Data that compresses very well takes little room, and as long to merge as any. */
export function weightOf({ bytes, rawBytes }: Pick<Amount, 'bytes' | 'rawBytes'>): number {
  return Math.max(bytes, rawBytes / COMPRESSION_MAX);
}

/** Where the run may have an entry or a deleted range. */
export function extentsOf(run: Run): KeyRange[] {
  return clipped(run.file.extents, run);
}

const knownFiles = new WeakMap<readonly Stripe[], ReadonlyMap<StoredFile, number>>();

/** Each file that is in use, with the bytes of it that are. */
export function filesOf(stripes: readonly Stripe[]): ReadonlyMap<StoredFile, number> {
  const known = knownFiles.get(stripes);
  if (known !== undefined) return known;
  const files = new Map<StoredFile, number>();
  for (const { runs } of stripes) for (const { file, bytes } of runs) files.set(file, (files.get(file) ?? 0) + bytes);
  knownFiles.set(stripes, files);
  return files;
}

/** The parts of deleted ranges in which a stripe may have keys. The others need not be stored. */
export function worthDeleting(stripes: readonly Stripe[], deleted: readonly KeyRange[]): KeyRange[] {
  return deleted.filter((range) =>
    overlapping(stripes, range).some(({ runs }) => runs.some((run) => concerns(run, range))),
  );
}

export function concerns(run: Run, range: KeyRange): boolean {
  const within = common(run, range);
  return within !== null && overlapping(run.file.extents, within).length > 0;
}

/** Without the runs that lie wholly in deleted ranges, which do not touch each other. Their space comes back without a merge. */
export function withoutCovered(stripes: readonly Stripe[], deleted: readonly KeyRange[]): readonly Stripe[] {
  if (deleted.length === 0) return stripes;
  const isCovered = ({ lo, hi }: KeyRange): boolean => {
    const range = deleted[firstAfter(deleted, lo)];
    return range !== undefined && range.lo <= lo && hi <= range.hi;
  };
  return stripes.map((stripe) => {
    if (!touches(deleted, stripe)) return stripe;
    const runs = stripe.runs.filter((run) => !extentsOf(run).every(isCovered));
    return runs.length === stripe.runs.length ? stripe : { ...stripe, runs };
  });
}

/** With a file on top. `runIn` gives its run for a stripe, or null where it says nothing that matters. */
export function withFlushed(
  stripes: readonly Stripe[],
  file: StoredFile,
  runIn: (stripe: Stripe) => Run | null,
  now_ms: number,
): readonly Stripe[] {
  const concerned = new Set(file.extents.flatMap((extent) => overlapping(stripes, extent)));
  return stripes.map((stripe) => {
    const run = concerned.has(stripe) ? runIn(stripe) : null;
    return run === null ? stripe : { ...stripe, runs: [run, ...stripe.runs], written_ms: now_ms };
  });
}

/** With the ascending outputs of each input in place of its runs. A full merge makes a stripe of each. */
export function withMerged(
  stripes: readonly Stripe[],
  inputs: readonly MergeInput[],
  outputsOf: (input: MergeInput) => readonly Run[],
): readonly Stripe[] {
  const merged: Stripe[] = [];
  let next = 0;
  for (const stripe of stripes) {
    const input = inputs[next];
    if (input?.lo !== stripe.lo) {
      merged.push(stripe);
      continue;
    }
    merged.push(...stripesAfter(stripe, input, outputsOf(input)));
    next += 1;
  }
  assert(next === inputs.length, 'the inputs of a merge ascend, and each is of a stripe');
  return merged;
}

function stripesAfter(stripe: Stripe, input: MergeInput, outputs: readonly Run[]): Stripe[] {
  assert(stripe.hi === input.hi, 'only merges move the bounds of stripes, one at a time');
  assert(input.runs.length > 0 && ascends(outputs), 'a merge makes of some runs others that do not overlap');
  const first = stripe.runs.indexOf(input.runs[0] as Run);
  // A deleted range has taken one away meanwhile, and may not have been stored, as it hid nothing else.
  if (first < 0 || input.runs.some((run, at) => stripe.runs[first + at] !== run)) return [stripe];
  const newer = stripe.runs.slice(0, first);
  const older = stripe.runs.slice(first + input.runs.length);
  assert(!input.isFull || older.length === 0, 'deletions are dropped only where nothing is below them');
  if (!input.isFull || outputs.length <= 1) return [{ ...stripe, runs: [...newer, ...outputs, ...older] }];
  return outputs.map((output, at): Stripe => {
    const bounds = { lo: at === 0 ? stripe.lo : output.lo, hi: outputs[at + 1]?.lo ?? stripe.hi };
    const parts = newer.flatMap((run) => partOf(run, bounds, 1 / outputs.length) ?? []);
    return { ...stripe, ...bounds, runs: [...parts, output] };
  });
}

function partOf(run: Run, bounds: KeyRange, share: number): Run | null {
  const hull = hullOf(clipped(extentsOf(run), bounds));
  if (hull === null) return null;
  if (bounds.lo <= run.lo && run.hi <= bounds.hi) return run;
  const part = (amount: number): number => Math.ceil(amount * share);
  const { file, bytes, rawBytes, entries, hiddenBytes } = run;
  return {
    ...hull,
    file,
    bytes: part(bytes),
    rawBytes: part(rawBytes),
    entries: part(entries),
    hiddenBytes: part(hiddenBytes),
  };
}

/**
 * Cuts stripes between their runs of `bytes` or more that do not overlap. Keys that come in order, as those of a snapshot do, so need no
 * merge, and none that needs room for all of them. Not during a merge.
 */
export function withCuts(stripes: readonly Stripe[], bytes: number): readonly Stripe[] {
  const cut = stripes.flatMap((stripe) => {
    const large = stripe.runs.filter((run) => weightOf(run) >= bytes).sort((a, b) => (a.lo < b.lo ? -1 : 1));
    const bounds = [stripe.lo];
    let end = large[0]?.hi ?? '';
    for (const { lo, hi } of large) {
      if (lo >= end) bounds.push(lo);
      if (hi > end) end = hi;
    }
    if (bounds.length === 1) return stripe;
    return bounds.map((lo, at): Stripe => {
      const piece = { lo, hi: bounds[at + 1] ?? stripe.hi };
      return { ...stripe, ...piece, runs: stripe.runs.flatMap((run) => partOf(run, piece, 1 / bounds.length) ?? []) };
    });
  });
  return cut.length === stripes.length ? stripes : cut;
}

/**
 * Makes one stripe of neighbours that together hold less than `bytes` in at most `runsMax` runs, and of an empty one and the next. Not
 * during a merge.
 */
export function withJoined(stripes: readonly Stripe[], bytes: number, runsMax: number): readonly Stripe[] {
  const joined: Stripe[] = [];
  let weight = 0;
  for (const stripe of stripes) {
    const last = joined.at(-1);
    const own = stripe.runs.reduce((sum, run) => sum + weightOf(run), 0);
    const [before, after] = [last?.runs.length ?? 0, stripe.runs.length];
    if (last === undefined || (before > 0 && after > 0 && (weight + own >= bytes || before + after > runsMax))) {
      joined.push(stripe);
      weight = own;
      continue;
    }
    const written_ms = Math.max(last.written_ms, stripe.written_ms);
    joined.splice(-1, 1, { lo: last.lo, hi: stripe.hi, runs: [...last.runs, ...stripe.runs], written_ms });
    weight += own;
  }
  return joined.length === stripes.length ? stripes : joined;
}

/** What `before` has too is not looked into again. */
export function assertLayout(stripes: readonly Stripe[], before: readonly Stripe[] = []): void {
  let end = '';
  let old = 0;
  for (const stripe of stripes) {
    assert(stripe.lo === end, 'each stripe begins where the one before ends');
    end = stripe.hi;
    while (old < before.length && before[old] !== stripe && (before[old] as Stripe).lo < stripe.lo) old += 1;
    if (before[old] === stripe) old += 1;
    else assertStripe(stripe);
  }
  assert(end === RECORDS_FIRST, 'the stripes cover all keys but the records');
}

function assertStripe({ lo, hi, runs }: Stripe): void {
  assert(lo < hi, 'a stripe has keys');
  for (const run of runs) {
    assert(lo <= run.lo && run.lo < run.hi && run.hi <= hi, 'a run lies within its stripe');
    assert(touches(run.file.extents, run), 'a run has a part of its file');
    assert(
      isAmount(run.bytes) && isAmount(run.rawBytes) && isAmount(run.entries) && isAmount(run.hiddenBytes),
      'the amounts of a run are whole numbers',
    );
  }
}

export function assertFile({ bytes, indexAt, largestBytes, extents }: StoredFile): void {
  assert(largestBytes <= indexAt && indexAt < bytes, 'a file is its blocks and then an index');
  assert(extents.length > 0 && ascends(extents), 'the extents of a file ascend');
  assert((extents.at(-1) as KeyRange).hi <= RECORDS_FIRST, 'no file says anything of records');
}

function isAmount(amount: number): boolean {
  return Number.isInteger(amount) && amount >= 0;
}

function ascends(ranges: readonly KeyRange[]): boolean {
  return ranges.every(({ lo, hi }, at) => lo < hi && (ranges[at - 1]?.hi ?? '') <= lo);
}
