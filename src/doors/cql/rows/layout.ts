/**
 * Keys of a table's rows (docs/internals/cql.md):
 *
 *   space u32 | slot u16 | token i64 | partition key | 00 | ...              the partition's static row
 *   space u32 | slot u16 | token i64 | partition key | 01 | clustering | ... a row
 *
 * and behind either: 10 the row's own value | 20 column u16 element: an element of a collection, or a field of a user type that is
 * not frozen. Parts of keys end by themselves (types/key-format.ts), so all keys of a row stand together, its own value first.
 */

import { createHash } from 'node:crypto';
import { olderClusteringValues } from '../../../migrations/cql/older-types.ts';
import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import { invalidRequest } from '../errors.ts';
import type { Column, Table } from '../schema/model.ts';
import { type Cell, packFields } from '../types/composite.ts';
import { plainSpelling } from '../types/decimal-scales.ts';
import { encodeKeyPart, invert, KeyReader } from '../types/key-format.ts';
import { slotOfToken, type Token, tokenFromBigInt, tokenOf } from '../types/token.ts';

export const STATIC_AREA = '\x00';
export const ROW_AREA = '\x01';
export const ROW_VALUE = '\x10';
export const ELEMENT = '\x20';
/** Behind every key of a row. */
export const ROW_END = '\x30';
export const SPACE_BYTES = 4;
/** Space, slot and token. */
export const HEAD_BYTES = 14;
/** Parts of values behind a row's key, or before it in an index, are no longer than this. */
export const PART_BYTES_MAX = 240;
/** So much of a longer part is kept before its hash. */
export const PART_BYTES_KEPT = PART_BYTES_MAX - 32;
/** The size of a partition key in wire format, as in Cassandra. */
export const KEY_VALUE_BYTES_MAX = 0xffff;
/** The size of a clustering as it is stored, where zeros take two bytes: room for all that Cassandra takes. */
export const CLUSTERING_BYTES_MAX = 140_000;

/** The bytes that are hashed: of one column its own; of several each with its length before and 00 behind. */
export function partitionKeyBytes(values: readonly Buffer[]): Buffer {
  if (values.length === 1) return values[0] as Buffer;
  let size = 0;
  for (const value of values) size += 3 + value.length;
  const bytes = Buffer.allocUnsafe(size);
  let at = 0;
  for (const value of values) {
    at = bytes.writeUInt16BE(value.length & 0xffff, at);
    value.copy(bytes, at);
    at += value.length;
    bytes[at] = 0;
    at += 1;
  }
  return bytes;
}

export interface PartitionPlace {
  readonly slot: number;
  readonly token: Token;
  /** The prefix of all keys of the partition. */
  readonly prefix: ByteKey;
}

/** Where a partition is. `values`: the columns of its key, in wire format. Refuses keys that are too long. */
export function partitionPlace(table: Table, values: readonly Buffer[]): PartitionPlace {
  if (values.length === 1 && values[0]?.length === 0) throw invalidRequest('Key may not be empty');
  const bytes = partitionKeyBytes(values);
  if (bytes.length > KEY_VALUE_BYTES_MAX) throw keyTooLong(bytes.length);
  return placeOfValues(table, values, bytes);
}

/** The same without any check. */
export function placeOfValues(
  table: Table,
  values: readonly Buffer[],
  bytes = partitionKeyBytes(values),
): PartitionPlace {
  const token = tokenOf(bytes);
  const slot = slotOfToken(token);
  let prefix = headOf(table.space, slot, token);
  for (let i = 0; i < values.length; i += 1) {
    prefix += encodeKeyPart((table.partitionKey[i] as Column).type, values[i] as Buffer);
  }
  return { slot, token, prefix };
}

export function keyTooLong(length: number, max = KEY_VALUE_BYTES_MAX): Error {
  return invalidRequest(`Key length of ${length} is longer than maximum of ${max}`);
}

/** All keys from this token on begin at it or after. */
export function headOf(space: number, slot: number, { high, low }: Token): ByteKey {
  return String.fromCharCode(
    space >>> 24,
    (space >>> 16) & 0xff,
    (space >>> 8) & 0xff,
    space & 0xff,
    slot >>> 8,
    slot & 0xff,
    (high >>> 24) ^ 0x80,
    (high >>> 16) & 0xff,
    (high >>> 8) & 0xff,
    high & 0xff,
    low >>> 24,
    (low >>> 16) & 0xff,
    (low >>> 8) & 0xff,
    low & 0xff,
  );
}

