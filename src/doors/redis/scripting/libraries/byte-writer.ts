/** Bytes that are made one after the other, for what libraries encode. */
import { growBuffer } from '../../../../base/grow-buffer.ts';
import { AbandonedError } from '../../protocol/errors.ts';
import { USABLE_BYTES } from '../lua/machine.ts';

export class ByteWriter {
  #buffer: Buffer = Buffer.allocUnsafe(256);
  length = 0;

  get buffer(): Buffer {
    return this.#buffer;
  }

  /** Room for so many more. Returns where they go. */
  take(bytes: number): number {
    const at = this.length;
    this.length += bytes;
    if (this.length > this.#buffer.length) {
      if (this.length > USABLE_BYTES) {
        throw new AbandonedError('ERR the script encodes more than fits into its memory; nothing of it was executed');
      }
      this.#buffer = growBuffer(this.#buffer, at, this.length);
    }
    return at;
  }

  byte(value: number): void {
    const at = this.take(1);
    this.#buffer[at] = value;
  }

  text(latin1: string): void {
    const at = this.take(latin1.length);
    this.#buffer.latin1Write(latin1, at);
  }

  /** source[from, from + count) */
  bytes(source: Buffer, from: number, count: number): void {
    const at = this.take(count);
    source.copy(this.#buffer, at, from, from + count);
  }
}
