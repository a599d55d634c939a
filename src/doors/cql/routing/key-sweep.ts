/**
 * Walks once through the rows of tables in which a user type may have had fewer fields, and gives them the keys that statements look for; and
 * through static rows whose partitions may lack entries in an index; and through a restored table, for the expiry index. The tablet remembers what is done, since it is for ever: later additions
 * leave keys as they are.
 */

import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { moveExpiryEntry } from '../rows/expiry.ts';
import { isOfStatics } from '../rows/index-entries.ts';
import { partitionEnd, ROW_VALUE } from '../rows/layout.ts';
import { renewRow } from '../rows/renew-keys.ts';
import { StoredRow } from '../rows/row-value.ts';
import { indexWorkKey, renewedKey, tabletHead } from '../rows/tablet-keys.ts';
import type { Table } from '../schema/model.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { RowServices } from './row-services.ts';
import { walkRows } from './row-walk.ts';

const DONE = Buffer.from([1]);

export class KeySweep implements Sweep {
  readonly #services: RowServices;
  readonly #tablet: TabletRange;
  /** Spaces of tables that are known to be done. */
  readonly #done = new Set<number>();
  #table: Table | undefined;
  /** Where the next piece begins; undefined: at the beginning of the table. */
  #from: ByteKey | undefined;
  #next: ByteKey | undefined;

  constructor(services: RowServices, tablet: TabletRange) {
    this.#services = services;
    this.#tablet = tablet;
  }

  run(transaction: Transaction, budget: Budget): void {
    const { slotFirst, slotLast } = this.#tablet;
    const table = this.#services.tables.olderKeys.find(({ space }) => !this.#done.has(space));
    if (table?.space !== this.#table?.space) this.#from = undefined;
    this.#table = table;
    this.#next = undefined;
    if (table === undefined) return;
    if (transaction.get(renewedKey(slotFirst, table.space)) !== undefined) return;
    this.#services.requireSchema(transaction, slotFirst);
    const from = this.#from ?? tabletHead(table.space, slotFirst);
    const end = afterPrefix(tabletHead(table.space, slotLast));
    const next = walkRows(transaction, from, end, budget, (key) => {
      if (table.isRestored) addExpiryEntry(transaction, key, slotFirst);
      if (isToRenew(table, key)) renewRow(transaction, table, key, slotFirst);
    });
    this.#next = next;
    if (next !== undefined) return;
    transaction.put(renewedKey(slotFirst, table.space), DONE);
    if (!table.hasOlderKeys && !table.isRestored) return;
    for (const index of table.indexes) transaction.put(indexWorkKey(slotFirst, index.space), DONE);
  }

  settle(done: boolean): boolean {
    const table = this.#table;
    if (!done || table === undefined) return false;
    this.#from = this.#next;
    if (this.#next === undefined) this.#done.add(table.space);
    return true;
  }
}

function isToRenew(table: Table, row: ByteKey): boolean {
  return table.hasOlderKeys || isOfStatics(table, row, row.slice(0, partitionEnd(table, row)));
}

const stored = new StoredRow();

function addExpiryEntry(transaction: Transaction, key: ByteKey, slotFirst: number): void {
  const value = transaction.get(key + ROW_VALUE);
  // It has been moved to another key.
  if (value === undefined) return;
  stored.parse(value);
  moveExpiryEntry(transaction, { key, slotFirst }, 0, stored.entry_ms);
}
