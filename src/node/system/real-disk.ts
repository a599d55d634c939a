/**
 * The real disk. Everything that it says is durable has been through fsync or its like, folders included: a rename or a
 * new file is only durable when its folder is.
 *
 * `writeDurably` on Linux writes through a descriptor opened with O_DSYNC: one trip to the thread pool instead of two
 * (write, then fdatasync). Measured, ext4 on a virtual disk, one writer, a preallocated file filled with zeros, Node 20:
 *
 *   200 B   fdatasync 195-240 us, O_DSYNC 186-219 us a write; CPU 115-147 us against 99-124 us
 *   4 KiB   fdatasync 211 us, O_DSYNC 188 us;  64 KiB  202-253 us, 164-228 us
 *
 * Elsewhere it is write and fdatasync: macOS has O_DSYNC, but only fdatasync (F_FULLFSYNC in libuv) reaches the medium.
 *
 * Each trip to the thread pool costs a turn of the event loop, which is long on a busy node. So what does not wait for the device makes
 * none: opening a folder that was just used, and closing what is synced.
 */

import fs from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { unlessAbsent } from '../../base/absence.ts';
import { assert } from '../../base/assert.ts';
import type { Disk, DiskFile, ReadOnlyFile } from '../../base/disk.ts';
import { bytesIn } from '../../base/insertions.ts';
import { freeSpace, noSpace } from '../../storage/free-space.ts';
import { readDirect } from './direct-read.ts';
import { type PageCache, pageCache } from './page-cache.ts';

/** Linux caches a file in pieces as large as the writes that made them, and walks through a whole piece for each later write. */
const FILL_BYTES = 64 * 1024;
/** So many are under way together, since a busy event loop turns seldom. */
const FILL_WRITES = 16;
/** Without hurry, so many are synced together, and a rest follows. A sync of the whole file would hold up the log for tens of milliseconds. */
const RESTING_FILL_WRITES = 4;
const REST_MS = 10;
/** With less on the disk, the room is taken at once. */
const RESTING_FREE_BYTES_MIN = 1024 ** 3;
/** A whole file is synced in such steps, for the same reason. */
const SYNCED_STEP_BYTES = 2 * 1024 * 1024;

export interface RealDiskOptions {
  /** Default: on Linux. */
  readonly useDsync?: boolean;
}

/** Passwords' verifiers, keys and rows are in these files. */
const PRIVATE = 0o600;

export class RealDisk implements Disk {
  readonly #useDsync: boolean;

  constructor(options: RealDiskOptions = {}) {
    this.#useDsync = options.useDsync ?? (process.platform === 'linux' && fs.constants.O_DSYNC !== undefined);
  }

  async list(folder: string): Promise<string[]> {
    return (await fs.promises.readdir(folder)).sort();
  }

  async makeFolder(folder: string): Promise<void> {
    const first = await fs.promises.mkdir(folder, { recursive: true, mode: 0o700 });
    if (first === undefined) return;
    // From the deepest to the parent of the first one that is new.
    for (let at = folder; at.length >= first.length; at = dirname(at)) await syncFolder(dirname(at));
  }

