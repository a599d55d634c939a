/** Collections over a tablet's overlay, without a door: each step is a transaction of its own. */
import { type ClusterVersion, NEWEST_VERSION } from '../../../cluster/cluster-version.ts';
import { openTransaction } from '../../../tablet/transactions.test-support.ts';
import { Keyspace } from '../keys/keyspace.ts';
import type { CollectionContext } from './collection.ts';
import type { CollectionLimits } from './limits.ts';

const REDIS_LIMITS = {
  hashListpackEntries_max: 512,
  hashListpackValueBytes_max: 64,
  setIntsetEntries_max: 512,
  setListpackEntries_max: 128,
  setListpackValueBytes_max: 64,
  sortedSetListpackEntries_max: 128,
  sortedSetListpackValueBytes_max: 64,
  listListpackSize: -2,
} as const;

/** Limits at which collections are large at once, become large soon, and stay small for long. */
export const PACKED_LIMITS = [
  { packedEntries_max: 1, packedBytes_max: 16 },
  { packedEntries_max: 8, packedBytes_max: 4_096 },
  { packedEntries_max: 10_000, packedBytes_max: 1_000_000 },
] as const;

export class CollectionRig implements CollectionContext {
  readonly #transaction = openTransaction();
  readonly keyspace = new Keyspace();
  readonly limits: CollectionLimits;
  now_ms = 1_000_000;
  version: ClusterVersion = NEWEST_VERSION;
  #sequence = 0;

  constructor(packed: Pick<CollectionLimits, 'packedEntries_max' | 'packedBytes_max'>) {
    this.limits = { ...REDIS_LIMITS, ...packed };
  }

  hasVersion(version: ClusterVersion): boolean {
    return this.version >= version;
  }

  /** Begins a transaction. */
  begin(): this {
    this.#sequence += 1;
    this.keyspace.bind({ ...this.#transaction, now_ms: this.now_ms, sequence: this.#sequence });
    return this;
  }

  keys(): string[] {
    const keys: string[] = [];
    this.#transaction.scan('', '\xff', false, (key) => keys.push(key) > 0);
    return keys;
  }
}
