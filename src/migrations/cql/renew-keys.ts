/**
 * Gives a row and its elements the keys that their values have now (older-types.ts, `Table.unmigrated`). A row that has been written anew under its
 * present key meanwhile takes in what the other had, later writes before earlier ones.
 */

import type { Stamp } from '../../doors/cql/rows/commands.ts';
import { DeferredDeletions } from '../../doors/cql/rows/deferred-deletions.ts';
import { completeRow } from '../../doors/cql/rows/delete.ts';
import { moveExpiryEntry } from '../../doors/cql/rows/expiry.ts';
import { IndexKeeper } from '../../doors/cql/rows/index-keeper.ts';
import {
  boundedPart,
  clusteringKey,
  clusteringValues,
  ELEMENT,
  elementPrefix,
  partitionEnd,
  ROW_END,
  ROW_VALUE,
  rowKey,
  STATIC_AREA,
  spellingOf,
} from '../../doors/cql/rows/layout.ts';
import { freePlace, placeKey } from '../../doors/cql/rows/list-places.ts';
import { elementMapKey, elementStamp, elementValue, RowEncoder, StoredRow } from '../../doors/cql/rows/row-value.ts';
import type { RowPlace } from '../../doors/cql/rows/upsert.ts';
import type { Column, Table } from '../../doors/cql/schema/model.ts';
import { encodeKeyPart } from '../../doors/cql/types/key-format.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { elementKeyType, mayBeShorter } from './older-types.ts';

const one = new StoredRow();
const other = new StoredRow();
const encoder = new RowEncoder();
const keeper = new IndexKeeper();

/** `key`: what the row's keys begin with. */
export function renewRow(transaction: Transaction, table: Table, key: ByteKey, slotFirst: number): void {
  const partition = key.slice(0, partitionEnd(table, key));
  const place: RowPlace = { key, table, slotFirst };
  const deferred = new DeferredDeletions(transaction, slotFirst);
  completeRow(deferred, place);
  const before = keeper.entriesOf(transaction, place, partition);
  if (key[partition.length] !== STATIC_AREA) {
    const values = clusteringValues(table, key, partition.length + 1);
    place.key = rowKey(partition, clusteringKey(table, values));
    if (place.key !== key) {
      completeRow(deferred, place);
      for (const [entry, value] of keeper.entriesOf(transaction, place, partition)) before.set(entry, value);
      moveRow(transaction, key, place, spellingOf(table, values));
    }
  }
  for (const column of [...table.statics, ...table.regulars]) renewElements(transaction, place.key, column);
  // Entries of the present values are put in any case; those of older ones are found by the index's own check.
  for (const entry of [...before.keys()].reverse()) transaction.delete(entry);
  keeper.replace(transaction, place, partition, NO_ENTRIES);
}

export function hasOlderKey(table: Table, key: ByteKey): boolean {
  const at = partitionEnd(table, key);
  return key[at] !== STATIC_AREA && key.slice(at + 1) !== clusteringKey(table, clusteringValues(table, key, at + 1));
}

const NO_ENTRIES: ReadonlyMap<ByteKey, Buffer> = new Map();

function moveRow(transaction: Transaction, from: ByteKey, to: RowPlace, spelling: Buffer | undefined): void {
  const stored = transaction.get(from + ROW_VALUE);
  if (stored === undefined) return;
  const there = transaction.get(to.key + ROW_VALUE);
  one.parse(stored);
  if (spelling !== undefined) one.parse(withSpelling(one, to.table.spelling as Column, spelling));
  if (there === undefined) other.clear();
  else other.parse(there);
  mergeRows(to.table);
  const ends = [one.entry_ms, other.entry_ms].filter((end_ms) => end_ms > 0);
  const entry_ms = ends.length === 0 ? 0 : Math.min(...ends);
  moveExpiryEntry(transaction, { key: from, slotFirst: to.slotFirst }, one.entry_ms, 0);
  moveExpiryEntry(transaction, to, other.entry_ms, entry_ms);
  transaction.delete(from + ROW_VALUE);
  transaction.put(to.key + ROW_VALUE, encoder.finish(one.mayHaveElements || other.mayHaveElements, entry_ms));
  for (const { id, type } of to.table.regulars) {
    if (there !== undefined && type.kind === 'list' && !type.frozen) joinLists(transaction, from, to.key, id);
  }
  for (const [key, value] of elementsOf(transaction, from + ELEMENT, from + ROW_END))
    moveElement(transaction, key, to.key + key.slice(from.length), value);
}

