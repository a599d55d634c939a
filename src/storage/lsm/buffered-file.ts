/** A file that is read from front to back, as by a merge: one system call, and one request to the device, serves many blocks. */
import type { ReadOnlyFile } from '../../base/disk.ts';
import { threshold } from '../../base/thresholds.ts';

const BUFFER_BYTES = threshold('storage.merge-read-bytes', 128 * 1024, 256);

export class BufferedFile implements ReadOnlyFile {
  readonly #file: ReadOnlyFile;
  #buffer: Buffer | undefined;
  /** The part of the file that the buffer has. */
  #from = 0;
  #to = 0;
  /** Where the last read ended. */
  #next = -1;

  constructor(file: ReadOnlyFile) {
    this.#file = file;
  }

  readNow(position: number, into: Buffer): number {
    const end = position + into.length;
    if (position === this.#next && end > this.#to && 4 * into.length <= BUFFER_BYTES.value) this.#fill(position);
    this.#next = end;
    if (this.#buffer === undefined || position < this.#from || end > this.#to)
      return this.#file.readNow(position, into);
    return this.#buffer.copy(into, 0, position - this.#from, end - this.#from);
  }

  #fill(position: number): void {
    this.#buffer ??= Buffer.allocUnsafeSlow(BUFFER_BYTES.value);
    this.#from = this.#to = position;
    try {
      this.#to += this.#file.readNow(position, this.#buffer);
    } catch {
      // A bad sector further on says nothing about this block, which is then read alone.
    }
  }

  read(position: number, length: number): Promise<Buffer> {
    return this.#file.read(position, length);
  }

  close(): void {
    this.#file.close();
  }
}
