/**
 * Keeps commands away from rows that may have the keys of 0.1 or 0.2, so that plans, reads and writes know one format. The leader of a
 * tablet asks before it evaluates a command, and only while `OldTables.mayHoldUp`.
 *
 * The schema says when the decimals of a table are done (decimal-sweep.ts). For user types each section says it (key-sweep.ts).
 */
import { SLOT_COUNT } from '../../cluster/view.ts';
import { CqlError, ErrorCode } from '../../doors/cql/errors.ts';
import type { TablesBySpace } from '../../doors/cql/routing/tables.ts';
import type { TabletSlots } from '../../doors/cql/routing/tablet-slots.ts';
import { type RowCommand, tablesOf } from '../../doors/cql/rows/commands.ts';
import { firstKey } from '../../doors/cql/rows/first-key.ts';
import { presentKeysKey, renewedKey, tabletHead } from '../../doors/cql/rows/tablet-keys.ts';
import type { Table } from '../../doors/cql/schema/model.ts';
import type { Transaction } from '../../tablet/operation.ts';

/** The value of `renewedKey` and `presentKeysKey`. */
export const DONE = Buffer.from([1]);

export class OldKeyGate {
  readonly #tables: TablesBySpace;
  readonly #slots: TabletSlots;
  /** By table and section, the `lineage` in which it is known to be swept. */
  readonly #swept = new Map<number, object>();

  constructor(tables: TablesBySpace, slots: TabletSlots) {
    this.#tables = tables;
    this.#slots = slots;
  }

  /** Null when the command may be evaluated. Otherwise nothing is to be done, and its sender may try again. */
  refusalOf(transaction: Transaction, command: RowCommand, slotFirst: number): CqlError | null {
    const isWrite = command.kind !== 'read' && command.kind !== 'stamp' && command.kind !== 'trial';
    for (const { space } of tablesOf(command)) {
      const table = this.#tables.tableOfSpace(space);
      if (table === undefined) continue;
      if (this.#tables.old.spelled.has(space)) return stillMigrating(table, 'decimals');
      // Views are younger than the keys of 0.1.
      if (table.hasOlderKeys && table.view === null && !this.#isSwept(transaction, space, slotFirst, isWrite))
        return stillMigrating(table, 'user types');
    }
    return null;
  }

  #isSwept(transaction: Transaction, space: number, slotFirst: number, isWrite: boolean): boolean {
    const { lineage } = transaction;
    const name = space * SLOT_COUNT + slotFirst;
    if (lineage !== undefined && this.#swept.get(name) === lineage) return true;
    if (hasPresentKeys(transaction, slotFirst, space)) {
      if (lineage !== undefined) this.#swept.set(name, lineage);
      return true;
    }
    // A table that was created or truncated a moment ago has nothing to wait for. Its first write records that.
    const slotLast = this.#slots.sectionOf(slotFirst)?.slotLast ?? SLOT_COUNT - 1;
    if (firstKey(transaction, tabletHead(space, slotFirst), tabletHead(space, slotLast + 1)) !== undefined)
      return false;
    if (isWrite) transaction.put(renewedKey(slotFirst, space), DONE);
    return true;
  }
}

/** Whether the section has recorded that no row of the table has a key of 0.1. */
export function hasPresentKeys(transaction: Transaction, slotFirst: number, space: number): boolean {
  return [renewedKey, presentKeysKey].some((keyOf) => transaction.get(keyOf(slotFirst, space)) !== undefined);
}

/** Whether one of its tables may have got other keys since the command was planned in this version of the schema. */
export function isPlannedBeforeMigration(command: RowCommand, version: number): boolean {
  // A part of a logged batch cannot be planned again, and gets the new keys instead (older-parts.ts).
  if (command.kind === 'part') return false;
  return tablesOf(command).some((table) => table.unmigrated !== undefined && table.version > version);
}

function stillMigrating({ keyspace, name }: Table, what: string): CqlError {
  return new CqlError(
    ErrorCode.unavailable,
    `The keys of ${keyspace}.${name} hold ${what} in the format of an old release, and are being migrated in the background; ` +
      'nothing was done: try again shortly',
  );
}
