/**
 * A consumer group inside one transaction: open, change, `save` once. Its records are elements of the stream. Version 1.
 *
 *   'g' | name                             number u48 | pending u48 | consumers created u48 | entries read i64
 *                                          | last delivered id | name
 *   'h' | group | 'c' | name               number u48 | pending u48 | seen_ms i48 | active_ms i48 | name
 *   'h' | group | 'p' | id                 delivered_ms i48 | deliveries i64 | name of the consumer
 *   'h' | group | 'o' | consumer | id      empty: the pending entries of one consumer
 *
 * Groups and consumers are numbered (u64 in keys); long names have a stand-in (element-keys.ts).
 *
 * What XNACK has released belongs to a consumer with the empty name that was never seen, and was delivered at time 0.
 *
 * Invariant: each 'p' record has one 'o' record, and is counted once by its group and once by its consumer.
 */
import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import { memberPart } from '../collections/element-keys.ts';
import type { ElementSpace } from '../collections/element-space.ts';
import { ElementGathering } from '../collections/gathering.ts';
import { afterPrefix, u64 } from '../keys/key-layout.ts';
import { ID_MAX, idKey, idOfKey, readId, type StreamId, writeId } from './id.ts';
import { type IdRange, readRange } from './id-range.ts';
import { type RedisStream, UNKNOWN } from './stream.ts';

export interface Consumer {
  readonly name: string;
  readonly number: number;
  pending: number;
  seen_ms: number;
  /** -1 until it has been given an entry. */
  active_ms: number;
}

export interface PendingEntry {
  readonly id: StreamId;
  readonly consumer: string;
  readonly delivered_ms: number;
  readonly deliveries: bigint;
}

interface IdleEntries {
  readonly due: PendingEntry[];
  /** Until the first of those that were passed over is due. */
  next_ms: number;
}

const GROUP_BYTES = 42;
const CONSUMER_BYTES = 24;
const PENDING_BYTES = 14;
const PAGE_ENTRIES = threshold('redis.pendingPage', 128);
const EMPTY = Buffer.alloc(0);
export const ALL_IDS: IdRange = { start: 0n, end: ID_MAX, count: Number.POSITIVE_INFINITY };

export const DELIVERIES_MAX = 2n ** 63n - 1n;

export const oneMore = (deliveries: bigint): bigint => (deliveries < DELIVERIES_MAX ? deliveries + 1n : deliveries);
export const isReleased = ({ consumer, delivered_ms }: PendingEntry): boolean => consumer === '' && delivered_ms === 0;
/** What was released is due for any claim. */
export const idleSince = (delivered_ms: number, hasConsumer: boolean, now_ms: number): number =>
  !hasConsumer && delivered_ms === 0 ? Number.POSITIVE_INFINITY : Math.max(0, now_ms - delivered_ms);
const holdsReleased = ({ name, seen_ms }: Consumer): boolean => name === '' && seen_ms === 0;

export class ConsumerGroup {
  readonly stream: RedisStream;
  readonly name: string;
  lastId: StreamId;
  entriesRead: bigint;
  pendingCount: number;
  #consumersCreated: number;
  readonly #number: number;
  readonly #prefix: string;
  readonly #space: ElementSpace;
  /** The consumers that `save` writes. */
  readonly #opened = new Map<string, Consumer>();

  private constructor(stream: RedisStream, record: Buffer) {
    this.stream = stream;
    this.#space = stream.space;
    this.#number = record.readUIntBE(0, 6);
    this.pendingCount = record.readUIntBE(6, 6);
    this.#consumersCreated = record.readUIntBE(12, 6);
    this.entriesRead = record.readBigInt64BE(18);
    this.lastId = readId(record, 26);
    this.name = record.latin1Slice(GROUP_BYTES);
    this.#prefix = `h${u64(this.#number)}`;
  }

  static find(stream: RedisStream, name: string): ConsumerGroup | undefined {
    const record = stream.space.get(`g${memberPart(name)}`);
    return record === undefined ? undefined : new ConsumerGroup(stream, record);
  }

  static all(stream: RedisStream): ConsumerGroup[] {
    const groups: ConsumerGroup[] = [];
    stream.space.scan('g', 'h', false, (_key, record) => groups.push(new ConsumerGroup(stream, record)) > 0);
    return groups;
  }

