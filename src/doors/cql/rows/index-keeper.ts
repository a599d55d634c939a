/** Keeps the entries of a row in its table's indexes and materialized views as the row is, within the transaction that changes it. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Table } from '../schema/model.ts';
import { addEntries, type Entries, isOfStatics } from './index-entries.ts';
import { partitionEnd, spaceOfKey } from './layout.ts';
import { loadRow, loadStatics } from './load-row.ts';
import { collectionsAmong } from './projection.ts';
import { RowView } from './row-view.ts';
import type { RowPlace } from './upsert.ts';
import { addViewRow } from './view-rows.ts';

export type { Entries } from './index-entries.ts';

const known = new WeakMap<Table, readonly number[]>();

function indexedCollections(table: Table): readonly number[] {
  let collections = known.get(table);
  if (collections === undefined) {
    const indexed = table.indexes.flatMap(({ column }) => table.byName.get(column) ?? []);
    collections = collectionsAmong(table.views.length > 0 ? table.columns : indexed);
    known.set(table, collections);
  }
  return collections;
}

export function hasEntries({ indexes, views }: Table): boolean {
  return indexes.length > 0 || views.length > 0;
}

export class IndexKeeper {
  readonly #view = new RowView();

  entriesOf(transaction: Transaction, { key, table, slotFirst }: RowPlace, partition: ByteKey): Entries {
    const view = this.#view;
    const entries: Entries = new Map();
    // At the beginning of time nothing has expired: an entry is there for everything that is stored.
    view.begin(table, 0, indexedCollections(table));
    view.enterPartition(partition);
    if (isOfStatics(table, key, partition)) {
      loadStatics(transaction, view);
      addEntries(view, null, slotFirst, entries);
    } else if (loadRow(transaction, view, key)) {
      addEntries(view, key, slotFirst, entries);
      for (const each of table.views) addViewRow(view, each, entries);
    }
    return entries;
  }

  /**
   * The row has been changed: entries that it had and has not any more go, new ones come. At no step is an element of a view's row there
   * without the row's value, also while the view is being built and has nothing of `before`.
   */
  replace(transaction: Transaction, place: RowPlace, partition: ByteKey, before: ReadonlyMap<ByteKey, Buffer>): void {
    const after = this.entriesOf(transaction, place, partition);
    for (const entry of [...before.keys()].reverse()) if (!after.has(entry)) transaction.delete(entry);
    const isBuilding = place.table.views.some(({ view }) => view.unbuilt.length > 0);
    for (const [entry, value] of after) {
      if (isBuilding || before.get(entry)?.equals(value) !== true) transaction.put(entry, value);
    }
  }

  /** Puts what a row has in the index or view with this space. */
  build(transaction: Transaction, place: RowPlace, space: number): void {
    const partition = place.key.slice(0, partitionEnd(place.table, place.key));
    for (const [entry, value] of this.entriesOf(transaction, place, partition)) {
      if (spaceOfKey(entry) === space) transaction.put(entry, value);
    }
  }
}
