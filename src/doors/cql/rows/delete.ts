/**
 * Deletions of rows, of slices of a partition and of partitions. Cells whose stamp is later than the deletion survive; in the order of
 * arrival only those of USING TIMESTAMP can be. One that would have to visit many rows is deferred (deferred-deletions.ts).
 */

import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Table } from '../schema/model.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { RowChange, Stamp, Upsert } from './commands.ts';
import type { DeferredDeletions } from './deferred-deletions.ts';
import { askForExpiryCheck, ExpiryEntries, moveExpiryEntry } from './expiry.ts';
import { firstKeys } from './first-key.ts';
import { Holding, UNLIMITED } from './holding.ts';
import { askForIndexCheck } from './index-entries.ts';
import { followsElements, hasEntries, IndexKeeper } from './index-keeper.ts';
import { ELEMENT, partitionEnd, ROW_AREA, ROW_END, ROW_VALUE, rowKey, slotOfKey } from './layout.ts';
import type { Piece } from './range-tombstones.ts';
import { removeElements } from './remove-elements.ts';
import {
  elementEnd_ms,
  elementStamp,
  entryOfRow_ms,
  isElementExplicit,
  isElementValue,
  RowEncoder,
  StampBounds,
  StoredRow,
} from './row-value.ts';
import { readStampBytes } from './stamp-bytes.ts';
import { ROWS_ALWAYS_READ } from './stamp-ceilings.ts';
import { isWithin } from './stamp-range.ts';
import { aheadOfTimeKey } from './tablet-keys.ts';
import type { RowPlace } from './upsert.ts';
import { STAMP_MAX, WriteTime } from './write-rules.ts';

/** Up to as many rows are deleted one by one. */
const ROWS_ONE_BY_ONE = threshold('cql.delete.rows', 16);
/** Up to as many rows of a table with indexes are looked at to delete their entries; of more, the background removes the entries. */
const INDEXED_ROWS_MAX = threshold('cql.delete.indexedRows', 5_000);
/** Up to as many elements are deleted one by one. */
const ELEMENTS_ONE_BY_ONE = threshold('cql.delete.elements', 64);
/** A key of a table with indexes or views takes about so many times as long to delete. */
const COST_WITH_ENTRIES = 16;
/** Of a deferred deletion. */
const KEYS_A_STEP = threshold('cql.delete.keysPerStep', 256);
/** A static row and a few rows. */
const KEYS_PROBED = 4;

const row = new StoredRow();
const encoder = new RowEncoder();
const time = new WriteTime();
const stepping = new Holding('left');

type Deletion = Exclude<RowChange, Upsert>;

/** `transaction`: the rows as they are stored. Without `deferred` all is done at once. */
export function deleteRows(
  transaction: Transaction,
  place: RowPlace,
  partition: ByteKey,
  deletion: Deletion,
  deferred: DeferredDeletions | null,
): void {
  const only = onlyRow(partition, deletion);
  if (only !== null) {
    deleteIndexedRow(transaction, place, partition, only, deletion.stamp);
    return;
  }
  const { table } = place;
  const [lo, hi] = deletedKeys(partition, deletion);
  const stamp = deletion.stamp ?? place.stamp ?? null;
  const newer = newerPart(transaction, place, { lo, hi }, stamp);
  const isTotal = newer === null;
  // Null: no one stamp says what goes.
  const upTo = isTotal ? STAMP_MAX : place.beats === undefined ? stamp : null;
  const mayDefer = deferred !== null && upTo !== null;
  const expires = mayDefer && isTotal && endsWithExpiring(transaction, lo, hi);
  const isRead = !isTotal || hasEntries(table) || (expires && transaction.isOnReserve !== true);
  if (mayDefer && isRead && !takeKeys(deferred, table, lo, hi)) {
    deferred.defer(lo, hi, upTo);
    if (newer === null) return;
    deferred.defer(lo, newer.lo, STAMP_MAX);
    deferred.defer(newer.hi, hi, STAMP_MAX);
  } else if (stamp !== null && place.stamp !== undefined && !isTotal)
    deleteOlder(transaction, place, partition, { lo, hi, isBounded: mayDefer }, stamp);
  else {
    const rows = rowsWithin(transaction, lo, hi, isTotal ? oneByOneMax(table) : Number.POSITIVE_INFINITY);
    if (rows === null) removeAll(transaction, place, lo, hi, expires);
    else for (const key of rows) deleteIndexedRow(transaction, place, partition, key, stamp);
  }
}

