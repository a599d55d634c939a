/** The part of a file that has been read and not used yet. */
import type { FileHandle } from 'node:fs/promises';
import { RdbError } from '../../doors/redis/rdb/rdb-error.ts';

const CHUNK_BYTES = 1_048_576;
const RECORD_BYTES_MAX = 512 * CHUNK_BYTES;

export class FileWindow {
  bytes: Buffer = Buffer.alloc(0);
  /** Where `bytes` begin in the file. */
  position = 0;
  readonly #file: FileHandle;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  /** False at the end of the file. */
  async grow(): Promise<boolean> {
    if (this.bytes.length > RECORD_BYTES_MAX) throw new RdbError('a value is larger than 512 MB');
    const more = Buffer.allocUnsafe(Math.max(CHUNK_BYTES, this.bytes.length));
    const { bytesRead } = await this.#file.read(more, 0, more.length, this.position + this.bytes.length);
    this.bytes = Buffer.concat([this.bytes, more.subarray(0, bytesRead)]);
    return bytesRead > 0;
  }

  /** `size` is at most the length of `bytes`. */
  take(size: number): Buffer {
    const taken = this.bytes.subarray(0, size);
    this.bytes = this.bytes.subarray(size);
    this.position += size;
    return taken;
  }
}
