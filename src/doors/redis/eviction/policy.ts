/** The settings of eviction, and what a key counts against `maxmemory`. */
import { entriesOf } from '../collections/large-value.ts';
import { readLargeHead } from '../collections/payload.ts';
import { ELEMENT_PREFIX_BYTES } from '../keys/key-layout.ts';
import { hasFlag, typeOf, ValueFlag, ValueType } from '../keys/value.ts';

export interface EvictionPolicy {
  /** 0: no limit. */
  readonly bytes_max: number;
  /** The two halves of `maxmemory-policy`. */
  readonly scope: 'noeviction' | 'allkeys' | 'volatile';
  readonly order: 'lru' | 'lfu' | 'random' | 'ttl' | undefined;
  /** Keys looked at for each that is evicted. */
  readonly samples: number;
  readonly logFactor: number;
  /** The idle time that takes one off a key's frequency. */
  readonly decay_ms: number;
}

export function readPolicy(setting: (name: string) => string): EvictionPolicy {
  const [scope, order] = setting('maxmemory-policy').split('-') as [EvictionPolicy['scope'], EvictionPolicy['order']];
  return {
    bytes_max: Number(setting('maxmemory')),
    scope,
    order,
    samples: Number(setting('maxmemory-samples')),
    logFactor: Number(setting('lfu-log-factor')),
    decay_ms: Number(setting('lfu-decay-time')) * 60_000 || Number.POSITIVE_INFINITY,
  };
}

/** What an entry takes in the overlay or the store beside its key and value, roughly. */
const ENTRY_OVERHEAD_BYTES = 56;

/** The mean for a consumer group, with short names. */
const GROUP_RECORD_BYTES = 40;

/** The size of a key on one replica. */
export function sizeOfKey(key: string, value: Buffer): number {
  const bytes = ENTRY_OVERHEAD_BYTES + key.length + value.length;
  if (!hasFlag(value, ValueFlag.elementsOutside)) return bytes;
  const head = readLargeHead(value);
  const groupRecords = typeOf(value) === ValueType.stream ? head.expiring : 0;
  const overhead = (entriesOf(value, head) + groupRecords) * (ENTRY_OVERHEAD_BYTES + ELEMENT_PREFIX_BYTES);
  // Members that a trim has left to the background count as freed, each with the mean size.
  const stale = typeOf(value) === ValueType.sortedSet ? head.expiring : 0;
  const staleBytes = stale === 0 ? 0 : Math.round(head.bytes * (stale / (stale + head.count)));
  return bytes + head.bytes - staleBytes + groupRecords * GROUP_RECORD_BYTES + overhead;
}
