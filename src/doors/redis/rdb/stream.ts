/**
 * A stream in the RDB format: nodes of entries, counters, consumer groups. Revision 1 is that of Redis 5 and 6,
 * 2 (Redis 7.0) adds the counters behind a group's lag, 3 (7.2) the time at which a consumer was last active,
 * 4 (8.6) the settings of XCFGSET, and the ids by which XADD recognises repeats, which are dropped, 5 (8.8) the entries that XNACK has released.
 * Revision 2 is written, which more servers read, or 4 for a stream with settings of its own.
 *
 * A node is a base id and a listpack:
 *   live | deleted | number of shared fields | field* | 0
 *   then each entry: flags | ms - base | sequence - base | (value* or number of fields | (field value)*) | its size
 */
import { ID_BYTES, idKey, makeId, readId, type StreamId, sequenceOf, timeOf } from '../streams/id.ts';
import { customSettings, type ProducerSettings } from '../streams/producers.ts';
import type { DumpWriter } from './dump-writer.ts';
import { readListpack, writeListpack } from './packed-formats.ts';
import { RdbError } from './rdb-error.ts';
import type { RdbReader } from './rdb-reader.ts';

interface RdbEntry {
  readonly id: StreamId;
  readonly fields: readonly string[];
}

interface RdbPending {
  readonly id: StreamId;
  readonly delivered_ms: number;
  readonly deliveries: bigint;
}

interface RdbConsumer {
  readonly name: string;
  readonly seen_ms: number;
  readonly active_ms: number;
  readonly pending: readonly RdbPending[];
}

interface RdbGroup {
  readonly name: string;
  readonly lastId: StreamId;
  readonly entriesRead: bigint;
  readonly consumers: readonly RdbConsumer[];
}

export interface RdbStream {
  readonly type: 'stream';
  readonly entries: readonly RdbEntry[];
  readonly lastId: StreamId;
  readonly maxDeletedId: StreamId;
  readonly entriesAdded: bigint;
  readonly groups: readonly RdbGroup[];
  /** Undefined for the defaults. */
  readonly settings?: ProducerSettings | undefined;
}

const Flag = { deleted: 1n, sharedFields: 2n } as const;
const NODE_ENTRIES = 100;
const MOMENT_MS_MAX = 2 ** 47 - 1;

function check(isSound: boolean): asserts isSound {
  if (!isSound) throw new RdbError('a stream is inconsistent');
}

const readParts = (reader: RdbReader): StreamId => makeId(reader.bigLength(), reader.bigLength());
const readMoment = (reader: RdbReader): number => Math.max(-1, Math.min(reader.moment(), MOMENT_MS_MAX));
const readList = <T>(reader: RdbReader, read: () => T): T[] => Array.from({ length: reader.count() }, read);
const areDistinct = (all: readonly { name: string }[]): boolean =>
  new Set(all.map(({ name }) => name)).size === all.length;

export function readStream(reader: RdbReader, revision: number): RdbStream {
  const entries = readList(reader, () => readNode(reader.blob(), reader.packed(readListpack))).flat();
  check(reader.length() === entries.length);
  const lastId = readParts(reader);
  check(entries.every(({ id }, index) => id > (entries[index - 1]?.id ?? 0n) && id <= lastId));
  // The first id follows from the entries.
  if (revision > 1) readParts(reader);
  const maxDeletedId = revision > 1 ? readParts(reader) : 0n;
  const entriesAdded = revision > 1 ? reader.bigLength() : BigInt(entries.length);
  const groups = readList(reader, () => readGroup(reader, revision));
  const settings = revision > 3 ? readSettings(reader) : undefined;
  check(areDistinct(groups) && entriesAdded < 2n ** 63n);
  return { type: 'stream', entries, lastId, maxDeletedId, entriesAdded, groups, settings };
}

/** duration | size | (producer | (its id | entry id)*)* | added | repeated */
function readSettings(reader: RdbReader): ProducerSettings | undefined {
  const settings = { duration_s: Number(reader.bigLength()), size: Number(reader.bigLength()) };
  readList(reader, () => [reader.blob(), readList(reader, () => [reader.blob(), readParts(reader)])]);
  readParts(reader);
  return customSettings(settings);
}

