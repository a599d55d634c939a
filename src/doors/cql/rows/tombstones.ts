/**
 * What has been deleted in one partition, and with which stamps, so that an older write that comes later has no effect.
 *
 *   1. Nothing that a tombstone covers is seen among the rows: a deletion removes it, and a write leaves it out. So only writes read tombstones.
 *   2. A tombstone covers its own stamp. A collection that is assigned leaves one with the stamp before, as in Cassandra.
 *   3. The partition's record has the greatest stamp of all its tombstones, so a write that is newer reads that one key.
 *
 * Elements of lists have none: no write can name one that is gone.
 */

import { createHash } from 'node:crypto';
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Column } from '../schema/model.ts';
import { afterPrefix } from '../types/key-format.ts';
import { elementName } from './collections.ts';
import type { CollectionChange, PutElements, RowChange, Stamp, Upsert } from './commands.ts';
import { firstKeys } from './first-key.ts';
import { ROW_AREA, ROW_VALUE, rowKey, STATIC_AREA } from './layout.ts';
import { addRange, rangeStampAt } from './range-tombstones.ts';
import { tombstoneHead } from './tablet-keys.ts';
import { later, NO_STAMP, Part, TombstoneRecord } from './tombstone-record.ts';
import { latestNow_ms, stampAfter, stampBefore } from './write-rules.ts';

/** Behind the static row and all others. */
const RANGE_AREA = afterPrefix(ROW_AREA);
/** Fewer tombstones under a wider one are not worth a deleted range in the store. */
const COVERED_MIN = threshold('cql.tombstones.covered', 16);

/** Good for one transaction. Rows and elements are named by their keys without the partition. */
export class Tombstones {
  /** Something was left out of a write because a newer deletion covers it. */
  hasSuperseded = false;
  readonly #transaction: Transaction;
  readonly #key: ByteKey;
  /** Null while the partition has no tombstones. */
  #partition: TombstoneRecord | null;
  readonly #packs: boolean;
  #isChanged = false;

