/** The schema's steps in the migration of tables whose keys hold decimals as they were spelled (routing/decimal-migration.ts). */
import type { CatalogRecords } from '../../../cluster/catalog/catalog.ts';
import type { SlotRange } from './model.ts';
import { keyedByValue, putTable, type TableRecord, typesIn } from './records.ts';
import { ALL_SLOTS, withoutSlots } from './slot-ranges.ts';

/** A view keeps its keys: its rows follow the spelling of its base's. */
export function beginMigration(records: CatalogRecords): void {
  for (const [, record] of records.entries('table/')) {
    const table = record as TableRecord;
    if (table.view !== undefined || table.columns.some(({ byValue }) => byValue)) continue;
    const columns = keyedByValue(table.columns, table.keyspace, typesIn(records));
    if (columns.some(({ byValue }) => byValue)) putTable(records, { ...table, columns, unmigrated: ALL_SLOTS });
  }
}

export function markMigrated(records: CatalogRecords, spaces: readonly number[], slots: readonly SlotRange[]): void {
  for (const [key, record] of records.entries('table/')) {
    const table = record as TableRecord;
    if (table.unmigrated === undefined || !spaces.includes(table.space)) continue;
    records.put(key, { ...table, unmigrated: withoutSlots(table.unmigrated, slots) });
  }
}
