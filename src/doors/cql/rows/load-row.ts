/**
 * Reads one row, or a partition's static row, into a view. Of its elements only those that the view looks at, and where nothing
 * else tells that the row is there, those up to the first that lives.
 */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { elementKeys } from './collections.ts';
import type { ElementPick } from './commands.ts';
import { ELEMENT, elementPrefix, ROW_END, ROW_VALUE, rowKey } from './layout.ts';
import type { StoredRow } from './row-value.ts';
import type { ElementList, RowView } from './row-view.ts';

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
  if (view.needsAllEnds && !view.isThereWithoutElements(row)) {
    transaction.scan(key + ELEMENT, key + ROW_END, false, add);
    return true;
  }
  for (const id of view.collections) {
    const pick = view.picks.find(({ column }) => column.id === id);
    if (pick === undefined) transaction.scan(key + elementPrefix(id), key + elementPrefix(id + 1), false, add);
    else lookUp(transaction, key, pick, add);
  }
  if (view.isThereWith(row, elements)) return true;
  transaction.scan(key + ELEMENT, key + ROW_END, false, (at, bytes) => {
    add(at, bytes);
    return !view.isLiveElement(elements.columns[elements.count - 1] as number, bytes);
  });
  return true;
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
