/** The keys of a segment that its leader would evict next: the best of all that it has sampled. */
import type { Prng } from '../../../base/prng.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import { KEY_MOMENTS, momentRangeStart, slotOfKey } from '../keys/key-layout.ts';
import { WALK_START, type WalkedKey, walkExpiring, walkKeys } from '../keys/key-walk.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { expireOf } from '../keys/value.ts';
import type { AccessTable } from './access-table.ts';
import { type EvictionPolicy, sizeOfKey } from './policy.ts';
import type { Segment } from './segment.ts';

interface Candidate {
  readonly slot: number;
  readonly key: string;
  /** The lowest goes first. Ranks of all nodes can be compared. */
  readonly rank: number;
  readonly bytes: number;
}

/** Left over from one sample to the next, to bridge a run of neighbouring keys that are all in use. */
export const KEPT_MAX = 256;
const KEPT_NAME_BYTES_MAX = 1_048_576;
/** Where less of a segment expires, such keys are found through their index. It is ordered by age: a biased sample. */
const VOLATILE_SHARE_MIN = 0.25;
/** Above any time in milliseconds. */
const FREQUENCY_WEIGHT = 2 ** 44;
const BATCH_KEYS = 32;
const SPARED = Number.POSITIVE_INFINITY;

export class CandidatePool {
  /** The best first. */
  candidates: Candidate[] = [];
  readonly #segment: Segment;
  readonly #policy: EvictionPolicy;
  readonly #accesses: AccessTable;
  readonly #prng: Prng;
  readonly #evicted: (slot: number) => void;
  /** Evictions that the last sample is still good for. */
  #credit = 0;
  #keyCursor: ByteKey = WALK_START;
  #expiryCursor: ByteKey = WALK_START;

  constructor(
    segment: Segment,
    policy: EvictionPolicy,
    accesses: AccessTable,
    prng: Prng,
    evicted: (slot: number) => void,
  ) {
    this.#evicted = evicted;
    this.#segment = segment;
    this.#policy = policy;
    this.#accesses = accesses;
    this.#prng = prng;
  }

  /** Samples enough keys to evict `count`. */
  refill(keyspace: Keyspace, count: number): void {
    if (count === 0) return;
    const byKey = new Map(this.candidates.map((each) => [each.key, each]));
    for (const { slot, key, value } of this.#sample(keyspace, count * this.#policy.samples)) {
      const rank = this.#rank(slot, key, value, keyspace.now_ms);
      if (rank !== SPARED) byKey.set(key, { slot, key, rank, bytes: sizeOfKey(key, value) });
    }
    this.candidates = [];
    let nameBytes = 0;
    for (const candidate of [...byKey.values()].sort((a, b) => a.rank - b.rank)) {
      nameBytes += candidate.key.length;
      if (this.candidates.push(candidate) >= count + KEPT_MAX || nameBytes > KEPT_NAME_BYTES_MAX) break;
    }
  }

  /** Removes the best candidate's key, unless it was used or spared after it was sampled. */
  evictNext(keyspace: Keyspace): boolean {
    const candidate = this.candidates.shift();
    if (candidate === undefined) return false;
    const { slot, key } = candidate;
    const value = keyspace.findStored(slot, key);
    const rank = value === undefined ? SPARED : this.#rank(slot, key, value, keyspace.now_ms);
    if (rank === SPARED || (rank > candidate.rank && this.#policy.order !== 'random')) return false;
    keyspace.remove(slot, key);
    this.#evicted(slot);
    return true;
  }

  /** As `evictNext`, and samples when that is due. */
  evictSampling(keyspace: Keyspace): boolean {
    if (this.#credit === 0) {
      this.refill(keyspace, BATCH_KEYS);
      this.#credit = Math.min(BATCH_KEYS, Math.ceil(this.candidates.length / this.#policy.samples) || BATCH_KEYS);
    }
    this.#credit -= 1;
    return this.evictNext(keyspace);
  }

  /** Slots and the keys of a database are in order of a hash, so the next keys are as good as drawn ones. */
  #sample(keyspace: Keyspace, count: number): WalkedKey[] {
    const segment = this.#segment;
    const { scope, order } = this.#policy;
    if (scope === 'allkeys' || (order !== 'ttl' && segment.volatileBytes >= segment.bytes * VOLATILE_SHARE_MIN)) {
      const { keys, next } = walkKeys(keyspace, segment, this.#keyCursor, count);
      this.#keyCursor = next;
      return keys;
    }
    const { keys, next } = walkExpiring(keyspace, segment, this.#expiryCursor, count);
    this.#expiryCursor = next;
    if (order === 'ttl' && next !== WALK_START) {
      // The rest of this slot expires later still.
      const slot = slotOfKey(next) + 1;
      this.#expiryCursor = slot > segment.last ? WALK_START : momentRangeStart(KEY_MOMENTS, slot);
    }
    return keys;
  }

  #rank(slot: number, key: string, value: Buffer, now_ms: number): number {
    const { scope, order } = this.#policy;
    const expire_ms = expireOf(value);
    if (scope === 'noeviction' || (scope === 'volatile' && expire_ms === 0)) return SPARED;
    if (expire_ms !== 0 && expire_ms <= now_ms) return 0;
    if (order === 'ttl') return expire_ms;
    if (order === 'random') return this.#prng.uint32();
    const { used_ms, frequency } = this.#accesses.get(slot, key, now_ms, this.#segment.ledSince_ms);
    return Math.floor(order === 'lfu' ? frequency * FREQUENCY_WEIGHT + used_ms : used_ms);
  }
}
