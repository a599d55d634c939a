/**
 * Reads rows within one transaction on the leader. Keys come in order; rows that have expired or that the filter refuses are left out;
 * reading stops at the limits, at a megabyte, or after a bounded number of keys, and tells where it has stopped.
 *
 * Whether there are more rows is known by meeting the next one, not by having given out as many as were asked for.
 */

import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Table } from '../schema/model.ts';
import { afterPrefix, mayGoOn } from '../types/key-format.ts';
import type { IndexSource, PartitionSource, Position, RowPage, RowRead, Slice, TokenSource } from './commands.ts';
import { firstKey } from './first-key.ts';
import { entriesHeads, rowOfEntry } from './index-entries.ts';
import {
  compareRows,
  headOfToken,
  partitionEnd,
  ROW_AREA,
  ROW_END,
  ROW_VALUE,
  rowKey,
  SPACE_BYTES,
  STATIC_AREA,
  spaceBytes,
} from './layout.ts';
import { loadRow, loadStatics } from './load-row.ts';
import { NearestRows } from './nearest-rows.ts';
import { PageWriter } from './page-writer.ts';
import { matches, passes } from './predicates.ts';
import { collectionsAmong } from './projection.ts';
import { isElementValue } from './row-value.ts';
import { RowView } from './row-view.ts';
import { WHOLE_PARTITION } from './slices.ts';

/** A page is not made larger than this, but by the row that goes beyond it. */
export const PAGE_BYTES_MAX = threshold('cql.read.pageBytes', 1024 * 1024, 64);
/** Keys looked at in one transaction: others wait meanwhile. */
export const KEYS_MAX = threshold('cql.read.keys', 10_000);
/** Entries of an index taken at a time, since rows cannot be read while it is scanned. */
const ENTRIES_AT_A_TIME = threshold('cql.read.indexEntries', 128);
/** In keys of a scan. Rows that are gone fill no page, so that many parts of a read may pass over them in one turn. */
const GONE_ROW_COST = 16;

const view = new RowView();
const page = new PageWriter();

/** `slotFirst`: of the tablet. */
export function readRows(transaction: Transaction, read: RowRead, slotFirst: number): RowPage {
  const { source, slices, table } = read;
  view.begin(table, transaction.now_ms, collectionsOf(read));
  page.begin();
  if (source.kind === 'partition') {
    const clustering = onlyRow(table, slices);
    if (clustering !== null) return readOne(transaction, read, source, clustering);
  }
  return new RowReader(transaction, read, slotFirst).run();
}

/** Columns whose elements are looked at. */
function collectionsOf({ projection, filter, source }: RowRead): readonly number[] {
  if (filter.length === 0 && source.kind !== 'index') return projection.collections;
  const columns = [...projection.wanted, ...filter].map(({ column }) => column);
  if (source.kind === 'index') columns.push(source.predicate.column);
  return collectionsAmong(columns);
}

/** The clustering of the one row that may be meant; null when there may be several. */
function onlyRow(table: Table, slices: readonly Slice[] | null): ByteKey | null {
  if (slices === null) return table.clustering.length === 0 ? '' : null;
  const slice = slices[0];
  return slices.length === 1 && slice?.isRow === true ? slice.lo : null;
}

function readOne(
  transaction: Transaction,
  read: RowRead,
  { partition }: PartitionSource,
  clustering: ByteKey,
): RowPage {
  view.enterPartition(partition);
  if (read.after === null && read.limit > 0) {
    if (needsStatics(read)) loadStatics(transaction, view);
    const isThere = loadRow(transaction, view, rowKey(partition, clustering)) && view.exists;
    if (!isThere && read.staticOnly && view.hasStatics) view.enterStaticOnly(rowKey(partition, null));
    if ((isThere || view.isStaticOnly) && passes(view, read.filter)) view.write(read.projection, page);
  }
  return page.take(null, false);
}

function needsStatics(read: RowRead): boolean {
  if (read.table.statics.length === 0) return false;
  return read.staticOnly || read.projection.hasStatics || read.filter.some(({ column }) => column.kind === 'static');
}

class RowReader {
  readonly #transaction: Transaction;
  readonly #read: RowRead;
  readonly #slotFirst: number;
  readonly #needsStatics: boolean;
  readonly #nearest: NearestRows | undefined;
  #looked = 0;
  #more = false;
  /** The row that was looked at last. */
  #last = '';
  #lastPartitionRows = 0;
  /** Rows of the partition that were given out, and whether it has any that live. */
  #partitionRows = 0;
  #hasRows = false;
  /** A row of the partition is met although as many as are wanted have been given out. */
  #isFull = false;
  /** The row is known and its elements may follow. */
  #isOpen = false;
  #isInStatics = false;
  /** In a scan from the end elements come before their row. */
  readonly #heldKeys: ByteKey[] = [];
  readonly #heldValues: Buffer[] = [];

