/** The settings of eviction, and what a key counts against `maxmemory`. */
import { entriesOf } from '../collections/large-value.ts';
import { readLargeHead } from '../collections/payload.ts';
import { DATABASE_COUNT } from '../keys/databases.ts';
import { ELEMENT_PREFIX_BYTES } from '../keys/key-layout.ts';
import { hasFlag, typeOf, ValueFlag, ValueType } from '../keys/value.ts';

export interface EvictionPolicy {
  /** 0: no limit. */
  readonly bytes_max: number;
  /** `maxmemory-policy`, and its two halves. */
  readonly name: string;
  readonly scope: 'noeviction' | 'allkeys' | 'volatile';
  readonly order: 'lru' | 'lfu' | 'random' | 'ttl' | undefined;
  /** Keys looked at for each that is evicted. */
  readonly samples: number;
  readonly logFactor: number;
  /** The idle time that takes one off a key's frequency. */
  readonly decay_ms: number;
}

type Settings = (name: string) => string;

/** `prefix`: of the two settings that a database has of its own. */
export function readPolicy(setting: Settings, prefix = ''): EvictionPolicy {
  const name = setting(`${prefix}maxmemory-policy`) || 'noeviction';
  const [scope, order] = name.split('-') as [EvictionPolicy['scope'], EvictionPolicy['order']];
  return {
    bytes_max: Number(setting(`${prefix}maxmemory`)),
    name,
    scope,
    order,
    samples: Number(setting('maxmemory-samples')),
    logFactor: Number(setting('lfu-log-factor')),
    decay_ms: Number(setting('lfu-decay-time')) * 60_000 || Number.POSITIVE_INFINITY,
  };
}

/** By database; undefined for one that has neither a limit nor a policy of its own. */
export function readDatabasePolicies(setting: Settings): (EvictionPolicy | undefined)[] {
  return Array.from({ length: DATABASE_COUNT }, (_, database) => {
    const policy = readPolicy(setting, `db${database}-`);
    return policy.bytes_max > 0 || setting(`db${database}-maxmemory-policy`) !== '' ? policy : undefined;
  });
}

/** False for the defaults, under which the use of keys is not tracked. */
export function isSet({ bytes_max, scope }: EvictionPolicy): boolean {
  return bytes_max > 0 || scope !== 'noeviction';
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
