/** A batch may have been logged with the keys of 0.1 or 0.2. The rows that its parts name get their present keys. */

import { walkRows } from '../../doors/cql/routing/row-walk.ts';
import type { RowChange, RowWrite, Slice } from '../../doors/cql/rows/commands.ts';
import {
  clusteringKey,
  clusteringValues,
  ROW_AREA,
  ROW_END,
  ROW_VALUE,
  spellingOf,
} from '../../doors/cql/rows/layout.ts';
import { isElementValue, StoredRow } from '../../doors/cql/rows/row-value.ts';
import type { Column, Table } from '../../doors/cql/schema/model.ts';
import { splitFields } from '../../doors/cql/types/composite.ts';
import { afterPrefix } from '../../doors/cql/types/key-format.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { hasPresentKeys } from './old-key-gate.ts';
import { hasOlderKey, renewRow } from './renew-keys.ts';

const row = new StoredRow();

/**
 * For a part that cannot wait for the sweeps, since it is done in the copy of a backup. `inTransaction` runs one piece of the work, and
 * returns its result.
 */
export function renewPartitions(
  { mutations }: RowWrite,
  slotFirst: number,
  inTransaction: <T>(work: (transaction: Transaction) => T) => T,
): void {
  for (const { table, partition } of mutations) {
    const isUnswept = table.hasOlderKeys && !inTransaction((keys) => hasPresentKeys(keys, slotFirst, table.space));
    const piece = (transaction: Transaction, from: ByteKey): ByteKey | undefined =>
      walkRows(transaction, from, afterPrefix(partition), { spend: () => true }, (key) => {
        if (isUnswept || hasOlderKey(table, key)) renewRow(transaction, table, key, slotFirst);
      });
    let next = isUnswept || table.unmigrated?.length ? partition : undefined;
    while (next !== undefined) {
      const from: ByteKey = next;
      next = inTransaction((transaction) => piece(transaction, from));
    }
  }
}

const hadOtherKeys = (table: Table): boolean => table.unmigrated !== undefined || table.hasOlderKeys;

/** The partitions of the write have been migrated. */
export function withPresentKeys(transaction: Transaction, write: RowWrite): RowWrite {
  if (write.mutations.every(({ table }) => !hadOtherKeys(table))) return write;
  const mutations = write.mutations.map((mutation) => {
    const { table, partition } = mutation;
    if (!hadOtherKeys(table)) return mutation;
    let keys: OlderKeys | undefined;
    const changes = mutation.changes.flatMap((change): RowChange[] => {
      if (
        change.kind !== 'deleteSlice' ||
        change.slice.isRow ||
        change.slice.isByValue ||
        table.unmigrated === undefined
      )
        return [rekeyed(table, change)];
      keys ??= olderKeys(transaction, write, table, partition);
      return presentSlices(keys, change.slice).map((slice) => ({ ...change, slice }));
    });
    return { ...mutation, changes };
  });
  return { ...write, mutations };
}

/** For each row, in their present order: its clustering and the one that it had. Both end with `ROW_VALUE`. */
type OlderKeys = readonly (readonly [present: ByteKey, older: ByteKey])[];

/** Of the rows that the partition has, and of those that the write adds to it. */
function olderKeys(transaction: Transaction, { mutations }: RowWrite, table: Table, partition: ByteKey): OlderKeys {
  const clustering = table.clustering.map(({ isKeyedByValue: _, ...column }) => column);
  const older = { ...table, clustering };
  const keys = new Map<ByteKey, ByteKey>();
  const start = partition + ROW_AREA;
  transaction.scan(start, afterPrefix(start), false, (key, value) => {
    if (isElementValue(value)) return true;
    row.parse(value);
    const cell = row.columns.slice(0, row.cellCount).indexOf((table.spelling as Column).id);
    const present = key.slice(start.length);
    keys.set(
      present,
      cell < 0 ? present : clusteringKey(older, splitFields(row.value(cell), clustering.length)) + ROW_VALUE,
    );
    return true;
  });
  for (const change of mutations.flatMap((each) => (each.partition === partition ? each.changes : []))) {
    if (change.kind !== 'upsert' || change.clustering === null) continue;
    keys.set(presentKey(table, change.clustering) + ROW_VALUE, change.clustering + ROW_VALUE);
  }
  return [...keys].sort(([a], [b]) => (a < b ? -1 : 1));
}

/** The runs of rows that were within the slice. Its bounds cannot be translated: those of `<= 2` and `< 2.0` are the same key. */
function presentSlices(keys: OlderKeys, { lo, hi }: Slice): Slice[] {
  const slices: Slice[] = [];
  let isInRun = false;
  for (const [present, older] of keys) {
    const isWithin = lo <= older && (hi === null || older < hi);
    if (isWithin) {
      const first = isInRun ? (slices.pop() as Slice).lo : present;
      slices.push({ lo: first, hi: present.slice(0, -1) + ROW_END, isRow: false });
    }
    isInRun = isWithin;
  }
  return slices;
}

function presentKey(table: Table, clustering: ByteKey): ByteKey {
  return clusteringKey(table, clusteringValues(table, clustering, 0));
}

function rekeyed(table: Table, change: RowChange): RowChange {
  if (change.kind === 'deleteRow') return { ...change, clustering: presentKey(table, change.clustering) };
  if (change.kind === 'deleteSlice' && change.slice.isRow)
    return { ...change, slice: { ...change.slice, lo: presentKey(table, change.slice.lo) } };
  if (change.kind !== 'upsert' || change.clustering === null) return change;
  const spelling = spellingOf(table, clusteringValues(table, change.clustering, 0));
  const clustering = presentKey(table, change.clustering);
  if (spelling === undefined) return { ...change, clustering };
  return {
    ...change,
    clustering,
    columns: [...change.columns, table.spelling as Column],
    values: [...change.values, spelling],
  };
}
