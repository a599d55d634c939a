/**
 * Which runs are merged next. A stripe is rewritten whole when much of it may be garbage, which bounds the space. In between, its small
 * runs are merged among themselves, which bounds the blocks that a seek reads.
 */
import { byKey } from './changes.ts';
import { bytesOf, type MergeInput, type Run, type StoredFile, type Stripe } from './layout.ts';
import type { Room } from './reserve.ts';

/** What may lie above the oldest run or be hidden in it, as a share of it. An overwrite then rewrites 1 + 1 / 0.7 times its bytes there. */
const GARBAGE_SHARE = 0.7;
const QUIET_GARBAGE_SHARE = 1 / 8;
/** While writes go on, garbage is not worth a merge below this part of a file, nor of the stripe's share of the room that is left. */
const SLACK_PART = 1 / 4;
/** Less than this part of a file is not worth moving what shares the file with it. */
const SMALL_PART = 1 / 16;
/** A run joins a merge when it is not much larger than the newer ones together, so that each byte is merged few times. */
const SIMILAR = 1.1;
/** A seek passes such values by the index alone, and merging them is dear. So their stripes may have more runs. */
const LARGE_ENTRY_BYTES = 32 * 1024;
const LARGE_RUNS_FACTOR = 6;
/** With so much of its bytes hidden, a merge is worth room that comes back only when those who share its files have been merged too. */
const HIDDEN_SHARE = 1 / 4;
/** A file of which no more is in use is as good as gone. */
const LEFT_SHARE = 1 / 4;
/** A file with a block of so many times the usual size has large values. Flushes find out which of its values they replace. */
const LARGE_BLOCKS = 8;
/** More would save few merges, and each costs a read a look into its filter. */
const EXTRA_RUNS_MAX = 8;

export interface MergeFacts extends Pick<Room, 'usableBytes' | 'spareBytes'> {
  readonly runsMax: number;
  readonly fileBytes: number;
  readonly blockBytes: number;
  /** Each file that is in use, with the bytes of it that are. */
  readonly used: ReadonlyMap<StoredFile, number>;
  /** As `slackOf` gives it. */
  readonly slackBytes: number;
  /** Stripes that were last written before this count as quiet. */
  readonly quietBefore_ms: number;
  /** Any deletion is worth a merge. */
  readonly isShort: boolean;
  /** Their merge has found no room, and nothing has changed since. */
  readonly resting: Pick<ReadonlySet<Stripe>, 'has'>;
  /** No merge can read these. */
  readonly damaged: Pick<ReadonlySet<Run>, 'has'>;
  /** Stripes whose oldest run is here are to lose all their garbage: somebody has asked for that, or scans pass too much of it. */
  readonly wanted: Pick<ReadonlySet<Run>, 'has'>;
  /** By a stripe's oldest run, how often its merge has found no room. It may have needed more than was estimated. */
  readonly failures: Pick<ReadonlyMap<Run, number>, 'get'>;
  /** The bytes that merges have rewritten above a run without taking it. */
  readonly rewritten: Pick<ReadonlyMap<Run, number>, 'get'>;
}

/**
 * Memory bounds a flush, so a stripe's part of it shrinks as the store grows. With a fixed number of runs, the merges of a byte would
 * grow as a root of the store's size. With one more run for each doubling, they grow as its logarithm.
 */
export function extraRuns(storeBytes: number, largeStoreBytes = Number.POSITIVE_INFINITY): number {
  return Math.min(EXTRA_RUNS_MAX, Math.max(0, Math.ceil(Math.log2(storeBytes / largeStoreBytes))));
}

