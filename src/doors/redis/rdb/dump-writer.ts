/** Writes lengths, strings and numbers of the RDB format. */
import { copyBytes, copyText } from '../../../base/copy-bytes.ts';
import { appendCrc64 } from './crc64.ts';

export const TRAILER_BYTES = 10;
const FIRST_BYTES = 256;

/** Collects the parts of a dump. */
export class DumpWriter {
  #bytes = Buffer.allocUnsafe(FIRST_BYTES);
  #size = 0;

  /** Returns where the bytes go. It may replace `#bytes`. */
  #reserve(count: number): number {
    const at = this.#size;
    this.#size += count;
    if (this.#size <= this.#bytes.length) return at;
    // With room for a trailer, so that one large string is copied once.
    const grown = Buffer.allocUnsafe(Math.max(2 * this.#bytes.length, this.#size + TRAILER_BYTES));
    copyBytes(this.#bytes, 0, at, grown, 0);
    this.#bytes = grown;
    return at;
  }

  byte(value: number): void {
    const at = this.#reserve(1);
    this.#bytes[at] = value;
  }

  length(value: number): void {
    if (value < 0x40) this.byte(value);
    else if (value < 0x4000) {
      this.byte(0x40 | (value >>> 8));
      this.byte(value & 0xff);
    } else {
      this.byte(0x80);
      const at = this.#reserve(4);
      this.#bytes.writeUInt32BE(value, at);
    }
  }

  bigLength(value: bigint): void {
    this.byte(0x81);
    const at = this.#reserve(8);
    this.#bytes.writeBigUInt64BE(BigInt.asUintN(64, value), at);
  }

  /** Without a length before it. */
  raw(bytes: string | Buffer): void {
    const at = this.#reserve(bytes.length);
    if (typeof bytes === 'string') copyText(bytes, this.#bytes, at);
    else copyBytes(bytes, 0, bytes.length, this.#bytes, at);
  }

  blob(bytes: Buffer): void {
    this.length(bytes.length);
    this.raw(bytes);
  }

  text(text: string): void {
    this.length(text.length);
    this.raw(text);
  }

  double(value: number): void {
    const at = this.#reserve(8);
    this.#bytes.writeDoubleLE(value, at);
  }

  moment(value: bigint): void {
    const at = this.#reserve(8);
    this.#bytes.writeBigInt64LE(value, at);
  }

  /** Without a trailer. */
  toBuffer(): Buffer {
    return this.#bytes.subarray(0, this.#size);
  }

  finish(version: number): Buffer {
    this.#writeTrailer(version);
    return this.toBuffer();
  }

  /** As `finish`, with one char a byte. The writer is empty afterwards. */
  takeText(version: number): string {
    this.#writeTrailer(version);
    const text = this.#bytes.latin1Slice(0, this.#size);
    this.#size = 0;
    return text;
  }

  #writeTrailer(version: number): void {
    const at = this.#reserve(TRAILER_BYTES);
    this.#bytes.writeUInt16LE(version, at);
    appendCrc64(this.#bytes, at + 2);
  }
}
