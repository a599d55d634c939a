/**
 * Room on the disk that the store holds in files of its own, since deleting takes room before it gives any back, and others may fill the
 * disk. Removals and merges borrow it piece by piece, and it is taken again after them.
 *
 * Invariants:
 *  1. Puts never borrow, and leave free what the reserve lacks of its full size.
 *  2. The pieces say nothing. Any of them may be lost, and no failure to make one is an error.
 */
import { assert } from '../../base/assert.ts';
import type { Disk } from '../../base/disk.ts';
import { Prng } from '../../base/prng.ts';
import { isDiskFull } from '../errors.ts';
import type { StoreState } from './store-state.ts';

/** Enough for the merge of a stripe, and for the deletions that make it worth while. */
const FULL_FILES = 2;
/** While the disk has room for so many files, a small store holds only this part of its own size. */
const AMPLE_FILES = 64;
const AMPLE_PART = 1 / 32;
/** Down to this part of the room for merges, the reserve counts as whole. None of the manifest's may be missing. */
const WHOLE_PART = 7 / 8;
/** In parts of a file. */
const PIECE_PART_MIN = 1 / 256;
const PIECE_PART_MAX = 1 / 8;
const PIECE_BYTES_MIN = 1024;
/** Even the smallest store needs some files and manifests to delete, and only then does the log free its segments. */
const PIECES_MIN = 4;
/** More than file systems compress at once. */
const NOISE_BYTES = 256 * 1024;
const PIECE_NAME = /^(\d+)-(\d+)\.reserve$/;

export interface Room {
  /** What the disk has left. */
  readonly freeBytes: number;
  /** What removals and merges have while they run: that, and the reserve. */
  readonly usableBytes: number;
  /** What of that they may keep. None while the reserve is not whole. */
  readonly spareBytes: number;
  readonly putBytes: number;
}

export interface ReserveOptions {
  readonly disk: Disk;
  readonly folder: string;
  readonly fileBytes: number;
  readonly freeBytes: () => Promise<number>;
  readonly state: Pick<StoreState, 'bytes' | 'manifest'>;
}

interface Piece {
  readonly path: string;
  readonly bytes: number;
}

export class Reserve {
  /** What it holds. */
  bytes = 0;
  readonly #options: ReserveOptions;
  readonly #pieceBytesMin: number;
  readonly #pieces: Piece[] = [];
  #nextPiece = 1;
  /** It is taken back even if the disk shows no room: the last megabytes of a disk never count as free. */
  #lentBytes = 0;
  #borrowers = 0;

  constructor(options: ReserveOptions) {
    this.#options = options;
    this.#pieceBytesMin = Math.max(PIECE_BYTES_MIN, Math.ceil(PIECE_PART_MIN * options.fileBytes));
  }

  /** Takes over the pieces of the last process, but for one that a crash has cut short. */
  async open(): Promise<void> {
    const { disk, folder } = this.#options;
    for (const name of await disk.list(folder)) {
      const match = PIECE_NAME.exec(name);
      if (match === null) continue;
      const piece = { path: `${folder}/${name}`, bytes: Number(match[2]) };
      this.#nextPiece = Math.max(this.#nextPiece, Number(match[1]) + 1);
      if (await isWhole(disk, piece).catch(() => false)) this.#hold(piece);
      else await disk.remove(piece.path);
    }
  }

