/**
 * What an index keeps of one key: the values of its fields. A query is tested on this, and the terms are derived from it (terms.ts).
 * Numbers are big-endian:
 *
 *   1 if a value is unfit, else 0 | expire_ms f64 | fresh_until_ms f64 | KB of the key's value u32 | text: the key | fields
 *   field   varint: 0 when it is missing, else 1 + the number of its values | text for each value
 *   text    varint length | bytes
 *
 * A value of NUMERIC is its `scoreBytes`, of GEO those of latitude and longitude, of VECTOR a `storedVector`.
 *
 * A part keeps two records. In the main one, fields of type VECTOR have no values, and the fields are followed by as many again, which
 * have the vocabularies of those of type TEXT. The second has nothing but the vectors.
 */
import { assert } from '../../../base/assert.ts';
import { getVarint, putVarint, sizeOfVarint } from '../../../storage/varint.ts';
import type { Field, Schema } from './schema.ts';
import { Vocabulary } from './vocabulary.ts';
import { wordsOf } from './words.ts';

const EXPIRE_AT = 1;
const FRESH_AT = 9;
const SIZE_AT = 17;
const HEADER_BYTES = 21;
/** The size is rough, so that a write of another field leaves the record as it is. */
const KILOBYTE = 1_024;
/** To split and stem a byte costs as much as to read so many. */
const STEMMING_COST = 8;
const NO_FACTS = { key: '', expire_ms: 0, freshUntil_ms: Number.POSITIVE_INFINITY, valueBytes: 0 };

/** By ordinal. */
export type FieldValues = readonly (readonly string[] | undefined)[];

export interface DocumentFacts {
  readonly key: string;
  /** 0: never. */
  readonly expire_ms: number;
  /**
   * From then on the values have to be read from the key: a field of the hash expires. 0: they have too many terms. 1: a word has the
   * term of a stem.
   */
  readonly freshUntil_ms: number;
  readonly valueBytes: number;
}

const textBytes = (text: string): number => sizeOfVarint(text.length) + text.length;

export class Document implements DocumentFacts {
  readonly bytes: Buffer;
  readonly key: string;
  /** What has been read or computed beyond `bytes`, as `Allowance` counts. */
  costInBytes = 0;
  /** Where each field begins, as far as they have been read. */
  readonly #starts: number[];
  readonly #readVectors: (() => Buffer | undefined) | undefined;
  #vectors: Document | undefined;
  #vocabularies: Vocabulary[] | undefined;

  /** `readVectors` gives the second record, where there are two. */
  constructor(bytes: Buffer, readVectors?: () => Buffer | undefined) {
    this.bytes = bytes;
    this.#readVectors = readVectors;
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

  /** Its fields do not tell what it can match: it has too many terms, or the value that does not fit may expire. */
  get isOpaque(): boolean {
    return this.freshUntil_ms === 0 || (this.isUnfit && this.freshUntil_ms < Number.POSITIVE_INFINITY);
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

  texts(field: Pick<Field, 'ordinal'>): string[] {
    const texts: string[] = [];
    this.#walk(this.#startOf(field.ordinal), (start, end) => texts.push(this.bytes.latin1Slice(start, end)));
    return texts;
  }

  vocabulary({ fields, stopWords }: Schema, field: Field): Vocabulary {
    this.#vocabularies ??= [];
    let vocabulary = this.#vocabularies[field.ordinal];
    if (vocabulary !== undefined) return vocabulary;
    const [stored] = this.texts({ ordinal: fields.length + field.ordinal });
    if (stored === undefined) {
      const words = this.texts(field).flatMap((text) => wordsOf(text, stopWords));
      vocabulary = Vocabulary.of(words, !field.flags.has('NOSTEM'));
      this.costInBytes += STEMMING_COST * this.bytesOf(field);
    } else vocabulary = new Vocabulary(stored);
    this.#vocabularies[field.ordinal] = vocabulary;
    return vocabulary;
  }

  /** Takes the vocabularies of the texts that are the same in `other`. */
  reuse(schema: Schema, other: Document): void {
    this.#vocabularies ??= [];
    for (const field of schema.textFields)
      if (this.#hasSame(field, other)) this.#vocabularies[field.ordinal] = other.vocabulary(schema, field);
  }

  #hasSame({ ordinal }: Field, other: Document): boolean {
    const [from, to] = [other.#startOf(ordinal), other.#startOf(ordinal + 1)];
    return this.bytes.compare(other.bytes, from, to, this.#startOf(ordinal), this.#startOf(ordinal + 1)) === 0;
  }

  wordCount(schema: Schema): number {
    return schema.textFields.reduce((sum, field) => sum + this.vocabulary(schema, field).wordCount, 0);
  }

  /** This and the next two are for a document that was just extracted. */
  hasSameRecord({ fields }: Schema, stored: Document): boolean {
    if (this.bytes.compare(stored.bytes, 0, HEADER_BYTES, 0, HEADER_BYTES) !== 0) return false;
    return fields.every((field) =>
      field.vector ? this.has(field) === stored.has(field) : this.#hasSame(field, stored),
    );
  }

  mainRecord(schema: Schema): Buffer {
    if (this.isUnfit || this.isOpaque) return this.bytes;
    const { fields, textFields } = schema;
    const values = fields.map((field) => (!this.has(field) ? undefined : field.vector ? [] : this.texts(field)));
    for (const field of textFields)
      if (this.has(field)) values[fields.length + field.ordinal] = [this.vocabulary(schema, field).text];
    return Document.of(this, values).bytes;
  }

  /** An opaque document stands for its vectors itself. */
  vectorRecord({ fields }: Schema): Buffer | undefined {
    if (this.isOpaque) return this.bytes;
    const values = fields.map((field) => (field.vector && this.has(field) ? this.texts(field) : undefined));
    return values.some(Boolean) ? Document.of(NO_FACTS, values).bytes : undefined;
  }

  vectors(field: Field): Buffer[] {
    if (this.#readVectors !== undefined && this.has(field)) {
      if (this.#vectors === undefined) {
        const bytes = this.#readVectors();
        assert(bytes !== undefined, 'both records of a document are written together');
        this.#vectors = new Document(bytes);
        this.costInBytes += KILOBYTE + bytes.length;
      }
      return this.#vectors.vectors(field);
    }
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