  /** `packs`: records are written with packed parts. */
  constructor(transaction: Transaction, slotFirst: number, partition: ByteKey, packs = false) {
    this.#packs = packs;
    this.#transaction = transaction;
    this.#key = tombstoneHead(slotFirst) + partition;
    const stored = transaction.get(this.#key);
    this.#partition = stored === undefined ? null : new TombstoneRecord(stored);
  }

  get newest(): Stamp {
    return this.#partition?.stampOf(Part.newest) ?? NO_STAMP;
  }

  /** Remembers what the change deletes, and returns what is left to do among the rows. `save` has to follow. */
  admit(change: RowChange, stamp: Stamp): RowChange | null {
    if (change.kind === 'upsert') return this.remainderOf(this.#leaveColumns(change, stamp), stamp);
    if (change.kind === 'deletePartition') {
      this.#dropCovered(STATIC_AREA, afterPrefix(RANGE_AREA), stamp);
      this.#raise(Part.whole, stamp);
    } else if (change.kind === 'deleteRow')
      this.leave(rowKey('', change.clustering) + ROW_VALUE, [[Part.whole, stamp]]);
    else if (change.slice.isRow) this.leave(rowKey('', change.slice.lo) + ROW_VALUE, [[Part.whole, stamp]]);
    else {
      const lo = ROW_AREA + change.slice.lo;
      const hi = change.slice.hi === null ? RANGE_AREA : ROW_AREA + change.slice.hi;
      this.#dropCovered(lo, hi, stamp);
      addRange(this.#transaction, this.#key + RANGE_AREA, lo, hi, stamp);
      this.#raise(Part.newestRange, stamp);
    }
    return change;
  }

  /** `key`: of a row's value or of an element. */
  leave(key: ByteKey, parts: readonly (readonly [part: number, stamp: Stamp])[]): void {
    if (parts.length === 0) return;
    const record = this.#read(key);
    for (const [part, stamp] of parts) this.#mark(record, part, stamp);
    this.#write(key, record);
  }

  save(): void {
    if (this.#isChanged && this.#partition !== null) this.#write('', this.#partition);
  }

  /** The write without what tombstones cover; null when that is its whole row. */
  remainderOf(change: Upsert, stamp: Stamp): Upsert | null {
    if (stamp > this.newest) return change;
    const row = rowKey('', change.clustering);
    const record = this.#read(row + ROW_VALUE);
    if (this.#covers(this.#overRow(change, record), stamp)) return null;
    const isLeft = (part: number): boolean => !this.#covers(record.stampOf(part), stamp);
    return {
      ...change,
      marker: change.marker && isLeft(Part.marker),
      values: change.values.map((value, i) => (value && !isLeft((change.columns[i] as Column).id) ? undefined : value)),
      collections: change.collections
        .filter((each) => (each.kind === 'put' && each.isDeletion) || isLeft(each.column.id))
        .map((each) => (each.kind === 'put' ? this.#remainingElements(row, each, stamp) : each)),
    };
  }

  /** The greatest stamp of the tombstones that could cover a part of the write. */
  newestOver(change: Upsert): Stamp {
    const row = rowKey('', change.clustering);
    const record = this.#read(row + ROW_VALUE);
    let newest = this.#overRow(change, record);
    if (change.marker) newest = later(newest, record.stampOf(Part.marker));
    for (const { id } of change.columns) newest = later(newest, record.stampOf(id));
    for (const each of change.collections) {
      newest = later(newest, record.stampOf(each.column.id));
      // An assignment with the stamp of the last one would be joined with it, or taken for its repetition.
      if (record.parts.has(Part.assigned + each.column.id))
        newest = later(newest, stampAfter(record.stampOf(each.column.id)));
      if (each.kind !== 'put' && each.kind !== 'remove') continue;
      for (const key of each.keys) newest = later(newest, this.#overElement(row, each.column, key));
    }
    return newest;
  }

  /** A deletion that is later than all tombstones of the partition takes the place of those within its range. */
  #dropCovered(lo: ByteKey, hi: ByteKey, stamp: Stamp): void {
    if (this.#partition === null || stamp <= this.newest || lo >= hi) return;
    const range = [this.#key + lo, this.#key + hi] as const;
    if (firstKeys(this.#transaction, ...range, COVERED_MIN.value).length === COVERED_MIN.value)
      this.#transaction.deleteRange(...range);
  }

  /** Leaves the tombstones of columns and elements. Returns the change with repeated assignments to lists marked as such. */
  #leaveColumns(change: Upsert, stamp: Stamp): Upsert {
    const { columns, values, collections } = change;
    if (collections.length === 0 && !values.includes(null)) return change;
    const row = rowKey('', change.clustering);
    for (const each of collections) this.#leaveElements(row, each, stamp);
    if (!values.includes(null) && !collections.some(isReplacement)) return change;
    const record = this.#read(row + ROW_VALUE);
    for (const [i, { id }] of columns.entries()) if (values[i] === null) this.#mark(record, id, stamp);
    const marked = collections.map((each) =>
      !isReplacement(each) || this.#replaces(record, each, stamp) ? each : { ...each, isRepeat: true },
    );
    this.#write(row + ROW_VALUE, record);
    return marked.every((each, i) => each === collections[i]) ? change : { ...change, collections: marked };
  }

  /**
   * False for an assignment to a list that a driver has repeated. Its elements are not covered by its tombstone, and have no keys by
   * which they could be known again: the list would have them twice, as it does in Cassandra.
   */
  #replaces(record: TombstoneRecord, { column, values, isDeletion }: PutElements, stamp: Stamp): boolean {
    const covered = isDeletion ? stamp : stampBefore(stamp);
    const before = record.stampOf(column.id);
    this.#mark(record, column.id, covered);
    if (column.type.kind !== 'list' || covered < before) return true;
    const part = Part.assigned + column.id;
    if (covered > before) record.parts.delete(part);
    if (values.length === 0) return true;
    const digest = digestOf(values as readonly Buffer[]);
    if (record.parts.get(part) === digest) return false;
    record.parts.set(part, digest);
    return true;
  }

  #leaveElements(row: ByteKey, change: CollectionChange, stamp: Stamp): void {
    // The null fields of a value that is assigned as a whole are not deleted one by one.
    if (change.kind !== 'remove' && (change.kind !== 'put' || change.replace)) return;
    for (const [i, key] of change.keys.entries()) {
      if (change.kind === 'remove' || change.values[i] === null)
        this.leave(row + elementName(change.column, key), [[Part.whole, stamp]]);
    }
  }

  #remainingElements(row: ByteKey, change: PutElements, stamp: Stamp): PutElements {
    const { column, keys, values } = change;
    if (keys.length === 0) return change;
    const isLeft = keys.map(
      (key, i) => values[i] === null || !this.#covers(this.#overElement(row, column, key), stamp),
    );
    return { ...change, keys: keys.filter((_, i) => isLeft[i]), values: values.filter((_, i) => isLeft[i]) };
  }

  #overRow({ clustering }: Upsert, record: TombstoneRecord): Stamp {
    if (this.#partition === null) return NO_STAMP;
    const stamp = later(this.#partition.stampOf(Part.whole), record.stampOf(Part.whole));
    if (clustering === null || this.#partition.stampOf(Part.newestRange) <= stamp) return stamp;
    return later(stamp, rangeStampAt(this.#transaction, this.#key + RANGE_AREA, ROW_AREA + clustering + ROW_VALUE));
  }

  #overElement(row: ByteKey, column: Column, key: Buffer): Stamp {
    return this.#read(row + elementName(column, key)).stampOf(Part.whole);
  }

  #covers(tombstone: Stamp, stamp: Stamp): boolean {
    if (tombstone > stamp) this.hasSuperseded = true;
    return tombstone >= stamp;
  }

  #mark(record: TombstoneRecord, part: number, stamp: Stamp): void {
    record.raise(part, stamp);
    this.#raise(Part.newest, stamp);
  }

  #raise(part: number, stamp: Stamp): void {
    this.#partition ??= new TombstoneRecord(undefined);
    this.#partition.raise(part, stamp);
    this.#partition.raise(Part.newest, stamp);
    this.#isChanged = true;
  }

  #read(key: ByteKey): TombstoneRecord {
    return new TombstoneRecord(this.#partition === null ? undefined : this.#transaction.get(this.#key + key));
  }

  #write(key: ByteKey, record: TombstoneRecord): void {
    this.#transaction.put(this.#key + key, record.encode(latestNow_ms(this.#transaction), this.#packs));
  }
}

function isReplacement(change: CollectionChange): change is PutElements {
  return change.kind === 'put' && change.replace;
}

function digestOf(values: readonly Buffer[]): number {
  const hash = createHash('sha256');
  for (const value of values) hash.update(`${value.length} `).update(value);
  return hash.digest().readUIntBE(0, 6);
}
