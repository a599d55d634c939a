/** About the bytes of the keys and values in some ranges. Runs hold dead versions too, so a sample tells the share that counts. */
import { hidesKeys } from '../errors.ts';
import { type ByteKey, common, type KeyRange } from '../ordered-store.ts';
import { KeyBytes } from './key-bytes.ts';
import { overlapping } from './key-ranges.ts';
import { concerns, type Run, type Stripe } from './layout.ts';
import type { OpenFiles } from './open-files.ts';
import type { StoreReader } from './store-reader.ts';

const SAMPLES = 64;
/** Less is read whole: the blocks at the ends of a range would be much of it. */
const EXACT_BYTES_MAX = 64 * 1024;

interface Piece extends KeyRange {
  readonly run: Run;
  readonly newer: readonly Run[];
  readonly rawBytes: number;
}

export function estimateBytes(
  stripes: readonly Stripe[],
  files: OpenFiles,
  reader: StoreReader,
  ranges: readonly KeyRange[],
): number {
  const pieces: Piece[] = [];
  let bytes = 0;
  for (const range of ranges) {
    const own = overlapping(stripes, range).flatMap((stripe) => piecesOf(files, stripe, range));
    if (rawBytesOf(own) > EXACT_BYTES_MAX) for (const piece of own) pieces.push(piece);
    else bytes += unlessUnread(files, () => exactBytes(reader, range), rawBytesOf(own));
  }
  return Math.round(bytes + rawBytesOf(pieces) * liveShare(files, pieces));
}

function piecesOf(files: OpenFiles, { runs }: Stripe, range: KeyRange): Piece[] {
  return runs.flatMap((run, at) => {
    if (!concerns(run, range)) return [];
    const within = common(run, range) as KeyRange;
    const measure = (): number => {
      const { index } = files.open(run.file, within);
      return index.totalsOf(...index.blocksOf(within)).rawBytes;
    };
    const isWhole = within.lo === run.lo && within.hi === run.hi;
    return [
      {
        ...within,
        run,
        newer: runs.slice(0, at),
        rawBytes: isWhole ? run.rawBytes : unlessUnread(files, measure, run.rawBytes),
      },
    ];
  });
}

function exactBytes(reader: StoreReader, { lo, hi }: KeyRange): number {
  let bytes = 0;
  reader.walk(lo, hi, false, (key, entry) => {
    bytes += key.length + entry.value(false).length;
    return true;
  });
  return bytes;
}

/** The samples are evenly spread over the bytes. */
function liveShare(files: OpenFiles, pieces: readonly Piece[]): number {
  const step = rawBytesOf(pieces) / SAMPLES;
  let live = 0;
  let offset = step / 2;
  for (const piece of pieces) {
    for (; offset < piece.rawBytes; offset += step)
      if (piece.newer.length === 0 || unlessUnread(files, () => isLiveAt(files, piece, offset), true)) live += 1;
    offset -= piece.rawBytes;
  }
  return live / SAMPLES;
}

function isLiveAt(files: OpenFiles, piece: Piece, offset: number): boolean {
  const { index } = files.open(piece.run.file, piece);
  const [first, end] = index.blocksOf(piece);
  if (first === end) return false;
  const key = index.firstKey(index.blockAfter(first, end, 'rawBytes', offset));
  return !piece.newer.some((run) => hides(files, run, key));
}

const sought = new KeyBytes();

/** By its filter, which is wrong about one key in a hundred. */
function hides(files: OpenFiles, run: Run, key: ByteKey): boolean {
  const range = { lo: key, hi: `${key}\0` };
  if (!concerns(run, range)) return false;
  const file = files.open(run.file, range);
  return file.index.mayHave(sought.of(key).hashed().hash) || file.deletedIn(run)?.has(key) === true;
}

function rawBytesOf(pieces: readonly Piece[]): number {
  return pieces.reduce((sum, { rawBytes }) => sum + rawBytes, 0);
}

/** It goes on after an interrupted read, so that the disk is asked for many blocks at once. */
function unlessUnread<T>(files: OpenFiles, read: () => T, otherwise: T): T {
  try {
    return read();
  } catch (error) {
    if (hidesKeys(error) || files.isInterruption(error)) return otherwise;
    throw error;
  }
}