  async open(path: string): Promise<DiskFile> {
    const flags = fs.constants.O_RDWR | (this.#useDsync ? fs.constants.O_DSYNC : 0);
    const handle = await fs.promises.open(path, flags);
    try {
      // What an earlier process wrote without living to sync it can be read now; it must not vanish afterwards.
      await handle.datasync();
      const { size } = await handle.stat();
      return new RealFile(handle, size, this.#useDsync);
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  async create(path: string, size: number, mayRest?: (filledBytes: number) => boolean): Promise<DiskFile> {
    // What does not fit is not tried: it would take the last bytes from everybody else on the disk for a while.
    const freeBytes = (await freeSpace(dirname(path))).bytes;
    if (freeBytes < size) throw noSpace(path, size);
    const handle = await fs.promises.open(path, 'wx', PRIVATE);
    try {
      // Zeros are written, not only reserved: a later write into reserved blocks changes metadata and costs a journal
      // commit in its fdatasync.
      const zeros = Buffer.alloc(Math.min(FILL_BYTES, size));
      for (let from = 0; from < size;) {
        const rests = freeBytes >= RESTING_FREE_BYTES_MIN && mayRest?.(from) === true;
        const length = rests ? RESTING_FILL_WRITES : FILL_WRITES;
        const starts = Array.from({ length }, (_, index) => from + index * FILL_BYTES);
        const writes = starts.map((at) => fill(handle, zeros, at, Math.min(size, at + FILL_BYTES)));
        await Promise.allSettled(writes);
        await Promise.all(writes);
        from += length * FILL_BYTES;
        if (!rests || from >= size) continue;
        await handle.datasync();
        await sleep(REST_MS);
      }
      await handle.sync();
    } catch (error) {
      await handle.close();
      await fs.promises.rm(path, { force: true });
      throw error;
    }
    await handle.close();
    await syncFolder(dirname(path));
    return await this.open(path);
  }

  async writeFile(path: string, pieces: readonly Uint8Array[]): Promise<void> {
    await writeSynced(path, 'wx', pieces);
    await syncFolder(dirname(path));
  }

  openToRead(path: string): ReadOnlyFile {
    return new RealReadOnlyFile(fs.openSync(path, 'r'));
  }

  readDirect(path: string, position: number, length: number): Promise<Buffer | null> {
    return readDirect(path, position, length);
  }

  async readFile(path: string): Promise<Buffer> {
    const contents = await unlessAbsent(path, () => fs.promises.readFile(path));
    if (contents !== null) return contents;
    throw Object.assign(new Error(`ENOENT: no such file or directory, open '${path}'`), {
      code: 'ENOENT',
      syscall: 'open',
      path,
    });
  }

  async replaceFile(path: string, contents: Uint8Array): Promise<void> {
    const aside = `${path}.new`;
    await writeSynced(aside, 'w', [contents]);
    await this.rename(aside, path);
  }

  async rename(from: string, to: string): Promise<void> {
    await fs.promises.rename(from, to);
    await syncFolder(dirname(to));
    if (dirname(from) !== dirname(to)) await syncFolder(dirname(from));
  }

  async remove(path: string, isDurable = true): Promise<void> {
    await fs.promises.unlink(path).catch(() => fs.promises.rm(path, { recursive: true, force: true }));
    if (!isDurable) return;
    try {
      await syncFolder(dirname(path));
    } catch (error) {
      // The folder above is gone as well: then so is the file.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}

async function fill(handle: fs.promises.FileHandle, zeros: Buffer, from: number, to: number): Promise<void> {
  for (let at = from; at < to;) at += (await handle.write(zeros, 0, to - at, at)).bytesWritten;
}

async function writeSynced(path: string, flags: string, pieces: readonly Uint8Array[]): Promise<void> {
  const descriptor = await promisify(fs.open)(path, flags, PRIVATE);
  try {
    for (let left = piecesAfter(pieces, 0); left.length > 0;) {
      const step = piecesUpTo(left, SYNCED_STEP_BYTES);
      const written = await new Promise<number>((resolve, reject) =>
        fs.writev(descriptor, step, (error, bytes) => (error === null ? resolve(bytes) : reject(error))),
      );
      left = piecesAfter(left, written);
      if (left.length > 0) await promisify(fs.fdatasync)(descriptor);
    }
    await promisify(fs.fsync)(descriptor);
  } catch (error) {
    await promisify(fs.close)(descriptor);
    throw error;
  }
  fs.closeSync(descriptor);
}

const readLater = promisify(fs.read);

class RealReadOnlyFile implements ReadOnlyFile {
  readonly #descriptor: number;
  /** Undefined until it is used, and null where system or file system lack it. */
  #cache: PageCache | null | undefined;

  constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  readCached(position: number, into: Buffer): boolean | undefined {
    if (this.#cache === undefined) {
      this.#cache = pageCache();
      this.#cache?.stopReadahead(this.#descriptor);
    }
    const isCached = this.#cache?.read(this.#descriptor, position, into);
    if (isCached !== undefined) return isCached;
    this.#cache?.resumeReadahead(this.#descriptor);
    this.#cache = null;
    return undefined;
  }

  willNeed(position: number, length: number): void {
    this.#cache?.willNeed(this.#descriptor, position, length);
  }

  readNow(position: number, into: Buffer): number {
    let filled = 0;
    for (let bytes = -1; bytes !== 0 && filled < into.length; filled += bytes)
      bytes = fs.readSync(this.#descriptor, into, filled, into.length - filled, position + filled);
    return filled;
  }

  async read(position: number, length: number): Promise<Buffer> {
    const buffer = Buffer.allocUnsafe(length);
    for (let filled = 0; filled < length;) {
      const { bytesRead } = await readLater(this.#descriptor, buffer, filled, length - filled, position + filled);
      if (bytesRead === 0) return buffer.subarray(0, filled);
      filled += bytesRead;
    }
    return buffer;
  }

  close(): void {
    fs.closeSync(this.#descriptor);
  }
}

const NOTHING: readonly Uint8Array[] = [];

class RealFile implements DiskFile {
  readonly size: number;
  readonly #handle: fs.promises.FileHandle;
  readonly #useDsync: boolean;
  /** What is still to be written. */
  #pieces = NOTHING;
  #position = 0;
  #done: ((error: Error | null) => void) | null = null;

  constructor(handle: fs.promises.FileHandle, size: number, useDsync: boolean) {
    this.#handle = handle;
    this.size = size;
    this.#useDsync = useDsync;
  }

  async read(position: number, length: number): Promise<Buffer> {
    const wanted = Math.max(0, Math.min(length, this.size - position));
    const buffer = Buffer.allocUnsafeSlow(wanted);
    let filled = 0;
    while (filled < wanted) {
      const { bytesRead } = await this.#handle.read(buffer, filled, wanted - filled, position + filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    return buffer.subarray(0, filled);
  }

  writeDurably(position: number, pieces: readonly Uint8Array[], done: (error: Error | null) => void): void {
    assert(this.#done === null, 'one durable write at a time per file');
    assert(position + bytesIn(pieces) <= this.size, 'a durable write stays inside the file');
    this.#position = position;
    this.#pieces = pieces;
    this.#done = done;
    this.#write();
  }

  async close(): Promise<void> {
    assert(this.#done === null, 'a file is closed when its writes have ended');
    await this.#handle.close();
  }

  #write(): void {
    const { fd } = this.#handle;
    const first = this.#pieces[0] as Uint8Array;
    if (this.#pieces.length === 1) fs.write(fd, first, 0, first.length, this.#position, this.#onWrite);
    else fs.writev(fd, this.#pieces, this.#position, this.#onWrite);
  }

  // Methods bound once: a commit allocates no closure.
  readonly #onWrite = (error: Error | null, bytes: number): void => {
    if (error !== null) {
      this.#finish(error);
      return;
    }
    this.#position += bytes;
    this.#pieces = piecesAfter(this.#pieces, bytes);
    if (this.#pieces.length > 0) {
      // A short write (a signal, a full disk): the next attempt goes on or says what is wrong.
      this.#write();
      return;
    }
    if (this.#useDsync) this.#finish(null);
    else fs.fdatasync(this.#handle.fd, this.#finish);
  };

  readonly #finish = (error: Error | null): void => {
    const done = this.#done;
    assert(done !== null, 'a write ends once');
    this.#done = null;
    this.#pieces = NOTHING;
    done(error);
  };
}

/** What is left of `pieces` after the first `bytes` bytes. */
function piecesAfter(pieces: readonly Uint8Array[], bytes: number): readonly Uint8Array[] {
  let left = bytes;
  for (const [at, piece] of pieces.entries()) {
    if (left < piece.length) return [piece.subarray(left), ...pieces.slice(at + 1)];
    left -= piece.length;
  }
  return NOTHING;
}

function piecesUpTo(pieces: readonly Uint8Array[], bytes: number): readonly Uint8Array[] {
  let left = bytes;
  for (const [at, piece] of pieces.entries()) {
    if (left <= piece.length) return [...pieces.slice(0, at), piece.subarray(0, left)];
    left -= piece.length;
  }
  return pieces;
}

async function syncFolder(folder: string): Promise<void> {
  // Windows cannot open folders; NTFS journals renames itself.
  if (process.platform === 'win32') return;
  const descriptor = fs.openSync(folder, 'r');
  try {
    await promisify(fs.fsync)(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}
