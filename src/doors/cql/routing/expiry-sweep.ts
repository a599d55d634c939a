/** Removes rows, cells and elements whose time has come, so that they take no room: reads never see them anyway. */
import { threshold } from '../../../base/thresholds.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import { expireRow } from '../rows/expire-row.ts';
import { slotOfKey, spaceOfKey } from '../rows/layout.ts';
import { expiryBound, momentOfExpiryKey, rowOfExpiryKey } from '../rows/tablet-keys.ts';
import type { TablesBySpace } from './tables.ts';

/** Bounds of one piece: entries of the index, and keys and elements looked at. */
const ENTRIES_MAX = threshold('cql.expirySweep.entries', 200);
const LOOKED_MAX = threshold('cql.expirySweep.keys', 2_000);

export class ExpirySweep implements Sweep {
  readonly #tablet: TabletRange;
  readonly #tables: TablesBySpace;
  readonly #isByStamp: () => boolean;
  #isFull = false;

  constructor(tablet: TabletRange, tables: TablesBySpace, isByStamp: () => boolean) {
    this.#isByStamp = isByStamp;
    this.#tablet = tablet;
    this.#tables = tables;
  }

  run(transaction: Transaction): void {
    const { slotFirst, slotLast } = this.#tablet;
    const due: string[] = [];
    transaction.scan(expiryBound(slotFirst, 0), expiryBound(slotFirst, transaction.now_ms + 1), false, (key) => {
      due.push(key);
      return due.length < ENTRIES_MAX.value;
    });
    let looked = 0;
    this.#isFull = due.length === ENTRIES_MAX.value;
    for (const entry of due) {
      if (looked >= LOOKED_MAX.value) {
        this.#isFull = true;
        return;
      }
      const row = rowOfExpiryKey(entry);
      const table = this.#tables.tableOfSpace(spaceOfKey(row));
      // With a table that was dropped the rows go too. A row of the other half of a divided section has an entry there.
      if (table === undefined || slotOfKey(row) > slotLast) transaction.delete(entry);
      else looked += expireRow(transaction, table, row, slotFirst, momentOfExpiryKey(entry), this.#isByStamp());
    }
  }

  settle(done: boolean): boolean {
    return done && this.#isFull;
  }
}