/** The part of the range in which cells may survive; null when none does. */
function newerPart(transaction: Transaction, place: RowPlace, range: KeyRange, stamp: Stamp | null): KeyRange | null {
  const { ceilings, table, age_ms = 0 } = place;
  if (stamp === null) return age_ms === 0 && !isAheadOfTime(transaction, table, slotOfKey(range.lo)) ? null : range;
  if (ceilings === undefined || place.stamp === undefined || table.clustering.length === 0) return range;
  if (rowsWithin(transaction, range.lo, range.hi, ROWS_ALWAYS_READ.value) !== null) return range;
  return place.isNewest === true ? null : ceilings.newerPart(transaction, place, range, stamp);
}

/** Whether a row at either end has a TTL. Only then is a range worth reading for its entries in the expiry index. */
function endsWithExpiring(transaction: Transaction, lo: ByteKey, hi: ByteKey): boolean {
  return [false, true].some((reverse) => {
    let expires = false;
    let left = KEYS_PROBED;
    transaction.scan(lo, hi, reverse, (_, value) => {
      expires = entryOfRow_ms(value) > 0;
      return !expires && --left > 0;
    });
    return expires;
  });
}

/** False when the range has more keys than the command may still visit. */
function takeKeys(deferred: DeferredDeletions, table: Table, lo: ByteKey, hi: ByteKey): boolean {
  const cost = costOfKey(table);
  const countMax = Math.max(1, Math.floor(deferred.keysLeft / cost));
  const count = firstKeys(deferred.stored, lo, hi, countMax + 1).length;
  deferred.keysLeft -= count * cost;
  return count <= countMax;
}

function costOfKey(table: Table): number {
  return hasEntries(table) ? COST_WITH_ENTRIES : 1;
}

/** Has the row undergo a deferred deletion, if one is about it and its `holding` allows. */
export function completeRow(deferred: DeferredDeletions, place: RowPlace): void {
  const { key } = place;
  const piece = deferred.pieceAt(key + ROW_VALUE);
  if (piece !== undefined) complete(deferred, piece, place, key + ROW_VALUE, key + ROW_END);
}

/** The same for the first few rows of a piece. Returns the number of their keys. */
export function completeFirstRows(deferred: DeferredDeletions, piece: Piece, table: Table, slotFirst: number): number {
  const countMax = KEYS_A_STEP.value / costOfKey(table);
  const stamps = new StampBounds();
  const place: RowPlace = { key: '', table, slotFirst, holding: stepping.renewed() };
  const rows: ByteKey[] = [];
  const expiring = new ExpiryEntries(slotFirst);
  let count = 0;
  let end = piece.hi;
  let hasElements = false;
  deferred.stored.scan(piece.lo, piece.hi, false, (key, value) => {
    if (count >= countMax && !isElementValue(value)) end = key;
    else {
      count += 1;
      stamps.add(value);
      expiring.note(key, value);
      if (isElementValue(value)) hasElements = true;
      else if (hasEntries(table)) rows.push(key.slice(0, -1));
    }
    return end !== key;
  });
  if (stamps.newest > piece.stamp || (hasElements && followsElements(table)))
    complete(deferred, piece, place, piece.lo, end);
  else {
    for (const key of rows) keeper.remove(deferred.stored, { key, table, slotFirst });
    expiring.remove(deferred.stored);
    // Until the next flush, a query would step over each row that was deleted by its key.
    deferred.stored.deleteRange(piece.lo, end);
    deferred.cut(piece, piece.lo, end);
  }
  return count;
}

