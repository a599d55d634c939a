/**
 * Values as DUMP gives and RESTORE takes them: one value in the RDB format, then u16 version and CRC-64.
 *
 * Written are the plainest forms, which every Redis since 4.0 reads: 0 string, 1 list, 2 set, 4 hash, 5 sorted set. A
 * document gets the form of a module, 7, a stream Redis 7.0's form 19, a hash with fields that expire Valkey 9's form 22. Read are these, all that Redis
 * up to 8.8 writes for the same types, and ziplists of older ones. The form decides, not the version.
 */

import { endsWithCrc64 } from './crc64.ts';
import { DumpWriter, TRAILER_BYTES } from './dump-writer.ts';
import { MODULE_FORM, type RdbJson, readJson, writeJson } from './json.ts';
import { readIntset, readListpack, readZiplist } from './packed-formats.ts';
import { RdbError } from './rdb-error.ts';
import { RdbReader, type ReadLimit } from './rdb-reader.ts';
import { type RdbStream, readStream, writeStream } from './stream.ts';

const RDB_VERSION = 9;
/** Redis 7.0's, for streams. */
const RDB_VERSION_STREAMS = 10;
/** Redis 8.6's, for streams with the settings of XCFGSET. */
const RDB_VERSION_STREAM_SETTINGS = 13;
/** Valkey 9's, for hashes with fields that expire. From here on, forms above 21 are not those of Redis. */
export const RDB_VERSION_VALKEY = 80;
/** Redis 7.4's, for the same. */
const RDB_VERSION_FIELDS = 12;
const NEVER = -1n;
/** So few are compared with each other: a `Set` enters each text in V8's table of strings. */
const COMPARED_TEXTS_MAX = 16;

export type RdbValue =
  | RdbStream
  | RdbJson
  | { readonly type: 'string'; readonly value: Buffer }
  | { readonly type: 'list'; readonly elements: readonly string[] }
  | { readonly type: 'set'; readonly members: ReadonlySet<string> }
  | { readonly type: 'hash'; readonly fields: Map<string, { value: string; expire_ms: number }> }
  | { readonly type: 'sortedSet'; readonly entries: readonly { readonly member: string; readonly score: number }[] };

const Form = {
  string: 0,
  list: 1,
  set: 2,
  sortedSetText: 3,
  hash: 4,
  sortedSet: 5,
  listZiplist: 10,
  setIntset: 11,
  sortedSetZiplist: 12,
  hashZiplist: 13,
  listQuicklist: 14,
  stream: 15,
  hashListpack: 16,
  sortedSetListpack: 17,
  listQuicklist2: 18,
  stream2: 19,
  setListpack: 20,
  stream3: 21,
  valkeyHashWithExpiry: 22,
  hashWithExpiry: 24,
  hashListpackWithExpiry: 25,
  stream4: 26,
  stream5: 27,
} as const;
const FORMS: ReadonlySet<number> = new Set(Object.values(Form));
const FORMS_OF_ONE_BLOB: ReadonlySet<number> = new Set([
  Form.string,
  Form.listZiplist,
  Form.setIntset,
  Form.sortedSetZiplist,
  Form.hashZiplist,
  Form.hashListpack,
  Form.sortedSetListpack,
  Form.setListpack,
]);
export const STRING_FORM = Form.string;
export const STREAM_FORMS: readonly number[] = [Form.stream, Form.stream2, Form.stream3, Form.stream4, Form.stream5];

export type Dialect = 'redis' | 'valkey';

// ---- reading

/** True when the checksum is right. */
export function isDump(bytes: Buffer): boolean {
  return bytes.length >= TRAILER_BYTES && endsWithCrc64(bytes);
}

/** Reads a dump that `isDump`. Throws `RdbError`. */
export function readDump(bytes: Buffer, limit?: ReadLimit): RdbValue {
  const end = bytes.length - TRAILER_BYTES;
  const reader = new RdbReader(bytes, end, limit);
  const value = readValue(reader, reader.byte(), bytes.readUInt16LE(end));
  if (!reader.done) throw new RdbError('bytes are left over');
  return value;
}

/** Of the types that are Redis's own. */
export function isKnownForm(form: number, version: number): boolean {
  const isValkey = version >= RDB_VERSION_VALKEY;
  return FORMS.has(form) && (form <= Form.stream3 || isValkey === (form === Form.valkeyHashWithExpiry));
}

