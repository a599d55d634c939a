/**
 * A map that clients can fill, within the share of the doors' caches (cache-share.ts). When it has to shrink, the oldest entries go that
 * were not used since the last time when some went. An entry is always there right after `set`, however large it is.
 *
 * Keys and values must own their memory: no slices of a request, of a longer text or of Node's pool (base/slab.ts).
 */
import { CacheAccount, type CacheShare } from './cache-share.ts';

/** An entry, its place in the map, and the head of its key. */
const ENTRY_BYTES = 120;
/** Many go at a time, since a Map finds its first entry by walking over the deleted ones. */
const FITTED_PART = 15 / 16;

interface Entry<Value> {
  readonly value: Value;
  bytes: number;
  isUsed: boolean;
}

export interface DoorCacheOptions {
  readonly entries_max?: number;
  /** Beyond it the cache gains nothing, however large the share is. */
  readonly bytes_max?: number;
  readonly share?: CacheShare;
}

export class DoorCache<Key extends string | number, Value> {
  readonly #entries = new Map<Key, Entry<Value>>();
  readonly #account: CacheAccount;
  readonly #entries_max: number;
  readonly #bytes_max: number;

  constructor({ entries_max = Infinity, bytes_max = Infinity, share }: DoorCacheOptions) {
    this.#entries_max = entries_max;
    this.#bytes_max = bytes_max;
    this.#account = new CacheAccount((bytes) => this.#shrinkTo(bytes, entries_max), share);
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: Key): Value | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    entry.isUsed = true;
    return entry.value;
  }

  *entries(): Iterable<[Key, Value]> {
    for (const [key, { value }] of this.#entries) yield [key, value];
  }

  /** `value_bytes`: all that only this value keeps alive. */
  set(key: Key, value: Value, value_bytes: number): void {
    this.delete(key);
    const bytes = bytesOf(key, value_bytes);
    this.#account.add(bytes);
    if (this.#account.bytes > this.#bytes_max) this.#shrinkTo(this.#bytes_max * FITTED_PART, this.#entries_max);
    if (this.#entries.size >= this.#entries_max) this.#shrinkTo(Infinity, this.#entries_max - 1);
    this.#entries.set(key, { value, bytes, isUsed: true });
  }

  /** The value has let go of something, and keeps its place. */
  lighten(key: Key, value_bytes: number): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    const freed_bytes = Math.max(0, entry.bytes - bytesOf(key, value_bytes));
    entry.bytes -= freed_bytes;
    this.#account.add(-freed_bytes);
  }

  delete(key: Key): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#account.add(-entry.bytes);
  }

  clear(): void {
    this.#entries.clear();
    this.#account.add(-this.#account.bytes);
  }

  #shrinkTo(bytes: number, count: number): void {
    for (const [key, entry] of this.#entries) {
      if (this.#account.bytes <= bytes && this.#entries.size <= count) return;
      this.#entries.delete(key);
      if (entry.isUsed) this.#entries.set(key, entry);
      else this.#account.add(-entry.bytes);
      entry.isUsed = false;
    }
  }
}

function bytesOf(key: string | number, value_bytes: number): number {
  return ENTRY_BYTES + (typeof key === 'string' ? key.length : 0) + Math.ceil(value_bytes);
}
