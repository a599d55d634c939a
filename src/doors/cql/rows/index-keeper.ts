/**
 * Keeps the entries of a row in its table's indexes and materialized views as the row is, within the transaction that changes it. Of the
 * row's collections it holds the elements that change, or one piece (holding.ts). Only a row that gets a new key in a view is copied whole.
 */
import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Column, Index, Table, View } from '../schema/model.ts';
import { ChangedElements } from './changed-elements.ts';
import type { Upsert } from './commands.ts';
import { type Holding, UNLIMITED } from './holding.ts';
import {
  addEntries,
  addIndexEntries,
  askForIndexCheck,
  type Entries,
  isOfStatics,
  sharesEntries,
} from './index-entries.ts';
import { ELEMENT, elementRange, partitionEnd, ROW_END, spaceOfKey } from './layout.ts';
import type { ListPlaces } from './list-places.ts';
import { loadLastToEnd, loadRow, loadStatics } from './load-row.ts';
import { collectionsAmong } from './projection.ts';
import { type ElementList, elementBytes, NO_COLUMNS, RowView } from './row-view.ts';
import { viewsTakeRanges } from './transaction-wrapper.ts';
import { type RowPlace, upsertRow } from './upsert.ts';
import { addViewElements, addViewRow, mayEndWithElements } from './view-rows.ts';

export type { Entries } from './index-entries.ts';

/** The collections of a table that its indexes or views have. */
interface Followed {
  readonly ids: ReadonlySet<number>;
  readonly indexes: readonly { readonly index: Index; readonly column: Column }[];
  /** By the space of an index or view: the keys of its elements, without the row and in order. */
  readonly ranges: ReadonlyMap<number, readonly KeyRange[]>;
}

const ALL_ELEMENTS: readonly KeyRange[] = [{ lo: ELEMENT, hi: ROW_END }];
const NO_VALUE = Buffer.alloc(0);
const known = new WeakMap<Table, Followed>();

function followed(table: Table): Followed {
  return known.getOrInsertComputed(table, findFollowed);
}

function findFollowed(table: Table): Followed {
  const indexes = table.indexes.flatMap((index) => {
    const column = table.byName.get(index.column);
    return column !== undefined && collectionsAmong([column]).length > 0 ? [{ index, column }] : [];
  });
  const ids = new Set(indexes.map(({ column }) => column.id));
  const ranges = new Map<number, readonly KeyRange[]>(
    indexes.map(({ index, column }) => [index.space, [elementRange('', column.id)]]),
  );
  for (const { space, byId, view } of table.views) {
    const own = collectionsAmong(table.columns.filter(({ id }) => view.hasAllColumns || byId.has(id)));
    for (const id of own) ids.add(id);
    // What a dropped column has left is not copied.
    const takesAll = view.hasAllColumns && table.dropped.length === 0;
    ranges.set(space, takesAll ? ALL_ELEMENTS : own.toSorted((a, b) => a - b).map((id) => elementRange('', id)));
  }
  return { ids, indexes, ranges };
}

export function hasEntries({ indexes, views }: Table): boolean {
  return indexes.length > 0 || views.length > 0;
}

/** Whether elements may have entries. A view with all columns also has those that this node has not heard of yet. */
export function followsElements(table: Table): boolean {
  return followed(table).ids.size > 0 || table.views.some(({ view }) => view.hasAllColumns);
}

export class IndexKeeper {
  readonly #view = new RowView({ needsLastEnd: true });

  /** All of them, however large the row is. */
  entriesOf(transaction: Transaction, place: RowPlace, partition: ByteKey): Entries {
    const ids = [...followed(place.table).ids].sort((a, b) => a - b);
    this.#view.begin(place.table, 0, ids, NO_COLUMNS);
    return this.#load(transaction, place, partition);
  }

