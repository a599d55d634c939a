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
  /** Behind the pages of the index. */
  readonly rootAt: number;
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
  /** About what its deletions hide of the runs below, and by how much large values there exceed those that replace them. */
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

/** All runs and stripes are made by these two. Made by spreading they get many shapes, and a pass over them is several times slower. */
export function runOf({ lo, hi }: KeyRange, file: StoredFile, amount: Amount, hiddenBytes: number): Run {
  return { lo, hi, file, bytes: amount.bytes, rawBytes: amount.rawBytes, entries: amount.entries, hiddenBytes };
}

export function stripeOf({ lo, hi }: KeyRange, { runs, written_ms }: Pick<Stripe, 'runs' | 'written_ms'>): Stripe {
  return { lo, hi, runs, written_ms };
}

export function bytesOf(items: readonly Pick<Amount, 'bytes'>[]): number {
  return items.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** What files and stripes are cut by. Data that compresses very well takes little room, and as long to merge as any. */
export function weightOf({ bytes, rawBytes }: Pick<Amount, 'bytes' | 'rawBytes'>): number {
  return Math.max(bytes, rawBytes / COMPRESSION_MAX);
}

/** Where the run may have an entry or a deleted range. */
export function extentsOf(run: Run): KeyRange[] {
  return clipped(run.file.extents, run);
}

/** For each file that is in use, the bytes and the number of its runs. */
interface FileUse {
  readonly bytes: Map<StoredFile, number>;
  readonly runs: Map<StoredFile, number>;
}

const knownUse = new WeakMap<readonly Stripe[], FileUse>();

/** Each file that is in use, with the bytes of it that are. The map is not to be kept beyond the next change of the layout. */
export function filesOf(stripes: readonly Stripe[]): ReadonlyMap<StoredFile, number> {
  return fileUseOf(stripes).bytes;
}

function fileUseOf(stripes: readonly Stripe[]): FileUse {
  let use = knownUse.get(stripes);
  if (use !== undefined) return use;
  use = { bytes: new Map(), runs: new Map() };
  for (const { runs } of stripes) for (const run of runs) count(use, run.file, run.bytes, 1);
  knownUse.set(stripes, use);
  return use;
}

function count(use: FileUse, file: StoredFile, bytes: number, runs: number): void {
  use.bytes.set(file, (use.bytes.get(file) ?? 0) + bytes);
  use.runs.set(file, (use.runs.get(file) ?? 0) + runs);
}

/** Stripes that take the place of others with the same keys. */
export interface Splice {
  /** The place of the first that goes. */
  readonly at: number;
  readonly gone: readonly Stripe[];
  readonly come: readonly Stripe[];
}

/** Ascending, and each as short as it can be. Stripes that both layouts have are not looked into. */
export function splicesOf(before: readonly Stripe[], after: readonly Stripe[]): Splice[] {
  const splices: Splice[] = [];
  let at = 0;
  for (let old = 0; old < before.length; old += 1, at += 1) {
    if (before[old] === after[at]) continue;
    const [firstOld, first] = [old, at];
    for (;;) {
      const [gone, come] = [before[old], after[at]];
      assert(gone !== undefined && come !== undefined, 'the stripes cover all keys but the records');
      if (gone.hi === come.hi) break;
      if (gone.hi < come.hi) old += 1;
      else at += 1;
    }
    splices.push({ at: firstOld, gone: before.slice(firstOld, old + 1), come: after.slice(first, at + 1) });
  }
  assert(at === after.length, 'no stripe has keys of records');
  return splices;
}

export interface LayoutChange {
  readonly splices: readonly Splice[];
  /** The files that only the new layout uses, and those that only the old one does. */
  readonly added: readonly StoredFile[];
  readonly dropped: readonly StoredFile[];
  /** By how much the bytes in use of a file have grown. */
  readonly growth: ReadonlyMap<StoredFile, number>;
  /** The new layout takes the old one's place, and its `filesOf` is made from that one's. */
  apply(): void;
}

/** Asserts the invariants of `after`. Stripes that both have are not looked into. */
export function changeOf(before: readonly Stripe[], after: readonly Stripe[]): LayoutChange {
  const use = fileUseOf(before);
  const difference: FileUse = { bytes: new Map(), runs: new Map() };
  const note = ({ runs }: Stripe, sign: number): void => {
    for (const { file, bytes } of runs) count(difference, file, sign * bytes, sign);
  };
  const splices = splicesOf(before, after);
  for (const { gone, come } of splices) {
    let { lo } = gone[0] as Stripe;
    for (const stripe of gone) note(stripe, -1);
    for (const stripe of come) {
      assert(stripe.lo === lo, 'each stripe begins where the one before ends');
      assertStripe(stripe);
      note(stripe, 1);
      lo = stripe.hi;
    }
  }
  const files = [...difference.runs.keys()];
  const dropped = files.filter((file) => use.runs.get(file) === -(difference.runs.get(file) as number));
  const apply = (): void => {
    for (const [file, runs] of difference.runs) count(use, file, difference.bytes.get(file) as number, runs);
    for (const file of dropped) {
      assert(use.bytes.get(file) === 0, 'a file without a run has no bytes in use');
      use.bytes.delete(file);
      use.runs.delete(file);
    }
    knownUse.delete(before);
    knownUse.set(after, use);
  };
  return { splices, added: files.filter((file) => !use.runs.has(file)), dropped, growth: difference.bytes, apply };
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
  return withChanged(stripes, deleted, (stripe) => {
    const runs = isCovered(stripe) ? [] : stripe.runs.filter((run) => !extentsOf(run).every(isCovered));
    return runs.length === stripe.runs.length ? stripe : stripeOf(stripe, { ...stripe, runs });
  });
}

/** Changes each stripe once that has a key of `ranges`, which ascend. */
function withChanged(
  stripes: readonly Stripe[],
  ranges: readonly KeyRange[],
  change: (stripe: Stripe) => Stripe,
): readonly Stripe[] {
  const changed = stripes.slice();
  let at = 0;
  for (const { lo, hi } of ranges) {
    for (at = Math.max(at, firstAfter(stripes, lo)); at < stripes.length && (stripes[at] as Stripe).lo < hi; at += 1)
      changed[at] = change(stripes[at] as Stripe);
  }
  return changed;
}

/** With a file on top, which says nothing outside the ascending `ranges`. `runIn` gives its run for a stripe, or null where it says nothing that matters. */
export function withFlushed(
  stripes: readonly Stripe[],
  ranges: readonly KeyRange[],
  runIn: (stripe: Stripe) => Run | null,
  now_ms: number,
): readonly Stripe[] {
  return withChanged(stripes, ranges, (stripe) => {
    const run = runIn(stripe);
    return run === null ? stripe : stripeOf(stripe, { runs: [run, ...stripe.runs], written_ms: now_ms });
  });
}

/** With the ascending outputs of each input in place of its runs. A full merge makes a stripe of each. */
export function withMerged(
  stripes: readonly Stripe[],
  inputs: readonly MergeInput[],
  outputsOf: (input: MergeInput) => readonly Run[],
): readonly Stripe[] {
  const parts: (readonly Stripe[])[] = [];
  let from = 0;
  for (const input of inputs) {
    const at = firstAfter(stripes, input.lo);
    const stripe = stripes[at];
    // Slices that were taken in meanwhile have cut the stripe.
    if (stripe?.lo !== input.lo || stripe.hi !== input.hi) continue;
    assert(at >= from, 'the inputs of a merge ascend');
    parts.push(stripes.slice(from, at), stripesAfter(stripe, input, outputsOf(input)));
    from = at + 1;
  }
  return ([] as Stripe[]).concat(...parts, stripes.slice(from));
}

function stripesAfter(stripe: Stripe, input: MergeInput, outputs: readonly Run[]): Stripe[] {
  assert(input.runs.length > 0 && ascends(outputs), 'a merge makes of some runs others that do not overlap');
  const first = stripe.runs.indexOf(input.runs[0] as Run);
  // A deleted range has taken one away meanwhile, and may not have been stored, as it hid nothing else.
  if (first < 0 || input.runs.some((run, at) => stripe.runs[first + at] !== run)) return [stripe];
  const newer = stripe.runs.slice(0, first);
  const older = stripe.runs.slice(first + input.runs.length);
  assert(!input.isFull || older.length === 0, 'deletions are dropped only where nothing is below them');
  if (!input.isFull || outputs.length <= 1)
    return [stripeOf(stripe, { ...stripe, runs: [...newer, ...outputs, ...older] })];
  return outputs.map((output, at): Stripe => {
    const bounds = { lo: at === 0 ? stripe.lo : output.lo, hi: outputs[at + 1]?.lo ?? stripe.hi };
    const parts = newer.flatMap((run) => partOf(run, bounds, 1 / outputs.length) ?? []);
    return stripeOf(bounds, { ...stripe, runs: [...parts, output] });
  });
}

function partOf(run: Run, bounds: KeyRange, share: number): Run | null {
  const hull = hullOf(clipped(extentsOf(run), bounds));
  if (hull === null) return null;
  if (bounds.lo <= run.lo && run.hi <= bounds.hi) return run;
  const part = (amount: number): number => Math.ceil(amount * share);
  const amount = { bytes: part(run.bytes), rawBytes: part(run.rawBytes), entries: part(run.entries) };
  return runOf(hull, run.file, amount, part(run.hiddenBytes));
}

/**
 * Cuts stripes between their runs of `bytes` or more that do not overlap. Keys that come in order, as those of a snapshot do, so need no
 * merge, and none that needs room for all of them. Not during a merge.
 */
export function withCuts(stripes: readonly Stripe[], bytes: number): readonly Stripe[] {
  if (!stripes.some((stripe) => hasLargeRuns(stripe, bytes))) return stripes;
  const cut = stripes.flatMap((stripe) => {
    if (!hasLargeRuns(stripe, bytes)) return stripe;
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
      return stripeOf(piece, {
        ...stripe,
        runs: stripe.runs.flatMap((run) => partOf(run, piece, 1 / bounds.length) ?? []),
      });
    });
  });
  return cut.length === stripes.length ? stripes : cut;
}

