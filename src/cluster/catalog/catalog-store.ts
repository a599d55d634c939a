/**
 * How the catalog lies in the metadata group: JSON records by section and key, and for each section a version that goes up with
 * every change of it.
 *
 * Keys in space fffffff0, after the group's own: 'z' section 00 'v' the version | 'z' section 00 'i' counter: the id that it
 * gave out last | 'z' section 00 'r' key: a record | 'z' section 00 'c': a version and the keys that it changed, from cluster version 5 on.
 */
import { assert } from '../../base/assert.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { METADATA_SPACE } from '../metadata/metadata.ts';

/** What a handler of the catalog's owner may do, inside one transaction. Records are JSON values and are not changed in place. */
export interface CatalogRecords {
  /** The leader's wall clock, milliseconds since 1970. */
  readonly now_ms: number;
  /** The version that the section has once this transaction, if it changes anything, is committed. */
  readonly nextVersion: number;
  /** Undefined when there is no such record. */
  get(key: string): unknown;
  put(key: string, record: unknown): void;
  delete(key: string): void;
  /** In order of the keys' UTF-8 bytes. */
  entries(prefix?: string): [key: string, record: unknown][];
  /** 1, then 2, ...: each id once, whatever becomes of the record that it was given to. */
  nextId(counter: string): number;
  /** No node may miss this change, although it was asked for as unfenced. The next fenced change is answered only when it is in force. */
  fence(): void;
}

const CATALOG_VERSION_KEY = `${METADATA_SPACE}f`;
const SECTION_NAME = /^[a-z][a-z-]{0,31}$/;
/** A catalog key that fits a key of the store with everything before it. */
export const CATALOG_KEY_BYTES_MAX = 1_024;
const NOTED_KEYS_MAX = 64;

/** Changes are kept back until `commit`, since a transaction of a tablet knows no way back and a handler may refuse at its end. */
export class TransactionRecords implements CatalogRecords {
  readonly #transaction: Transaction;
  readonly #section: string;
  #version: number;
  /** By key; undefined deletes. */
  readonly #changes = new Map<string, unknown>();
  readonly #counters = new Map<string, number>();
  #isFenced = false;

  constructor(transaction: Transaction, section: string) {
    this.#transaction = transaction;
    this.#section = section;
    this.#version = readVersion(transaction, section);
  }

  get now_ms(): number {
    return this.#transaction.now_ms;
  }

  get nextVersion(): number {
    return this.#version + 1;
  }

  get isChanged(): boolean {
    return this.#changes.size + this.#counters.size > 0;
  }

  get isFenced(): boolean {
    return this.#isFenced;
  }

  fence(): void {
    this.#isFenced = true;
  }