export function headOfToken(space: number, token: bigint): ByteKey {
  const halves = tokenFromBigInt(token);
  return headOf(space, slotOfToken(halves), halves);
}

export function spaceBytes(space: number): ByteKey {
  return String.fromCharCode((space >>> 24) & 0xff, (space >>> 16) & 0xff, (space >>> 8) & 0xff, space & 0xff);
}

export function spaceOfKey(key: ByteKey): number {
  return ((key.charCodeAt(0) << 24) | (key.charCodeAt(1) << 16) | (key.charCodeAt(2) << 8) | key.charCodeAt(3)) >>> 0;
}

/** The slot that a key is in. */
export function slotOfKey(key: ByteKey): number {
  return (key.charCodeAt(4) << 8) | key.charCodeAt(5);
}

/** In place of an optional clustering column that a row leaves out, and before one that it has. */
export const LEFT_OUT = '\x00';
const GIVEN = '\x01';

/** The part of a key for the value of a clustering column. */
export function clusteringPart(column: Column, value: Cell): string {
  if (value === null) return LEFT_OUT;
  const part = encodeKeyPart(column.type, column.isKeyedByValue ? plainSpelling(column.type, value) : value);
  const ordered = column.isDescending ? invert(part) : part;
  return column.isOptional ? GIVEN + ordered : ordered;
}

/** The key of the first columns of the clustering, or of all. */
export function clusteringKey(table: Table, values: readonly Cell[]): ByteKey {
  let key = '';
  for (let i = 0; i < values.length; i += 1) key += clusteringPart(table.clustering[i] as Column, values[i] as Cell);
  return key;
}

/** The cell `Table.spelling` of a row with this clustering; undefined when its key says it all. */
export function spellingOf({ spelling, clustering }: Table, values: readonly Cell[]): Buffer | undefined {
  const isPlain = (value: Cell, at: number): boolean =>
    value === null || plainSpelling((clustering[at] as Column).type, value).equals(value);
  return spelling === undefined || values.every(isPlain) ? undefined : packFields(values);
}

/** What a row's keys begin with. */
export function rowKey(partition: ByteKey, clustering: ByteKey | null): ByteKey {
  return clustering === null ? partition + STATIC_AREA : partition + ROW_AREA + clustering;
}

/** The order of rows in the store. It is not that of their keys' beginnings where one has a field that ALTER TYPE added. */
export function compareRows(a: ByteKey, b: ByteKey): -1 | 0 | 1 {
  if (a === b) return 0;
  return a + ROW_VALUE < b + ROW_VALUE ? -1 : 1;
}

export function elementPrefix(column: number): string {
  return ELEMENT + String.fromCharCode(column >> 8, column & 0xff);
}

/** The keys of the row's elements in one column. */
export function elementRange(row: ByteKey, column: number): KeyRange {
  return { lo: row + elementPrefix(column), hi: row + elementPrefix(column + 1) };
}

/** Where the partition key of a row's key ends. */
export function partitionEnd(table: Table, key: ByteKey): number {
  const reader = new KeyReader(key, HEAD_BYTES);
  for (const column of table.partitionKey) reader.value(column.type);
  return reader.at;
}

export function partitionValues(table: Table, key: ByteKey): Buffer[] {
  const reader = new KeyReader(key, HEAD_BYTES);
  return table.partitionKey.map((column) => reader.value(column.type));
}

/** `at`: where the clustering begins. */
export function clusteringValues(table: Table, key: ByteKey, at: number): Cell[] {
  const reader = new KeyReader(key, at);
  // Only the background meets such keys. Tables with optional columns are younger than they are.
  if (table.hasOlderKeys && !table.clustering[1]?.isOptional) return olderClusteringValues(table.clustering, reader);
  return table.clustering.map((column) =>
    column.isOptional && key[reader.at++] === LEFT_OUT ? null : reader.value(column.type, column.isDescending),
  );
}

/** The token of a row's key. */
export function tokenOfKey(key: ByteKey): Token {
  const head = Buffer.from(key.slice(6, HEAD_BYTES), 'latin1');
  return { high: (head.readUInt32BE(0) ^ 0x80000000) >>> 0, low: head.readUInt32BE(4) };
}

/**
 * A part that is too long keeps its beginning and has a hash for the rest: it is equal to itself and to nothing else, and only among
 * values with the same long beginning its order is by chance.
 */
export function boundedPart(part: string): string {
  if (part.length <= PART_BYTES_MAX) return part;
  const hash = createHash('sha256').update(part, 'latin1').digest();
  return part.slice(0, PART_BYTES_KEPT) + hash.latin1Slice();
}
