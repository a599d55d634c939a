/**
 * Writes of rows within one transaction on the leader: conditions first, then everything that could refuse, then the changes
 * (write-rules.ts). A `CqlError` takes nothing back, so none is thrown after the first change. Only `HOLDS_TOO_MUCH` is (holding.ts).
 */

import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { invalidRequest } from '../errors.ts';
import {
  LEADER_TIME,
  type RowChange,
  type RowMutation,
  type RowWrite,
  type Stamp,
  type StampRange,
  type Upsert,
  type WriteResult,
} from './commands.ts';
import { unmetConditions } from './conditions.ts';
import { DeferredDeletions } from './deferred-deletions.ts';
import { completeRow, deleteRows } from './delete.ts';
import { FutureStamps } from './future-stamps.ts';
import { Holding } from './holding.ts';
import { hasEntries, IndexKeeper } from './index-keeper.ts';
import { CLUSTERING_BYTES_MAX, keyTooLong, rowKey } from './layout.ts';
import { leaderStamp } from './leader-stamp.ts';
import { hasListEdits, listEditsFirst } from './list-edits.ts';
import { findPlace, type ListPlaces } from './list-places.ts';
import { noteDeletions, withoutDeleted } from './recent-deletions.ts';
import type { StampCeilings } from './stamp-ceilings.ts';
import { Tombstones } from './tombstones.ts';
import { type RowPlace, upsertRow } from './upsert.ts';
import { checkViewKeys } from './view-rows.ts';

/** The size of the values of one write; Cassandra's default too. */
export const WRITE_BYTES_MAX = 16 * 1024 * 1024;

const APPLIED: WriteResult = { applied: true, current: null };
const YIELDED: WriteResult = { applied: false, current: null };
const SUPERSEDED: WriteResult = { applied: true, current: null, isSuperseded: true };

const keeper = new IndexKeeper();
const refusing = new Holding('refused');

/**
 * `slotFirst`: of the tablet. `age_ms`: of the batch that it is a late part of; in the order of arrival `applied` is false then when
 * something newer has stayed. Throws `CqlError` before anything is written.
 */
export function writeRows(
  transaction: Transaction,
  write: RowWrite,
  slotFirst: number,
  age_ms = 0,
  ceilings?: StampCeilings,
  holding = refusing.renewed(),
): WriteResult {
  if (write.conditions !== null) {
    const current = unmetConditions(transaction, write.conditions, write.mutations);
    if (current !== null) return { applied: false, current };
  }
  return write.stamp === undefined
    ? writeOnArrival(transaction, write, slotFirst, age_ms, ceilings, holding)
    : writeByStamp(transaction, write, write.stamp, slotFirst, ceilings, holding);
}

function writeByStamp(
  transaction: Transaction,
  write: RowWrite,
  given: Stamp | typeof LEADER_TIME,
  slotFirst: number,
  ceilings: StampCeilings | undefined,
  holding: Holding,
): WriteResult {
  let places = prepare(transaction, write);
  const chosen = given === LEADER_TIME ? leaderStamp(transaction, write, slotFirst, ceilings) : undefined;
  const stamp = chosen?.stamp ?? (given as Stamp);
  const { beats } = chosen ?? write;
  let { mutations } = write;
  if (mutations.some(hasListEdits)) {
    places ??= new Map();
    mutations = listEditsFirst(transaction, mutations, places, holding);
  }
  if (beats !== undefined) {
    const timing = { slotFirst, stamp, beats, ceilings, holding, isNewest: given === LEADER_TIME };
    mutations = beatFutureStamps(transaction, mutations, timing, places);
  }
  const isNewest = given === LEADER_TIME && !mutations.some(hasOwnStamps);
  let isSuperseded = false;
  for (const { table, partition, changes } of mutations) {
    const place: RowPlace = {
      key: '',
      table,
      slotFirst,
      stamp,
      age_ms: 0,
      ceilings,
      holding,
      isNewest,
      hasYielded: false,
    };
    const tombstones = new Tombstones(transaction, slotFirst, partition);
    for (const each of changes) {
      const left = tombstones.admit(each, each.stamp ?? stamp);
      if (left !== null) change(transaction, place, partition, left, places);
    }
    tombstones.save();
    if (place.hasYielded || tombstones.hasSuperseded) isSuperseded = true;
  }
  return isSuperseded ? SUPERSEDED : APPLIED;
}

/** Removes what the mutations delete, and returns them with later stamps for the cells that need one. */
function beatFutureStamps(
  transaction: Transaction,
  mutations: readonly RowMutation[],
  timing: Omit<RowPlace, 'key' | 'table'> & { stamp: Stamp; beats: StampRange },
  places: ListPlaces | null,
): RowMutation[] {
  const future = new FutureStamps(transaction, timing.slotFirst, timing.stamp, timing.beats);
  for (const mutation of mutations) {
    const place: RowPlace = { ...timing, key: '', table: mutation.table };
    for (const removal of future.removalsOf(mutation)) change(transaction, place, mutation.partition, removal, null);
  }
  return mutations.map((mutation) => future.raised(mutation, places));
}

function hasOwnStamps({ changes }: RowMutation): boolean {
  return changes.some(({ stamp }) => stamp !== null);
}

function writeOnArrival(
  transaction: Transaction,
  write: RowWrite,
  slotFirst: number,
  age_ms: number,
  ceilings: StampCeilings | undefined,
  holding: Holding,
): WriteResult {
  const left = age_ms === 0 ? write : withoutDeleted(transaction, write, slotFirst, age_ms);
  const places = prepare(transaction, left);
  noteDeletions(transaction, left, slotFirst, age_ms);
  let isWhole = left === write;
  for (const { table, partition, changes } of left.mutations) {
    const place: RowPlace = {
      key: '',
      table,
      slotFirst,
      stamp: undefined,
      age_ms,
      ceilings,
      holding,
      isNewest: false,
      hasYielded: false,
    };
    for (const each of changes) change(transaction, place, partition, each, places);
    if (place.hasYielded) isWhole = false;
  }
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

function change(
  seen: Transaction,
  place: RowPlace,
  partition: ByteKey,
  each: RowChange,
  places: ListPlaces | null,
): void {
  const deferred = seen instanceof DeferredDeletions ? seen : null;
  const transaction = deferred?.stored ?? seen;
  if (each.kind !== 'upsert') {
    deleteRows(transaction, place, partition, each, deferred);
    return;
  }
  place.key = rowKey(partition, each.clustering);
  if (deferred !== null) completeRow(deferred, place);
  if (!hasEntries(place.table)) {
    upsertRow(transaction, place, each, places);
    return;
  }
  keeper.upsert(transaction, place, partition, each, places);
}
