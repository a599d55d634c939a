/**
 * What an index keeps of one key: the values of its fields. A query is tested on this, and the terms are derived from it (terms.ts).
 * Version 1, numbers big-endian:
 *
 *   1 if a value is unfit, else 0 | expire_ms f64 | fresh_until_ms f64 | KB of the key's value u32 | text: the key | fields
 *   field   varint: 0 when it is missing, else 1 + the number of its values | text for each value
 *   text    varint length | bytes
 *
 * A value of NUMERIC is its `scoreBytes`, of GEO those of latitude and longitude, of VECTOR a `storedVector`.
 */
import { getVarint, putVarint, sizeOfVarint } from '../../../storage/varint.ts';
import type { Field } from './schema.ts';

const EXPIRE_AT = 1;
const FRESH_AT = 9;
const SIZE_AT = 17;
const HEADER_BYTES = 21;
/** The size is rough, so that a write of another field leaves the record as it is. */
const KILOBYTE = 1_024;

/** By ordinal. */
export type FieldValues = readonly (readonly string[] | undefined)[];

export interface DocumentFacts {
  readonly key: string;
  /** 0: never. */
  readonly expire_ms: number;
  /** From then on the values have to be read from the key: a field of the hash expires. 0: they have too many terms. */
  readonly freshUntil_ms: number;
  readonly valueBytes: number;
}

const textBytes = (text: string): number => sizeOfVarint(text.length) + text.length;

export class Document implements DocumentFacts {
  readonly bytes: Buffer;
  readonly key: string;
  /** Where each field begins, as far as they have been read. */
  readonly #starts: number[];

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    const cursor = { at: HEADER_BYTES };
    const length = getVarint(bytes, cursor, bytes.length);
    this.key = bytes.latin1Slice(cursor.at, cursor.at + length);
    this.#starts = [cursor.at + length];
  }

  /** `fields` is undefined when a value does not fit its field. */
  static of({ key, expire_ms, freshUntil_ms, valueBytes }: DocumentFacts, fields: FieldValues | undefined): Document {
    let length = HEADER_BYTES + textBytes(key);
    for (const values of fields ?? []) {
      length += sizeOfVarint(values === undefined ? 0 : values.length + 1);
      for (const value of values ?? []) length += textBytes(value);
    }
    const bytes = Buffer.allocUnsafe(length);
    bytes[0] = fields === undefined ? 1 : 0;
    bytes.writeDoubleBE(expire_ms, EXPIRE_AT);
    bytes.writeDoubleBE(freshUntil_ms, FRESH_AT);
    bytes.writeUInt32BE(Math.floor(valueBytes / KILOBYTE), SIZE_AT);
    let at = HEADER_BYTES;
    const put = (text: string): void => {
      at = putVarint(bytes, at, text.length);
      at += bytes.latin1Write(text, at);
    };
    put(key);
    for (const values of fields ?? []) {
      at = putVarint(bytes, at, values === undefined ? 0 : values.length + 1);
      for (const value of values ?? []) put(value);
    }
    return new Document(bytes);
  }

  /** As in Redis, such a key is stored, and no search finds it. */
  get isUnfit(): boolean {
    return this.bytes[0] === 1;
  }

  get expire_ms(): number {
    return this.bytes.readDoubleBE(EXPIRE_AT);
  }

  get freshUntil_ms(): number {
    return this.bytes.readDoubleBE(FRESH_AT);
  }

  get valueBytes(): number {
    return this.bytes.readUInt32BE(SIZE_AT) * KILOBYTE;
  }

  has(field: Field): boolean {
    return (this.bytes[this.#startOf(field.ordinal)] ?? 0) !== 0;
  }

  bytesOf({ ordinal }: Field): number {
    return this.#startOf(ordinal + 1) - this.#startOf(ordinal);
  }

  texts(field: Field): string[] {
    const texts: string[] = [];
    this.#walk(this.#startOf(field.ordinal), (start, end) => texts.push(this.bytes.latin1Slice(start, end)));
    return texts;
  }

  vectors(field: Field): Buffer[] {
    const vectors: Buffer[] = [];
    this.#walk(this.#startOf(field.ordinal), (start, end) => vectors.push(this.bytes.subarray(start, end)));
    return vectors;
  }

  #startOf(ordinal: number): number {
    const starts = this.#starts;
    while (starts.length <= ordinal) starts.push(this.#walk(starts.at(-1) as number));
    return starts[ordinal] as number;
  }

  /** Returns the end of the field that begins at `at`. */
  #walk(at: number, visit?: (start: number, end: number) => void): number {
    const { bytes } = this;
    if (at >= bytes.length) return at;
    const cursor = { at };
    for (let left = getVarint(bytes, cursor, bytes.length) - 1; left > 0; left -= 1) {
      const length = getVarint(bytes, cursor, bytes.length);
      visit?.(cursor.at, cursor.at + length);
      cursor.at += length;
    }
    return cursor.at;
  }
}