export function readValue(reader: RdbReader, form: number, version: number): RdbValue {
  if (form === MODULE_FORM) return readJson(reader);
  if (!isKnownForm(form, version)) throw new RdbError(`type ${form} of RDB version ${version} is not supported`);
  if (form === Form.string) return { type: 'string', value: reader.blob() };
  if (form === Form.list) return list(strings(reader, reader.count()));
  if (form === Form.listZiplist) return list(reader.packed(readZiplist));
  if (form === Form.listQuicklist) return list(joined(repeat(reader.count(), () => reader.packed(readZiplist))));
  if (form === Form.listQuicklist2) return list(joined(repeat(reader.count(), () => quicklistNode(reader))));
  if (form === Form.set) return set(strings(reader, reader.count()));
  if (form === Form.setIntset) return set(reader.packed(readIntset));
  if (form === Form.setListpack) return set(reader.packed(readListpack));
  if (form === Form.hash) return hash(strings(reader, reader.count() * 2));
  if (form === Form.hashZiplist) return hash(reader.packed(readZiplist));
  if (form === Form.hashListpack) return hash(reader.packed(readListpack));
  if (form === Form.valkeyHashWithExpiry) return timedHash(valkeyFields(reader));
  if (form === Form.hashWithExpiry) return timedHash(redisFields(reader));
  if (form === Form.hashListpackWithExpiry) return timedHash(packedFields(reader));
  if (form === Form.sortedSet) return sortedSet(scored(reader, () => reader.double()));
  if (form === Form.sortedSetText) return sortedSet(scored(reader, () => reader.doubleText()));
  if (form === Form.sortedSetZiplist) return sortedSet(paired(reader.packed(readZiplist)));
  if (form === Form.sortedSetListpack) return sortedSet(paired(reader.packed(readListpack)));
  return readStream(reader, STREAM_FORMS.indexOf(form) + 1);
}

/** Finds the end of a value that has been read before. The usual forms are not decoded, and so not checked. */
export function skipValue(reader: RdbReader, form: number, version: number): void {
  if (FORMS_OF_ONE_BLOB.has(form)) reader.skipBlob();
  else if (form === Form.list || form === Form.set || form === Form.hash) {
    for (let left = reader.count() * (form === Form.hash ? 2 : 1); left > 0; left -= 1) reader.skipBlob();
  } else if (form === Form.listQuicklist2 || form === Form.sortedSet) {
    for (let left = reader.count(); left > 0; left -= 1) {
      if (form === Form.listQuicklist2) reader.length();
      reader.skipBlob();
      if (form === Form.sortedSet) reader.double();
    }
  } else readValue(reader, form, version);
}

function repeat<T>(count: number, read: () => T): T[] {
  const parts: T[] = [];
  for (let index = 0; index < count; index += 1) parts.push(read());
  return parts;
}

/** Most lists have one node, and `flat` is slow. */
function joined(nodes: readonly string[][]): string[] {
  return nodes.length === 1 ? (nodes[0] as string[]) : nodes.flat();
}

function strings(reader: RdbReader, count: number): string[] {
  return repeat(count, () => reader.string());
}

/** A node of one plain element, or of a listpack. */
function quicklistNode(reader: RdbReader): string[] {
  const container = reader.length();
  if (container === 1) return [reader.string()];
  if (container !== 2) throw new RdbError('a list has an unknown kind of node');
  return reader.packed(readListpack);
}

function list(elements: readonly string[]): RdbValue {
  return { type: 'list', elements: notEmpty(elements) };
}

function set(list: readonly string[]): RdbValue {
  const members = new Set(notEmpty(list));
  if (members.size < list.length) throw new RdbError('a member is there twice');
  return { type: 'set', members };
}

function hash(words: readonly string[]): RdbValue {
  if (words.length % 2 !== 0) throw new RdbError('a field has no value');
  const fields = new Map<string, { value: string; expire_ms: number }>();
  for (let at = 0; at < words.length; at += 2) {
    fields.set(words[at] as string, { value: words[at + 1] as string, expire_ms: 0 });
  }
  if (fields.size * 2 < words.length || words.length === 0) throw new RdbError('a field is there twice, or none is');
  return { type: 'hash', fields };
}

type TimedField = readonly [field: string, value: string, expire_ms: number];

function valkeyFields(reader: RdbReader): TimedField[] {
  return repeat(reader.count(), () => [reader.string(), reader.string(), Math.max(0, reader.moment())]);
}

/** earliest expiry | count | (0 for never, or 1 + the time after the earliest | field | value)* */
function redisFields(reader: RdbReader): TimedField[] {
  const earliest_ms = reader.moment();
  return repeat(reader.count(), () => {
    const after_ms = reader.length();
    return [reader.string(), reader.string(), after_ms === 0 ? 0 : earliest_ms + after_ms - 1];
  });
}

/** earliest expiry | listpack of (field | value | expiry, or 0)* */
function packedFields(reader: RdbReader): TimedField[] {
  reader.moment();
  const words = reader.packed(readListpack);
  const fields: TimedField[] = [];
  for (let at = 0; at < words.length; at += 3) {
    fields.push([words[at] as string, words[at + 1] as string, Number(words[at + 2])]);
  }
  return fields;
}

function timedHash(list: readonly TimedField[]): RdbValue {
  const fields = new Map<string, { value: string; expire_ms: number }>();
  for (const [field, value, expire_ms] of notEmpty(list)) {
    if (!Number.isInteger(expire_ms) || expire_ms < 0) throw new RdbError('a field has no valid expiry time');
    fields.set(field, { value, expire_ms: Math.min(expire_ms, Number.MAX_SAFE_INTEGER) });
  }
  if (fields.size < list.length) throw new RdbError('a field is there twice');
  return { type: 'hash', fields };
}

