/** The runs that a new file gives to stripes. */

import { unlessCold } from '../cold-reads.ts';
import { hidesKeys } from '../errors.ts';
import type { ByteKey, KeyRange } from '../ordered-store.ts';
import type { FileIndex } from './file-index.ts';
import { clipped, hullOf } from './key-ranges.ts';
import { bytesOf, concerns, type MergeInput, type Run, runOf, type StoredFile, type Stripe } from './layout.ts';
import type { OpenFiles } from './open-files.ts';
import { RunCursor } from './run-cursor.ts';

/** What a deletion takes itself, about. */
const TOMBSTONE_BYTES = 16;
/** Such an index is one read, and its root says little. */
const FEW_PAGES = 8;

/** What the entries of a run replace of the large values below it, and the most that any other entry can. */
export interface Replaced {
  readonly largeBytes: number;
  readonly entryBytesMax: number;
}

const UNKNOWN: Replaced = { largeBytes: 0, entryBytesMax: Number.POSITIVE_INFINITY };

/** Null when the file of a flush has no entry for the stripe, and deletes nothing of it. */
export function flushedRun(files: OpenFiles, stored: StoredFile, stripe: Stripe, replaced = UNKNOWN): Run | null {
  const found = contentsOf(files, stored, stripe);
  if (found === null) return null;
  const { run, tombstones, deleted } = found;
  const { runs: older } = stripe;
  const deletes = deleted.some((range) => older.some((each) => concerns(each, range)));
  if (run.entries === 0 && !deletes) return null;
  const olderBytes = bytesOf(older);
  const olderEntries = older.reduce((sum, { entries }) => sum + entries, 0);
  const entryBytes = Math.min(replaced.entryBytesMax, olderBytes / Math.max(1, olderEntries));
  const inRanges = older.reduce((sum, each) => sum + bytesWithin(files, each, deleted), 0);
  const inKeys = tombstones * (TOMBSTONE_BYTES + entryBytes) + Math.min(olderBytes, replaced.largeBytes);
  return runOf(run, stored, run, Math.ceil(inKeys + inRanges));
}

/** The runs that take the place of the input's. */
export function mergedRuns(files: OpenFiles, outputs: readonly StoredFile[], input: MergeInput): Run[] {
  const runs = outputs.flatMap((stored) => contentsOf(files, stored, input) ?? []);
  const hiddenBytes = input.isFull ? 0 : input.runs.reduce((sum, run) => sum + run.hiddenBytes, 0);
  return runs
    .filter(({ run, deleted }) => run.entries + deleted.length > 0)
    .map(({ run }, at) => runOf(run, run.file, run, at === 0 ? hiddenBytes : 0));
}

interface Contents {
  readonly run: Run;
  readonly tombstones: number;
  readonly deleted: readonly KeyRange[];
}

function contentsOf(files: OpenFiles, stored: StoredFile, bounds: KeyRange): Contents | null {
  const hull = hullOf(clipped(stored.extents, bounds));
  if (hull === null) return null;
  const file = files.open(stored, hull);
  const [first, end] = file.index.blocksOf(hull);
  // One block may reach across a stripe for which it has nothing.
  const isAcross = end === first + 1 && new RunCursor(file, hull, [], false).key === null;
  const { tombstones, ...amount } = file.index.totalsOf(first, isAcross ? first : end);
  const deleted = clipped(file.index.deleted, hull);
  const bytes = deleted.reduce((sum, { lo, hi }) => sum + lo.length + hi.length, amount.bytes);
  return { run: runOf(hull, stored, { ...amount, bytes }, 0), tombstones, deleted };
}

/**
 * The ranges ascend. One within one block counts as nothing, since there may be thousands of them. For the same reason, the root of the
 * index alone gives the figure when one of its pages is not in memory.
 */
function bytesWithin(files: OpenFiles, run: Run, ranges: readonly KeyRange[]): number {
  const within = clipped(ranges, run);
  if (within.length === 0) return 0;
  try {
    const { index } = files.open(run.file, run);
    const count = (): number => bytesOfBlocks(index, within);
    const bytes = index.pages.count <= FEW_PAGES ? count() : unlessCold(files, 0, count);
    return Math.min(run.bytes, bytes ?? within.reduce((sum, range) => sum + index.roughBytesOf(range), 0));
  } catch (error) {
    if (!hidesKeys(error)) throw error;
    return run.bytes;
  }
}

function bytesOfBlocks(index: FileIndex, ranges: readonly KeyRange[]): number {
  let bytes = 0;
  let blockLast: ByteKey = '';
  for (const range of ranges) {
    if (range.hi <= blockLast) continue;
    const [first, end] = index.blocksOf(range);
    if (first === index.blocks) break;
    blockLast = index.lastKey(first);
    if (end > first + 1 || (end > first && index.isOneValue(first))) bytes += index.totalsOf(first, end).bytes;
  }
  return bytes;
}