  get(key: string): unknown {
    if (this.#changes.has(key)) return this.#changes.get(key);
    const value = readRecord(this.#transaction, this.#section, key);
    return value === undefined ? undefined : parse(value);
  }

  put(key: string, record: unknown): void {
    assert(record !== undefined, 'a record is a JSON value');
    this.#changes.set(key, record);
  }

  delete(key: string): void {
    this.#changes.set(key, undefined);
  }

  entries(prefix = ''): [string, unknown][] {
    const merged = new Map<string, unknown>();
    scanRecords(this.#transaction, this.#section, prefix, (key, value) => merged.set(key, parse(value)));
    for (const [key, record] of this.#changes) {
      if (!key.startsWith(prefix)) continue;
      if (record === undefined) merged.delete(key);
      else merged.set(key, record);
    }
    return [...merged].sort(([a], [b]) => (toByteKey(a) < toByteKey(b) ? -1 : 1));
  }

  nextId(counter: string): number {
    const id = (this.#counters.get(counter) ?? this.#lastId(counter)) + 1;
    this.#counters.set(counter, id);
    return id;
  }

  /** The section has had this version and has given out these ids, at least. */
  raiseTo(version: number, counters: readonly (readonly [counter: string, last: number])[]): void {
    for (const [counter, last] of counters)
      this.#counters.set(counter, Math.max(last, this.#counters.get(counter) ?? this.#lastId(counter)));
    if (version <= this.#version) return;
    this.#version = version;
    putVersion(this.#transaction, this.#section, version);
  }

  /** Writes what has changed. Returns the version of what a reader of this transaction sees from now on. */
  commit(): number {
    for (const [counter, id] of this.#counters) this.#transaction.put(this.#counterKey(counter), toBytes(id));
    if (this.#changes.size === 0) return this.#version;
    for (const [key, record] of this.#changes) {
      const place = recordKey(this.#section, key);
      if (record === undefined) this.#transaction.delete(place);
      else this.#transaction.put(place, toBytes(record));
    }
    putVersion(this.#transaction, this.#section, this.nextVersion);
    return this.nextVersion;
  }

  /** With `commit`, if it is wanted: lets readers of the version before read only what has changed. */
  noteChangedKeys(): void {
    const { size } = this.#changes;
    if (size === 0 || size > NOTED_KEYS_MAX) return;
    this.#transaction.put(`${sectionPrefix(this.#section)}c`, toBytes([this.nextVersion, ...this.#changes.keys()]));
  }

  #lastId(counter: string): number {
    const last = this.#transaction.get(this.#counterKey(counter));
    return last === undefined ? 0 : (parse(last) as number);
  }

  #counterKey(counter: string): ByteKey {
    return `${sectionPrefix(this.#section)}i${toByteKey(counter)}`;
  }
}

/** Counts the changes, of all sections, that no node may miss. 0 before the first. */
export function readCatalogVersion(transaction: Transaction): number {
  const value = transaction.get(CATALOG_VERSION_KEY);
  return value === undefined ? 0 : (parse(value) as number);
}

export function raiseCatalogVersion(transaction: Transaction): void {
  transaction.put(CATALOG_VERSION_KEY, toBytes(readCatalogVersion(transaction) + 1));
}

/** The sections that have been written to. */
export function sectionNames(transaction: Transaction): string[] {
  const start = `${METADATA_SPACE}z`;
  const names: string[] = [];
  for (;;) {
    const key = transaction.keyAt(`${start}${names.at(-1) ?? ''}\x01`, `${start}\xff`, 0);
    if (key === undefined) return names;
    names.push(key.slice(start.length, key.indexOf('\x00')));
  }
}

/** 0 for a section that nobody has written to. */
export function readVersion(transaction: Transaction, section: string): number {
  const value = transaction.get(`${sectionPrefix(section)}v`);
  return value === undefined ? 0 : (parse(value) as number);
}

export function putVersion(transaction: Transaction, section: string, version: number): void {
  transaction.put(`${sectionPrefix(section)}v`, toBytes(version));
}

/** Deletes all but its version. */
export function clearSection(transaction: Transaction, section: string): void {
  transaction.deleteRange(sectionPrefix(section), `${sectionPrefix(section)}v`);
}

/** `kind` is the letter after the name. Undefined for a key outside the catalog. */
export function placeOfKey(
  key: ByteKey,
): { readonly section: string; readonly kind: string; readonly rest: ByteKey } | undefined {
  const start = `${METADATA_SPACE}z`;
  const end = key.indexOf('\x00');
  return key.startsWith(start)
    ? { section: key.slice(start.length, end), kind: key.charAt(end + 1), rest: key.slice(end + 2) }
    : undefined;
}

/** Undefined unless they were noted, and no later ones since. */
export function readChangedKeys(transaction: Transaction, section: string, version: number): string[] | undefined {
  const value = transaction.get(`${sectionPrefix(section)}c`);
  if (value === undefined) return undefined;
  const [noted, ...keys] = parse(value) as [number, ...string[]];
  return noted === version ? keys : undefined;
}

export function readRecord(transaction: Transaction, section: string, key: string): Buffer | undefined {
  return transaction.get(recordKey(section, key));
}

/** Visits the records whose keys begin with `prefix`, undecoded: the bytes belong to the visitor. */
export function scanRecords(
  transaction: Transaction,
  section: string,
  prefix: string,
  visit: (key: string, value: Buffer) => void,
): void {
  const start = `${sectionPrefix(section)}r`;
  const lo = start + toByteKey(prefix);
  // No byte of UTF-8 is ff.
  transaction.scan(lo, `${lo}\xff`, false, (key, value) => {
    visit(Buffer.from(key.slice(start.length), 'latin1').toString('utf8'), value);
    return true;
  });
}

function recordKey(section: string, key: string): ByteKey {
  const bytes = toByteKey(key);
  assert(bytes.length > 0 && bytes.length <= CATALOG_KEY_BYTES_MAX, 'a catalog key is empty or too long');
  return `${sectionPrefix(section)}r${bytes}`;
}

function sectionPrefix(section: string): ByteKey {
  assert(SECTION_NAME.test(section), 'a section of the catalog has a short name in lower case');
  return `${METADATA_SPACE}z${section}\x00`;
}

/** Records are in the order of these. */
export function toByteKey(text: string): ByteKey {
  return Buffer.from(text, 'utf8').toString('latin1');
}

function parse(value: Buffer): unknown {
  return JSON.parse(value.toString('utf8'));
}

function toBytes(record: unknown): Buffer {
  return Buffer.from(JSON.stringify(record), 'utf8');
}
