/**
 * Writes the files of a base backup, several at a time. Each call into the file system costs a turn of the event loop, and the
 * turns of a busy node are long: one call after the other, the thousand files of an empty database take minutes there.
 */
import { constants, open } from 'node:fs/promises';
import { assert } from '../../base/assert.ts';
import type { SystemUser } from './system-user.ts';

const CHUNK_BYTES = 1024 * 1024;
const WRITES_MAX = 16;
/** Large writes may block, and must leave threads for the node's own log. */
const PENDING_BYTES_MAX = 2 * CHUNK_BYTES;
/** Commits on the same disk wait behind a sync, so a large file does not leave all of it to the last one. */
const SYNC_BYTES = 8 * CHUNK_BYTES;

export class FileWriter {
  readonly #owner: SystemUser | null;
  readonly #writes = new Set<Promise<void>>();
  #pendingBytes = 0;
  #failure: unknown;
  #path = '';
  #size = 0;
  /** Where in the file `#chunk` belongs. */
  #position = 0;
  #chunk = Buffer.alloc(0);
  #filled = 0;

  constructor(owner: SystemUser | null) {
    this.#owner = owner;
  }

  /** Begins a file that does not exist yet. Exactly `size` bytes follow by `append`. */
  async begin(path: string, size: number): Promise<void> {
    this.#path = path;
    this.#size = size;
    this.#beginChunk(0);
    if (size === 0) await this.#submit();
  }

  async append(bytes: Buffer): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      const copied = bytes.copy(this.#chunk, this.#filled, at);
      assert(copied > 0, 'a file is no longer than announced');
      at += copied;
      this.#filled += copied;
      if (this.#filled === this.#chunk.length) await this.#submit();
    }
  }

  /** Resolves when all is written, though not all is synced. Rejects with the first failure, once nothing is under way. */
  async finish(): Promise<void> {
    await Promise.all(this.#writes);
    if (this.#failure !== undefined) throw this.#failure;
  }

  #beginChunk(position: number): void {
    this.#position = position;
    this.#chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, this.#size - position));
    this.#filled = 0;
  }

  async #submit(): Promise<void> {
    const { length } = this.#chunk;
    const write: Promise<void> = this.#write(this.#path, this.#chunk, this.#position).then(() => {
      this.#writes.delete(write);
      this.#pendingBytes -= length;
    });
    this.#writes.add(write);
    this.#pendingBytes += length;
    this.#beginChunk(this.#position + length);
    while (this.#writes.size >= WRITES_MAX || this.#pendingBytes >= PENDING_BYTES_MAX) await Promise.race(this.#writes);
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #write(path: string, chunk: Buffer, position: number): Promise<void> {
    try {
      // No truncation: a later chunk may get here first.
      const file = await open(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
      try {
        if (position === 0 && this.#owner !== null) await file.chown(this.#owner.uid, this.#owner.gid);
        for (let at = 0; at < chunk.length;) {
          at += (await file.write(chunk, at, chunk.length - at, position + at)).bytesWritten;
        }
        if (position > 0 && (position + chunk.length) % SYNC_BYTES === 0) await file.datasync();
      } finally {
        await file.close();
      }
    } catch (error) {
      this.#failure ??= error;
    }
  }
}
