/**
 * A stream inside one transaction. It is always stored as a large collection, so DEL, RENAME, COPY and expiry need to
 * know nothing of it; unlike the others it exists while it is empty. Version 1.
 *
 *   metadata   the head of a large collection (payload.ts) | first id | last id | greatest deleted id
 *              | entries added u64 | groups created u48
 *   'e' | id   number of fields and values u32 | the fields and values as packed texts
 *
 * Consumer groups lie beside the entries (group.ts). The head's `expiring` counts their records; before 0.3 it was 0. Reads start at `firstId`, never at zero: what was trimmed stays in
 * the overlay as tombstones until the next flush.
 */
import { createHash } from 'node:crypto';
import { threshold } from '../../../base/thresholds.ts';
import { ElementSpace } from '../collections/element-space.ts';
import {
  bodyStart,
  Encoding,
  headBytes,
  LARGE_BYTES,
  PackedReader,
  packedTextBytes,
  putText,
  readLargeHead,
  writeHead,
  writeLargeHead,
} from '../collections/payload.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { expireOf, headerBytes, ValueFlag, ValueType } from '../keys/value.ts';
import { ID_BYTES, ID_MAX, idKey, idOfKey, readId, readPart, type StreamId, writeId, writePart } from './id.ts';
import { type Entry, type IdRange, readRange } from './id-range.ts';

/** What a stream needs of the command that uses it. */
interface StreamContext {
  readonly keyspace: Keyspace;
  readonly slot: number;
}

const ENTRIES = 'e';
const ENTRIES_END = 'f';
const GROUPS = 'g';
const GROUPS_END = 'i';
const STATE_BYTES = 3 * ID_BYTES + 8 + 6;
const COUNT_BYTES = 4;
/** More entries than this are trimmed by one range deletion, so that the log entry stays small. */
const SINGLE_DELETES_MAX = threshold('redis.singleStreamDeletes', 1_000);
/** The store skips so many entries in the time that it takes to hand out one. */
const SKIPS_PER_VISIT = 32;
/** A number of entries read that cannot be told, because of deletions. */
export const UNKNOWN = -1n;

export class RedisStream {
  readonly key: string;
  readonly space: ElementSpace;
  expire_ms = 0;
  length = 0;
  /** 0 while it is empty. */
  firstId: StreamId = 0n;
  lastId: StreamId = 0n;
  maxDeletedId: StreamId = 0n;
  entriesAdded = 0n;
  groupsCreated = 0;
  groupRecords = 0;
  isStored: boolean;
  /** False for a stream of release 0.2, until one of its groups changes. */
  #areGroupsCounted = true;
  /** An estimate after a range deletion. */
  #bytes = 0;
  readonly #keyspace: Keyspace;
  readonly #slot: number;
  readonly #id: string;

  /** Without `raw`: a new stream, which replaces whatever is at the key when it is saved. */
  constructor(context: StreamContext, key: string, raw?: Buffer) {
    const { keyspace, slot } = context;
    this.key = key;
    this.#keyspace = keyspace;
    this.#slot = slot;
    this.isStored = raw !== undefined;
    this.#id = raw === undefined ? keyspace.newCollectionId(slot) : this.#load(raw);
    this.space = new ElementSpace(keyspace.transaction, slot, this.#id);
  }

  #load(raw: Buffer): string {
    const { id, count, bytes, expiring } = readLargeHead(raw);
    this.groupRecords = expiring;
    this.#areGroupsCounted = expiring > 0;
    const at = bodyStart(raw) + LARGE_BYTES;
    this.expire_ms = expireOf(raw);
    this.length = count;
    this.#bytes = bytes;
    this.firstId = readId(raw, at);
    this.lastId = readId(raw, at + ID_BYTES);
    this.maxDeletedId = readId(raw, at + 2 * ID_BYTES);
    this.entriesAdded = readPart(raw, at + 3 * ID_BYTES);
    this.groupsCreated = raw.readUIntBE(at + 3 * ID_BYTES + 8, 6);
    return id;
  }

