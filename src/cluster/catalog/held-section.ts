/** A section of the catalog in a node's memory, and how it follows the stored one. Records of the same bytes stay the same objects. */
import { withoutPool } from '../../base/slab.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { readChangedKeys, readRecord, readVersion, scanRecords, toByteKey } from './catalog-store.ts';

interface Entry {
  readonly key: string;
  readonly place: ByteKey;
  readonly bytes: Buffer;
  readonly record: unknown;
}

export interface HeldSection {
  readonly version: number;
  readonly records: ReadonlyMap<string, unknown>;
  /** In the stored order, as `records` is. */
  readonly entries: readonly Entry[];
}

/** Returns `held` if the version is still the same. */
export function loadSection(transaction: Transaction, name: string, held: HeldSection | undefined): HeldSection {
  const version = readVersion(transaction, name);
  if (version === held?.version) return held;
  const known = held?.entries ?? [];
  const changed = held?.version === version - 1 ? readChangedKeys(transaction, name, version) : undefined;
  const entries =
    changed === undefined ? readAll(transaction, name, known) : readSome(transaction, name, known, changed);
  const records = new Map<string, unknown>();
  for (const { key, record } of entries) records.set(key, record);
  return { version, records, entries };
}

function readAll(transaction: Transaction, name: string, known: readonly Entry[]): Entry[] {
  const byKey = new Map(known.map((entry) => [entry.key, entry]));
  const entries: Entry[] = [];
  scanRecords(transaction, name, '', (key, value) => entries.push(entryOf(key, value, byKey.get(key))));
  return entries;
}

function readSome(transaction: Transaction, name: string, known: readonly Entry[], keys: readonly string[]): Entry[] {
  const entries = [...known];
  for (const key of keys) {
    const place = toByteKey(key);
    const at = entries.findLastIndex((entry) => entry.place < place) + 1;
    const [before] = entries.splice(at, entries[at]?.place === place ? 1 : 0);
    const value = readRecord(transaction, name, key);
    if (value !== undefined) entries.splice(at, 0, entryOf(key, value, before));
  }
  return entries;
}

function entryOf(key: string, value: Buffer, before: Entry | undefined): Entry {
  if (before?.bytes.equals(value)) return before;
  const bytes = withoutPool(() => Buffer.from(value));
  return { key, place: toByteKey(key), bytes, record: JSON.parse(value.toString('utf8')) };
}
