/** Writes lengths, strings and numbers of the RDB format. */
import { crc64 } from './crc64.ts';

export const TRAILER_BYTES = 10;

/** Collects the parts of a dump. */
export class DumpWriter {
  readonly #parts: Buffer[] = [];

  byte(value: number): void {
    this.#parts.push(Buffer.from([value]));
  }

  length(value: number): void {
    if (value < 0x40) this.byte(value);
    else if (value < 0x4000) this.#parts.push(Buffer.from([0x40 | (value >>> 8), value & 0xff]));
    else {
      const bytes = Buffer.from([0x80, 0, 0, 0, 0]);
      bytes.writeUInt32BE(value, 1);
      this.#parts.push(bytes);
    }
  }

  bigLength(value: bigint): void {
    const bytes = Buffer.alloc(9, 0x81);
    bytes.writeBigUInt64BE(BigInt.asUintN(64, value), 1);
    this.#parts.push(bytes);
  }

  /** Without a length before it. */
  raw(bytes: string | Buffer): void {
    this.#parts.push(typeof bytes === 'string' ? Buffer.from(bytes, 'latin1') : bytes);
  }

  blob(bytes: Buffer): void {
    this.length(bytes.length);
    this.#parts.push(bytes);
  }

  text(text: string): void {
    this.blob(Buffer.from(text, 'latin1'));
  }

  double(value: number): void {
    const bytes = Buffer.allocUnsafe(8);
    bytes.writeDoubleLE(value);
    this.#parts.push(bytes);
  }

  moment(value: bigint): void {
    const bytes = Buffer.allocUnsafe(8);
    bytes.writeBigInt64LE(value);
    this.#parts.push(bytes);
  }

  /** Without a trailer. */
  toBuffer(): Buffer {
    return Buffer.concat(this.#parts);
  }

  finish(version: number): Buffer {
    const trailer = Buffer.allocUnsafe(TRAILER_BYTES);
    trailer.writeUInt16LE(version, 0);
    const bytes = Buffer.concat([...this.#parts, trailer]);
    bytes.writeBigUInt64LE(crc64(bytes.subarray(0, bytes.length - 8)), bytes.length - 8);
    return bytes;
  }
}
