/** Takes the values of an index's fields from a hash or a JSON document. */
import { scoreBytes } from '../collections/element-keys.ts';
import { RedisHash } from '../collections/hash.ts';
import type { CollectionLimits } from '../collections/limits.ts';
import { nextExpiryOf, readLargeHead } from '../collections/payload.ts';
import { isArray } from '../json/json-model.ts';
import { type JsonValue, numberOf } from '../json/json-value.ts';
import { Budget } from '../json/limits.ts';
import { StoredText } from '../json/stored-text.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { expireOf, hasFlag, ValueFlag } from '../keys/value.ts';
import { ReplyError } from '../protocol/errors.ts';
import { parseScore } from '../protocol/number-format.ts';
import { Document, type FieldValues } from './document.ts';
import type { Field, Schema } from './schema.ts';
import { blobBytes, storedBlob, storedVector, type VectorShape } from './vectors.ts';
import { STEM_MARK } from './vocabulary.ts';
import { toUtf8, wordsOf } from './words.ts';

/** A key with more in the fields of an index is unfit. */
export const INDEXED_BYTES_MAX = 4 * 1_048_576;
const LATITUDE_MAX = 85.05112878;
/** Only behind a backslash is that byte a part of a word. */
const ESCAPED_STEM_MARK = `\\${STEM_MARK}`;
/** A moment long past. Unlike 0, it leaves a document its terms and its share in the statistics. */
const ALWAYS_DUE_MS = 1;
/** Only writes look at them. */
const NO_LIMITS = {} as CollectionLimits;

/** Thrown for a value that its field cannot take. */
const UNFIT = new ReplyError('unfit');

/** A key with its metadata value. */
export interface StoredKey {
  readonly slot: number;
  readonly key: string;
  readonly value: Buffer;
  /** Of a JSON document, once it has been opened. It reads from the transaction of that moment. */
  root?: JsonValue;
}

export function rootOf(keyspace: Keyspace, stored: StoredKey): JsonValue {
  stored.root ??= new StoredText(keyspace, stored.slot, stored.value).root();
  return stored.root;
}

/** What is left of `INDEXED_BYTES_MAX`. Many fields may name the same value, so it is counted while they are read. */
class Room {
  #bytes = INDEXED_BYTES_MAX;

  take(value: string): string {
    this.#bytes -= 1 + value.length;
    return this.#bytes < 0 ? unfit() : value;
  }
}

export function hashOf(keyspace: Keyspace, { slot, key, value }: StoredKey): RedisHash {
  return new RedisHash({ keyspace, limits: NO_LIMITS }, slot, key, value);
}

/** `schema` covers the key. */
export function extractDocument(keyspace: Keyspace, schema: Schema, stored: StoredKey): Document {
  const { key, value } = stored;
  const hash = schema.isJson ? undefined : hashOf(keyspace, stored);
  const facts = {
    key,
    expire_ms: expireOf(value),
    freshUntil_ms: (hash && nextExpiryOf(value)) || Number.POSITIVE_INFINITY,
    valueBytes: hash?.bytes ?? (hasFlag(value, ValueFlag.elementsOutside) ? readLargeHead(value).bytes : value.length),
  };
  try {
    const values = hash === undefined ? fromJson(schema, rootOf(keyspace, stored)) : fromHash(schema, hash);
    return Document.of(hasFalseStem(schema, values) ? { ...facts, freshUntil_ms: ALWAYS_DUE_MS } : facts, values);
  } catch (error) {
    // A path also refuses a document in which it would have to visit too much.
    if (!(error instanceof ReplyError)) throw error;
    return Document.of(facts, undefined);
  }
}

/** Whether a word begins with the mark of stems, and so has the term of a stem that the document may lack. */
function hasFalseStem({ textFields, stopWords }: Schema, values: FieldValues): boolean {
  const hasOne = (text: string): boolean =>
    text.includes(ESCAPED_STEM_MARK) && wordsOf(text, stopWords).some((word) => word.startsWith(STEM_MARK));
  return textFields.some(({ ordinal }) => values[ordinal]?.some(hasOne));
}

function fromHash({ fields }: Schema, hash: RedisHash): FieldValues {
  const room = new Room();
  return fields.map((field) => {
    const found = hash.find(field.identifier);
    if (found === undefined) return undefined;
    const { buffer, start, end } = found.value;
    return end - start > INDEXED_BYTES_MAX ? unfit() : [room.take(ofText(field, buffer.latin1Slice(start, end)))];
  });
}

function ofText({ type, vector }: Field, text: string): string {
  if (type === 'NUMERIC') return scoreBytes(parseScore(text) ?? unfit());
  if (type === 'GEO') return ofPosition(text);
  if (vector === undefined) return text;
  return text.length === blobBytes(vector) ? storedBlob(vector, text) : unfit();
}

function ofPosition(text: string): string {
  const parts = text.length > 128 ? [] : text.trim().split(/[, ] */);
  const [longitude = Number.NaN, latitude = Number.NaN] = parts.map(parseScore);
  const isOnEarth = parts.length === 2 && Math.abs(longitude) <= 180 && Math.abs(latitude) <= LATITUDE_MAX;
  return isOnEarth ? scoreBytes(latitude) + scoreBytes(longitude) : unfit();
}

function fromJson({ fields }: Schema, root: JsonValue): FieldValues {
  const [room, budget] = [new Room(), new Budget()];
  return fields.map((field) => {
    const found = field.path?.values(root, budget) ?? [];
    if (found.length === 0) return undefined;
    const { vector } = field;
    const texts: string[] = [];
    for (const match of found) {
      const values = vector === undefined && isArray(match) ? match : [match];
      budget.spend(values.length);
      for (const value of values)
        if (value !== null)
          texts.push(room.take(vector === undefined ? ofScalar(field, value) : ofArray(vector, value)));
    }
    return texts;
  });
}

function ofScalar(field: Field, value: JsonValue): string {
  if (field.type === 'NUMERIC') return scoreBytes(numberOf(value) ?? unfit());
  if (field.type === 'TAG' && typeof value === 'boolean') return String(value);
  return typeof value === 'string' ? ofText(field, toUtf8(value)) : unfit();
}

function ofArray(shape: VectorShape, value: JsonValue): string {
  if (!isArray(value) || value.length !== shape.dimensions) unfit();
  const elements = [...value].map((element) => numberOf(element) ?? unfit());
  return storedVector(shape, elements);
}

function unfit(): never {
  throw UNFIT;
}