/** Gives `move` each stretch of `some` stripes together with their neighbours. It returns the same list where it changes nothing. */
export function withMovedNear(
  stripes: readonly Stripe[],
  some: readonly Stripe[],
  move: (stretch: readonly Stripe[]) => readonly Stripe[],
): readonly Stripe[] {
  const places = some.map(({ lo }) => firstAfter(stripes, lo)).sort((a, b) => a - b);
  const parts: (readonly Stripe[])[] = [];
  let from = 0;
  for (let at = 0; at < places.length; at += 1) {
    const first = Math.max(0, (places[at] as number) - 1);
    while ((places[at + 1] ?? Infinity) <= (places[at] as number) + 2) at += 1;
    const stretch = stripes.slice(first, (places[at] as number) + 2);
    const moved = move(stretch);
    if (moved === stretch) continue;
    parts.push(stripes.slice(from, first), moved);
    from = first + stretch.length;
  }
  return parts.length === 0 ? stripes : ([] as Stripe[]).concat(...parts, stripes.slice(from));
}

function hasLargeRuns({ runs }: Stripe, bytes: number): boolean {
  let large = 0;
  for (const run of runs) if (weightOf(run) >= bytes) large += 1;
  return large > 1;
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
    let own = 0;
    for (const run of stripe.runs) own += weightOf(run);
    const before = last?.runs.length ?? 0;
    const after = stripe.runs.length;
    if (last === undefined || (before > 0 && after > 0 && (weight + own >= bytes || before + after > runsMax))) {
      joined.push(stripe);
      weight = own;
      continue;
    }
    const written_ms = Math.max(last.written_ms, stripe.written_ms);
    joined.splice(
      -1,
      1,
      stripeOf({ lo: last.lo, hi: stripe.hi }, { runs: [...last.runs, ...stripe.runs], written_ms }),
    );
    weight += own;
  }
  return joined.length === stripes.length ? stripes : joined;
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

export function assertFile({ bytes, indexAt, rootAt, largestBytes, extents }: StoredFile): void {
  assert(largestBytes <= indexAt && indexAt <= rootAt && rootAt < bytes, 'a file is its blocks and then an index');
  assert(extents.length > 0 && ascends(extents), 'the extents of a file ascend');
  assert((extents.at(-1) as KeyRange).hi <= RECORDS_FIRST, 'no file says anything of records');
}

function isAmount(amount: number): boolean {
  return Number.isInteger(amount) && amount >= 0;
}

function ascends(ranges: readonly KeyRange[]): boolean {
  return ranges.every(({ lo, hi }, at) => lo < hi && (ranges[at - 1]?.hi ?? '') <= lo);
}