  /** The caller saves it. */
  static create(stream: RedisStream, name: string, lastId: StreamId, entriesRead: bigint): ConsumerGroup {
    const record = named(GROUP_BYTES, name).fill(0, 0, GROUP_BYTES);
    stream.groupsCreated += 1;
    stream.groupRecords += 1;
    record.writeUIntBE(stream.groupsCreated, 0, 6);
    return Object.assign(new ConsumerGroup(stream, record), { lastId, entriesRead });
  }

  save(): void {
    const record = named(GROUP_BYTES, this.name);
    record.writeUIntBE(this.#number, 0, 6);
    record.writeUIntBE(this.pendingCount, 6, 6);
    record.writeUIntBE(this.#consumersCreated, 12, 6);
    record.writeBigInt64BE(BigInt.asIntN(64, this.entriesRead), 18);
    writeId(record, 26, this.lastId);
    this.#space.put(`g${memberPart(this.name)}`, record);
    for (const [name, consumer] of this.#opened) this.#space.put(this.#consumerKey(name), encodeConsumer(consumer));
    this.stream.groupsChanged();
  }

  destroy(): void {
    this.stream.groupRecords -= 1 + this.owners().length + 2 * this.pendingCount;
    this.#space.delete(`g${memberPart(this.name)}`);
    this.#space.deleteRange(this.#prefix, afterPrefix(this.#prefix));
    this.stream.groupsChanged();
  }

  /** Entries that have not been delivered yet; undefined when the counters do not tell. */
  get lag(): bigint | undefined {
    const { stream, lastId } = this;
    if (stream.entriesAdded === 0n || stream.length === 0) return 0n;
    if (lastId < stream.firstId && stream.maxDeletedId < stream.firstId) return BigInt(stream.length);
    const read = this.#countsFrom(lastId) ? this.entriesRead : stream.addedUpTo(lastId);
    return read === UNKNOWN ? undefined : stream.entriesAdded - read;
  }

  /** The next entry is delivered. */
  advance(id: StreamId): void {
    // Entries may have been trimmed that the group has never read.
    const isNext = this.lastId >= this.stream.firstId && this.#countsFrom(this.lastId);
    this.entriesRead = isNext ? this.entriesRead + 1n : this.stream.addedUpTo(id);
    this.lastId = id;
  }

  #countsFrom(id: StreamId): boolean {
    return this.entriesRead !== UNKNOWN && !this.stream.hasGapsFrom(id);
  }

  // --- consumers

  consumer(name: string): Consumer | undefined {
    const record = this.#opened.has(name) ? undefined : this.#space.get(this.#consumerKey(name));
    if (record !== undefined) this.#opened.set(name, decodeConsumer(record));
    return this.#opened.get(name);
  }

  /** Those that clients have made. */
  consumers(): Consumer[] {
    return this.owners().filter((consumer) => !holdsReleased(consumer));
  }

  get releasedCount(): number {
    const owner = this.consumer('');
    return owner !== undefined && holdsReleased(owner) ? owner.pending : 0;
  }

  /** As they were last saved, in order of their names. */
  owners(): Consumer[] {
    const found: Consumer[] = [];
    this.#space.scan(
      `${this.#prefix}c`,
      `${this.#prefix}d`,
      false,
      (_key, record) => found.push(decodeConsumer(record)) > 0,
    );
    return found;
  }

  createConsumer(name: string, now_ms: number): Consumer {
    this.#consumersCreated += 1;
    this.stream.groupRecords += 1;
    const consumer = { name, number: this.#consumersCreated, pending: 0, seen_ms: now_ms, active_ms: -1 };
    this.#opened.set(name, consumer);
    return consumer;
  }

  deleteConsumer(consumer: Consumer): void {
    for (const { id } of readRange(this.#space, this.#ownedPrefix(consumer), ALL_IDS)) this.acknowledge(id);
    this.#opened.delete(consumer.name);
    this.stream.groupRecords -= 1;
    this.#space.delete(this.#consumerKey(consumer.name));
  }

  #consumerKey(name: string): string {
    return `${this.#prefix}c${memberPart(name)}`;
  }

  #ownedPrefix({ number }: Consumer): string {
    return `${this.#prefix}o${u64(number)}`;
  }

  // --- pending entries

  pending(id: StreamId): PendingEntry | undefined {
    const record = this.pendingCount === 0 ? undefined : this.#space.get(`${this.#prefix}p${idKey(id)}`);
    return record === undefined ? undefined : decodePending(id, record);
  }

  /** Those of the group, or of one consumer. */
  pendingIn(range: IdRange, owner?: Consumer): PendingEntry[] {
    if ((owner?.pending ?? this.pendingCount) === 0) return [];
    if (owner === undefined) {
      return readRange(this.#space, `${this.#prefix}p`, range).map(({ id, value }) => decodePending(id, value));
    }
    return readRange(this.#space, this.#ownedPrefix(owner), range).map(({ id }) => this.pending(id) as PendingEntry);
  }

  /** The first of the group's that have been idle for so long. The others are not decoded: a large group has few that are due. */
  idleIn({ start, end, count }: IdRange, now_ms: number, idle_ms_min: number): IdleEntries {
    const found: IdleEntries = { due: [], next_ms: Number.POSITIVE_INFINITY };
    if (this.pendingCount === 0 || start > end || count <= 0) return found;
    const gathering = new ElementGathering();
    const prefix = `${this.#prefix}p`;
    this.#space.scan(prefix + idKey(start), `${prefix + idKey(end)}\0`, false, (key, record) => {
      const left_ms = idle_ms_min - idleSince(record.readIntBE(0, 6), record.length > PENDING_BYTES, now_ms);
      if (left_ms > 0) {
        found.next_ms = Math.min(found.next_ms, left_ms);
        return true;
      }
      gathering.hold(1);
      return found.due.push(decodePending(idOfKey(key), record)) < count;
    });
    return found;
  }

  /** Makes an entry pending for `owner`, whoever had it before. */
  assign(id: StreamId, owner: Consumer, delivered_ms: number, deliveries: bigint): void {
    this.acknowledge(id);
    const record = named(PENDING_BYTES, owner.name);
    record.writeIntBE(delivered_ms, 0, 6);
    record.writeBigInt64BE(BigInt.asIntN(64, deliveries), 6);
    const key = idKey(id);
    this.#space.put(`${this.#prefix}p${key}`, record);
    this.#space.put(this.#ownedPrefix(owner) + key, EMPTY);
    owner.pending += 1;
    this.pendingCount += 1;
    this.stream.groupRecords += 2;
  }

  release(id: StreamId, deliveries: bigint): void {
    this.assign(id, this.consumer('') ?? this.createConsumer('', 0), 0, deliveries);
  }

  /** Reads page by page, so that the caller may stop early and write in between. */
  *walkPending(range: Omit<IdRange, 'count'>, owner?: Consumer): Generator<PendingEntry> {
    for (let { start } = range; ;) {
      const page = this.pendingIn({ start, end: range.end, count: PAGE_ENTRIES.value }, owner);
      yield* page;
      const last = page[PAGE_ENTRIES.value - 1];
      if (last === undefined) return;
      start = last.id + 1n;
    }
  }

  /** False when the entry was not pending. */
  acknowledge(id: StreamId): boolean {
    const entry = this.pending(id);
    if (entry === undefined) return false;
    const owner = this.consumer(entry.consumer);
    assert(owner !== undefined, 'a pending entry has a consumer');
    const key = idKey(id);
    this.#space.delete(`${this.#prefix}p${key}`);
    this.#space.delete(this.#ownedPrefix(owner) + key);
    owner.pending -= 1;
    this.pendingCount -= 1;
    this.stream.groupRecords -= 2;
    return true;
  }
}

/** A record with `name` behind `size` bytes that are still to be filled. */
function named(size: number, name: string): Buffer {
  const record = Buffer.allocUnsafe(size + name.length);
  record.latin1Write(name, size);
  return record;
}

function encodeConsumer({ name, number, pending, seen_ms, active_ms }: Consumer): Buffer {
  const record = named(CONSUMER_BYTES, name);
  record.writeUIntBE(number, 0, 6);
  record.writeUIntBE(pending, 6, 6);
  record.writeIntBE(seen_ms, 12, 6);
  record.writeIntBE(active_ms, 18, 6);
  return record;
}

function decodeConsumer(record: Buffer): Consumer {
  return {
    number: record.readUIntBE(0, 6),
    pending: record.readUIntBE(6, 6),
    seen_ms: record.readIntBE(12, 6),
    active_ms: record.readIntBE(18, 6),
    name: record.latin1Slice(CONSUMER_BYTES),
  };
}

function decodePending(id: StreamId, record: Buffer): PendingEntry {
  const consumer = record.latin1Slice(PENDING_BYTES);
  return { id, consumer, delivered_ms: record.readIntBE(0, 6), deliveries: record.readBigInt64BE(6) };
}