  save(): void {
    const size = headBytes(0) + LARGE_BYTES + STATE_BYTES;
    const value = this.#keyspace.newValue(ValueType.stream, ValueFlag.elementsOutside, this.expire_ms, size);
    let at = writeHead(value, headerBytes(this.expire_ms), Encoding.listpack, 0);
    const bytes = this.length === 0 ? 0 : Math.max(0, this.#bytes);
    const expiring = this.#areGroupsCounted ? Math.max(0, this.groupRecords) : 0;
    writeLargeHead(value, at, { id: this.#id, count: this.length, bytes, levels: 0, expiring });
    at = writeId(value, at + LARGE_BYTES, this.firstId);
    at = writeId(value, at, this.lastId);
    at = writeId(value, at, this.maxDeletedId);
    value.writeUIntBE(this.groupsCreated, writePart(value, at, this.entriesAdded), 6);
    this.#keyspace.put(this.#slot, this.key, value, this.expire_ms);
    this.isStored = true;
  }

  /** After a group was written. As in Redis, this is no write of the key: it wakes nobody and fails no WATCH. */
  groupsChanged(): void {
    if (!this.#areGroupsCounted || this.groupRecords <= 0) this.groupRecords = this.space.count(GROUPS, GROUPS_END);
    this.#areGroupsCounted = true;
    if (!this.isStored) return;
    this.#keyspace.amend(this.#slot, this.key, (value) => {
      const at = bodyStart(value);
      writeLargeHead(value, at, { ...readLargeHead(value), expiring: this.groupRecords });
      value.writeUIntBE(this.groupsCreated, at + LARGE_BYTES + 3 * ID_BYTES + 8, 6);
    });
  }

  /** Changes with any group, as the stamp does with everything else. */
  digestOfGroups(): string {
    const hash = createHash('sha256');
    this.space.scan(GROUPS, GROUPS_END, false, (key, value) => {
      hash.update(`${key.length} ${value.length} ${key}`, 'latin1').update(value);
      return true;
    });
    return hash.digest('hex');
  }

  /** `id` is above `lastId`. */
  append(id: StreamId, fields: readonly string[]): void {
    let size = COUNT_BYTES;
    for (const text of fields) size += packedTextBytes(text);
    const value = Buffer.allocUnsafe(size);
    let at = value.writeUInt32BE(fields.length);
    for (const text of fields) at = putText(value, at, text);
    this.space.put(ENTRIES + idKey(id), value);
    if (this.length === 0) this.firstId = id;
    this.lastId = id;
    this.length += 1;
    this.entriesAdded += 1n;
    this.#bytes += size;
  }

  get(id: StreamId): Buffer | undefined {
    return this.space.get(ENTRIES + idKey(id));
  }

  range(range: IdRange): Entry[] {
    if (this.length === 0 || range.start > this.lastId) return [];
    return readRange(this.space, ENTRIES, range.start < this.firstId ? { ...range, start: this.firstId } : range);
  }

  after(id: StreamId, count: number): Entry[] {
    return this.range({ start: id + 1n, end: ID_MAX, count });
  }

  lastEntry(): Entry | undefined {
    return this.range({ start: 0n, end: this.lastId, count: 1, reverse: true })[0];
  }

  /** The number of entries below `id`, counted up to `limit`. */
  countBelow(id: StreamId, limit: number): number {
    if (this.length === 0 || id <= this.firstId) return 0;
    if (id > this.lastId) return Math.min(this.length, limit);
    const [lo, hi] = [ENTRIES + idKey(this.firstId), ENTRIES + idKey(id)];
    return limit < this.length && this.space.keyAt(lo, hi, limit) !== undefined ? limit : this.space.count(lo, hi);
  }

  get meanEntryBytes(): number {
    return Math.max(1, this.#bytes) / Math.max(1, this.length);
  }

  delete(id: StreamId): boolean {
    if (!this.drop(id)) return false;
    if (id > this.maxDeletedId) this.maxDeletedId = id;
    return true;
  }

  /** Removes an entry as trimming does, without noting a gap. */
  drop(id: StreamId): boolean {
    const value = this.get(id);
    if (value === undefined) return false;
    this.space.delete(ENTRIES + idKey(id));
    this.length -= 1;
    this.#bytes -= value.length;
    if (id === this.firstId) this.firstId = this.after(id, 1)[0]?.id ?? 0n;
    return true;
  }

  /** Removes the oldest `count` entries, of which there are at least as many. `below`: they are exactly those below this id. */
  trim(count: number, below?: StreamId): void {
    const lo = ENTRIES + idKey(this.firstId);
    if (count <= SINGLE_DELETES_MAX.value) {
      this.#trimSingly(lo, count);
      return;
    }
    const kept = count === this.length ? undefined : this.#firstKept(lo, count, below);
    this.space.deleteRange(lo, kept ?? ENTRIES_END);
    this.#bytes -= Math.floor(this.#bytes * (count / this.length));
    this.length -= count;
    this.firstId = kept === undefined ? 0n : idOfKey(kept);
  }

  #firstKept(lo: string, count: number, below: StreamId | undefined): string | undefined {
    if (below !== undefined) return this.space.first(ENTRIES + idKey(below), ENTRIES_END, false)?.key;
    let left = this.length - count;
    if (left * SKIPS_PER_VISIT > count) return this.space.keyAt(lo, ENTRIES_END, count);
    let kept: string | undefined;
    this.space.scan(lo, ENTRIES_END, true, (key) => {
      kept = key;
      left -= 1;
      return left > 0;
    });
    return kept;
  }

  #trimSingly(lo: string, count: number): void {
    const keys: string[] = [];
    this.firstId = 0n;
    this.space.scan(lo, ENTRIES_END, false, (key, value) => {
      if (keys.length === count) {
        this.firstId = idOfKey(key);
        return false;
      }
      this.#bytes -= value.length;
      return keys.push(key) < this.length;
    });
    for (const key of keys) this.space.delete(key);
    this.length -= keys.length;
  }

  /** Whether XDEL may have left a gap at or after `id`. */
  hasGapsFrom(id: StreamId): boolean {
    return this.length > 0 && this.maxDeletedId >= this.firstId && this.maxDeletedId >= id;
  }

  /** How many entries were ever added up to `id`, where the counters tell; otherwise UNKNOWN. */
  addedUpTo(id: StreamId): bigint {
    if (this.entriesAdded === 0n) return 0n;
    if (id > this.lastId) return UNKNOWN;
    if (id === this.lastId || this.length === 0) return this.entriesAdded;
    if (id > this.firstId || this.hasGapsFrom(0n)) return UNKNOWN;
    return this.entriesAdded - BigInt(this.length) + (id === this.firstId ? 1n : 0n);
  }
}

/** Throws WRONGTYPE when the key holds something else. */
export function findStream(context: StreamContext, key: string): RedisStream | undefined {
  const raw = context.keyspace.findType(context.slot, key, ValueType.stream);
  return raw === undefined ? undefined : new RedisStream(context, key, raw);
}

/** The fields and values in an entry's value. */
export function openFields(value: Buffer): { count: number; reader: PackedReader } {
  return { count: value.readUInt32BE(0), reader: new PackedReader(value, COUNT_BYTES) };
}

export function fieldsOf(value: Buffer): string[] {
  const { count, reader } = openFields(value);
  return Array.from({ length: count }, () => {
    reader.next();
    return reader.text();
  });
}
