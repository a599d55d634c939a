/**
 * The rows of materialized views, as keys and values that follow from what is stored of one row of their base, as entries of an index do.
 * Cells keep their write times and their ends. The marker ends when the row leaves the view, so that readers see it go at the right moment;
 * views have no entries in the expiry index, since what the background removes from the base it removes from them.
 */

import type { ByteKey } from '../../../storage/ordered-store.ts';
import { columnOf } from '../schema/column-of.ts';
import type { Column, Table, View, ViewRestriction } from '../schema/model.ts';
import type { Operator, Stamp, Upsert } from './commands.ts';
import type { Entries } from './index-entries.ts';
import {
  CLUSTERING_BYTES_MAX,
  clusteringKey,
  elementPrefix,
  KEY_VALUE_BYTES_MAX,
  keyTooLong,
  placeOfValues,
  ROW_VALUE,
  rowKey,
  spellingOf,
} from './layout.ts';
import { compares } from './predicates.ts';
import { elementEnd_ms, elementStamp, RowEncoder } from './row-value.ts';
import { isSeen, type RowView } from './row-view.ts';

const encoder = new RowEncoder();

/** Adds what `row` is in the view: first the value, then the elements that are not skipped. */
export function addViewRow(row: RowView, table: View, into: Entries): void {
  const place = row.exists ? placeIn(table, row) : null;
  if (place === null) return;
  const { key, spelling } = place;
  const { row: stored } = row;
  encoder.begin();
  encoder.marker = encoder.time(0, false, endOf(row, table));
  for (let i = 0; i < stored.cellCount; i += 1) {
    if (!isKept(row, table, stored.columns[i] as number)) continue;
    const at = stored.times[i] as number;
    encoder.copy(stored, i, encoder.time(stored.stamps[at] as Stamp, false, stored.ends_ms[at] as number));
  }
  if (spelling !== undefined) encoder.cell((table.spelling as Column).id, encoder.time(0, false, 0), spelling);
  into.set(key + ROW_VALUE, encoder.finish(stored.mayHaveElements, 0));
  addElements(row, key, (id) => isKept(row, table, id) && !row.skipped.has(id), into);
}

/** Adds only the elements that `row` has loaded. `key`: what its keys in the view begin with. */
export function addViewElements(row: RowView, table: View, key: ByteKey, into: Entries): void {
  addElements(row, key, (id) => isKept(row, table, id), into);
}

function addElements({ elements }: RowView, key: ByteKey, isAdded: (id: number) => boolean, into: Entries): void {
  for (let i = 0; i < elements.count; i += 1) {
    const id = elements.columns[i] as number;
    if (isAdded(id)) into.set(key + elementPrefix(id) + elements.keys[i], elements.values[i] as Buffer);
  }
}

/** A view with all columns also has those that this node has not heard of yet. */
function isKept({ table: base }: RowView, table: View, id: number): boolean {
  return table.byId.has(id) || (table.view.hasAllColumns && !base.byId.has(id) && id !== base.spelling?.id);
}

/** Refuses a value that would make the key of a view too long. */
export function checkViewKeys(base: Table, { columns, values }: Upsert): void {
  for (const view of base.views) {
    const column = addedToKey(base, view);
    const value = column === undefined ? undefined : values[columns.indexOf(column)];
    if (value && value.length > KEY_VALUE_BYTES_MAX) throw keyTooLong(value.length);
  }
}

/** The column that is in the view's key and not in that of the base. */
function addedToKey(base: Table, view: View): Column | undefined {
  return base.regulars.find(({ name }) => view.byName.get(name)?.id === -1);
}

/** Null when the view's filter leaves the row out, when a part of the key is null, or when it is too long, which only values from before the view can be. */
function placeIn(view: View, row: RowView): { key: ByteKey; spelling: Buffer | undefined } | null {
  if (!view.view.filter.every((restriction) => isMet(row, restriction))) return null;
  const values = [...view.partitionKey, ...view.clustering].map(({ name }) => row.value(columnOf(row.table, name)));
  if (!values.every((value) => value !== null)) return null;
  if (values.some(({ length }) => length > CLUSTERING_BYTES_MAX)) return null;
  const clustering = values.splice(view.partitionKey.length);
  const key = rowKey(placeOfValues(view, values).prefix, clusteringKey(view, clustering));
  return { key, spelling: spellingOf(view, clustering) };
}

/** Whether elements may decide when the row leaves a view: nothing else of it lives for ever. */
export function mayEndWithElements({ row, table }: RowView): boolean {
  if (!row.mayHaveElements || (row.marker >= 0 && row.ends_ms[row.marker] === 0)) return false;
  for (let i = 0; i < row.cellCount; i += 1) {
    const at = row.times[i] as number;
    if (row.ends_ms[at] === 0 && isSeen(table.byId.get(row.columns[i] as number), row.stamps[at] as Stamp))
      return false;
  }
  return table.views.some((view) => addedToKey(table, view) === undefined);
}

/** When the row leaves the view; 0: never. */
function endOf({ row, elements, table }: RowView, view: View): number {
  const added = addedToKey(table, view);
  if (added !== undefined) return row.ends_ms[row.times[row.find(added.id)] as number] as number;
  const ends = row.marker < 0 ? [] : [row.ends_ms[row.marker] as number];
  for (let i = 0; i < row.cellCount; i += 1) {
    const at = row.times[i] as number;
    if (isSeen(table.byId.get(row.columns[i] as number), row.stamps[at] as Stamp)) ends.push(row.ends_ms[at] as number);
  }
  for (let i = 0; i < elements.count; i += 1) {
    const value = elements.values[i] as Buffer;
    if (isSeen(table.byId.get(elements.columns[i] as number), elementStamp(value))) ends.push(elementEnd_ms(value));
  }
  return ends.includes(0) ? 0 : ends.reduce((a, b) => Math.max(a, b));
}

function isMet(row: RowView, { columns, operator, values }: ViewRestriction): boolean {
  const holdsAt = (at: number, by: Operator, tuple: readonly Buffer[]): boolean => {
    const column = columnOf(row.table, columns[at] as string);
    return compares(column.type, row.value(column), by, [tuple[at] as Buffer]);
  };
  return values.some((tuple) => {
    // The first column that differs decides, or the last one.
    let at = 0;
    while (at < columns.length - 1 && holdsAt(at, '=', tuple)) at += 1;
    return holdsAt(at, operator === 'in' ? '=' : operator, tuple);
  });
}
