/**
 * Removes the elements of collections that no key names any more, each collection by one range deletion. DEL of a collection of any
 * size, and whatever replaces one, writes one entry into the reclaim queue and is done; the entry survives restarts, changes of
 * leader and snapshots like all else. Nothing is ever added below an id in the reclaim queue, and a key that is made again has
 * another id, so this needs to know nothing of keys. Called by background.ts.
 */

import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { REST_MS } from '../../common/sweep-job.ts';
import {
  afterPrefix,
  collectionIdOfReclaimKey,
  elementPrefix,
  reclaimKey,
  reclaimRangeEnd,
  reclaimRangeStart,
  slotOfKey,
} from './key-layout.ts';

const BATCH_COLLECTIONS = threshold('redis.reclaimedCollections', 16);
/** What a collection counts in a budget: no more than the puts that it takes to make and delete one. */
const COLLECTION_KEYS = 3;

const EMPTY = Buffer.alloc(0);

/** By `Transaction.lineage`: the sweeps whose queues are empty. They need not scan, which would sort the tablet's recent writes. */
const idleSweeps = new WeakMap<object, Set<ReclaimSweep>>();

export function queueForReclaim(transaction: Transaction, slot: number, id: string): void {
  transaction.put(reclaimKey(slot, id), EMPTY);
  if (transaction.lineage !== undefined) idleSweeps.delete(transaction.lineage);
}

export class ReclaimSweep implements Sweep {
  readonly freesSpace = true;
  readonly afterWrite_ms = REST_MS;
  readonly #tablet: TabletRange;
  /** Where the pass over the queue goes on. Undefined: the queue was empty, or the outcome of a piece is not known. */
  #from: ByteKey | undefined;

  constructor(tablet: TabletRange) {
    this.#tablet = tablet;
  }

  run(transaction: Transaction, budget: Budget): void {
    const { lineage = {} } = transaction;
    const idle = idleSweeps.get(lineage) ?? new Set();
    if (idle.has(this)) return;
    const start = reclaimRangeStart(this.#tablet.slotFirst);
    const end = reclaimRangeEnd(this.#tablet.slotLast);
    do {
      const from = this.#from ?? start;
      const entries: ByteKey[] = [];
      transaction.scan(from, end, false, (key) => entries.push(key) < BATCH_COLLECTIONS.value);
      for (const entry of entries) {
        const prefix = elementPrefix(slotOfKey(entry), collectionIdOfReclaimKey(entry));
        transaction.deleteRange(prefix, afterPrefix(prefix));
        transaction.delete(entry);
      }
      budget.spend(entries.length * COLLECTION_KEYS);
      if (entries.length === BATCH_COLLECTIONS.value) this.#from = `${entries.at(-1)}\0`;
      else this.#from = from === start ? undefined : start;
    } while (this.#from !== undefined && !budget.isSpent);
    // If the removals are taken back, the lineage ends.
    if (this.#from === undefined) idleSweeps.set(lineage, idle.add(this));
  }

  settle(done: boolean): boolean {
    if (!done) this.#from = undefined;
    return this.#from !== undefined;
  }
}
