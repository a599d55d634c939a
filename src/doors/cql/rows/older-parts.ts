/** A batch may have been logged before its tables were keyed by value. The rows that its parts name get their present keys. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Column, Table } from '../schema/model.ts';
import type { RowChange, RowWrite } from './commands.ts';
import { clusteringKey, clusteringValues, spellingOf } from './layout.ts';

export function withPresentKeys(write: RowWrite): RowWrite {
  if (write.mutations.every(({ table }) => table.unmigrated === undefined)) return write;
  const mutations = write.mutations.map((mutation) => {
    const { table, changes } = mutation;
    return table.unmigrated === undefined
      ? mutation
      : { ...mutation, changes: changes.map((each) => rekeyed(table, each)) };
  });
  return { ...write, mutations };
}

function rekeyed(table: Table, change: RowChange): RowChange {
  const present = (clustering: ByteKey): ByteKey => clusteringKey(table, clusteringValues(table, clustering, 0));
  if (change.kind === 'deleteRow') return { ...change, clustering: present(change.clustering) };
  if (change.kind === 'deleteSlice' && change.slice.isRow)
    return { ...change, slice: { ...change.slice, lo: present(change.slice.lo) } };
  if (change.kind !== 'upsert' || change.clustering === null) return change;
  const spelling = spellingOf(table, clusteringValues(table, change.clustering, 0));
  if (spelling === undefined) return change;
  return {
    ...change,
    clustering: present(change.clustering),
    columns: [...change.columns, table.spelling as Column],
    values: [...change.values, spelling],
  };
}