function scored(reader: RdbReader, score: () => number): { member: string; score: number }[] {
  return repeat(reader.count(), () => ({ member: reader.string(), score: score() }));
}

function paired(words: readonly string[]): { member: string; score: number }[] {
  if (words.length % 2 !== 0) throw new RdbError('a member has no score');
  const entries: { member: string; score: number }[] = [];
  for (let at = 0; at < words.length; at += 2) {
    entries.push({ member: words[at] as string, score: scoreOf(words[at + 1] as string) });
  }
  return entries;
}

function scoreOf(text: string): number {
  if (text === 'inf') return Number.POSITIVE_INFINITY;
  if (text === '-inf') return Number.NEGATIVE_INFINITY;
  return text === '' ? Number.NaN : Number(text);
}

function sortedSet(entries: readonly { member: string; score: number }[]): RdbValue {
  if (entries.some(({ score }) => Number.isNaN(score))) throw new RdbError('a score is not a number');
  if (hasRepeats(notEmpty(entries).map(({ member }) => member))) throw new RdbError('a member is there twice');
  return { type: 'sortedSet', entries };
}

function hasRepeats(texts: readonly string[]): boolean {
  if (texts.length > COMPARED_TEXTS_MAX) return new Set(texts).size < texts.length;
  return texts.some((text, at) => texts.includes(text, at + 1));
}

function notEmpty<T>(elements: readonly T[]): readonly T[] {
  if (elements.length === 0) throw new RdbError('a collection is empty');
  return elements;
}

// ---- writing

/**
 * `dialect`: the server that a file is meant for. Neither reads the other's form of a hash with fields that expire. A stream then goes
 * without its settings, which would keep Valkey and most releases of Redis from reading the whole file.
 */
export function writeDump(value: RdbValue, dialect?: Dialect): Buffer {
  const writer = new DumpWriter();
  if (value.type === 'string') {
    writer.byte(Form.string);
    writer.blob(value.value);
  } else if (value.type === 'list') {
    writer.byte(Form.list);
    writer.length(value.elements.length);
    for (const element of value.elements) writer.text(element);
  } else if (value.type === 'set') {
    writer.byte(Form.set);
    writer.length(value.members.size);
    for (const member of value.members) writer.text(member);
  } else if (value.type === 'sortedSet') {
    writer.byte(Form.sortedSet);
    writer.length(value.entries.length);
    for (const { member, score } of value.entries) {
      writer.text(member);
      writer.double(score);
    }
  } else if (value.type === 'json') {
    writer.byte(MODULE_FORM);
    writeJson(writer, value);
  } else if (value.type === 'stream') {
    const settings = dialect === undefined ? value.settings : undefined;
    writer.byte(settings === undefined ? Form.stream2 : Form.stream4);
    writeStream(writer, { ...value, settings });
    return writer.finish(settings === undefined ? RDB_VERSION_STREAMS : RDB_VERSION_STREAM_SETTINGS);
  } else return writeHash(writer, value.fields, dialect ?? 'valkey');
  return writer.finish(RDB_VERSION);
}

type Fields = ReadonlyMap<string, { value: string; expire_ms: number }>;

/** The latest expiry that Redis takes for a field. */
const REDIS_FIELD_MS_MAX = 2 ** 46 - 1;

function writeRedisHash(writer: DumpWriter, fields: Fields): Buffer {
  let earliest_ms = REDIS_FIELD_MS_MAX;
  for (const { expire_ms } of fields.values()) if (expire_ms !== 0) earliest_ms = Math.min(earliest_ms, expire_ms);
  writer.byte(Form.hashWithExpiry);
  writer.moment(BigInt(earliest_ms));
  writer.length(fields.size);
  for (const [field, { value, expire_ms }] of fields) {
    writer.bigLength(expire_ms === 0 ? 0n : BigInt(Math.min(expire_ms, REDIS_FIELD_MS_MAX) - earliest_ms + 1));
    writer.text(field);
    writer.text(value);
  }
  return writer.finish(RDB_VERSION_FIELDS);
}

function writeHash(writer: DumpWriter, fields: Fields, dialect: Dialect): Buffer {
  const timed = [...fields.values()].some(({ expire_ms }) => expire_ms !== 0);
  if (timed && dialect === 'redis') return writeRedisHash(writer, fields);
  writer.byte(timed ? Form.valkeyHashWithExpiry : Form.hash);
  writer.length(fields.size);
  for (const [field, { value, expire_ms }] of fields) {
    writer.text(field);
    writer.text(value);
    if (timed) writer.moment(expire_ms === 0 ? NEVER : BigInt(expire_ms));
  }
  return writer.finish(timed ? RDB_VERSION_VALKEY : RDB_VERSION);
}