  constructor(transaction: Transaction, read: RowRead, slotFirst: number) {
    this.#transaction = transaction;
    this.#read = read;
    this.#slotFirst = slotFirst;
    this.#needsStatics = needsStatics(read);
    this.#nearest = read.nearest && new NearestRows(read.nearest);
  }

  run(): RowPage {
    const { source, after, table } = this.#read;
    const afterKey = after === null ? null : spaceBytes(table.space) + after.row;
    if (this.#read.limit > 0) {
      if (source.kind === 'partition') this.#readPartition(source.partition, afterKey);
      else if (source.kind === 'tokens') this.#readTokens(source, afterKey);
      else this.#readIndex(source, afterKey);
    }
    const last = this.#last === '' ? after : this.#position();
    return page.take(last, this.#more);
  }

  #position(): Position {
    return { row: this.#last.slice(SPACE_BYTES), partitionRows: this.#lastPartitionRows };
  }

  // ---- one partition

  #readPartition(partition: ByteKey, afterKey: ByteKey | null): void {
    this.#enterPartition(partition, afterKey !== null);
    const { reversed } = this.#read;
    const slices = this.#read.slices ?? [WHOLE_PARTITION];
    for (let i = 0; i < slices.length; i += 1) {
      const at = reversed ? slices.length - 1 - i : i;
      this.#readSlice(slices[at] as Slice, slices[at + 1], afterKey);
      if (this.#more || this.#isFull) return;
    }
    this.#endPartition();
  }

  /** Enters a partition, the one that an earlier page ended in when `again`. */
  #enterPartition(partition: ByteKey, again: boolean): void {
    view.enterPartition(partition);
    this.#beginPartition();
    const { after } = this.#read;
    if (again && after !== null) {
      this.#hasRows = after.partitionRows >= 0;
      this.#partitionRows = Math.max(0, after.partitionRows);
    }
    if (this.#needsStatics) loadStatics(this.#transaction, view);
  }

  #beginPartition(): void {
    this.#partitionRows = 0;
    this.#hasRows = false;
    this.#isFull = false;
    this.#isOpen = false;
    this.#isInStatics = false;
  }