function readNode(baseBytes: Buffer, items: readonly string[]): RdbEntry[] {
  check(baseBytes.length === ID_BYTES);
  const base = readId(baseBytes, 0);
  let at = 2;
  const take = (count: number): string[] => {
    check(count >= 0 && at + count <= items.length);
    at += count;
    return items.slice(at - count, at);
  };
  const integer = (): bigint => {
    const [text = ''] = take(1);
    check(/^-?\d{1,19}$/.test(text));
    return BigInt(text);
  };
  const shared = take(Number(integer()));
  take(1);
  const entries: RdbEntry[] = [];
  while (at < items.length) {
    const flags = integer();
    const id = makeId(BigInt.asUintN(64, timeOf(base) + integer()), BigInt.asUintN(64, sequenceOf(base) + integer()));
    const fields =
      flags & Flag.sharedFields ? shared.flatMap((field) => [field, ...take(1)]) : take(2 * Number(integer()));
    take(1);
    if ((flags & Flag.deleted) === 0n) entries.push({ id, fields });
  }
  return entries;
}

function readGroup(reader: RdbReader, revision: number): RdbGroup {
  const name = reader.string();
  const lastId = readParts(reader);
  const entriesRead = revision > 1 ? BigInt.asIntN(64, reader.bigLength()) : -1n;
  // By the id's bytes: V8 hashes only the low 64 bits of a bigint, and most sequence numbers are 0.
  const unowned = new Map<string, RdbPending>();
  for (let count = reader.count(); count > 0; count -= 1) {
    const id = readId(reader.bytes(ID_BYTES), 0);
    unowned.set(idKey(id), { id, delivered_ms: readMoment(reader), deliveries: reader.bigLength() });
  }
  const own = (): RdbPending => {
    const key = reader.bytes(ID_BYTES).latin1Slice();
    const entry = unowned.get(key);
    check(entry !== undefined);
    unowned.delete(key);
    return entry;
  };
  const consumers: RdbConsumer[] = readList(reader, () => {
    const head = { name: reader.string(), seen_ms: readMoment(reader) };
    return { ...head, active_ms: revision > 2 ? readMoment(reader) : head.seen_ms, pending: readList(reader, own) };
  });
  // Here every pending entry has an owner. The empty name is what XPENDING shows for these in Redis.
  const released = revision > 4 ? readList(reader, own) : [];
  if (released.length > 0) {
    const at = consumers.findIndex((consumer) => consumer.name === '');
    const [named] = at < 0 ? [] : consumers.splice(at, 1);
    const pending = [...(named?.pending ?? []), ...released].sort((a, b) => (a.id < b.id ? -1 : 1));
    consumers.unshift({ name: '', seen_ms: 0, active_ms: -1, ...named, pending });
  }
  check(unowned.size === 0 && areDistinct(consumers));
  return { name, lastId, entriesRead, consumers };
}

function writeParts(writer: DumpWriter, id: StreamId): void {
  writer.bigLength(timeOf(id));
  writer.bigLength(sequenceOf(id));
}

export function writeStream(
  writer: DumpWriter,
  { entries, lastId, maxDeletedId, entriesAdded, groups, settings }: RdbStream,
): void {
  writer.length(Math.ceil(entries.length / NODE_ENTRIES));
  for (let at = 0; at < entries.length; at += NODE_ENTRIES) writeNode(writer, entries.slice(at, at + NODE_ENTRIES));
  writer.length(entries.length);
  for (const id of [lastId, entries[0]?.id ?? 0n, maxDeletedId]) writeParts(writer, id);
  writer.bigLength(entriesAdded);
  writer.length(groups.length);
  for (const group of groups) writeGroup(writer, group, settings === undefined ? 2 : 4);
  if (settings !== undefined) for (const number of [settings.duration_s, settings.size, 0, 0, 0]) writer.length(number);
}

function writeNode(writer: DumpWriter, entries: readonly RdbEntry[]): void {
  const base = (entries[0] as RdbEntry).id;
  const items = entries.flatMap(({ id, fields }) => {
    const head = [0n, timeOf(id) - timeOf(base), sequenceOf(id) - sequenceOf(base), BigInt(fields.length / 2)];
    return [...head, ...fields, BigInt(head.length + fields.length)];
  });
  writer.text(idKey(base));
  writer.blob(writeListpack([BigInt(entries.length), 0n, 0n, 0n, ...items]));
}

function writeGroup(writer: DumpWriter, { name, lastId, entriesRead, consumers }: RdbGroup, revision: number): void {
  writer.text(name);
  writeParts(writer, lastId);
  writer.bigLength(entriesRead);
  const pending = consumers.flatMap((consumer) => consumer.pending);
  writer.length(pending.length);
  for (const { id, delivered_ms, deliveries } of pending) {
    writer.raw(idKey(id));
    writer.moment(BigInt(delivered_ms));
    writer.bigLength(deliveries);
  }
  writer.length(consumers.length);
  for (const consumer of consumers) {
    writer.text(consumer.name);
    writer.moment(BigInt(consumer.seen_ms));
    if (revision > 2) writer.moment(BigInt(consumer.active_ms));
    writer.length(consumer.pending.length);
    for (const { id } of consumer.pending) writer.raw(idKey(id));
  }
}
