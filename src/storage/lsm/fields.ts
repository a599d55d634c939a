/** The numbers, keys and ranges of which the manifest and the indexes are made. They are read only after their checksum. */
import { assert } from '../../base/assert.ts';
import type { KeyRange } from '../ordered-store.ts';
import { getVarint, putVarint } from '../varint.ts';

const NUMBER_BYTES_MAX = 5;

export class FieldWriter {
  length = 0;
  #buffer = Buffer.allocUnsafe(256);

  /** Below 2^32. */
  number(value: number): void {
    assert(value >>> 0 === value, 'a stored number is whole and has 32 bits');
    this.#reserve(NUMBER_BYTES_MAX);
    this.length = putVarint(this.#buffer, this.length, value);
  }

  text(text: string): void {
    this.number(text.length);
    this.rawText(text);
  }

  rawText(text: string): void {
    this.#reserve(text.length);
    this.length += this.#buffer.latin1Write(text, this.length);
  }

  bytes(bytes: Uint8Array): void {
    this.number(bytes.length);
    this.raw(bytes);
  }

  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.length);
    this.length += bytes.length;
  }

  range({ lo, hi }: KeyRange): void {
    this.text(lo);
    this.text(hi);
  }

  list<Item>(items: readonly Item[], write: (item: Item) => void): void {
    this.number(items.length);
    for (const item of items) write(item);
  }

  finish(): Buffer {
    return this.#buffer.subarray(0, this.length);
  }

  #reserve(bytes: number): void {
    if (this.length + bytes <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafe(2 * (this.length + bytes));
    this.#buffer.copy(larger, 0, 0, this.length);
    this.#buffer = larger;
  }
}

export class FieldReader {
  at = 0;
  readonly #buffer: Buffer;

  constructor(buffer: Buffer) {
    this.#buffer = buffer;
  }

  number(): number {
    const value = getVarint(this.#buffer, this, this.#buffer.length);
    assert(value >= 0, 'a field is read as it was written');
    return value;
  }

  text(): string {
    return this.bytes().latin1Slice();
  }

  /** A view. */
  bytes(): Buffer {
    const length = this.number();
    this.at += length;
    assert(this.at <= this.#buffer.length, 'a field ends within its block');
    return this.#buffer.subarray(this.at - length, this.at);
  }

  range(): KeyRange {
    return { lo: this.text(), hi: this.text() };
  }

  list<Item>(read: () => Item): Item[] {
    return Array.from({ length: this.number() }, read);
  }
}