/** The inputs of the next merge of some of these stripes, ascending; none when all is well, or nothing fits on the disk. */
export function planMerge(stripes: readonly Stripe[], facts: MergeFacts): MergeInput[] {
  const { used } = facts;
  const wishes = [];
  for (const stripe of stripes) {
    const count = countToMerge(stripe, facts);
    const { lo, hi, runs } = stripe;
    if (count === 0 || facts.resting.has(stripe)) continue;
    const input = { lo, hi, runs: runs.slice(0, count), isFull: count === runs.length };
    const failures = facts.failures.get(runs.at(-1) as Run) ?? 0;
    const loss = writtenBy(input) - freedBy(input, used);
    // When room is short, what gives most back goes first.
    wishes.push({ key: lo, rank: facts.isShort ? loss : -runs.length, failures, loss, input });
  }
  const chosen: typeof wishes = [];
  let [read, written, lost] = [0, 0, 0];
  for (const wish of wishes.sort((a, b) => a.failures - b.failures || a.rank - b.rank)) {
    if (chosen.length > 0 && wish.failures > 0) break;
    const { input, loss } = wish;
    if (written + leastWrittenBy(input) > facts.usableBytes) continue;
    if (lost + loss > facts.spareBytes && !isMuchHidden(input)) continue;
    if (chosen.length > 0 && read + bytesOf(input.runs) > facts.fileBytes) continue;
    chosen.push(wish);
    read += bytesOf(input.runs);
    written += writtenBy(input);
    lost += Math.max(0, loss);
  }
  return chosen.sort(byKey).map(({ input }) => input);
}

/** Tells whether a stripe is to be merged, if there is room and all of it can be read: now, once it is quiet, or not as it is. */
export function urgencyBy(facts: MergeFacts): (stripe: Stripe) => 'now' | 'quiet' | 'none' {
  const now = { ...facts, usableBytes: Number.POSITIVE_INFINITY, damaged: { has: () => false } };
  const quiet = { ...now, quietBefore_ms: Number.POSITIVE_INFINITY };
  return (stripe) => (countToMerge(stripe, now) > 0 ? 'now' : countToMerge(stripe, quiet) > 0 ? 'quiet' : 'none');
}

/** The garbage that a busy stripe may keep in any case. It goes by halves, since all stripes are looked at again when it shrinks. */
export function slackOf(stripes: number, fileBytes: number, spareBytes: number): number {
  return SLACK_PART * fileBytes * 2 ** Math.min(0, Math.floor(Math.log2(spareBytes / stripes / fileBytes)));
}

/** About the room that a merge takes while it runs. */
export function writtenBy({ runs, isFull }: Pick<MergeInput, 'runs' | 'isFull'>): number {
  return Math.max(0, bytesOf(runs) - (isFull ? hiddenBy(runs) : 0));
}

/** A deletion that is reckoned as one of an average entry may be that of the largest. */
function leastWrittenBy(input: Pick<MergeInput, 'runs' | 'isFull'>): number {
  const { runs, isFull } = input;
  return writtenBy(input) - (isFull && hiddenBy(runs) > 0 ? largestBelow(runs) : 0);
}

export function hasLargeValues({ largestBytes }: StoredFile, blockBytes: number): boolean {
  return largestBytes >= LARGE_BLOCKS * blockBytes;
}

/** The largest block that the newest run may hide. */
function largestBelow(runs: readonly Run[]): number {
  return runs.slice(1).reduce((most, { file }) => Math.max(most, file.largestBytes), 0);
}

/** What comes back when it has ended. A file that other stripes use stays. */
function freedBy({ runs }: MergeInput, used: ReadonlyMap<StoredFile, number>): number {
  return runs.reduce((sum, { file, bytes }) => {
    const inUse = used.get(file) as number;
    return inUse === bytes || inUse <= LEFT_SHARE * file.bytes ? sum + (file.bytes * bytes) / Math.max(1, inUse) : sum;
  }, 0);
}

function isMuchHidden({ runs, isFull }: MergeInput): boolean {
  return isFull && hiddenBy(runs) >= HIDDEN_SHARE * bytesOf(runs);
}

/** The most runs that merges could make fewer in one stripe. Those of large values count less. */
export function depthOf(stripes: readonly Stripe[], facts: Pick<MergeFacts, 'damaged' | 'fileBytes'>): number {
  let most = 0;
  for (const { runs } of stripes)
    if (runs.length > most) most = Math.max(most, Math.ceil(mergeable(runs, facts) / runsFactorOf(runs)));
  return most;
}

/** As `depthOf`, of one stripe without damage. */
export function soundDepthOf({ runs }: Stripe): number {
  return Math.ceil(runs.length / runsFactorOf(runs));
}

function runsFactorOf(runs: readonly Run[]): number {
  const entries = runs.reduce((sum, run) => sum + run.entries, 0);
  return bytesOf(runs) >= LARGE_ENTRY_BYTES * Math.max(entries, runs.length) ? LARGE_RUNS_FACTOR : 1;
}