  /** Those that are not of elements. Leaves the view at the row. */
  #ownEntries(transaction: Transaction, place: RowPlace, partition: ByteKey): Entries {
    this.#view.begin(place.table, 0, [], followed(place.table).ids);
    return this.#load(transaction, place, partition);
  }

  /** The view is at the beginning of time, when nothing has expired: an entry is there for everything that is stored. */
  #load(transaction: Transaction, { key, table, slotFirst }: RowPlace, partition: ByteKey): Entries {
    const view = this.#view;
    const entries: Entries = new Map();
    view.enterPartition(partition);
    if (isOfStatics(table, key, partition)) {
      view.row.clear();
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

  upsert(
    transaction: Transaction,
    place: RowPlace,
    partition: ByteKey,
    change: Upsert,
    places: ListPlaces | null,
  ): void {
    const { ids } = followed(place.table);
    const before = this.#ownEntries(transaction, place, partition);
    const hadElements = this.#view.row.mayHaveElements;
    const changed = change.collections.some(({ column }) => ids.has(column.id)) ? noting(transaction, place) : null;
    upsertRow(changed ?? transaction, place, change, places);
    this.#follow(transaction, place, partition, { before, hadElements, changed });
  }

  /** `remove` takes cells or elements from the row, in the transaction that it is given. */
  shrink(
    transaction: Transaction,
    place: RowPlace,
    partition: ByteKey,
    remove: (transaction: Transaction) => void,
  ): void {
    const before = this.#ownEntries(transaction, place, partition);
    const { row, statics } = this.#view;
    const hadElements = row.mayHaveElements;
    const isNoted = (hadElements || statics.mayHaveElements) && followsElements(place.table);
    const changed = isNoted ? noting(transaction, place) : null;
    remove(changed ?? transaction);
    this.#follow(transaction, place, partition, { before, hadElements, changed });
  }

  /** The row has been changed, and had `before`. It is read whole. */
  replace(transaction: Transaction, place: RowPlace, partition: ByteKey, before: ReadonlyMap<ByteKey, Buffer>): void {
    exchange(transaction, place.table, before, this.entriesOf(transaction, place, partition));
  }

  #follow(transaction: Transaction, place: RowPlace, partition: ByteKey, change: RowBefore): void {
    const { before, hadElements, changed } = change;
    const { table } = place;
    const after = this.#ownEntries(transaction, place, partition);
    const mayKeepElements = hadElements && this.#view.row.mayHaveElements;
    if (changed !== null) this.#addChanged(transaction, place, changed, before, after);
    for (const view of changed !== null || mayKeepElements ? table.views : []) {
      const [from, to] = [rowIn(view, before), rowIn(view, after)];
      if (from !== undefined)
        for (const { lo, hi } of changed?.ranges ?? []) transaction.deleteRange(from + lo, from + hi);
      if (!mayKeepElements || from === to) continue;
      if (to !== undefined) copyElements(transaction, place, view, to, after);
      if (from !== undefined) dropElements(transaction, place, view, from, before);
    }
    exchange(transaction, table, before, after);
  }

  /** Adds the entries of the elements that have changed. */
  #addChanged(
    transaction: Transaction,
    place: RowPlace,
    changed: ChangedElements,
    before: Entries,
    after: Entries,
  ): void {
    const { key, table, slotFirst } = place;
    const elements = this.#elementsOf(place);
    const { indexes } = followed(table);
    for (const [when, into] of [
      ['before', before],
      ['after', after],
    ] as const) {
      changed.fill(elements, when);
      for (const { index, column } of indexes) this.#addIndexEntries(place, index, column, into);
      for (const each of table.views) {
        const row = rowIn(each, into);
        if (row !== undefined) addViewElements(this.#view, each, row, into);
      }
    }
    for (const { index, column } of indexes) {
      const own = elementRange('', column.id);
      if (changed.ranges.some(({ lo, hi }) => lo < own.hi && own.lo < hi))
        askForIndexCheck(transaction, slotFirst, index);
      if (!sharesEntries(index, column)) continue;
      const gone = new Set(before.keys().filter((entry) => spaceOfKey(entry) === index.space && !after.has(entry)));
      if (gone.size === 0) continue;
      // Each of many steps would scan all that is left.
      if (place.holding?.isUnfinished === true) {
        for (const entry of gone) before.delete(entry);
        askForIndexCheck(transaction, slotFirst, index);
        continue;
      }
      // An entry stays while another element has it. To find that out takes the time of a scan, but no memory.
      transaction.scan(key + own.lo, key + own.hi, false, (at, bytes) => {
        const entries: Entries = new Map();
        elements.clear();
        elements.add(at, key.length, bytes);
        this.#addIndexEntries(place, index, column, entries);
        for (const entry of entries.keys()) if (gone.delete(entry)) before.delete(entry);
        return gone.size > 0;
      });
    }
  }

  #elementsOf({ key, table }: RowPlace): ElementList {
    const view = this.#view;
    return isOfStatics(table, key, view.partition) ? view.staticElements : view.elements;
  }

  #addIndexEntries({ key, table, slotFirst }: RowPlace, index: Index, column: Column, into: Entries): void {
    const view = this.#view;
    addIndexEntries(view, index, column, isOfStatics(table, key, view.partition) ? null : key, slotFirst, into);
  }

  /** The row is about to go as a whole, and none of its elements has entries. */
  remove(transaction: Transaction, place: RowPlace): void {
    for (const entry of [...this.#ownEntries(transaction, place, partitionOf(place)).keys()].reverse())
      transaction.delete(entry);
  }

  /**
   * What the row has in the index or view with this space: its own entry, and those of a piece of its elements from the key `from` on.
   * `next` is where the following piece begins.
   */
  pieceOf(transaction: Transaction, place: RowPlace, space: number, from = ''): Piece {
    const { key, table } = place;
    const entries = this.#ownEntries(transaction, place, partitionOf(place));
    for (const entry of entries.keys()) if (spaceOfKey(entry) !== space) entries.delete(entry);
    const { row, statics } = this.#view;
    const view = table.views.find((each) => each.space === space);
    const viewRow = view && rowIn(view, entries);
    const piece: Piece = { entries, next: undefined };
    if (!(row.mayHaveElements || statics.mayHaveElements) || (view !== undefined && viewRow === undefined))
      return piece;
    const elements = this.#elementsOf(place);
    elements.clear();
    const { piece_bytes } = holdingOf(place);
    let bytes = 0;
    eachElement(transaction, key, rangesOf(table, space), from, (at, value) => {
      bytes += elementBytes(at, value);
      if (bytes > piece_bytes && elements.count > 0) piece.next = at;
      else elements.add(at, key.length, value);
      return piece.next === undefined;
    });
    if (view !== undefined && viewRow !== undefined) addViewElements(this.#view, view, viewRow, entries);
    for (const { index, column } of followed(table).indexes)
      if (index.space === space) this.#addIndexEntries(place, index, column, entries);
    return piece;
  }

  /** Puts such a piece, and returns where the next one begins. */
  build(transaction: Transaction, place: RowPlace, space: number, from?: ByteKey): ByteKey | undefined {
    const { entries, next } = this.pieceOf(transaction, place, space, from);
    for (const [entry, value] of entries) transaction.put(entry, value);
    return next;
  }
}

interface RowBefore {
  readonly before: Entries;
  readonly hadElements: boolean;
  readonly changed: ChangedElements | null;
}

interface Piece {
  readonly entries: Entries;
  next: ByteKey | undefined;
}

function partitionOf({ key, table }: RowPlace): ByteKey {
  return key.slice(0, partitionEnd(table, key));
}

function holdingOf({ holding }: RowPlace): Holding {
  return holding ?? UNLIMITED;
}

function noting(transaction: Transaction, place: RowPlace): ChangedElements {
  const takesRanges = place.table.views.length === 0 || viewsTakeRanges(transaction);
  return new ChangedElements(transaction, place.key, holdingOf(place), takesRanges);
}

/** What the keys of the row in the view begin with. Its value is the first of its entries. */
function rowIn({ space }: View, entries: Entries): ByteKey | undefined {
  for (const entry of entries.keys()) if (spaceOfKey(entry) === space) return entry.slice(0, -1);
  return undefined;
}

function rangesOf(table: Table, space: number): readonly KeyRange[] {
  return followed(table).ranges.get(space) ?? [];
}

/** The row's elements within `ranges`, from the key `from` on. */
function eachElement(
  transaction: Transaction,
  key: ByteKey,
  ranges: readonly KeyRange[],
  from: ByteKey,
  visit: (key: ByteKey, value: Buffer) => boolean,
): void {
  let goesOn = true;
  for (const { lo, hi } of ranges) {
    if (!goesOn || from >= key + hi) continue;
    transaction.scan(from > key + lo ? from : key + lo, key + hi, false, (at, value) => {
      goesOn = visit(at, value);
      return goesOn;
    });
  }
}

/** The row has come to `row` in the view. */
function copyElements(transaction: Transaction, place: RowPlace, view: View, row: ByteKey, after: Entries): void {
  eachElement(transaction, place.key, rangesOf(place.table, view.space), '', (at, value) => {
    const entry = row + at.slice(place.key.length);
    holdingOf(place).add(entry, value);
    after.set(entry, value);
    return true;
  });
}

/** The row has left `row` in the view, and its elements stay in the base. */
function dropElements(transaction: Transaction, place: RowPlace, view: View, row: ByteKey, before: Entries): void {
  const holding = holdingOf(place);
  let left_bytes = viewsTakeRanges(transaction) ? holding.piece_bytes : Number.POSITIVE_INFINITY;
  const ranges = view.view.hasAllColumns ? ALL_ELEMENTS : rangesOf(place.table, view.space);
  eachElement(transaction, place.key, ranges, '', (at) => {
    const entry = row + at.slice(place.key.length);
    left_bytes -= elementBytes(entry);
    if (left_bytes < 0) return false;
    holding.add(entry);
    before.set(entry, NO_VALUE);
    return true;
  });
  if (left_bytes < 0) transaction.deleteRange(row + ELEMENT, row + ROW_END);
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