  async room(): Promise<Room> {
    const freeBytes = await this.#options.freeBytes();
    const usableBytes = freeBytes + this.bytes;
    return {
      freeBytes,
      usableBytes,
      spareBytes: Math.max(0, usableBytes - WHOLE_PART * this.#mergeBytes - this.#options.state.manifest.roomBytes),
      putBytes: Math.max(0, Math.min(freeBytes, usableBytes - this.#fullBytes)),
    };
  }

  /** Runs `work` with at least `bytes` of the reserve, and again with more for as long as it finds the disk full. */
  async lend(bytes: number, work: () => Promise<void>): Promise<void> {
    let lent = 0;
    const lendUpTo = async (wanted: number): Promise<void> => {
      while (lent < wanted && this.bytes > 0) {
        if (lent === 0) this.#borrowers += 1;
        const piece = this.#letGo();
        lent += piece.bytes;
        this.#lentBytes += piece.bytes;
        await this.#options.disk.remove(piece.path);
      }
    };
    try {
      for (await lendUpTo(bytes); ; await lendUpTo(2 * lent + 1)) {
        try {
          return await work();
        } catch (error) {
          if (!isDiskFull(error) || this.bytes === 0) throw error;
        }
      }
    } finally {
      if (lent > 0) this.#borrowers -= 1;
    }
  }

  /** Whether `adjust` would take some of this room. */
  wants({ freeBytes, usableBytes }: Room): boolean {
    return freeBytes >= this.#pieceBytesMin && this.bytes < this.#wantedBytes(usableBytes);
  }

  /** Makes it as large as the store needs, as far as there is room. One call at a time. */
  async adjust(): Promise<void> {
    const { disk, fileBytes } = this.#options;
    const least = this.#pieceBytesMin;
    let { freeBytes, usableBytes } = await this.room();
    // It gives way late, so that it does not come and go with each merge.
    while (this.bytes > 1.5 * this.#wantedBytes(usableBytes / 2) + least)
      await disk.remove(this.#letGo().path).catch(() => undefined);
    const wanted = this.#wantedBytes(usableBytes);
    let step = Math.max(least, Math.min(PIECE_PART_MAX * fileBytes, wanted / 4));
    while (this.bytes < wanted && this.#borrowers === 0) {
      const lacking = Math.max(least, this.#fullBytes - this.bytes);
      const bytes = Math.floor(Math.min(step, lacking, Math.max(freeBytes, this.#lentBytes)));
      if (bytes < least) return;
      if (await this.#take(bytes)) freeBytes -= bytes;
      else step = bytes / 2;
    }
    if (this.bytes >= wanted) this.#lentBytes = 0;
  }

  get #mergeBytes(): number {
    const { fileBytes, state } = this.#options;
    return Math.min(FULL_FILES * fileBytes, state.bytes - state.manifest.bytes);
  }

  get #fullBytes(): number {
    return this.#mergeBytes + this.#options.state.manifest.roomBytes;
  }

  #wantedBytes(usableBytes: number): number {
    const { fileBytes, state } = this.#options;
    const isAmple = usableBytes >= AMPLE_FILES * fileBytes;
    const bytes = Math.min(this.#mergeBytes, isAmple ? AMPLE_PART * state.bytes : Infinity) + state.manifest.roomBytes;
    return state.bytes > state.manifest.bytes ? Math.max(bytes, PIECES_MIN * this.#pieceBytesMin) : 0;
  }

  async #take(bytes: number): Promise<boolean> {
    const { disk, folder } = this.#options;
    const path = `${folder}/${this.#nextPiece++}-${bytes}.reserve`;
    try {
      await disk.writeFile(path, noiseOf(bytes));
    } catch {
      await disk.remove(path).catch(() => undefined);
      return false;
    }
    this.#hold({ path, bytes });
    this.#lentBytes = Math.max(0, this.#lentBytes - bytes);
    return true;
  }

  #hold(piece: Piece): void {
    this.#pieces.push(piece);
    this.bytes += piece.bytes;
  }

  #letGo(): Piece {
    const piece = this.#pieces.pop();
    assert(piece !== undefined && piece.bytes <= this.bytes, 'the reserve is the sum of its pieces');
    this.bytes -= piece.bytes;
    return piece;
  }
}

/** Before the store is opened: removes pieces until `bytes` can be written. Deletions may have taken the last room, and a start needs some. */
export async function giveUpReserve(disk: Disk, folder: string, bytes: number): Promise<void> {
  for (const name of await disk.list(folder)) {
    if (!PIECE_NAME.test(name)) continue;
    if (await hasRoom(disk, folder, bytes)) return;
    await disk.remove(`${folder}/${name}`);
  }
}

/** It is tried, since the free space says nothing of a quota. What a crash leaves of that counts as a piece. */
async function hasRoom(disk: Disk, folder: string, bytes: number): Promise<boolean> {
  const path = `${folder}/0-${bytes}.reserve`;
  await disk.remove(path);
  try {
    await disk.writeFile(path, noiseOf(bytes));
    return true;
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    return false;
  } finally {
    await disk.remove(path);
  }
}

async function isWhole(disk: Disk, { path, bytes }: Piece): Promise<boolean> {
  const file = disk.openToRead(path);
  const last = await file.read(bytes - 1, 1).finally(() => file.close());
  return last.length === 1;
}

let noise: Uint8Array | undefined;

/** Zeros would take no room on a file system that compresses. */
function noiseOf(bytes: number): Uint8Array[] {
  const prng = new Prng(1);
  noise ??= new Uint8Array(new Uint32Array(NOISE_BYTES / 4).map(() => prng.uint32()).buffer);
  const pieces: Uint8Array[] = [];
  for (let left = bytes; left > 0; left -= NOISE_BYTES) pieces.push(noise.subarray(0, left));
  return pieces;
}
