/**
 * Walks once through the rows of a table, for three things. Where a user type may have had fewer fields in 0.1, rows get the keys that
 * statements look for, and the table takes no command in the section until then (old-key-gate.ts). Partitions of 0.1 with only static columns get
 * their entries in indexes. The rows of a restored keyspace get theirs in the expiry index.
 *
 * The section records that a table is done, since that is for ever: later additions to a type leave keys as they are. A table that has
 * nothing to rewrite is recorded unread, so that it does not wait when it gets a column of such a type. A new leader begins again.
 */

import type { Sweep, TabletRange } from '../../doors/common/background.ts';
import type { Budget } from '../../doors/common/budget.ts';
import type { RowServices } from '../../doors/cql/routing/row-services.ts';
import { walkRows } from '../../doors/cql/routing/row-walk.ts';
import { moveExpiryEntry } from '../../doors/cql/rows/expiry.ts';
import { isOfStatics } from '../../doors/cql/rows/index-entries.ts';
import { partitionEnd, ROW_VALUE } from '../../doors/cql/rows/layout.ts';
import { StoredRow } from '../../doors/cql/rows/row-value.ts';
import { indexWorkKey, renewedKey, tabletHead } from '../../doors/cql/rows/tablet-keys.ts';
import type { Table } from '../../doors/cql/schema/model.ts';
import { afterPrefix } from '../../doors/cql/types/key-format.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { brisk } from './brisk-budget.ts';
import { DONE } from './old-key-gate.ts';
import { isToWalk } from './old-tables.ts';
import { renewRow } from './renew-keys.ts';

export class KeySweep implements Sweep {
  readonly #services: RowServices;
  readonly #tablet: TabletRange;
  readonly #isHeld: () => boolean;
  /** Spaces of tables that are known to be done. */
  readonly #done = new Set<number>();
  #table: Table | undefined;
  /** Where the next piece begins; undefined: at the beginning of the table. */
  #from: ByteKey | undefined;
  #next: ByteKey | undefined;

  constructor(services: RowServices, tablet: TabletRange, isHeld: () => boolean) {
    this.#isHeld = isHeld;
    this.#services = services;
    this.#tablet = tablet;
  }

  run(transaction: Transaction, budget: Budget): void {
    const { slotFirst, slotLast } = this.#tablet;
    const table = this.#isHeld()
      ? undefined
      : this.#services.tables.old.toSweep.find(({ space }) => !this.#done.has(space));
    if (table?.space !== this.#table?.space) this.#from = undefined;
    this.#table = table;
    this.#next = undefined;
    if (table === undefined) return;
    if (transaction.get(renewedKey(slotFirst, table.space)) !== undefined) return;
    if (!isToWalk(table)) {
      transaction.put(renewedKey(slotFirst, table.space), DONE);
      return;
    }
    this.#services.requireSchema(transaction, slotFirst);
    const from = this.#from ?? tabletHead(table.space, slotFirst);
    const end = afterPrefix(tabletHead(table.space, slotLast));
    const next = walkRows(transaction, from, end, table.hasOlderKeys ? brisk(budget) : budget, (key) => {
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
