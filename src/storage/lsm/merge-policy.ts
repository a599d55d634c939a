/**
 * Which runs are merged next. A stripe is rewritten whole when much of it may be garbage, which bounds the space. In between, its small
 * runs are merged among themselves, which bounds the blocks that a seek reads.
 */
import { byKey } from './changes.ts';
import { bytesOf, filesOf, type MergeInput, type Run, type StoredFile, type Stripe } from './layout.ts';

/** What may lie above the oldest run or be hidden in it, as a share of it. An overwrite then rewrites 1 + 1 / 0.7 times its bytes there. */
const GARBAGE_SHARE = 0.7;
const QUIET_GARBAGE_SHARE = 1 / 8;
/** Less than this part of a file is not worth a merge while writes go on. */
const SMALL_PART = 1 / 16;
/** A run joins a merge when it is not much larger than the newer ones together, so that each byte is merged few times. */
const SIMILAR = 1.1;

export interface MergeFacts {
  readonly runsMax: number;
  readonly fileBytes: number;
  /** What the disk has left. */
  readonly freeBytes: number;
  /** Stripes that were last written before this count as quiet. */
  readonly quietBefore_ms: number;
  /** No merge can read these. */
  readonly damaged: Pick<ReadonlySet<Run>, 'has'>;
  /** Stripes whose oldest run is here are to lose all their garbage: somebody has asked for that, or scans pass too much of it. */
  readonly wanted: Pick<ReadonlySet<Run>, 'has'>;
  /** By a stripe's oldest run, how often its merge has found no room. It may have needed more than was estimated. */
  readonly failures: Pick<ReadonlyMap<Run, number>, 'get'>;
}

/** The inputs of the next merge, ascending; none when all is well, or nothing fits on the disk. */
export function planMerge(stripes: readonly Stripe[], facts: MergeFacts): MergeInput[] {
  const used = filesOf(stripes);
  const wishes = stripes.flatMap((stripe) => {
    const count = countToMerge(stripe, used, facts);
    const { lo, hi, runs } = stripe;
    if (count === 0) return [];
    const input = { lo, hi, runs: runs.slice(0, count), isFull: count === runs.length };
    return [{ key: lo, depth: runs.length, failures: facts.failures.get(runs.at(-1) as Run) ?? 0, input }];
  });
  const chosen: typeof wishes = [];
  let [read, written] = [0, 0];
  for (const wish of wishes.sort((a, b) => a.failures - b.failures || b.depth - a.depth)) {
    if (chosen.length > 0 && wish.failures > 0) break;
    const { runs, isFull } = wish.input;
    const bytes = Math.max(0, bytesOf(runs) - (isFull ? hiddenBy(runs) : 0));
    if (written + bytes > facts.freeBytes || (chosen.length > 0 && read + bytesOf(runs) > facts.fileBytes)) continue;
    chosen.push(wish);
    read += bytesOf(runs);
    written += bytes;
  }
  return chosen.sort(byKey).map(({ input }) => input);
}

/** The most runs that merges could make fewer in one stripe. */
export function depthOf(stripes: readonly Stripe[], facts: Pick<MergeFacts, 'damaged' | 'fileBytes'>): number {
  return stripes.reduce((most, { runs }) => Math.max(most, mergeable(runs, facts)), 0);
}

/** Whether a full merge would give nothing back. */
export function isCompact({ runs }: Stripe, used: ReadonlyMap<StoredFile, number>, fileBytes: number): boolean {
  return runs.length <= 1 && hiddenBy(runs) === 0 && !runs.some((run) => pinsFile(run, used, fileBytes));
}

function countToMerge(stripe: Stripe, used: ReadonlyMap<StoredFile, number>, facts: MergeFacts): number {
  const { runs } = stripe;
  if (isCompact(stripe, used, facts.fileBytes)) return 0;
  const most = mergeable(runs, facts);
  const isQuiet = stripe.written_ms <= facts.quietBefore_ms;
  if (most === runs.length && needsFullMerge(runs, isQuiet, facts)) return most;
  if (most <= facts.runsMax)
    return isQuiet ? runs.slice(0, most).findLastIndex((run) => pinsFile(run, used, facts.fileBytes)) + 1 : 0;
  let count = most - facts.runsMax + 1;
  while (count < most && (runs[count] as Run).bytes <= SIMILAR * bytesOf(runs.slice(0, count))) count += 1;
  return count;
}

function needsFullMerge(runs: readonly Run[], isQuiet: boolean, { wanted, fileBytes }: MergeFacts): boolean {
  const oldest = runs.at(-1) as Run;
  if (wanted.has(oldest)) return true;
  const newer = runs.slice(0, -1);
  const garbage = bytesOf(newer) + hiddenBy(runs);
  if (!isQuiet) return garbage >= Math.max(GARBAGE_SHARE * oldest.bytes, SMALL_PART * fileBytes);
  // Each change may hide one of the largest values.
  const largest = runs.slice(1).reduce((most, { file }) => Math.max(most, file.largestBytes), 0);
  const changes = newer.reduce((sum, { entries }) => sum + entries, 0);
  return Math.max(garbage, changes * largest) >= QUIET_GARBAGE_SHARE * oldest.bytes;
}

/** Above a damaged run no merge cuts the stripe, so large runs are left as they are. */
function mergeable(runs: readonly Run[], { damaged, fileBytes }: Pick<MergeFacts, 'damaged' | 'fileBytes'>): number {
  if (!runs.some((run) => damaged.has(run))) return runs.length;
  return runs.findIndex((run) => damaged.has(run) || run.bytes >= fileBytes);
}

/** Most of its file is no longer in use. */
function pinsFile({ file }: Run, used: ReadonlyMap<StoredFile, number>, fileBytes: number): boolean {
  const unused = file.indexAt - (used.get(file) ?? 0);
  return unused >= Math.max(file.indexAt / 2, SMALL_PART * fileBytes);
}

function hiddenBy(runs: readonly Run[]): number {
  return runs.reduce((sum, { hiddenBytes }) => sum + hiddenBytes, 0);
}
