/**
 * Converts a store from LMDB to sorted files, while nothing else uses it (docs/internals/old-formats.md). The folder says what is left to
 * do, so every crash leaves one of these states:
 *
 *   sorted files                  LMDB file   the store is
 *   none, or empty                there       the LMDB file
 *   with progress                 there       the sorted files, and below them the LMDB file from the cursor on
 *   with progress at the end      any         the sorted files, and the damaged keys that the progress names
 *   without progress, otherwise   any         the sorted files
 *
 * Invariants:
 *  1. The LMDB file is never changed, and is removed only when a durable cursor is at the end.
 *  2. Copies count only once they have been read back, and the cursor passes them in the same write.
 *  3. A damaged entry is an error in the sorted files too, and a read that fails changes nothing.
 */
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { Disk } from '../../base/disk.ts';
import { DamagedError, StoreDamagedError, StoreWriteError } from '../../storage/errors.ts';
import { isFileFault, isShortage, READ_PATIENCE_MS } from '../../storage/failed-reads.ts';
import { setOf } from '../../storage/lsm/key-ranges.ts';
import { RECORDS_FIRST } from '../../storage/lsm/layout.ts';
import type { LsmStore } from '../../storage/lsm/lsm-store.ts';
import { ReadBackError } from '../../storage/lsm/read-back.ts';
import {
  type ByteKey,
  type KeyRange,
  type OrderedStore,
  rangeOfKey,
  type StoreChange,
  storeChange,
} from '../../storage/ordered-store.ts';
import { LaterWrites, MARKS } from './later-writes.ts';
import { LMDB_NAME, LMDB_NAMES, LmdbFile } from './lmdb-file.ts';
import { END, hasKeys, type Progress, progressRecord, readProgress } from './progress.ts';

/** A step is held in memory, and costs a file, a manifest and their syncs. */
const STEP_BYTES = 16 * 1024 * 1024;
/** What the objects of an entry take in memory, about. */
const ENTRY_BYTES = 200;
/** The admin port answers its probes between turns. */
const TURN_MS = 10;
const RETRY_MS = 500;
/** With so many, the store is given up as a whole. */
const DAMAGED_KEYS_MAX = 1_000;
/** For the store's reserve and one merge. A smaller store needs only its own size for that. */
const WORKING_BYTES = 64 * 1024 * 1024;
const SPACE_BYTES = 4;

export interface StoreFiles<Store = LsmStore> {
  readonly disk: Disk;
  readonly folder: string;
  readonly sorted: Store;
}

export interface ConversionOptions extends StoreFiles {
  readonly clock: Pick<Clock, 'monotonic_ms' | 'after'>;
  readonly nextTurn: () => Promise<unknown>;
  readonly stepBytes?: number;
  /** Called with the first damaged key when all is copied. It keeps the LMDB file for the older release by throwing. */
  readonly checkDamage?: ((key: ByteKey, sorted: OrderedStore) => void) | undefined;
  /** Called before each attempt at a step. It ends the conversion by throwing. */
  readonly beforeStep: (percent: number) => void;
}

export async function hasLmdbFile(disk: Disk, folder: string): Promise<boolean> {
  return (await disk.list(folder)).includes(LMDB_NAME);
}

export async function needsConversion({ disk, folder, sorted }: StoreFiles<OrderedStore>): Promise<boolean> {
  return readProgress(sorted) !== null || (await disk.list(folder)).some((name) => LMDB_NAMES.includes(name));
}

/** The free space that is left to need. Sorted files are no larger than LMDB's pages in use, and most are far smaller. */
export async function bytesToConvert(files: StoreFiles): Promise<number> {
  const progress = await progressOf(files);
  if (progress === null || progress.cursor === END) return 0;
  const usedBytes = await withLmdbFile(files, (file) => file.usedBytes);
  const sortedBytes = progress.cursor === '' ? 0 : files.sorted.sizeBytes();
  // After a crash this asks for no more than what is left of the first amount, although entries differ in size and the reserve is taken.
  const left = Math.min(usedBytes * (1 - shareOf(progress)), usedBytes - sortedBytes);
  const working = Math.min(WORKING_BYTES, usedBytes) - Math.min(WORKING_BYTES / 2, sortedBytes);
  return Math.ceil(Math.max(0, left) + Math.max(0, working));
}

/** Rejects with `DamagedError` when the store is lost as a whole, and with `StoreFullError`. */
export async function convert(options: ConversionOptions): Promise<void> {
  const { disk, folder, sorted } = options;
  let progress = await progressOf(options);
  if (progress !== null && progress.cursor !== END) {
    await sorted.write([], [], [progressRecord(progress)]);
    const later = progress.writes === 0 ? null : new LaterWrites(sorted);
    while (progress.cursor !== END) progress = await patiently(options, progress, later);
  }
  assert((readProgress(sorted)?.cursor ?? END) === END, 'the LMDB file is needed until all of it is copied');
  if (progress?.damaged.some((key) => key >= RECORDS_FIRST)) throw new DamagedError('a record of a replica is damaged');
  const [damaged] = progress?.damaged ?? [];
  if (damaged !== undefined) options.checkDamage?.(damaged, sorted);
  for (const name of LMDB_NAMES) await disk.remove(`${folder}/${name}`);
  if (progress === null) return;
  await sorted.writeDamage(setOf(progress.damaged.map((key) => gapAround(sorted, key))).toArray());
  await sorted.write([MARKS], [], [progressRecord(null)]);
}

