/** Removes from a row what has expired, when the moment of its entry in the expiry index has come. */

import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Table } from '../schema/model.ts';
import { isMultiCell } from '../types/data-type.ts';
import { storedElementName } from './collections.ts';
import type { Stamp } from './commands.ts';
import { moveExpiryEntry } from './expiry.ts';
import { hasEntries, IndexKeeper } from './index-keeper.ts';
import { ELEMENT, elementPrefix, partitionEnd, ROW_END, ROW_VALUE } from './layout.ts';
import { elementEnd_ms, elementStamp, isElementLive, RowEncoder, StoredRow } from './row-value.ts';
import { expiryKey } from './tablet-keys.ts';
import { Part } from './tombstone-record.ts';
import { Tombstones } from './tombstones.ts';
import type { RowPlace } from './upsert.ts';

const row = new StoredRow();
const encoder = new RowEncoder();
const keeper = new IndexKeeper();

/** `entry_ms`: of the entry that has come due. `isByStamp`: what has expired leaves tombstones. Returns how many keys and cells were looked at. */
export function expireRow(
  transaction: Transaction,
  table: Table,
  key: ByteKey,
  slotFirst: number,
  entry_ms: number,
  isByStamp = false,
): number {
  const place: RowPlace = { key, table, slotFirst };
  const stored = transaction.get(key + ROW_VALUE);
  if (stored !== undefined) row.parse(stored);
  // The row was deleted with others, or made anew since then with an entry of its own.
  if (stored === undefined || row.entry_ms !== entry_ms) {
    transaction.delete(expiryKey(slotFirst, entry_ms, key));
    return 1;
  }
  if (isByStamp) leaveTombstones(transaction, place);
  if (!hasEntries(table)) return removeExpired(transaction, place);
  const partition = key.slice(0, partitionEnd(table, key));
  const before = keeper.entriesOf(transaction, place, partition);
  const looked = removeExpired(transaction, place);
  keeper.replace(transaction, place, partition, before);
  return looked;
}

function leaveTombstones(transaction: Transaction, { key, table, slotFirst }: RowPlace): void {
  const { now_ms } = transaction;
  const partition = key.slice(0, partitionEnd(table, key));
  const parts: [part: number, stamp: Stamp][] = [];
  const look = (part: number, time: number): void => {
    if (!row.isTimeLive(time, now_ms)) parts.push([part, row.stamps[time] as Stamp]);
  };
  if (row.marker >= 0) look(Part.marker, row.marker);
  for (let i = 0; i < row.cellCount; i += 1) look(row.columns[i] as number, row.times[i] as number);
  const elements: [key: ByteKey, stamp: Stamp][] = [];
  for (const column of row.mayHaveElements ? table.byId.values() : []) {
    const { id, type } = column;
    if (!isMultiCell(type) || type.kind === 'list') continue;
    transaction.scan(key + elementPrefix(id), key + elementPrefix(id + 1), false, (element, value) => {
      if (!isElementLive(value, now_ms))
        elements.push([key + storedElementName(column, element.slice(key.length), value), elementStamp(value)]);
      return true;
    });
  }
  const tombstones = new Tombstones(transaction, slotFirst, partition);
  tombstones.leave(key.slice(partition.length) + ROW_VALUE, parts);
  for (const [element, stamp] of elements) tombstones.leave(element.slice(partition.length), [[Part.whole, stamp]]);
  tombstones.save();
}

function removeExpired(transaction: Transaction, place: RowPlace): number {
  const { now_ms } = transaction;
  const { key } = place;
  encoder.begin();
  if (row.hasLiveMarker(now_ms)) encoder.marker = copyTime(row.marker);
  for (let i = 0; i < row.cellCount; i += 1) {
    const time = row.times[i] as number;
    if (row.isTimeLive(time, now_ms)) encoder.copy(row, i, copyTime(time));
  }
  let soonest_ms = encoder.soonest_ms;
  let kept = 0;
  const gone: ByteKey[] = [];
  if (row.mayHaveElements) {
    transaction.scan(key + ELEMENT, key + ROW_END, false, (element, value) => {
      if (!isElementLive(value, now_ms)) {
        gone.push(element);
        return true;
      }
      kept += 1;
      const end_ms = elementEnd_ms(value);
      if (end_ms > 0 && (soonest_ms === 0 || end_ms < soonest_ms)) soonest_ms = end_ms;
      return true;
    });
  }
  for (const element of gone) transaction.delete(element);
  moveExpiryEntry(transaction, place, row.entry_ms, soonest_ms);
  if (encoder.isEmpty && kept === 0) transaction.delete(key + ROW_VALUE);
  else transaction.put(key + ROW_VALUE, encoder.finish(kept > 0, soonest_ms));
  return 1 + kept + gone.length;
}

function copyTime(time: number): number {
  return encoder.time(row.stamps[time] as Stamp, row.explicit[time] as boolean, row.ends_ms[time] as number);
}
