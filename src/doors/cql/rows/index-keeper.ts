/** Keeps the entries of a row in its table's indexes and materialized views as the row is, within the transaction that changes it. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Table } from '../schema/model.ts';
import type { Upsert } from './commands.ts';
import { addEntries, type Entries, isOfStatics } from './index-entries.ts';
import { partitionEnd, ROW_VALUE, spaceOfKey } from './layout.ts';
import { loadRow, loadStatics } from './load-row.ts';
import { collectionsAmong } from './projection.ts';
import { StoredRow } from './row-value.ts';
import { NO_COLUMNS, RowView } from './row-view.ts';
import type { RowPlace } from './upsert.ts';
import { addedToKey, addViewRow, mayEndWithElements } from './view-rows.ts';

export type { Entries } from './index-entries.ts';

const known = new WeakMap<Table, readonly number[]>();

function indexedCollections(table: Table): readonly number[] {
  let collections = known.get(table);
  if (collections === undefined) {
    const indexed = table.indexes.flatMap(({ column }) => table.byName.get(column) ?? []);
    const viewed = table.columns.filter(({ id }) =>
      table.views.some(({ byId, view }) => view.hasAllColumns || byId.has(id)),
    );
    collections = collectionsAmong([...indexed, ...viewed]);
    known.set(table, collections);
  }
  return collections;
}

export function hasEntries({ indexes, views }: Table): boolean {
  return indexes.length > 0 || views.length > 0;
}

const stored = new StoredRow();

/** The collections whose entries are the same after `change` as before it, so that they need not be read. */
export function unchangedCollections(
  transaction: Transaction,
  { key, table }: RowPlace,
  change: Upsert,
): ReadonlySet<number> {
  const untouched = indexedCollections(table).filter(
    (id) => !change.collections.some(({ column }) => column.id === id),
  );
  if (untouched.length === 0) return NO_COLUMNS;
  // Elements that a dropped column has left do not keep their row in a view.
  if (table.views.length > 0 && table.dropped.length > 0) return NO_COLUMNS;
  for (const view of table.views) {
    if (view.view.unbuilt.length > 0) return NO_COLUMNS;
    const added = addedToKey(table, view);
    if (added === undefined) continue;
    const value = transaction.get(key + ROW_VALUE);
    if (value === undefined || change.columns.includes(added)) return NO_COLUMNS;
    stored.parse(value);
    const cell = stored.find(added.id);
    // A write drops a cell that has expired, and the view's row with it.
    if (cell >= 0 && stored.ends_ms[stored.times[cell] as number] !== 0) return NO_COLUMNS;
  }
  // The spelling of a decimal may be a part of a view's key.
  return table.spelling !== undefined && table.views.length > 0 ? NO_COLUMNS : new Set(untouched);
}

export class IndexKeeper {
  readonly #view = new RowView({ needsAllEnds: true });

  entriesOf(
    transaction: Transaction,
    { key, table, slotFirst }: RowPlace,
    partition: ByteKey,
    skipped = NO_COLUMNS,
  ): Entries {
    const view = this.#view;
    const entries: Entries = new Map();
    // At the beginning of time nothing has expired: an entry is there for everything that is stored.
    const collections = indexedCollections(table);
    view.begin(table, 0, skipped.size === 0 ? collections : collections.filter((id) => !skipped.has(id)), skipped);
    view.enterPartition(partition);
    if (isOfStatics(table, key, partition)) {
      loadStatics(transaction, view);
      addEntries(view, null, slotFirst, entries);
    } else if (loadRow(transaction, view, key)) {
      if (mayEndWithElements(view) && view.isThereWithoutElements(view.row)) {
        view.collections = collectionsAmong(table.columns);
        loadRow(transaction, view, key);
      }
      addEntries(view, key, slotFirst, entries);
      for (const each of table.views) addViewRow(view, each, entries);
    }
    return entries;
  }

  /**
   * The row has been changed: entries that it had and has not any more go, new ones come. At no step is an element of a view's row there
   * without the row's value, also while the view is being built and has nothing of `before`.
   */
  replace(
    transaction: Transaction,
    place: RowPlace,
    partition: ByteKey,
    before: ReadonlyMap<ByteKey, Buffer>,
    skipped = NO_COLUMNS,
  ): void {
    const after = this.entriesOf(transaction, place, partition, skipped);
    for (const entry of [...before.keys()].reverse()) if (!after.has(entry)) transaction.delete(entry);
    const isBuilding = place.table.views.some(({ view }) => view.unbuilt.length > 0);
    for (const [entry, value] of after) {
      if (isBuilding || before.get(entry)?.equals(value) !== true) transaction.put(entry, value);
    }
  }

  /** The row is about to go as a whole. Elements of a view's row go before its value, as in `replace`. */
  remove(transaction: Transaction, place: RowPlace): void {
    const partition = place.key.slice(0, partitionEnd(place.table, place.key));
    for (const entry of [...this.entriesOf(transaction, place, partition).keys()].reverse()) transaction.delete(entry);
  }

  /** Puts what a row has in the index or view with this space. */
  build(transaction: Transaction, place: RowPlace, space: number): void {
    const partition = place.key.slice(0, partitionEnd(place.table, place.key));
    for (const [entry, value] of this.entriesOf(transaction, place, partition)) {
      if (spaceOfKey(entry) === space) transaction.put(entry, value);
    }
  }
}