function complete(
  deferred: DeferredDeletions,
  piece: Piece,
  { table, slotFirst, holding }: RowPlace,
  lo: ByteKey,
  hi: ByteKey,
): void {
  const { stamp } = piece;
  deleteOlder(
    deferred.stored,
    { key: '', table, slotFirst, stamp, holding },
    lo.slice(0, partitionEnd(table, lo + ROW_AREA)),
    { lo, hi, isBounded: true },
    stamp,
  );
  if (holding?.isUnfinished !== true) deferred.cut(piece, lo, hi);
}

/** The range of keys that a deletion is about. */
export function deletedKeys(partition: ByteKey, deletion: Deletion): [lo: ByteKey, hi: ByteKey] {
  const only = onlyRow(partition, deletion);
  if (only !== null) return [only + ROW_VALUE, only + ROW_END];
  if (deletion.kind !== 'deleteSlice') return [partition, afterPrefix(partition)];
  const start = partition + ROW_AREA;
  const { lo, hi } = deletion.slice;
  return [start + lo, hi === null ? afterPrefix(start) : start + hi];
}

function onlyRow(partition: ByteKey, deletion: Deletion): ByteKey | null {
  if (deletion.kind === 'deleteRow') return rowKey(partition, deletion.clustering);
  return deletion.kind === 'deleteSlice' && deletion.slice.isRow ? rowKey(partition, deletion.slice.lo) : null;
}

function deleteRow(transaction: Transaction, place: RowPlace, stamp: Stamp | null): void {
  const { key } = place;
  const stored = transaction.get(key + ROW_VALUE);
  // Where there are elements, there is a value.
  if (stored === undefined) return;
  row.parse(stored);
  time.begin(transaction, stamp, 0, place);
  keepSurvivors();
  let soonest_ms = encoder.soonest_ms;
  let keepsElements = false;
  if (row.mayHaveElements) {
    const stays = (value: Buffer): boolean => {
      const end_ms = elementEnd_ms(value);
      if (!time.counts(end_ms) || !time.survivesDeletion(elementStamp(value), isElementExplicit(value))) return false;
      if (end_ms > 0 && (soonest_ms === 0 || end_ms < soonest_ms)) soonest_ms = end_ms;
      return true;
    };
    const elements = { lo: key + ELEMENT, hi: key + ROW_END };
    const holding = place.holding ?? UNLIMITED;
    keepsElements = removeElements(transaction, elements, stays, holding, ELEMENTS_ONE_BY_ONE.value).keepsAny;
  }
  if (time.hasYielded) place.hasYielded = true;
  if (row.entry_ms !== soonest_ms) moveExpiryEntry(transaction, place, row.entry_ms, soonest_ms);
  if (encoder.isEmpty && !keepsElements) transaction.delete(key + ROW_VALUE);
  else transaction.put(key + ROW_VALUE, encoder.finish(keepsElements, soonest_ms));
}

/** Fills the encoder with what of the row's value survives. */
function keepSurvivors(): void {
  encoder.begin();
  if (row.marker >= 0 && survives(row.marker)) encoder.marker = encoder.timeOf(row, row.marker);
  for (let i = 0; i < row.cellCount; i += 1) {
    const at = row.times[i] as number;
    if (survives(at)) encoder.copy(row, i, encoder.timeOf(row, at));
  }
}

function survives(at: number): boolean {
  return (
    time.counts(row.ends_ms[at] as number) &&
    time.survivesDeletion(row.stamps[at] as Stamp, row.explicit[at] as boolean)
  );
}

/**
 * Reads the stamps of the range. Long runs of rows that go altogether are removed as ranges, and rows that are newer are left alone. Only a
 * range that `isBounded` is small enough for a deletion of each entry in the expiry index.
 */
