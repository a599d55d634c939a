/**
 * Room for the growth of the store's file, taken before LMDB needs it: LMDB does not get over a write that finds none. It takes new
 * pages from the end of what it uses, so zeros are written behind that, and blocks that are there stay there. Where a file system
 * copies what it writes they are not, and what is free has to be enough for the transaction.
 *
 * LMDB copies a page to change it, so removing needs room, too. Puts leave a reserve for that, in the file itself, where nobody else
 * on the volume can take it.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isDiskFull } from '../errors.ts';
import { freeSpace, noSpace } from '../free-space.ts';
import type { StoreChange } from '../ordered-store.ts';

/** The file grows by at least so much at a time, where that is free. */
const STEP_BYTES = 4 * 1024 * 1024;
const ZEROS = Buffer.alloc(1024 * 1024);

export const RESERVE_BYTES = 8 * 1024 * 1024;
/** A transaction of so few removals may use all of the reserve. */
const FEW_CHANGES = 16;

/**
 * The room that a transaction has to leave. Removals leave more than puts need once pages are free again: the file never gets its
 * end back, and writes could not resume otherwise.
 */
export function bytesToLeave(changes: readonly StoreChange[], reusableBytes: number): number {
  if (changes.some(({ source }) => source !== null)) return Math.max(RESERVE_BYTES / 2, RESERVE_BYTES - reusableBytes);
  return changes.length > FEW_CHANGES ? (RESERVE_BYTES * 3) / 4 : 0;
}

export class StoreRoom {
  readonly path: string;
  readonly #folder: string;
  /** Length of the file when it was last looked at; LMDB never makes it shorter. */
  #fileBytes = 0;
  #copiesOnWrite: boolean | null = null;

  constructor(path: string) {
    this.path = path;
    this.#folder = dirname(path);
  }

  /** Null when the file has `bytes` behind the `usedBytes` that LMDB uses; otherwise why not. */
  async reserve(usedBytes: number, bytes: number): Promise<Error | null> {
    if (this.#copiesOnWrite === null) this.#copiesOnWrite = (await freeSpace(this.#folder)).copiesOnWrite;
    if (this.#copiesOnWrite && (await freeSpace(this.#folder)).bytes < bytes) return noSpace(this.path, bytes);
    if (usedBytes + bytes <= this.#fileBytes) return null;
    const file = await open(this.path, 'r+');
    try {
      const { size } = await file.stat();
      this.#fileBytes = size;
      if (usedBytes + bytes <= size) return null;
      const free = (await freeSpace(this.#folder)).bytes;
      const wanted = Math.max(usedBytes + bytes, size + Math.min(STEP_BYTES, free));
      if (free < wanted - size) return noSpace(this.path, wanted - size);
      await fill(file, size, wanted);
      this.#fileBytes = wanted;
      return null;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      await file.truncate(this.#fileBytes);
      return error as Error;
    } finally {
      await file.close();
    }
  }
}

async function fill(file: FileHandle, from: number, to: number): Promise<void> {
  for (let at = from; at < to; ) {
    const { bytesWritten } = await file.write(ZEROS, 0, Math.min(ZEROS.length, to - at), at);
    at += bytesWritten;
  }
}
