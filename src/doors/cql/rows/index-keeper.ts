/** Keeps the entries of a row in its table's indexes and materialized views as the row is, within the transaction that changes it. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Table } from '../schema/model.ts';
import { ChangedElements } from './changed-elements.ts';
import type { Upsert } from './commands.ts';
import { addEntries, addIndexEntries, type Entries, isOfStatics, sharesEntries } from './index-entries.ts';
import { elementPrefix, partitionEnd, ROW_VALUE, spaceOfKey } from './layout.ts';
import type { ListPlaces } from './list-places.ts';
import { loadLastToEnd, loadRow, loadStatics } from './load-row.ts';
import { collectionsAmong } from './projection.ts';
import { StoredRow } from './row-value.ts';
import { NO_COLUMNS, RowView } from './row-view.ts';
import { type RowPlace, upsertRow } from './upsert.ts';
import { addedToKey, addViewElements, addViewRow, mayEndWithElements } from './view-rows.ts';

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

/** Whether the elements that `change` leaves alone have the same entries after it as before, so that they need not be read. */
function followsElements(transaction: Transaction, { key, table }: RowPlace, change: Upsert): boolean {
  if (table.views.length === 0) return true;
  // Elements that a dropped column has left do not keep their row in a view.
  if (table.dropped.length > 0 || table.columns.some(({ newerThan_us }) => newerThan_us !== undefined)) return false;
  for (const view of table.views) {
    if (view.view.unbuilt.length > 0) return false;
    const added = addedToKey(table, view);
    if (added === undefined) continue;
    const value = transaction.get(key + ROW_VALUE);
    if (value === undefined || change.columns.includes(added)) return false;
    stored.parse(value);
    const cell = stored.find(added.id);
    // A write drops a cell that has expired, and the view's row with it.
    if (cell >= 0 && stored.ends_ms[stored.times[cell] as number] !== 0) return false;
  }
  // The spelling of a decimal may be a part of a view's key.
  return table.spelling === undefined;
}

export class IndexKeeper {
  readonly #view = new RowView({ needsLastEnd: true });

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
      if (mayEndWithElements(view) && view.isThereWithoutElements(view.row))
        loadLastToEnd(transaction, view, key, view.elements, false);
      addEntries(view, key, slotFirst, entries);
      for (const each of table.views) addViewRow(view, each, entries);
    }
    return entries;
  }

  /** Writes the row. Of its collections only the elements that change are read, unless `followsElements` says no. */
  upsert(
    transaction: Transaction,
    place: RowPlace,
    partition: ByteKey,
    change: Upsert,
    places: ListPlaces | null,
  ): void {
    const collections = indexedCollections(place.table);
    const skipped =
      collections.length > 0 && followsElements(transaction, place, change) ? new Set(collections) : NO_COLUMNS;
    const before = this.entriesOf(transaction, place, partition, skipped);
    const isChanging = change.collections.some(({ column }) => skipped.has(column.id));
    const changed = isChanging ? new ChangedElements(transaction, place.key) : null;
    upsertRow(changed ?? transaction, place, change, places);
    const after = this.entriesOf(transaction, place, partition, skipped);
    if (changed !== null) this.#addChanged(place, changed, before, after);
    exchange(transaction, place.table, before, after);
  }

  /** The row has been changed, and had `before`. */
  replace(transaction: Transaction, place: RowPlace, partition: ByteKey, before: ReadonlyMap<ByteKey, Buffer>): void {
    exchange(transaction, place.table, before, this.entriesOf(transaction, place, partition));
  }

  /** Adds the entries of the elements that have changed. The view is at the row as it is now. */
  #addChanged({ key, table, slotFirst }: RowPlace, changed: ChangedElements, before: Entries, after: Entries): void {
    const view = this.#view;
    const row = isOfStatics(table, key, view.partition) ? null : key;
    const elements = row === null ? view.staticElements : view.elements;
    const indexes = table.indexes.flatMap((index) => {
      const column = table.byName.get(index.column);
      return column !== undefined && view.skipped.has(column.id) ? [{ index, column }] : [];
    });
    for (const [when, into] of [
      ['before', before],
      ['after', after],
    ] as const) {
      changed.fill(elements, when);
      for (const { index, column } of indexes) addIndexEntries(view, index, column, row, slotFirst, into);
      for (const each of row === null ? [] : table.views) addViewElements(view, each, view.skipped, into);
    }
    // An entry stays while another element has it. To find that out takes the time of a scan, but no memory.
    for (const { index, column } of indexes.filter((each) => sharesEntries(each.index, each.column))) {
      const gone = new Set(before.keys().filter((entry) => spaceOfKey(entry) === index.space && !after.has(entry)));
      if (gone.size === 0) continue;
      changed.scan(key + elementPrefix(column.id), key + elementPrefix(column.id + 1), false, (at, bytes) => {
        const own: Entries = new Map();
        elements.clear();
        elements.add(at, key.length, bytes);
        addIndexEntries(view, index, column, row, slotFirst, own);
        for (const entry of own.keys()) if (gone.delete(entry)) before.delete(entry);
        return gone.size > 0;
      });
    }
  }

  /** The row is about to go as a whole. Elements of a view's row go before its value, as in `exchange`. */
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

/**
 * Entries that a row had and has not any more go, new ones come. At no step is an element of a view's row there without the row's
 * value, also while the view is being built and has nothing of `before`.
 */
function exchange(transaction: Transaction, table: Table, before: ReadonlyMap<ByteKey, Buffer>, after: Entries): void {
  for (const entry of [...before.keys()].reverse()) if (!after.has(entry)) transaction.delete(entry);
  const isBuilding = table.views.some(({ view }) => view.unbuilt.length > 0);
  for (const [entry, value] of after) {
    if (isBuilding || before.get(entry)?.equals(value) !== true) transaction.put(entry, value);
  }
}