function deleteOlder(
  transaction: Transaction,
  place: RowPlace,
  partition: ByteKey,
  { lo, hi, isBounded }: KeyRange & { readonly isBounded: boolean },
  stamp: Stamp,
): void {
  const countMax = oneByOneMax(place.table);
  const rows: ByteKey[] = [];
  const ranges: [lo: ByteKey, hi: ByteKey][] = [];
  let run: ByteKey[] = [];
  const endRun = (end: ByteKey): void => {
    if (run.length > countMax) ranges.push([run[0] as ByteKey, end]);
    else for (const key of run) rows.push(key);
    run = [];
  };
  eachRowsStamps(transaction, lo, hi, (key, { oldest, newest }) => {
    const isBeaten = isWithin(place.beats, oldest) && isWithin(place.beats, newest);
    if (newest > stamp && !isBeaten) {
      endRun(key);
      place.hasYielded = true;
      if (oldest <= stamp || place.beats !== undefined) rows.push(key);
    } else if (run.length <= countMax) run.push(key);
  });
  endRun(hi);
  for (const range of ranges)
    removeAll(transaction, place, ...range, isBounded && endsWithExpiring(transaction, ...range));
  for (const key of rows) deleteIndexedRow(transaction, place, partition, key.slice(0, -1), stamp);
}

/** `visit` gets the key of each row's value. */
function eachRowsStamps(
  transaction: Transaction,
  lo: ByteKey,
  hi: ByteKey,
  visit: (key: ByteKey, stamps: StampBounds) => void,
): void {
  let current: ByteKey | undefined;
  let stamps = new StampBounds();
  transaction.scan(lo, hi, false, (key, value) => {
    if (!isElementValue(value)) {
      if (current !== undefined) visit(current, stamps);
      current = key;
      stamps = new StampBounds();
    }
    stamps.add(value);
    return true;
  });
  if (current !== undefined) visit(current, stamps);
}

function oneByOneMax({ views, indexes }: Table): number {
  if (views.length > 0) return Number.POSITIVE_INFINITY;
  return indexes.length > 0 ? INDEXED_ROWS_MAX.value : ROWS_ONE_BY_ONE.value;
}

/** `expires`: the range may have entries in the expiry index. It is read for them, unless the disk is full. */
function removeAll(
  transaction: Transaction,
  { table, slotFirst }: RowPlace,
  lo: ByteKey,
  hi: ByteKey,
  expires: boolean,
): void {
  if (expires && transaction.isOnReserve === true) askForExpiryCheck(transaction, slotFirst);
  else if (expires) {
    const entries = new ExpiryEntries(slotFirst);
    transaction.scan(lo, hi, false, (key, value) => {
      entries.note(key, value);
      return true;
    });
    entries.remove(transaction);
  }
  transaction.deleteRange(lo, hi);
  for (const index of table.indexes) askForIndexCheck(transaction, slotFirst, index);
}

/** What the rows' keys begin with; null when there are more than `countMax`. */
function rowsWithin(transaction: Transaction, lo: ByteKey, hi: ByteKey, countMax: number): ByteKey[] | null {
  const rows: ByteKey[] = [];
  transaction.scan(lo, hi, false, (key, value) => {
    if (!isElementValue(value)) rows.push(key.slice(0, -1));
    return rows.length <= countMax;
  });
  return rows.length > countMax ? null : rows;
}

/** Whether a client has given stamps, in this slot, that are later than now. */
function isAheadOfTime(transaction: Transaction, table: Table, slot: number): boolean {
  const noted = transaction.get(aheadOfTimeKey(slot, table.space));
  return noted !== undefined && readStampBytes(noted) > transaction.now_ms * 1_000;
}

const keeper = new IndexKeeper();

/** Deletes a row or a static row, with its entries in the indexes. */
function deleteIndexedRow(
  transaction: Transaction,
  place: RowPlace,
  partition: ByteKey,
  key: ByteKey,
  stamp: Stamp | null,
): void {
  place.key = key;
  if (hasEntries(place.table))
    keeper.shrink(transaction, place, partition, (noting) => deleteRow(noting, place, stamp));
  else deleteRow(transaction, place, stamp);
}
