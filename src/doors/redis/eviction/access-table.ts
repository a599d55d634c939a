/**
 * When and how often keys were used on this node. A read must not become a write, so this is in memory; the data may be
 * far larger than memory, so the table has a fixed size. A key hashes to a bucket and displaces its idlest entry.
 *
 *   entry: fingerprint u24 | frequency u8 | tick of the last use, i32 (wraps around)
 */
import type { Prng } from '../../../base/prng.ts';
import { scanHashHalves } from '../keys/scan-hash.ts';
import type { EvictionPolicy } from './policy.ts';

export interface KeyAccess {
  readonly used_ms: number;
  /** Logarithmic, from 0 to 255, as in Redis. */
  readonly frequency: number;
}

/** Two million entries in 16 MB. */
const BUCKETS = 2 ** 19;
const BUCKET_WORDS = 8;
const TICK_MS = 10;
/** A new key starts here, so that it is not the first to go. */
export const FREQUENCY_NEW = 5;
const FREQUENCY_MAX = 255;

const tickOf = (time_ms: number): number => Math.floor(time_ms / TICK_MS) | 0;

export class AccessTable {
  readonly #words = new Int32Array(BUCKETS * BUCKET_WORDS);
  readonly #settings: { readonly eviction: EvictionPolicy };
  readonly #prng: Prng;
  /** Set by `#seek`: the key's entry, or the one that it would displace. */
  #at = 0;
  #fingerprint = 0;

  constructor(settings: { readonly eviction: EvictionPolicy }, prng: Prng) {
    this.#settings = settings;
    this.#prng = prng;
  }

  touch(slot: number, key: string, now_ms: number): void {
    let frequency = FREQUENCY_NEW;
    if (this.#seek(slot, key, now_ms)) {
      frequency = this.#decayed(this.#frequency, this.#idle_ms(this.#at, now_ms));
      const odds = Math.max(0, frequency - FREQUENCY_NEW) * this.#settings.eviction.logFactor + 1;
      if (frequency < FREQUENCY_MAX && this.#prng.chance(1 / odds)) frequency += 1;
    }
    this.#write(now_ms, frequency);
  }

  /** A key without an entry counts as made at `unknown_ms` and not used since. */
  get(slot: number, key: string, now_ms: number, unknown_ms: number): KeyAccess {
    const isKnown = this.#seek(slot, key, now_ms);
    const used_ms = isKnown
      ? now_ms - (now_ms % TICK_MS) - this.#idle_ms(this.#at, now_ms)
      : Math.min(unknown_ms, now_ms);
    return { used_ms, frequency: this.#decayed(isKnown ? this.#frequency : FREQUENCY_NEW, now_ms - used_ms) };
  }

  set(slot: number, key: string, now_ms: number, { used_ms, frequency }: KeyAccess): void {
    this.#seek(slot, key, now_ms);
    this.#write(Math.max(used_ms, now_ms - 2 ** 30 * TICK_MS), frequency);
  }

  forget(slot: number, key: string): void {
    if (this.#seek(slot, key, 0)) this.#words[this.#at] = 0;
  }

  #seek(slot: number, key: string, now_ms: number): boolean {
    const hash = scanHashHalves(key);
    const first = ((hash[0] + slot) % BUCKETS) * BUCKET_WORDS;
    this.#fingerprint = hash[1] >>> 8 || 1;
    let idlest_ms = -1;
    for (let at = first; at < first + BUCKET_WORDS; at += 2) {
      const fingerprint = (this.#words[at] as number) >>> 8;
      if (fingerprint === this.#fingerprint) {
        this.#at = at;
        return true;
      }
      const idle_ms = fingerprint === 0 ? Number.POSITIVE_INFINITY : this.#idle_ms(at, now_ms);
      if (idle_ms <= idlest_ms) continue;
      idlest_ms = idle_ms;
      this.#at = at;
    }
    return false;
  }

  get #frequency(): number {
    return (this.#words[this.#at] as number) & FREQUENCY_MAX;
  }

  #idle_ms(at: number, now_ms: number): number {
    return Math.max(0, (tickOf(now_ms) - (this.#words[at + 1] as number)) | 0) * TICK_MS;
  }

  #decayed(frequency: number, idle_ms: number): number {
    return Math.max(0, frequency - Math.floor(idle_ms / this.#settings.eviction.decay_ms));
  }

  #write(used_ms: number, frequency: number): void {
    this.#words[this.#at] = (this.#fingerprint << 8) | frequency;
    this.#words[this.#at + 1] = tickOf(used_ms);
  }
}
