/** Removes from a row what has expired, when the moment of its entry in the expiry index has come. */

import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Table } from '../schema/model.ts';
import { storedElementName } from './collections.ts';
import type { Stamp } from './commands.ts';
import { moveExpiryEntry, TIDY_DELAY_MS_MAX } from './expiry.ts';
import { Holding } from './holding.ts';
import { hasEntries, IndexKeeper } from './index-keeper.ts';
import { ELEMENT, partitionEnd, ROW_END, ROW_VALUE } from './layout.ts';
import { elementEnd_ms, elementStamp, isElementLive, RowEncoder, StoredRow } from './row-value.ts';
import { elementBytes } from './row-view.ts';
import { expiryKey } from './tablet-keys.ts';
import { Part } from './tombstone-record.ts';
import { Tombstones } from './tombstones.ts';
import type { RowPlace } from './upsert.ts';

/** A row rests so long for each element that was read in vain. */
const REST_MS_PER_ELEMENT = 10;
/** Of one visit, unless more than that have to be passed over. */
const EXPIRED_MAX = threshold('cql.expiry.elements', 500);

interface Elements {
  readonly expired: [key: ByteKey, value: Buffer][];
  kept: number;
  /** Of those kept; 0: never. */
  soonest_ms: number;
  /** The last ones were not looked at. */
  hasMore: boolean;
}

const row = new StoredRow();
const encoder = new RowEncoder();
const keeper = new IndexKeeper();
const stepping = new Holding('left');

/**
 * `entry_ms`: of the entry that has come due. `leavesTombstones`: false in the order of arrival, where nothing stands for expired cells.
 * Returns how many keys were looked at.
 */
export function expireRow(
  transaction: Transaction,
  table: Table,
  key: ByteKey,
  slotFirst: number,
  entry_ms: number,
  leavesTombstones = false,
): number {
  const place: RowPlace = { key, table, slotFirst, holding: stepping.renewed() };
  const stored = transaction.get(key + ROW_VALUE);
  if (stored !== undefined) row.parse(stored);
  // The row was deleted with others, or made anew since then with an entry of its own.
  if (stored === undefined || row.entry_ms !== entry_ms) {
    transaction.delete(expiryKey(slotFirst, entry_ms, key));
    return 1;
  }
  const partition = key.slice(0, partitionEnd(table, key));
  // A visit that leaves some behind has indexes checked (index-keeper.ts), so it takes all that fits.
  const elements = sortElements(transaction, key, hasEntries(table) ? Number.POSITIVE_INFINITY : EXPIRED_MAX.value);
  stepping.isUnfinished = elements.hasMore;
  if (leavesTombstones) {
    const tombstones = new Tombstones(transaction, slotFirst, partition, true);
    const name = key.slice(partition.length);
    tombstones.leave(name + ROW_VALUE, expiredParts(transaction.now_ms));
    for (const [element, value] of elements.expired)
      leaveElement(tombstones, table, name, element.slice(key.length), value);
    tombstones.save();
  }
  if (hasEntries(table))
    keeper.shrink(transaction, place, partition, (noting) => removeExpired(noting, place, elements));
  else removeExpired(transaction, place, elements);
  return 1 + elements.kept + elements.expired.length;
}

function sortElements(transaction: Transaction, key: ByteKey, expiredMax: number): Elements {
  const { now_ms } = transaction;
  const found: Elements = { expired: [], kept: 0, soonest_ms: 0, hasMore: false };
  if (!row.mayHaveElements) return found;
  let left_bytes = stepping.piece_bytes;
  transaction.scan(key + ELEMENT, key + ROW_END, false, (element, value) => {
    if (isElementLive(value, now_ms)) {
      found.kept += 1;
      found.soonest_ms = sooner(found.soonest_ms, elementEnd_ms(value));
    } else if (left_bytes > 0 && found.expired.length < Math.max(expiredMax, found.kept)) {
      left_bytes -= elementBytes(element, value);
      found.expired.push([element, value]);
    } else found.hasMore = true;
    return !found.hasMore;
  });
  return found;
}

function expiredParts(now_ms: number): [part: number, stamp: Stamp][] {
  const parts: [part: number, stamp: Stamp][] = [];
  const look = (part: number, time: number): void => {
    if (!row.isTimeLive(time, now_ms)) parts.push([part, row.stamps[time] as Stamp]);
  };
  if (row.marker >= 0) look(Part.marker, row.marker);
  for (let i = 0; i < row.cellCount; i += 1) look(row.columns[i] as number, row.times[i] as number);
  return parts;
}

/** `name`: the row's key without its partition. `element`: the rest of the key. */
function leaveElement(tombstones: Tombstones, table: Table, name: ByteKey, element: ByteKey, value: Buffer): void {
  const column = table.byId.get((element.charCodeAt(1) << 8) | element.charCodeAt(2));
  if (column !== undefined && column.type.kind !== 'list')
    tombstones.leave(name + storedElementName(column, element, value), [[Part.whole, elementStamp(value)]]);
}

function removeExpired(transaction: Transaction, place: RowPlace, elements: Elements): void {
  const { now_ms } = transaction;
  const { expired, kept, hasMore } = elements;
  encoder.begin();
  if (row.hasLiveMarker(now_ms)) encoder.marker = encoder.timeOf(row, row.marker);
  for (let i = 0; i < row.cellCount; i += 1) {
    const time = row.times[i] as number;
    if (row.isTimeLive(time, now_ms)) encoder.copy(row, i, encoder.timeOf(row, time));
  }
  for (const [element] of expired) transaction.delete(element);
  const soonest_ms = sooner(encoder.soonest_ms, elements.soonest_ms);
  const rested_ms = now_ms + Math.min(kept * REST_MS_PER_ELEMENT, TIDY_DELAY_MS_MAX);
  const entry_ms = hasMore ? now_ms : soonest_ms && Math.max(soonest_ms, rested_ms);
  const hasElements = hasMore || kept > 0;
  moveExpiryEntry(transaction, place, row.entry_ms, entry_ms);
  if (encoder.isEmpty && !hasElements) transaction.delete(place.key + ROW_VALUE);
  else transaction.put(place.key + ROW_VALUE, encoder.finish(hasElements, entry_ms));
}

/** Moments of 0 are none. */
function sooner(a_ms: number, b_ms: number): number {
  return a_ms === 0 || (b_ms > 0 && b_ms < a_ms) ? b_ms : a_ms;
}
