/**
 * The stamp of a write that brings none, or has conditions: the leader's time, and later than whatever the write replaces, deletes or could
 * be covered by. So it has all of its effect whatever the clocks say. Cells that it leaves alone do not count, and stamps from the future
 * are named apart (future-stamps.ts): they would spread, and hide the writes of drivers from then on.
 */

import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { elementKeys } from './collections.ts';
import type { CollectionChange, RowChange, RowWrite, Stamp, StampRange, Upsert } from './commands.ts';
import { deletedKeys } from './delete.ts';
import { elementPrefix, ROW_VALUE, rowKey } from './layout.ts';
import { elementStamp, isElementValue, StampBounds, StoredRow } from './row-value.ts';
import { ROWS_ALWAYS_READ, type StampCeilings } from './stamp-ceilings.ts';
import { spanning } from './stamp-range.ts';
import { later, NO_STAMP } from './tombstone-record.ts';
import { Tombstones } from './tombstones.ts';
import { cellsOf } from './upsert-cells.ts';
import { latestNow_ms, STAMP_AHEAD_MS_MAX, stampAfter, stampBefore } from './write-rules.ts';

const stored = new StoredRow();

export interface LeaderStamp {
  stamp: Stamp;
  /** The stamps more than `STAMP_AHEAD_MS_MAX` ahead that the write meets. */
  beats: StampRange | undefined;
}

/** Throws `CqlError` when no stamp is late enough. */
export function leaderStamp(
  transaction: Transaction,
  { mutations }: RowWrite,
  slotFirst: number,
  ceilings?: StampCeilings,
): LeaderStamp {
  // Drivers count from the beginning of each millisecond: their next write is later than this one even within it.
  const chosen: LeaderStamp = { stamp: transaction.now_ms * 1_000 - 1, beats: undefined };
  const horizon = (latestNow_ms(transaction) + STAMP_AHEAD_MS_MAX) * 1_000;
  for (const { table, partition, changes } of mutations) {
    const tombstones = new Tombstones(transaction, slotFirst, partition);
    for (const change of changes) {
      if (change.stamp !== null) continue;
      const { stamp } = chosen;
      let met: Stamp;
      if (change.kind === 'upsert') {
        met = newestInRow(transaction, rowKey(partition, change.clustering), change);
        if (tombstones.newest >= stampBefore(stamp)) met = later(met, tombstones.newestOver(change));
      } else {
        met = newestDeleted(transaction, ...deletedKeys(partition, change), (rest) =>
          ceilings === undefined
            ? rest
            : ceilings.newerPart(transaction, { table, slotFirst }, rest, stampBefore(stamp)),
        );
      }
      if (met <= horizon) meet(chosen, met, horizon);
      else eachStampMet(transaction, tombstones, partition, change, (each) => meet(chosen, each, horizon));
    }
  }
  return chosen;
}

function meet(chosen: LeaderStamp, met: Stamp, horizon: number): void {
  if (met < chosen.stamp) return;
  const after = stampAfter(met);
  if (met <= horizon) chosen.stamp = after;
  else chosen.beats = spanning(chosen.beats, { first: met, last: met });
}

/** Cell by cell, since the greatest stamp does not tell which others lie before the horizon. */
function eachStampMet(
  transaction: Transaction,
  tombstones: Tombstones,
  partition: ByteKey,
  change: RowChange,
  visit: (stamp: Stamp) => void,
): void {
  const add = (_key: ByteKey, value: Buffer): boolean => {
    if (isElementValue(value)) visit(elementStamp(value));
    else {
      stored.parse(value);
      for (const stamp of stored.stamps.slice(0, stored.timeCount)) visit(stamp);
    }
    return true;
  };
  if (change.kind !== 'upsert') {
    transaction.scan(...deletedKeys(partition, change), false, add);
    return;
  }
  const row = rowKey(partition, change.clustering);
  for (const cell of cellsOf(change)) {
    visit(newestInRow(transaction, row, cell));
    visit(tombstones.newestOver(cell));
    for (const { column } of cell.collections.filter(meetsAllElements))
      transaction.scan(row + elementPrefix(column.id), row + elementPrefix(column.id + 1), false, add);
  }
}

function meetsAllElements(change: CollectionChange): boolean {
  return change.kind === 'put' ? change.replace : change.kind === 'setIndex' || change.kind === 'removeValues';
}

/** The greatest stamp of the stored cells that the write is about. */
export function newestInRow(
  transaction: Transaction,
  row: ByteKey,
  { marker, columns, values, collections }: Upsert,
): Stamp {
  const value = transaction.get(row + ROW_VALUE);
  if (value === undefined) return NO_STAMP;
  stored.parse(value);
  let newest = marker && stored.marker >= 0 ? (stored.stamps[stored.marker] as Stamp) : NO_STAMP;
  for (const [i, { id }] of columns.entries()) {
    const cell = values[i] === undefined ? -1 : stored.find(id);
    if (cell >= 0) newest = later(newest, stored.stamps[stored.times[cell] as number] as Stamp);
  }
  if (stored.mayHaveElements)
    for (const each of collections) newest = later(newest, newestElement(transaction, row, each));
  return newest;
}

function newestElement(transaction: Transaction, row: ByteKey, change: CollectionChange): Stamp {
  const { column } = change;
  if (change.kind === 'append' || change.kind === 'prepend') return NO_STAMP;
  if (change.kind !== 'remove' && (change.kind !== 'put' || change.replace))
    return newestWithin(transaction, row + elementPrefix(column.id), row + elementPrefix(column.id + 1));
  let newest: Stamp = NO_STAMP;
  for (const key of change.keys.flatMap((part) => elementKeys(transaction, row, column, part))) {
    const element = transaction.get(key);
    if (element !== undefined) newest = later(newest, elementStamp(element));
  }
  return newest;
}

/** Behind the first rows of a large range, it reads only the part that `toRead` names. */
function newestDeleted(
  transaction: Transaction,
  lo: ByteKey,
  hi: ByteKey,
  toRead: (rest: KeyRange) => KeyRange | null,
): Stamp {
  const bounds = new StampBounds();
  let rows = 0;
  let end = hi;
  transaction.scan(lo, hi, false, (key, value) => {
    bounds.add(value);
    if (!isElementValue(value) && ++rows > ROWS_ALWAYS_READ.value) end = key;
    return end === hi;
  });
  const part = end === hi ? null : toRead({ lo: end, hi });
  return part === null ? bounds.newest : later(bounds.newest, newestWithin(transaction, part.lo, part.hi));
}

function newestWithin(transaction: Transaction, lo: ByteKey, hi: ByteKey): Stamp {
  const bounds = new StampBounds();
  transaction.scan(lo, hi, false, (_key, value) => {
    bounds.add(value);
    return true;
  });
  return bounds.newest;
}
