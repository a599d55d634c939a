/**
 * Removes what is left of tables and indexes that were dropped or emptied. The schema names their spaces with the slots in which something
 * may be left; here it is removed from the tablet, and the schema is told. Before that the tablet's leaders are bound to the schema in
 * which the table is gone, so that nobody can write to it any more.
 */

import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { ExpiryEntries } from '../rows/expiry.ts';
import { spaceBytes } from '../rows/layout.ts';
import {
  deferredHead,
  highWaterKey,
  presentKeysKey,
  renewedKey,
  tabletHead,
  tombstoneHead,
} from '../rows/tablet-keys.ts';
import { touchesSlots } from '../schema/slot-ranges.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { RowServices } from './row-services.ts';

export class DropSweep implements Sweep {
  readonly freesSpace = true;
  readonly #services: RowServices;
  readonly #tablet: TabletRange;
  readonly #swept: (spaces: readonly number[], tablet: TabletRange) => void;
  /** Told already; the schema may not have heard it yet. */
  readonly #told = new Set<number>();
  #done: number[] = [];
  #hasMore = false;

  constructor(
    services: RowServices,
    tablet: TabletRange,
    swept: (spaces: readonly number[], tablet: TabletRange) => void,
  ) {
    this.#services = services;
    this.#tablet = tablet;
    this.#swept = swept;
  }

  run(transaction: Transaction, budget: Budget): void {
    const { slotFirst, slotLast } = this.#tablet;
    this.#done = [];
    this.#hasMore = false;
    for (const { space, slots } of this.#services.tables.sweeps) {
      if (!touchesSlots(slots, slotFirst, slotLast)) this.#told.delete(space);
      else if (!this.#told.has(space)) {
        this.#services.requireSchema(transaction, slotFirst);
        this.#remove(transaction, space, budget);
        if (budget.isSpent) {
          this.#hasMore = true;
          return;
        }
        this.#done.push(space);
      }
    }
  }

  settle(done: boolean): boolean {
    if (done && this.#done.length > 0) {
      for (const space of this.#done) this.#told.add(space);
      this.#swept(this.#done, this.#tablet);
    }
    this.#done = [];
    return done && this.#hasMore;
  }

  /** The schema has not taken it in. */
  forget(spaces: readonly number[]): void {
    for (const space of spaces) this.#told.delete(space);
  }

  #remove(transaction: Transaction, space: number, budget: Budget): void {
    const { slotFirst, slotLast } = this.#tablet;
    for (const keyOf of [highWaterKey, renewedKey, presentKeysKey]) {
      const mark = keyOf(slotFirst, space);
      if (transaction.get(mark) !== undefined) transaction.delete(mark);
    }
    const entries = new ExpiryEntries(slotFirst);
    removeFirst(transaction, tabletHead(space, slotFirst), afterPrefix(tabletHead(space, slotLast)), budget, entries);
    entries.remove(transaction);
    for (const head of [tombstoneHead(slotFirst), deferredHead(slotFirst)])
      if (!budget.isSpent) removeFirst(transaction, head + spaceBytes(space), head + spaceBytes(space + 1), budget);
  }
}

/** Not all as one range: the store would have to remove a table of any size in one flush. */
function removeFirst(
  transaction: Transaction,
  lo: ByteKey,
  hi: ByteKey,
  budget: Budget,
  entries?: ExpiryEntries,
): void {
  let last: ByteKey | undefined;
  transaction.scan(lo, hi, false, (key, value) => {
    last = key;
    return budget.spend(entries?.note(key, value) === true ? 2 : 1);
  });
  if (last !== undefined) transaction.deleteRange(lo, `${last}\x00`);
}
