/**
 * What a leader remembers of a part between searches, under names. A kind of cache says which write outdates which of them. It has room
 * only while half of the searches' memory is free, since a gathering loses more when it has none.
 */
import { share_bytes } from '../../../base/memory-shares.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { DerivedState } from '../../../tablet/derived-states.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { CacheBudget, type Cached } from '../../common/cache-budget.ts';
import { detached } from './words.ts';

/** What has not been used for so long makes room for others. */
export const IDLE_MS = 10_000;
export const searchMemory = new CacheBudget(share_bytes('searches'), IDLE_MS);

const CACHED_PART = 1 / 2;
/** Every write to the part has to tell the cache. */
const KEPT_MS = 300_000;
/** So much is taken from the budget at a time. */
const STEP_BYTES = 16_384;
/** A name's place in the map, and the head of its text. */
const NAME_BYTES = 64;

export abstract class PartCache<Value extends { readonly bytes: number }> implements DerivedState, Cached {
  readonly prefix: ByteKey;
  readonly idle_ms_max = KEPT_MS;
  readonly #values = new Map<string, Value>();
  /** Of what the budget has given. */
  #spare_bytes = 0;
  #usedAt_ms = 0;
  #isFull = false;

  constructor(prefix: ByteKey) {
    this.prefix = prefix;
  }

  /** Undefined on a replica that does not lead. */
  protected static open<Cache extends PartCache<{ readonly bytes: number }>>(
    { derived, now_ms }: Transaction,
    name: string,
    make: () => Cache,
  ): Cache | undefined {
    if (derived === undefined) return undefined;
    const known = derived.use(name) as Cache | undefined;
    const cache = known ?? make();
    if (known === undefined) derived.keep(name, cache);
    cache.#usedAt_ms = now_ms;
    cache.#isFull = false;
    searchMemory.use(cache, now_ms);
    return cache;
  }

  get(name: string): Value | undefined {
    return this.#values.get(name);
  }

  /** Keeps it if there is room. After a refusal, the transaction makes no more values. */
  protected keep(name: string, make: () => Value): void {
    if (this.#isFull || this.#values.has(name)) return;
    const value = make();
    const bytes = NAME_BYTES + name.length + value.bytes;
    if (bytes > this.#spare_bytes) {
      this.#isFull = !searchMemory.take(this, bytes + STEP_BYTES, this.#usedAt_ms, CACHED_PART);
      if (this.#isFull) return;
      this.#spare_bytes += bytes + STEP_BYTES;
    }
    this.#spare_bytes -= bytes;
    this.#values.set(detached(name), value);
  }

  protected forget(name: string): void {
    const value = this.#values.get(name);
    if (value === undefined) return;
    this.#values.delete(name);
    this.#spare_bytes += NAME_BYTES + name.length + value.bytes;
  }

  protected get isEmpty(): boolean {
    return this.#values.size === 0;
  }

  abstract written(key: ByteKey): void;

  rangeDeleted(): void {
    this.end();
  }

  evict(): void {
    this.#values.clear();
    this.#spare_bytes = 0;
  }

  end(): void {
    searchMemory.release(this);
    this.evict();
  }
}
