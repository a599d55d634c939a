/** Lengths, strings and numbers of the RDB format. */
import { decompressLzf } from './lzf.ts';
import { RdbCutOffError, RdbError } from './rdb-error.ts';

/** No collection has more elements: what says so is damaged, and is not waited for. */
const STRING_BYTES_MAX = 2 ** 29 - 32;

const Special = { int8: 0, int16: 1, int32: 2, compressed: 3 } as const;

/** Is told of elements and bytes before they are made, and may throw. */
export interface ReadLimit {
  hold(count: number, bytes?: number): void;
}

/** At worst, so many bytes of a packed form take as much memory as one element that is held. */
const PACKED_BYTES = 12;

export class RdbReader {
  readonly #bytes: Buffer;
  #at = 0;
  readonly #end: number;
  readonly #limit: ReadLimit | undefined;

  constructor(bytes: Buffer, end: number, limit?: ReadLimit) {
    this.#limit = limit;
    this.#bytes = bytes;
    this.#end = end;
  }

  get position(): number {
    return this.#at;
  }

  get done(): boolean {
    return this.#at === this.#end;
  }

  #take(length: number): number {
    const from = this.#at;
    if (from + length > this.#end) throw new RdbCutOffError('the value is cut off');
    this.#at += length;
    return from;
  }

  byte(): number {
    return this.#bytes[this.#take(1)] as number;
  }

  /** A length; two bits say how it is written. */
  length(): number {
    const first = this.byte();
    if (first >>> 6 === 3) throw new RdbError('a length is expected');
    return this.#lengthAfter(first);
  }

  /** As `length`, exact in all 64 bits. */
  bigLength(): bigint {
    if (this.#bytes[this.#at] !== 0x81) return BigInt(this.length());
    return this.#bytes.readBigUInt64BE(this.#take(9) + 1);
  }

  #lengthAfter(first: number): number {
    if (first >>> 6 === 0) return first & 0x3f;
    if (first >>> 6 === 1) return ((first & 0x3f) << 8) | this.byte();
    if (first === 0x80) return this.#bytes.readUInt32BE(this.#take(4));
    if (first !== 0x81) throw new RdbError('a length has an unknown form');
    const from = this.#take(8);
    return this.#bytes.readUInt32BE(from) * 0x1_0000_0000 + this.#bytes.readUInt32BE(from + 4);
  }

  /** A number of elements, each of which takes at least one byte: more than there are bytes cannot be. */
  count(): number {
    const count = this.length();
    if (count > this.#end - this.#at) throw new RdbCutOffError('there are fewer elements than it says');
    this.#limit?.hold(count);
    return count;
  }

  blob(): Buffer {
    const first = this.byte();
    if (first >>> 6 !== 3) return this.bytes(this.#lengthAfter(first));
    const special = first & 0x3f;
    if (special === Special.compressed) {
      const packed = this.length();
      const length = this.length();
      if (length > STRING_BYTES_MAX) throw new RdbError('a string is too long');
      this.#limit?.hold(0, length);
      return decompressLzf(this.bytes(packed), length);
    }
    return Buffer.from(String(this.#special(special)), 'latin1');
  }

  /** The elements of a listpack, ziplist or intset. */
  packed(read: (bytes: Buffer) => string[]): string[] {
    const bytes = this.blob();
    const guessed = bytes.length / PACKED_BYTES;
    this.#limit?.hold(guessed);
    const elements = read(bytes);
    // Two of them are a field and its value, or a member and its score.
    this.#limit?.hold(elements.length / 2 - guessed);
    return elements;
  }

  #special(special: number): number {
    if (special === Special.int8) return this.#bytes.readInt8(this.#take(1));
    if (special === Special.int16) return this.#bytes.readInt16LE(this.#take(2));
    if (special === Special.int32) return this.#bytes.readInt32LE(this.#take(4));
    throw new RdbError('a string has an unknown form');
  }

  bytes(length: number): Buffer {
    return this.since(this.#takeString(length));
  }

  #takeString(length: number): number {
    if (length > STRING_BYTES_MAX) throw new RdbError('a string is too long');
    return this.#take(length);
  }

  string(): string {
    if (this.#isSpecial()) return this.blob().latin1Slice();
    const from = this.#takeString(this.length());
    return this.#bytes.latin1Slice(from, this.#at);
  }

  /** Passes over a blob. One that is compressed is not checked. */
  skipBlob(): void {
    if (!this.#isSpecial()) this.#takeString(this.length());
    else if (((this.#bytes[this.#at] as number) & 0x3f) !== Special.compressed) this.blob();
    else {
      this.byte();
      const packed = this.length();
      this.length();
      this.#takeString(packed);
    }
  }

  #isSpecial(): boolean {
    return (this.#bytes[this.#at] ?? 0) >>> 6 === 3;
  }

  /** What has been read from that position on. */
  since(position: number): Buffer {
    return this.#bytes.subarray(position, this.#at);
  }

  /** What has not been read yet. */
  rest(): Buffer {
    return this.#bytes.subarray(this.#at, this.#end);
  }

  double(): number {
    return this.#bytes.readDoubleLE(this.#take(8));
  }

  /** A double as text, as sorted sets had it before version 8. */
  doubleText(): number {
    const length = this.byte();
    if (length === 253) return Number.NaN;
    if (length === 254) return Number.POSITIVE_INFINITY;
    if (length === 255) return Number.NEGATIVE_INFINITY;
    const value = Number(this.bytes(length).latin1Slice());
    return length === 0 ? Number.NaN : value;
  }

  moment(): number {
    return Number(this.#bytes.readBigInt64LE(this.#take(8)));
  }
}