  /** `above`: the next one in the order of keys. */
  #readSlice(slice: Slice, above: Slice | undefined, afterKey: ByteKey | null): void {
    const { partition } = view;
    const { reversed } = this.#read;
    const start = partition + ROW_AREA;
    if (slice.isRow) {
      const key = start + slice.lo;
      if (this.#isBeyond(key, afterKey)) this.#readRow(key);
      return;
    }
    let lo = start + slice.lo;
    let hi = slice.hi === null ? afterPrefix(start) : start + slice.hi;
    if (afterKey !== null && reversed && afterKey + ROW_VALUE < hi) hi = afterKey + ROW_VALUE;
    if (afterKey !== null && !reversed && afterKey + ROW_END > lo) lo = afterKey + ROW_END;
    if (lo >= hi || this.#isTired()) return;
    const looked = this.#looked;
    this.#looked += 1;
    if (reversed) {
      this.#transaction.scan(lo, hi, true, this.#onReversed);
      this.#heldKeys.length = 0;
      this.#heldValues.length = 0;
    } else {
      this.#transaction.scan(lo, hi, false, this.#onForward);
      this.#finishRow();
    }
    // Many slices without rows are work, too. A read goes on from the start of one as from a row, which must not reach into the next.
    const isLikeRow = above === undefined || slice.lo + ROW_END <= above.lo;
    if (this.#looked === looked + 1 && isLikeRow && this.#isBeyond(start + slice.lo, afterKey))
      this.#noteLast(start + slice.lo);
  }

  /** Whether the row comes after the one that the read goes on from. A position before that would give rows twice. */
  #isBeyond(key: ByteKey, afterKey: ByteKey | null): boolean {
    return afterKey === null || compareRows(key, afterKey) === (this.#read.reversed ? -1 : 1);
  }

  #readRow(key: ByteKey): void {
    if (this.#isPartitionFull() || this.#mustStop()) return;
    this.#looked += 1;
    this.#isOpen = this.#load(key);
    if (this.#isOpen) this.#finishRow();
    else this.#noteLast(key);
  }

  #load(row: ByteKey): boolean {
    const isStored = loadRow(this.#transaction, view, row);
    this.#looked += view.elements.count;
    return isStored;
  }

  // ---- tokens

  #readTokens({ first, last }: TokenSource, afterKey: ByteKey | null): void {
    const { table } = this.#read;
    let lo = headOfToken(table.space, first);
    const hi = afterPrefix(headOfToken(table.space, last));
    if (afterKey !== null && afterKey + ROW_END > lo) {
      this.#enterPartition(afterKey.slice(0, partitionEnd(table, afterKey)), true);
      lo = afterKey + ROW_END;
    }
    while (lo < hi) {
      this.#transaction.scan(lo, hi, false, this.#onForward);
      if (!this.#isFull || this.#more) break;
      // The rest of the partition is not wanted: on to the next one without walking through it.
      lo = afterPrefix(view.partition);
      this.#isFull = false;
    }
    if (this.#more) return;
    this.#finishRow();
    this.#endPartition();
  }

  readonly #onForward = (key: ByteKey, value: Buffer): boolean => {
    this.#looked += 1;
    if (isElementValue(value)) {
      if (this.#isOpen) view.elements.add(key, view.key.length, value);
      else if (this.#isInStatics) view.staticElements.add(key, view.partition.length + 1, value);
      return true;
    }
    this.#finishRow();
    if (!key.startsWith(view.partition) || view.partition === '') {
      this.#endPartition();
      if (this.#more || this.#mustStop()) return false;
      const { table } = this.#read;
      view.enterPartition(key.slice(0, partitionEnd(table, key)));
      this.#beginPartition();
    } else if (this.#isPartitionFull() || this.#mustStop()) return false;
    this.#isInStatics = key[view.partition.length] === STATIC_AREA;
    if (this.#isInStatics) {
      view.statics.parse(value);
      return true;
    }
    view.enterRow(key.slice(0, -1));
    view.row.parse(value);
    this.#isOpen = true;
    // Without elements nothing else of the row follows.
    if (!view.row.mayHaveElements) this.#finishRow();
    return true;
  };

  readonly #onReversed = (key: ByteKey, value: Buffer): boolean => {
    this.#looked += 1;
    if (isElementValue(value)) {
      this.#heldKeys.push(key);
      this.#heldValues.push(value);
      return true;
    }
    if (this.#isPartitionFull() || this.#mustStop()) return false;
    view.enterRow(key.slice(0, -1));
    view.row.parse(value);
    for (let i = this.#heldKeys.length - 1; i >= 0; i -= 1) {
      view.elements.add(this.#heldKeys[i] as ByteKey, key.length - 1, this.#heldValues[i] as Buffer);
    }
    this.#heldKeys.length = 0;
    this.#heldValues.length = 0;
    this.#isOpen = true;
    this.#finishRow();
    return true;
  };

  #isPartitionFull(): boolean {
    this.#isFull = this.#partitionRows >= this.#read.perPartitionLimit;
    return this.#isFull;
  }

  /** There is another row, and it is not looked at any more. */
  #mustStop(): boolean {
    if (this.#isTired()) return true;
    const isOver = page.rowCount >= this.#read.limit || page.size >= PAGE_BYTES_MAX.value;
    if (isOver) this.#more = true;
    return isOver;
  }

  /** Others have waited long enough. */
  #isTired(): boolean {
    const isOver = this.#looked > KEYS_MAX.value && this.#last !== '';
    if (isOver) this.#more = true;
    return isOver;
  }

  #finishRow(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    if (view.exists) {
      this.#hasRows = true;
      if (this.#isInSlices() && passes(view, this.#read.filter) && this.#isNearEnough()) {
        view.write(this.#read.projection, page);
        this.#partitionRows += 1;
      }
    } else this.#looked += GONE_ROW_COST;
    this.#noteLast(view.key);
  }

  #isNearEnough(): boolean {
    if (this.#nearest === undefined) return true;
    this.#looked += this.#nearest.costInKeys;
    return this.#nearest.admit(view.value(this.#nearest.column)) !== undefined;
  }

  #noteLast(key: ByteKey): void {
    this.#last = key;
    this.#lastPartitionRows = this.#hasRows ? this.#partitionRows : -1;
  }

  /** For rows that were not found by their slices. */
  #isInSlices(): boolean {
    const { source, slices } = this.#read;
    if (slices === null || source.kind === 'partition') return true;
    const clustering = view.key.slice(view.partition.length + 1);
    const stored = clustering + ROW_VALUE;
    return slices.some(({ lo, hi, isRow }) =>
      isRow ? clustering === lo : lo <= stored && (hi === null || stored < hi),
    );
  }

  /** A partition without rows, but with something static, is a row of nulls. */
  #endPartition(): void {
    if (view.partition === '' || this.#hasRows || !this.#read.staticOnly) return;
    if (!view.hasStatics || this.#mustStop()) return;
    view.enterStaticOnly(rowKey(view.partition, null));
    this.#hasRows = true;
    const { source, filter } = this.#read;
    // The entry that has led here may be stale: its value has expired, or a large deletion has left it behind.
    if (passes(view, filter) && (source.kind !== 'index' || matches(view, source.predicate))) {
      view.write(this.#read.projection, page);
      this.#partitionRows += 1;
    }
    this.#noteLast(view.key);
  }

  // ---- an index

  #readIndex(source: IndexSource, afterKey: ByteKey | null): void {
    const { table } = this.#read;
    const isStatic = source.predicate.column.kind === 'static';
    const heads = entriesHeads(this.#transaction, source.index, source.predicate, this.#slotFirst);
    const { partition } = source;
    let lo = (partition ?? headOfToken(table.space, source.first)).slice(SPACE_BYTES);
    const hi = afterPrefix(partition ?? headOfToken(table.space, source.last)).slice(SPACE_BYTES);
    if (afterKey !== null) {
      const begun = afterKey.slice(0, partitionEnd(table, afterKey));
      this.#enterPartition(begun, true);
      // An index on a static column has one entry for all rows of a partition.
      if (isStatic) {
        this.#readIndexed(source, rowKey(begun, null), afterKey);
        if (this.#more) return;
      }
      const resumed = `${(isStatic ? rowKey(begun, null) : afterKey).slice(SPACE_BYTES)}\x00`;
      if (resumed > lo) lo = resumed;
    }
    while (lo < hi) {
      const rows = this.#indexedRows(heads, lo, hi);
      this.#fetch(rows);
      for (const row of rows) {
        if (this.#mustStop()) return;
        this.#readIndexed(source, row, null);
        if (this.#more) return;
      }
      if (rows.length < ENTRIES_AT_A_TIME.value) {
        this.#endPartition();
        return;
      }
      lo = this.#behind(rows.at(-1) as ByteKey).slice(SPACE_BYTES);
    }
  }

  /** Has the rows read from the disk at once. Rather than begin anew for them, the read ends with what it has. */
  #fetch(rows: readonly ByteKey[]): void {
    const { disk } = this.#transaction;
    if (disk?.isLikely !== true) return;
    const keys = rows.slice(0, this.#read.limit - page.rowCount).map((row) => row + ROW_VALUE);
    if (this.#last === '') disk.fetch(keys);
    else if (!disk.prefetch(keys)) this.#looked += KEYS_MAX.value;
  }

  /** Where an index is read on after this row. The entries of a deleted range stay for a while, and are skipped with it. */
  #behind(row: ByteKey): ByteKey {
    const { hasOlderKeys, clustering } = this.#read.table;
    // Entries are not in the order of such rows (`compareRows`).
    if (hasOlderKeys || clustering.some(({ type, isDescending }) => isDescending && mayGoOn(type))) return `${row}\x00`;
    const end = afterPrefix(view.partition);
    const next = firstKey(this.#transaction, row, end)?.slice(0, -1) ?? end;
    return next > row ? next : `${row}\x00`;
  }

  /** The next rows that have an entry behind one of `heads`, in their order. */
  #indexedRows(heads: readonly ByteKey[], lo: ByteKey, hi: ByteKey): ByteKey[] {
    const rows: ByteKey[] = [];
    for (const head of heads) {
      const enough = rows.length + ENTRIES_AT_A_TIME.value;
      this.#transaction.scan(
        head + lo,
        head + hi,
        false,
        (entry, value) => rows.push(rowOfEntry(this.#read.table, entry, value)) < enough,
      );
    }
    return heads.length === 1 ? rows : [...new Set(rows)].sort().slice(0, ENTRIES_AT_A_TIME.value);
  }

  #readIndexed({ predicate }: IndexSource, row: ByteKey, afterKey: ByteKey | null): void {
    const { table } = this.#read;
    this.#looked += 1;
    if (view.partition === '' || !row.startsWith(view.partition)) {
      this.#endPartition();
      if (this.#more) return;
      this.#enterPartition(row.slice(0, partitionEnd(table, row)), false);
    }
    if (row[view.partition.length] === STATIC_AREA) {
      if (!this.#needsStatics) loadStatics(this.#transaction, view);
      if (matches(view, predicate)) this.#readSlices(afterKey);
      else if (afterKey === null) this.#passOver(row);
    } else if (!this.#isPartitionFull() && this.#load(row) && matches(view, predicate)) {
      this.#isOpen = true;
      this.#finishRow();
    } else this.#passOver(row);
  }

  #passOver(row: ByteKey): void {
    this.#looked += GONE_ROW_COST;
    this.#noteLast(row);
  }

  #readSlices(afterKey: ByteKey | null): void {
    const slices = this.#read.slices ?? [WHOLE_PARTITION];
    for (const [at, slice] of slices.entries()) {
      this.#readSlice(slice, slices[at + 1], afterKey);
      if (this.#more || this.#isFull) return;
    }
    this.#endPartition();
  }
}