/** The stored progress, or that of a conversion that is to begin. Null when the sorted files are the store. */
async function progressOf(files: StoreFiles): Promise<Progress | null> {
  const stored = readProgress(files.sorted);
  if (stored?.cursor === END) return stored;
  if (!(await hasLmdbFile(files.disk, files.folder))) {
    if (stored !== null) throw new DamagedError('the file that it was being converted from is missing');
    return null;
  }
  if (stored === null && hasKeys(files.sorted)) return null;
  const total = await withLmdbFile(files, (file) => file.entryCount);
  if (stored !== null && stored.total !== total)
    throw new DamagedError('the file that it was being converted from has changed');
  return stored ?? { cursor: '', passed: 0, total, damaged: [], writes: 0 };
}

/** Each step has the whole patience for reads that fail: the node's start has it only once, however long the conversion takes. */
async function patiently(options: ConversionOptions, from: Progress, later: LaterWrites | null): Promise<Progress> {
  const { clock, beforeStep } = options;
  for (let until_ms: number | undefined; ;) {
    beforeStep(Math.floor(100 * shareOf(from)));
    try {
      return await withLmdbFile(options, (file) => step(options, file, from, later));
    } catch (error) {
      const mayPass = isFileFault(error) || isShortage(error) || error instanceof ReadBackError;
      until_ms ??= clock.monotonic_ms() + READ_PATIENCE_MS;
      if (!mayPass || error instanceof StoreWriteError || clock.monotonic_ms() >= until_ms) throw error;
    }
    await new Promise<void>((resolve) => clock.after(RETRY_MS, resolve));
  }
}

async function step(
  { sorted, clock, nextTurn, stepBytes = STEP_BYTES }: ConversionOptions,
  file: LmdbFile,
  from: Progress,
  later: LaterWrites | null,
): Promise<Progress> {
  const copies: StoreChange[] = [];
  const damaged = [...from.damaged];
  let { passed } = from;
  let cursor = END;
  let bytes = 0;
  let turnEnd_ms = clock.monotonic_ms() + TURN_MS;
  for (const { key, value } of file.entries(from.cursor)) {
    if (key >= END) throw new DamagedError('its last key is impossible');
    const fate = later?.fateOf(key) ?? 'current';
    if (fate === 'current' && value !== null) copies.push(storeChange(key, value));
    else if (fate !== 'replaced') damaged.push(key);
    if (damaged.length >= DAMAGED_KEYS_MAX) throw new DamagedError('more than 1,000 values are damaged');
    passed += 1;
    bytes += ENTRY_BYTES + key.length + (value?.length ?? 0);
    if (bytes >= stepBytes) {
      cursor = rangeOfKey(key).hi;
      break;
    }
    if (clock.monotonic_ms() < turnEnd_ms) continue;
    await nextTurn();
    turnEnd_ms = clock.monotonic_ms() + TURN_MS;
  }
  if (cursor === END && passed !== from.total)
    throw new DamagedError(`it holds ${passed} entries instead of ${from.total}`);
  const progress = { ...from, cursor, passed, damaged };
  await sorted.writeChecked(copies, [progressRecord(progress)], nextTurn);
  return progress;
}

/** A wrong checksum may be that of a damaged key. The true key then lies between the same neighbours, and must not look absent. */
function gapAround(sorted: LsmStore, key: ByteKey): KeyRange {
  const space = key.slice(0, SPACE_BYTES);
  const gap = { lo: space, hi: space.length < SPACE_BYTES ? rangeOfKey(key).hi : spaceAfter(space) };
  try {
    sorted.scan(gap.lo, key, true, (before) => {
      gap.lo = rangeOfKey(before).hi;
      return false;
    });
  } catch (error) {
    if (!(error instanceof StoreDamagedError)) throw error;
    gap.lo = key;
  }
  return { lo: gap.lo, hi: sorted.firstKey(rangeOfKey(key).hi, gap.hi) ?? gap.hi };
}

function spaceAfter(space: ByteKey): ByteKey {
  const bytes = Buffer.from(space, 'latin1');
  bytes.writeUInt32BE(bytes.readUInt32BE() + 1);
  return bytes.latin1Slice();
}

function shareOf({ passed, total }: Progress): number {
  return passed / Math.max(1, total);
}

async function withLmdbFile<T>({ disk, folder }: StoreFiles, use: (file: LmdbFile) => T | Promise<T>): Promise<T> {
  const file = disk.openToRead(`${folder}/${LMDB_NAME}`);
  try {
    return await use(new LmdbFile(file));
  } finally {
    file.close();
  }
}
