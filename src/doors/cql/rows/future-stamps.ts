/**
 * How a write without a stamp beats stamps from the future without spreading them. Only a write that has met one comes here.
 *
 *   1. What it deletes as a whole (rows, collections) is removed beforehand. Cells from the future leave tombstones of their own, so
 *      that the tombstone of the whole keeps the leader's time.
 *   2. Each cell that it writes over such a stamp gets the next one. All others keep the leader's time.
 */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { SPELLING_ID } from '../schema/model.ts';
import { storedElementName } from './collections.ts';
import type { RowChange, RowMutation, Stamp, StampRange, Upsert } from './commands.ts';
import { deletedKeys } from './delete.ts';
import { elementPrefix, ROW_VALUE, rowKey } from './layout.ts';
import { newestInRow } from './leader-stamp.ts';
import type { ListPlaces } from './list-places.ts';
import { elementStamp, isElementValue, StoredRow } from './row-value.ts';
import { isWithin } from './stamp-range.ts';
import { later, NO_STAMP, Part } from './tombstone-record.ts';
import { Tombstones } from './tombstones.ts';
import { cellsOf, joinedByStamp } from './upsert-cells.ts';
import { stampAfter } from './write-rules.ts';

/** Of one write, which has to fit into an entry of the log. Further cells are removed without one. */
const TOMBSTONES_MAX = 10_000;

type Parts = [part: number, stamp: Stamp][];

const stored = new StoredRow();

/** Good for one write. */
export class FutureStamps {
  readonly #transaction: Transaction;
  readonly #slotFirst: number;
  readonly #stamp: Stamp;
  readonly #beats: StampRange;
  /** Keys of the rows that the write deletes. */
  readonly #deleted: [lo: ByteKey, hi: ByteKey][] = [];
  /** Prefixes of the collections that it deletes. */
  readonly #deletedCollections = new Set<ByteKey>();
  #tombstonesLeft = TOMBSTONES_MAX;

  constructor(transaction: Transaction, slotFirst: number, stamp: Stamp, beats: StampRange) {
    this.#transaction = transaction;
    this.#slotFirst = slotFirst;
    this.#stamp = stamp;
    this.#beats = beats;
  }

  /** Step 1: leaves the tombstones, and returns the removals that have to follow. */
  removalsOf(mutation: RowMutation): RowChange[] {
    return mutation.changes.flatMap((change): RowChange[] => {
      if (change.stamp !== null) return [];
      if (change.kind !== 'upsert') {
        const keys = deletedKeys(mutation.partition, change);
        this.#deleted.push(keys);
        this.#leaveTombstones(mutation, '', ...keys);
        return [change];
      }
      const row = rowKey(mutation.partition, change.clustering);
      const collections = change.collections.flatMap((each) =>
        each.kind === 'put' && each.replace ? { ...each, keys: [], values: [] } : [],
      );
      for (const { column, isDeletion } of collections) {
        const prefix = row + elementPrefix(column.id);
        if (isDeletion) this.#deletedCollections.add(prefix);
        this.#leaveTombstones(mutation, row, prefix, row + elementPrefix(column.id + 1));
      }
      return collections.length === 0 ? [] : [{ ...change, marker: false, columns: [], values: [], collections }];
    });
  }

  /** Step 2. `places`: of all its edits of lists. */
  raised(mutation: RowMutation, places: ListPlaces | null): RowMutation {
    const tombstones = new Tombstones(this.#transaction, this.#slotFirst, mutation.partition);
    const changes = mutation.changes.flatMap((change): RowChange[] => {
      if (change.stamp !== null || change.kind !== 'upsert') return [change];
      const row = rowKey(mutation.partition, change.clustering);
      // A deletion wins over the other changes of its batch.
      if (this.#deleted.some(([lo, hi]) => lo <= row + ROW_VALUE && row + ROW_VALUE < hi)) return [change];
      const cells = cellsOf(change).map((cell) => {
        if (cell.collections.some(({ column }) => this.#deletedCollections.has(row + elementPrefix(column.id))))
          return cell;
        const met = later(this.#storedStamp(row, cell, places), tombstones.newestOver(cell));
        return this.#isBeaten(met) ? { ...cell, stamp: stampAfter(met) } : cell;
      });
      return joinedByStamp(cells);
    });
    return { ...mutation, changes };
  }

  #isBeaten(stamp: Stamp): boolean {
    return stamp >= this.#stamp && isWithin(this.#beats, stamp);
  }

  #storedStamp(row: ByteKey, cell: Upsert, places: ListPlaces | null): Stamp {
    const [edit] = cell.collections;
    if (edit?.kind !== 'setIndex') return newestInRow(this.#transaction, row, cell);
    const element = this.#transaction.get(places?.get(edit) as ByteKey);
    return element === undefined ? NO_STAMP : elementStamp(element);
  }

  /** `firstRow`: the one that `lo` lies in, if it does. */
  #leaveTombstones({ table, partition }: RowMutation, firstRow: ByteKey, lo: ByteKey, hi: ByteKey): void {
    const found: [ByteKey, Parts][] = [];
    let row = firstRow;
    this.#transaction.scan(lo, hi, false, (key, value) => {
      if (found.length >= this.#tombstonesLeft) return false;
      if (!isElementValue(value)) {
        row = key.slice(0, -1);
        const parts = partsOf(value).filter(([, stamp]) => this.#isBeaten(stamp));
        if (parts.length > 0) found.push([key, parts]);
      } else if (this.#isBeaten(elementStamp(value))) {
        const element = key.slice(row.length);
        const column = table.byId.get((element.charCodeAt(1) << 8) | element.charCodeAt(2));
        if (column !== undefined && column.type.kind !== 'list')
          found.push([row + storedElementName(column, element, value), [[Part.whole, elementStamp(value)]]]);
      }
      return true;
    });
    this.#tombstonesLeft -= found.length;
    const tombstones = new Tombstones(this.#transaction, this.#slotFirst, partition);
    for (const [key, parts] of found) tombstones.leave(key.slice(partition.length), parts);
    tombstones.save();
  }
}

function partsOf(value: Buffer): Parts {
  stored.parse(value);
  const parts: Parts = stored.marker < 0 ? [] : [[Part.marker, stored.stamps[stored.marker] as Stamp]];
  for (const [cell, column] of stored.columns.slice(0, stored.cellCount).entries())
    if (column !== SPELLING_ID) parts.push([column, stored.stamps[stored.times[cell] as number] as Stamp]);
  return parts;
}
