/** Removes rows, cells and elements whose time has come, so that they take no room: reads never see them anyway. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { expireRow } from '../rows/expire-row.ts';
import { firstKey, firstKeys } from '../rows/first-key.ts';
import { partitionEnd, ROW_VALUE, slotOfKey, spaceOfKey } from '../rows/layout.ts';
import { expiryBound, momentOfExpiryKey, rowOfExpiryKey, tombstoneHead } from '../rows/tablet-keys.ts';
import { KEYS_AT_A_TIME } from './row-walk.ts';
import type { TablesBySpace } from './tables.ts';

/** No TTL is shorter. */
const SECOND_MS = 1_000;

export class ExpirySweep implements Sweep {
  readonly afterWrite_ms = SECOND_MS;
  due_ms: number | undefined;
  readonly #tablet: TabletRange;
  readonly #tables: TablesBySpace;
  readonly #leavesTombstones: () => boolean;
  /** While it is behind: where it goes on, so that it does not pass over the entries that it has removed. */
  #from: ByteKey | undefined;

  constructor(tablet: TabletRange, tables: TablesBySpace, leavesTombstones: () => boolean) {
    this.#leavesTombstones = leavesTombstones;
    this.#tablet = tablet;
    this.#tables = tables;
  }

  nextKeys(transaction: Transaction, budgetKeys: number): ByteKey[] {
    const keys = new Set<ByteKey>();
    const head = tombstoneHead(this.#tablet.slotFirst);
    const leavesTombstones = this.#leavesTombstones();
    for (const row of this.#dueEntries(transaction, budgetKeys).map(rowOfExpiryKey)) {
      const table = this.#tables.tableOfSpace(spaceOfKey(row));
      if (table === undefined) continue;
      keys.add(row + ROW_VALUE);
      if (leavesTombstones) keys.add(head + row.slice(0, partitionEnd(table, row))).add(head + row + ROW_VALUE);
    }
    return [...keys];
  }

  run(transaction: Transaction, budget: Budget): void {
    const { slotFirst } = this.#tablet;
    const { now_ms } = transaction;
    const end = expiryBound(slotFirst, now_ms + 1);
    const leavesTombstones = this.#leavesTombstones();
    for (;;) {
      const due = this.#dueEntries(transaction, KEYS_AT_A_TIME.value);
      if (due.length === 0) break;
      for (const entry of due) {
        this.#from = entry;
        if (!budget.spend(this.#expire(transaction, entry, leavesTombstones))) return;
      }
    }
    // After any work it looks once more from the start: an entry may have been put before `from`.
    const next = this.#from ?? firstKey(transaction, end, expiryBound(slotFirst + 1, 0));
    this.due_ms = next === undefined ? undefined : Math.max(momentOfExpiryKey(next), now_ms + SECOND_MS);
    this.#from = undefined;
  }

  settle(done: boolean): boolean {
    if (!done) this.#from = undefined;
    return this.#from !== undefined;
  }

  #dueEntries(transaction: Transaction, limit: number): ByteKey[] {
    const { slotFirst } = this.#tablet;
    const end = expiryBound(slotFirst, transaction.now_ms + 1);
    return firstKeys(transaction, this.#from ?? expiryBound(slotFirst, 0), end, limit);
  }

  #expire(transaction: Transaction, entry: ByteKey, leavesTombstones: boolean): number {
    const { slotFirst, slotLast } = this.#tablet;
    const row = rowOfExpiryKey(entry);
    const table = this.#tables.tableOfSpace(spaceOfKey(row));
    if (table !== undefined && slotOfKey(row) <= slotLast)
      return expireRow(transaction, table, row, slotFirst, momentOfExpiryKey(entry), leavesTombstones);
    // With a table that was dropped the rows go too. A row of the other half of a divided section has an entry there.
    transaction.delete(entry);
    return 1;
  }
}
