/** The schema's steps in the migration of tables whose keys hold decimals as they were spelled (decimal-sweep.ts). */
import type { CatalogRecords } from '../../cluster/catalog/catalog.ts';
import { sweepTable } from '../../doors/cql/schema/ddl-keyspaces.ts';
import { newSpace } from '../../doors/cql/schema/ddl-tables.ts';
import type { SlotRange, View } from '../../doors/cql/schema/model.ts';
import {
  keyedByValue,
  putTable,
  type TableRecord,
  tableKey,
  tableOf,
  tableRecord,
  typesIn,
  type ViewRecord,
  viewRecords,
} from '../../doors/cql/schema/records.ts';
import { ALL_SLOTS, withoutSlots } from '../../doors/cql/schema/slot-ranges.ts';
import { replacementName, viewKeyedByValue } from '../../doors/cql/schema/view-keys.ts';
import { isDueForReplacement } from './old-tables.ts';

/** Takes the steps that are due. Tables are migrated in place, and then their views are built anew beside the old ones. */
export function advanceMigration(records: CatalogRecords): void {
  for (const [, record] of records.entries('table/')) {
    const table = record as TableRecord;
    if (table.view !== undefined || table.columns.some(({ byValue }) => byValue)) continue;
    const columns = keyedByValue(table.columns, table.keyspace, typesIn(records));
    if (columns.some(({ byValue }) => byValue)) putTable(records, { ...table, columns, unmigrated: ALL_SLOTS });
  }
  for (const [, record] of records.entries('table/')) replaceViews(records, record as TableRecord);
}

function replaceViews(records: CatalogRecords, record: TableRecord): void {
  const find = typesIn(records);
  const stored = viewRecords(records, record);
  const views = stored.map((view) => tableOf(view, find) as View);
  const base = tableOf(record, find, views);
  for (const view of stored.filter((_, at) => isDueForReplacement(base, views[at] as View))) {
    if (view.view.replaces !== undefined) swapIn(records, view, view.view.replaces);
    else {
      putTable(records, {
        ...view,
        name: replacementName(view.name),
        space: newSpace(records),
        columns: viewKeyedByValue(view.columns, base),
        view: { ...view.view, unbuilt: ALL_SLOTS, replaces: view.name },
      });
    }
  }
}

function swapIn(records: CatalogRecords, { keyspace, name, space, columns }: ViewRecord, replaced: string): void {
  const old = tableRecord(records, keyspace, replaced) as ViewRecord;
  sweepTable(records, old);
  records.delete(tableKey(keyspace, name));
  // `unmigrated` tells the paging states of the two apart.
  putTable(records, { ...old, space, columns, unmigrated: [], view: { ...old.view, unbuilt: [] } });
}

export function markMigrated(records: CatalogRecords, spaces: readonly number[], slots: readonly SlotRange[]): void {
  for (const [key, record] of records.entries('table/')) {
    const table = record as TableRecord;
    if (table.unmigrated === undefined || !spaces.includes(table.space)) continue;
    records.put(key, { ...table, unmigrated: withoutSlots(table.unmigrated, slots) });
  }
}
