/**
 * Reads one row, or a partition's static row, into a view. Of its elements only those that the view looks at, and where nothing
 * else tells that the row is there, the first that lives.
 */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { elementKeys } from './collections.ts';
import type { ElementPick } from './commands.ts';
import { ELEMENT, elementPrefix, ROW_END, ROW_VALUE, rowKey } from './layout.ts';
import { elementEnd_ms, type StoredRow } from './row-value.ts';
import { columnOfElement, type ElementList, NO_COLUMNS, type RowView } from './row-view.ts';

/** The view is in the row's partition. False when there is no such row in the store. */
export function loadRow(transaction: Transaction, view: RowView, key: ByteKey): boolean {
  view.enterRow(key);
  return load(transaction, view, key, view.row, view.elements);
}

export function loadStatics(transaction: Transaction, view: RowView): void {
  load(transaction, view, rowKey(view.partition, null), view.statics, view.staticElements);
}

function load(transaction: Transaction, view: RowView, key: ByteKey, row: StoredRow, elements: ElementList): boolean {
  const value = transaction.get(key + ROW_VALUE);
  elements.clear();
  if (value === undefined) {
    row.clear();
    return false;
  }
  row.parse(value);
  if (!row.mayHaveElements) return true;
  const add = (at: ByteKey, bytes: Buffer): boolean => {
    elements.add(at, key.length, bytes);
    return true;
  };
  for (const id of view.collections) {
    const pick = view.picks.find(({ column }) => column.id === id);
    if (pick === undefined) transaction.scan(key + elementPrefix(id), key + elementPrefix(id + 1), false, add);
    else lookUp(transaction, key, pick, add);
  }
  if (view.needsLastEnd && !view.isThereWithoutElements(row)) {
    loadLastToEnd(transaction, view, key, elements, view.skipped === NO_COLUMNS);
    return true;
  }
  if (view.isThereWith(row, elements)) return true;
  transaction.scan(key + ELEMENT, key + ROW_END, false, (at, bytes) => {
    const isLive = view.isLiveElement(columnOfElement(at, key.length), bytes);
    if (isLive) add(at, bytes);
    else elements.passedOver += 1;
    return !isLive;
  });
  return true;
}

/**
 * Adds the element that ends last, unless its collection is loaded; without views any will do. `withUnknown`: and those of
 * columns that this node has not heard of, which a view with all columns has.
 */
export function loadLastToEnd(
  transaction: Transaction,
  view: RowView,
  key: ByteKey,
  elements: ElementList,
  withUnknown: boolean,
): void {
  const { byId, views } = view.table;
  const takesUnknown = withUnknown && views.some((each) => each.view.hasAllColumns);
  let last: { at: ByteKey; bytes: Buffer; end_ms: number } | undefined;
  transaction.scan(key + ELEMENT, key + ROW_END, false, (at, bytes) => {
    const id = columnOfElement(at, key.length);
    if (takesUnknown && !byId.has(id)) elements.add(at, key.length, bytes);
    if (!view.isLiveElement(id, bytes)) return true;
    const end_ms = elementEnd_ms(bytes) || Number.POSITIVE_INFINITY;
    if (end_ms > (last?.end_ms ?? 0)) last = { at, bytes, end_ms };
    return takesUnknown || (views.length > 0 && end_ms !== Number.POSITIVE_INFINITY);
  });
  if (last !== undefined && !view.collections.includes(columnOfElement(last.at, key.length)))
    elements.add(last.at, key.length, last.bytes);
}

function lookUp(
  transaction: Transaction,
  row: ByteKey,
  { column, keys }: ElementPick,
  found: (key: ByteKey, value: Buffer) => void,
): void {
  const stored = keys.flatMap((key) => elementKeys(transaction, row, column, key));
  for (const key of stored.length < 2 ? stored : [...new Set(stored)].sort()) {
    const value = transaction.get(key);
    if (value !== undefined) found(key, value);
  }
}
