/** Which writes might need more elements at once than `Holding` allows. Neither test changes anything. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { rowLimit } from '../answer-limit.ts';
import type { Table } from '../schema/model.ts';
import { isMultiCell } from '../types/data-type.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { RowChange, RowWrite } from './commands.ts';
import { KEYS_AT_ONCE } from './deferred-deletions.ts';
import { ROW_END, rowKey } from './layout.ts';
import { isElementValue } from './row-value.ts';
import { elementBytes } from './row-view.ts';

/** A write holds an element once, and once more for each of its entries in indexes. */
const HOLDS_PER_ELEMENT_MAX = 8;

/** By the statements alone. Elements that a statement names one by one do not count, or most batches would need a trial. */
export function goesOverCollections({ mutations }: RowWrite): boolean {
  return mutations.some(({ table, changes }) => changes.some((change) => goesOver(table, change)));
}

/** By what is stored. Reads no more than a small part of the limit. */
export function meetsLargeCollections(transaction: Transaction, { mutations, beats }: RowWrite): boolean {
  let room_bytes = rowLimit.bytes_max / HOLDS_PER_ELEMENT_MAX;
  for (const { table, partition, changes } of mutations) {
    for (const change of changes) {
      if (!goesOver(table, change)) continue;
      let rowsLeft = KEYS_AT_ONCE.value;
      transaction.scan(...rowsOf(partition, change), false, (key, value) => {
        if (isElementValue(value)) room_bytes -= elementBytes(key, value);
        else rowsLeft -= 1;
        return room_bytes >= 0 && rowsLeft >= 0;
      });
      // The deletion of more rows is deferred, and holds nothing, unless it has to beat stamps of the future (delete.ts).
      if (room_bytes < 0 || (rowsLeft < 0 && beats !== undefined)) return true;
    }
  }
  return false;
}

function goesOver(table: Table, change: RowChange): boolean {
  // A simple column can move its row within a view, and the row's collections with it.
  if (change.kind !== 'upsert' || (table.views.length > 0 && change.columns.length > 0))
    return table.columns.some(({ type }) => isMultiCell(type));
  return change.collections.some((each) => each.kind === 'removeValues' || (each.kind === 'put' && each.replace));
}

function rowsOf(partition: ByteKey, change: RowChange): [lo: ByteKey, hi: ByteKey] {
  if (change.kind === 'deletePartition') return [partition, afterPrefix(partition)];
  const { lo, hi, isRow } =
    change.kind === 'deleteSlice' ? change.slice : { lo: change.clustering, hi: null, isRow: true };
  const first = rowKey(partition, lo);
  if (isRow) return [first, first + ROW_END];
  return [first, hi === null ? afterPrefix(partition) : rowKey(partition, hi)];
}
