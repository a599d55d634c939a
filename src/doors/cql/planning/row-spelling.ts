/** Adds to the writes of a row how its clustering was spelled, where its key does not tell (`Table.spelling`). */
import type { RowChange } from '../rows/commands.ts';
import { spellingOf } from '../rows/layout.ts';
import type { Column, Table } from '../schema/model.ts';

export function withSpelling(table: Table, clustering: readonly Buffer[], changes: readonly RowChange[]): RowChange[] {
  const spelling = spellingOf(table, clustering);
  return changes.map((change) =>
    spelling === undefined || change.kind !== 'upsert' || change.clustering === null
      ? change
      : { ...change, columns: [...change.columns, table.spelling as Column], values: [...change.values, spelling] },
  );
}
