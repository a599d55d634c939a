/**
 * Writes of rows within one transaction on the leader: conditions first, then everything that could refuse, then the changes, each over
 * what those before it have done. A tablet's transaction knows no way back, so nothing is refused after the first change.
 */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { invalidRequest } from '../errors.ts';
import type { RowChange, RowMutation, RowWrite, Upsert, WriteResult } from './commands.ts';
import { unmetConditions } from './conditions.ts';
import { deleteIndexedRow, deletePartition, deleteSlice } from './delete.ts';
import { hasEntries, IndexKeeper } from './index-keeper.ts';
import { CLUSTERING_BYTES_MAX, keyTooLong, rowKey } from './layout.ts';
import { findPlace, type ListPlaces } from './list-places.ts';
import { leaveTombstones, withoutDeleted } from './tombstones.ts';
import { type RowPlace, upsertRow } from './upsert.ts';
import { checkViewKeys } from './view-rows.ts';

/** The size of the values of one write; Cassandra's default too. */
export const WRITE_BYTES_MAX = 16 * 1024 * 1024;

const APPLIED: WriteResult = { applied: true, current: null };
const YIELDED: WriteResult = { applied: false, current: null };

const keeper = new IndexKeeper();

/**
 * `slotFirst`: of the tablet. `age_ms`: of the batch that it is a late part of; then `applied` is false when something newer has stayed.
 * Throws `CqlError` before anything is written.
 */
export function writeRows(transaction: Transaction, write: RowWrite, slotFirst: number, age_ms = 0): WriteResult {
  if (write.conditions !== null) {
    const current = unmetConditions(transaction, write.conditions);
    if (current !== null) return { applied: false, current };
  }
  const left = age_ms === 0 ? write : withoutDeleted(transaction, write, slotFirst, age_ms);
  const places = prepare(transaction, left);
  leaveTombstones(transaction, left, slotFirst, age_ms);
  let isWhole = left === write;
  for (const mutation of left.mutations) isWhole = mutate(transaction, mutation, slotFirst, age_ms, places) && isWhole;
  return isWhole ? APPLIED : YIELDED;
}

/** Throws what the write has to be refused for. */
function prepare(transaction: Transaction, write: RowWrite): ListPlaces | null {
  checkWrite(write);
  let places: ListPlaces | null = null;
  for (const { partition, changes } of write.mutations) {
    for (const change of changes) {
      if (change.kind !== 'upsert') continue;
      for (const each of change.collections) {
        if (each.kind !== 'setIndex') continue;
        places ??= new Map();
        places.set(each, findPlace(transaction, rowKey(partition, change.clustering), each));
      }
    }
  }
  return places;
}

/** Throws what the write has to be refused for whatever is stored. */
export function checkWrite({ mutations }: RowWrite): void {
  let bytes = 0;
  for (const { table, changes } of mutations) {
    for (const change of changes) {
      if (change.kind === 'deleteRow') checkKey(change.clustering);
      if (change.kind !== 'upsert') continue;
      checkKey(change.clustering);
      if (table.views.length > 0) checkViewKeys(table, change);
      bytes += bytesOf(change);
      if (table.isCounter) checkAmounts(change);
    }
  }
  if (bytes > WRITE_BYTES_MAX) {
    throw invalidRequest(`Mutation of ${bytes} bytes is too large for the maximum size of ${WRITE_BYTES_MAX}`);
  }
}

function checkKey(clustering: ByteKey | null): void {
  if (clustering !== null && clustering.length > CLUSTERING_BYTES_MAX)
    throw keyTooLong(clustering.length, CLUSTERING_BYTES_MAX);
}

/** What is added to counters. Bound values may be empty, which stands for null. */
function checkAmounts({ values }: Upsert): void {
  for (const value of values) if (value?.length === 0) throw invalidRequest('Invalid null value for counter increment');
}

function bytesOf({ values, collections }: Upsert): number {
  let bytes = 0;
  for (let i = 0; i < values.length; i += 1) bytes += values[i]?.length ?? 0;
  for (const change of collections) {
    if (change.kind === 'setIndex') bytes += change.value?.length ?? 0;
    else if (change.kind === 'remove') continue;
    else for (const value of change.values) bytes += value?.length ?? 0;
  }
  return bytes;
}

/** False when something newer has stayed. */
function mutate(
  transaction: Transaction,
  { table, partition, changes }: RowMutation,
  slotFirst: number,
  age_ms: number,
  places: ListPlaces | null,
): boolean {
  const place: RowPlace = { key: '', table, slotFirst, age_ms, hasYielded: false };
  for (let i = 0; i < changes.length; i += 1) change(transaction, place, partition, changes[i] as RowChange, places);
  return !place.hasYielded;
}

function change(
  transaction: Transaction,
  place: RowPlace,
  partition: ByteKey,
  each: RowChange,
  places: ListPlaces | null,
): void {
  switch (each.kind) {
    case 'upsert':
      place.key = rowKey(partition, each.clustering);
      if (!hasEntries(place.table)) upsertRow(transaction, place, each, places);
      else {
        const before = keeper.entriesOf(transaction, place, partition);
        upsertRow(transaction, place, each, places);
        keeper.replace(transaction, place, partition, before);
      }
      return;
    case 'deleteRow':
      deleteIndexedRow(transaction, place, partition, rowKey(partition, each.clustering), each.stamp);
      return;
    case 'deleteSlice':
      deleteSlice(transaction, place, partition, each.slice, each.stamp);
      return;
    default:
      deletePartition(transaction, place, partition, each.stamp);
  }
}