/** All lists begin at the same place, so the elements get new ones: the list that was begun earlier comes first. */
function joinLists(transaction: Transaction, from: ByteKey, to: ByteKey, column: number): void {
  const [start, end] = [elementPrefix(column), elementPrefix(column + 1)];
  const moved = elementsOf(transaction, from + start, from + end);
  const kept = elementsOf(transaction, to + start, to + end);
  if (moved.length === 0 || kept.length === 0) return;
  const first = freePlace(transaction, to, column, earliestStamp(moved) >= earliestStamp(kept), moved.length);
  for (const [i, [key, value]] of moved.entries())
    moveElement(transaction, key, to + start + placeKey(first + i), value);
}

function earliestStamp(elements: readonly [ByteKey, Buffer][]): Stamp {
  return elements.map(([, value]) => elementStamp(value)).toSorted((a, b) => (a < b ? -1 : 1))[0] as Stamp;
}

/** The cell is as late as the row's latest write, and lasts as long as anything in the row. */
function withSpelling(row: StoredRow, column: Column, spelling: Buffer): Buffer {
  encoder.begin();
  const times = row.times.slice(0, row.cellCount);
  for (const [cell, time] of times.entries()) encoder.copy(row, cell, copyTime(row, time));
  if (row.marker >= 0) {
    encoder.marker = copyTime(row, row.marker);
    times.push(row.marker);
  }
  const [latest] = times.toSorted((a, b) => later(row, b, row, a));
  const ends = times.map((time) => row.ends_ms[time] as number);
  const end_ms = row.mayHaveElements || ends.includes(0) ? 0 : Math.max(0, ...ends);
  const [stamp, isExplicit] = latest === undefined ? [0, false] : [row.stamps[latest], row.explicit[latest]];
  encoder.cell(column.id, encoder.time(stamp as Stamp, isExplicit as boolean, end_ms), spelling);
  return encoder.finish(row.mayHaveElements, row.entry_ms);
}

/** Fills the encoder with what both rows have, of each column the later write, and of counters the sum. */
function mergeRows({ isCounter, byId }: Table): void {
  encoder.begin();
  const markers = [one, other].filter(({ marker }) => marker >= 0);
  const [marker] = markers.sort((a, b) => later(b, b.marker, a, a.marker));
  if (marker !== undefined) encoder.marker = copyTime(marker, marker.marker);
  let [a, b] = [0, 0];
  while (a < one.cellCount || b < other.cellCount) {
    const left = a < one.cellCount ? (one.columns[a] as number) : Number.POSITIVE_INFINITY;
    const right = b < other.cellCount ? (other.columns[b] as number) : Number.POSITIVE_INFINITY;
    const isLeft =
      left < right || (left === right && later(one, one.times[a] as number, other, other.times[b] as number) > 0);
    if (isCounter && left === right && byId.has(left)) {
      const time = isLeft ? copyTime(one, one.times[a] as number) : copyTime(other, other.times[b] as number);
      encoder.cell(left, time, sumOf(one.value(a), other.value(b)));
    } else if (isLeft) encoder.copy(one, a, copyTime(one, one.times[a] as number));
    else encoder.copy(other, b, copyTime(other, other.times[b] as number));
    if (left <= right) a += 1;
    if (right <= left) b += 1;
  }
}

function sumOf(a: Buffer, b: Buffer): Buffer {
  const sum = Buffer.allocUnsafe(8);
  sum.writeBigInt64BE(BigInt.asIntN(64, a.readBigInt64BE(0) + b.readBigInt64BE(0)), 0);
  return sum;
}

function later(a: StoredRow, timeOfA: number, b: StoredRow, timeOfB: number): number {
  const [x, y] = [a.stamps[timeOfA] as Stamp, b.stamps[timeOfB] as Stamp];
  return x > y ? 1 : x < y ? -1 : 0;
}

function copyTime(row: StoredRow, time: number): number {
  return encoder.time(row.stamps[time] as Stamp, row.explicit[time] as boolean, row.ends_ms[time] as number);
}

function renewElements(transaction: Transaction, row: ByteKey, { id, type }: Column): void {
  const part = elementKeyType(type);
  if (part === undefined || !mayBeShorter(part)) return;
  const prefix = row + elementPrefix(id);
  for (const [key, value] of elementsOf(transaction, prefix, row + elementPrefix(id + 1))) {
    const own = type.kind === 'set' ? elementValue(value, false) : elementMapKey(value);
    moveElement(transaction, key, prefix + boundedPart(encodeKeyPart(part, own)), value);
  }
}

function elementsOf(transaction: Transaction, lo: ByteKey, hi: ByteKey): [ByteKey, Buffer][] {
  const elements: [ByteKey, Buffer][] = [];
  transaction.scan(lo, hi, false, (key, value) => {
    elements.push([key, value]);
    return true;
  });
  return elements;
}

function moveElement(transaction: Transaction, from: ByteKey, to: ByteKey, value: Buffer): void {
  if (from === to) return;
  const there = transaction.get(to);
  transaction.delete(from);
  if (there === undefined || elementStamp(there) < elementStamp(value)) transaction.put(to, value);
}
