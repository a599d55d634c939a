/** Takes a write of a row apart into the least writes that can have a stamp of their own, and joins some of them again. */
import { SPELLING_ID } from '../schema/model.ts';
import type { CollectionChange, Stamp, Upsert } from './commands.ts';

export function cellsOf(change: Upsert): Upsert[] {
  const nothing: Upsert = { ...change, marker: false, columns: [], values: [], collections: [] };
  return [
    ...(change.marker ? [{ ...nothing, marker: true }] : []),
    ...change.columns.flatMap((column, i) =>
      change.values[i] === undefined ? [] : { ...nothing, columns: [column], values: [change.values[i]] },
    ),
    ...change.collections.flatMap(elementsOf).map((each) => ({ ...nothing, collections: [each] })),
  ];
}

function elementsOf(change: CollectionChange): CollectionChange[] {
  if (change.kind === 'remove') return change.keys.map((key) => ({ ...change, keys: [key] }));
  if (change.kind !== 'put' || change.keys.length === 0) return [change];
  const puts = change.keys.map((key, i) => ({
    ...change,
    replace: false,
    keys: [key],
    values: change.values.slice(i, i + 1),
  }));
  if (!change.replace) return puts;
  // The null fields of a value that is assigned as a whole are not deleted one by one.
  return [{ ...change, keys: [], values: [] }, ...puts.filter(({ values }) => values[0] !== null)];
}

/** One write for each stamp among these cells of a row. The spelling comes last, since it is not kept without a row. */
export function joinedByStamp(cells: readonly Upsert[]): Upsert[] {
  const groups = new Map<Stamp | null, Upsert[]>();
  for (const cell of cells) {
    const group = groups.get(cell.stamp) ?? [];
    groups.set(cell.stamp, group);
    group.push(cell);
  }
  const rank = ({ columns }: Upsert): number => (columns.at(-1)?.id === SPELLING_ID ? 1 : 0);
  return [...groups.values()].map(joined).sort((a, b) => rank(a) - rank(b));
}

function joined(cells: readonly Upsert[]): Upsert {
  return {
    ...(cells[0] as Upsert),
    marker: cells.some(({ marker }) => marker),
    columns: cells.flatMap(({ columns }) => columns),
    values: cells.flatMap(({ values }) => values),
    collections: cells.flatMap(({ collections }) => collections),
  };
}