/** Whether a full merge would give nothing back. */
export function isCompact({ runs }: Stripe, used: ReadonlyMap<StoredFile, number>, fileBytes: number): boolean {
  return runs.length <= 1 && hiddenBy(runs) === 0 && !runs.some((run) => pinsFile(run, used, fileBytes));
}

function countToMerge(stripe: Stripe, facts: MergeFacts): number {
  const { used } = facts;
  const { runs } = stripe;
  if (isCompact(stripe, used, facts.fileBytes)) return 0;
  const most = mergeable(runs, facts);
  const isQuiet = stripe.written_ms <= facts.quietBefore_ms;
  const isFullDue = most === runs.length && needsFullMerge(runs, isQuiet, facts);
  const runsMax = most > facts.runsMax ? facts.runsMax * runsFactorOf(runs) : facts.runsMax;
  const fewest = most - runsMax + 1;
  // Under a quota the free space says too much. Fewer runs may fit then, or only all of them, so the two take turns.
  const triesFewest = most > runsMax && (facts.failures.get(runs.at(-1) as Run) ?? 0) % 2 === 1;
  // Only what is planned can fail, and so end its turn.
  if (triesFewest && bytesOf(runs.slice(0, fewest)) <= facts.spareBytes) return fewest;
  if (isFullDue && leastWrittenBy({ runs, isFull: true }) <= facts.usableBytes) return most;
  if (most <= runsMax)
    return isQuiet ? runs.slice(0, most).findLastIndex((run) => pinsFile(run, used, facts.fileBytes)) + 1 : 0;
  let count = fewest;
  while (count < most && (runs[count] as Run).bytes <= SIMILAR * bytesOf(runs.slice(0, count))) count += 1;
  return Math.max(count, countPaidFor(runs.slice(0, most), facts));
}

/**
 * With flushes far smaller than the stripe, the newest run would be rewritten for each until it has the size of the next, which takes
 * square time. So a deeper merge is due once the merges above it have cost as much, for each place among the runs that it frees.
 */
function countPaidFor(runs: readonly Run[], { rewritten, spareBytes }: MergeFacts): number {
  let [count, bytes] = [0, 0];
  for (const [at, run] of runs.entries()) {
    bytes += run.bytes;
    if (at > 1 && bytes <= spareBytes && (rewritten.get(run) ?? 0) >= (at - 1) * bytes) count = at + 1;
  }
  return count;
}

function needsFullMerge(runs: readonly Run[], isQuiet: boolean, facts: MergeFacts): boolean {
  const { wanted, isShort, slackBytes, blockBytes } = facts;
  const oldest = runs.at(-1) as Run;
  if (wanted.has(oldest) || (isShort && hiddenBy(runs) > 0)) return true;
  const newer = runs.slice(0, -1);
  const garbage = bytesOf(newer) + hiddenBy(runs);
  if (!isQuiet) return garbage >= Math.max(GARBAGE_SHARE * oldest.bytes, slackBytes);
  // Each change may hide one of the largest values of which it is not known.
  const unknownOf = (file: StoredFile): number => (hasLargeValues(file, blockBytes) ? blockBytes : file.largestBytes);
  const unknownBytes = runs.slice(1).reduce((most, { file }) => Math.max(most, unknownOf(file)), 0);
  const changes = newer.reduce((sum, { entries }) => sum + entries, 0);
  return Math.max(garbage, changes * unknownBytes) >= QUIET_GARBAGE_SHARE * oldest.bytes;
}

/** Above a damaged run no merge cuts the stripe, so large runs are left as they are. */
function mergeable(runs: readonly Run[], { damaged, fileBytes }: Pick<MergeFacts, 'damaged' | 'fileBytes'>): number {
  if (!runs.some((run) => damaged.has(run))) return runs.length;
  return runs.findIndex((run) => damaged.has(run) || run.bytes >= fileBytes);
}

function pinsFile({ file }: Run, used: ReadonlyMap<StoredFile, number>, fileBytes: number): boolean {
  return isMostlyUnused(file, used.get(file) ?? 0, fileBytes);
}

export function isMostlyUnused(file: StoredFile, usedBytes: number, fileBytes: number): boolean {
  return file.indexAt - usedBytes >= Math.max(file.indexAt / 2, SMALL_PART * fileBytes);
}

function hiddenBy(runs: readonly Run[]): number {
  return runs.reduce((sum, { hiddenBytes }) => sum + hiddenBytes, 0);
}
