/**
 * Reads rows within one transaction on the leader. Keys come in order; rows that have expired or that the filter refuses are left out;
 * reading stops at the limits, at a megabyte, or after a bounded number of keys, and tells where it has stopped.
 *
 * Whether there are more rows is known by meeting the next one, not by having given out as many as were asked for.
 */

import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { rowLimit } from '../answer-limit.ts';
import type { Column, Table } from '../schema/model.ts';
import type { Cell } from '../types/composite.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { PartitionSource, Position, Predicate, RowPage, RowRead, Slice, TokenSource } from './commands.ts';
import { IndexRead, type StepReader } from './index-read.ts';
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
import { type NearestReader, nearestPiece } from './nearest-read.ts';
import { NearestRows } from './nearest-rows.ts';
import { PageWriter } from './page-writer.ts';
import { passes } from './predicates.ts';
import { collectionsAmong } from './projection.ts';
import { isElementValue } from './row-value.ts';
import { elementBytes, RowView } from './row-view.ts';
import { WHOLE_PARTITION } from './slices.ts';

/** A page is not made larger than this, but by the row that goes beyond it. */
export const PAGE_BYTES_MAX = threshold('cql.read.pageBytes', 1024 * 1024, 64);
/** Keys looked at in one transaction: others wait meanwhile. */
export const KEYS_MAX = threshold('cql.read.keys', 10_000);
/** In keys of a scan. Rows that are gone fill no page, so that many parts of a read may pass over them in one turn. */
const GONE_ROW_COST = 16;
/** A vector search may load so many bytes for each of `KEYS_MAX`, and a row counts as this many more. */
const PROBED_BYTES_PER_KEY = 1_024;
const PROBED_ROW_BYTES = 3_072;
/** A scan walks through so many elements of a row that it may not need. Beyond that it is cheaper to look up the others, and to begin a new scan. */
const WALKED_ELEMENTS_MAX = threshold('cql.read.walkedElements', 16);

const view = new RowView({ limit: rowLimit });
const page = new PageWriter();

/** `slotFirst`: of the tablet. */
export function readRows(transaction: Transaction, read: RowRead, slotFirst: number): RowPage {
  const { source, slices, table } = read;
  view.begin(table, transaction.now_ms, collectionsOf(read));
  if (read.picks !== undefined) view.picks = read.picks.filter(({ column }) => !isFilteredBy(read, column));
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

function isFilteredBy({ filter, source }: RowRead, { id }: Column): boolean {
  return (
    filter.some(({ column }) => column.id === id) || (source.kind === 'index' && source.predicate.column.id === id)
  );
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
  if (read.source.kind === 'index' && read.source.predicate.column.kind === 'static') return true;
  return read.staticOnly || read.projection.hasStatics || read.filter.some(({ column }) => column.kind === 'static');
}

class RowReader implements StepReader, NearestReader {
  looked = 0;
  readonly slotFirst: number;
  readonly #transaction: Transaction;
  readonly #read: RowRead;
  readonly #indexes: IndexRead | undefined;
  readonly #filter: readonly Predicate[];
  readonly #needsStatics: boolean;
  readonly #nearest: NearestRows | undefined;
  /** Where this step has begun. A read without indexes is one step. */
  #after: Position | null;
  #keysMax = KEYS_MAX.value;
  /** The work of `probe`, in bytes. */
  #probed = 0;
  #more = false;
  /** The row that this step has looked at last. */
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
  /** This step finds its rows by their slices. */
  #isBySlices = false;
  /** In a scan from the end elements come before their row. */
  readonly #heldKeys: ByteKey[] = [];
  readonly #heldValues: Buffer[] = [];
  #heldBytes = 0;

  constructor(transaction: Transaction, read: RowRead, slotFirst: number) {
    this.#transaction = transaction;
    this.#read = read;
    this.slotFirst = slotFirst;
    this.#indexes = IndexRead.of(transaction, read, slotFirst);
    this.#filter = this.#indexes?.filter ?? read.filter;
    this.#after = read.after;
    this.#needsStatics = needsStatics(read);
    this.#nearest = read.nearest && new NearestRows(read.nearest);
  }

  run(): RowPage {
    if (this.#read.limit > 0 && (this.#nearest === undefined || !this.#readNearest())) {
      if (this.#indexes === undefined) this.scan();
      else this.#indexes.run(this);
    }
    return page.take(this.#position(), this.#more);
  }

  scan(): void {
    const { source } = this.#read;
    assert(source.kind !== 'index', 'a read that names an index uses it');
    if (source.kind === 'tokens') this.#readTokens(source, this.afterKey);
    else {
      this.#enterPartition(source.partition, this.#after !== null);
      this.#readSlices(this.afterKey);
    }
  }

  get afterKey(): ByteKey | null {
    return this.#after === null ? null : spaceBytes(this.#read.table.space) + this.#after.row;
  }

  #position(): Position | null {
    if (this.#last === '') return this.#after;
    return { row: this.#last.slice(SPACE_BYTES), partitionRows: this.#lastPartitionRows };
  }

  // ---- one partition

  #readSlices(afterKey: ByteKey | null): void {
    this.#isBySlices = true;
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
    const after = this.#after;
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
    const looked = this.looked;
    this.looked += 1;
    if (reversed) this.#scanReversed(lo, hi);
    else {
      this.#scanForward(lo, hi);
      this.#finishRow();
    }
    // Many slices without rows are work, too. A read goes on from the start of one as from a row, which must not reach into the next.
    const isLikeRow = slice.lo !== '' && (above === undefined || slice.lo + ROW_END <= above.lo);
    if (this.looked === looked + 1 && isLikeRow && this.#isBeyond(start + slice.lo, afterKey))
      this.#noteLast(start + slice.lo);
  }

  /** Whether the row comes after the one that the read goes on from. A position before that would give rows twice. */
  #isBeyond(key: ByteKey, afterKey: ByteKey | null): boolean {
    return afterKey === null || compareRows(key, afterKey) === (this.#read.reversed ? -1 : 1);
  }

  #readRow(key: ByteKey): void {
    if (this.#isPartitionFull() || this.#mustStop()) return;
    this.looked += 1;
    this.#isOpen = this.#load(key);
    if (this.#isOpen) this.#finishRow();
    else this.#noteLast(key);
  }

  #load(row: ByteKey): boolean {
    const isStored = loadRow(this.#transaction, view, row);
    this.looked += view.elements.readCount;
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
      this.#scanForward(lo, hi);
      if (!this.#isFull || this.#more) break;
      // The rest of the partition is not wanted: on to the next one without walking through it.
      lo = afterPrefix(view.partition);
      this.#isFull = false;
    }
    if (this.#more) return;
    this.#finishRow();
    this.#endPartition();
  }

  #scanForward(first: ByteKey, hi: ByteKey): void {
    for (let lo = first; lo < hi; lo = view.key + ROW_END) {
      this.#transaction.scan(lo, hi, false, this.#onForward);
      if (!this.#isInLongRow()) return;
      this.#load(view.key);
      this.#finishRow();
    }
  }

  #scanReversed(lo: ByteKey, last: ByteKey): void {
    for (let hi = last; lo < hi; hi = view.key + ROW_VALUE) {
      this.#transaction.scan(lo, hi, true, this.#onReversed);
      this.#dropHeld();
      if (!this.#isOpen) return;
      this.#load(view.key);
      this.#finishRow();
    }
  }

  #isInLongRow(): boolean {
    const { passedOver, readCount } = view.elements;
    return this.#isOpen && (view.picks.length > 0 ? readCount : passedOver) > WALKED_ELEMENTS_MAX.value;
  }

  readonly #onForward = (key: ByteKey, value: Buffer): boolean => {
    this.looked += 1;
    if (isElementValue(value)) {
      if (this.#isOpen) view.addIfNeeded(view.elements, key, view.key.length, value);
      else if (this.#isInStatics) view.addIfNeeded(view.staticElements, key, view.partition.length + 1, value);
      return !this.#isInLongRow();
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
    this.looked += 1;
    if (isElementValue(value)) {
      // Such a row is loaded anew, without the columns that the read does not look at.
      if (this.#heldBytes > rowLimit.bytes_max) return true;
      this.#heldBytes += elementBytes(key, value);
      this.#heldKeys.push(key);
      this.#heldValues.push(value);
      return true;
    }
    if (this.#isPartitionFull() || this.#mustStop()) return false;
    view.enterRow(key.slice(0, -1));
    this.#isOpen = true;
    if (this.#heldBytes > rowLimit.bytes_max) return false;
    view.row.parse(value);
    for (let i = this.#heldKeys.length - 1; i >= 0; i -= 1) {
      view.elements.add(this.#heldKeys[i] as ByteKey, key.length - 1, this.#heldValues[i] as Buffer);
    }
    this.#dropHeld();
    this.#finishRow();
    return true;
  };

  #dropHeld(): void {
    this.#heldKeys.length = 0;
    this.#heldValues.length = 0;
    this.#heldBytes = 0;
  }

  #isPartitionFull(): boolean {
    this.#isFull = this.#partitionRows >= this.#read.perPartitionLimit;
    return this.#isFull;
  }

  /** There is another row, and it is not looked at any more. */
  #mustStop(): boolean {
    if (this.#isTired()) return true;
    const isOver = this.#isPageFull();
    if (isOver) this.#more = true;
    return isOver;
  }

  #isPageFull(): boolean {
    return page.rowCount >= this.#read.limit || page.size >= PAGE_BYTES_MAX.value;
  }

  /** Others have waited long enough. */
  #isTired(): boolean {
    const isOver = this.looked > this.#keysMax && this.#last !== '';
    if (isOver) this.#more = true;
    return isOver;
  }

  #finishRow(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    if (view.exists) {
      this.#hasRows = true;
      if (this.#isInRanges() && this.#isInSlices() && passes(view, this.#filter) && this.#isNearEnough()) {
        view.write(this.#read.projection, page);
        this.#partitionRows += 1;
      }
    } else this.looked += GONE_ROW_COST;
    this.#noteLast(view.key);
  }

  #isInRanges(): boolean {
    return this.#indexes === undefined || this.#indexes.admits(view);
  }

  #isNearEnough(): boolean {
    if (this.#nearest === undefined) return true;
    this.looked += this.#nearest.costInKeys;
    return this.#nearest.admit(view.value(this.#nearest.column)) !== undefined;
  }

  #noteLast(key: ByteKey): void {
    this.#last = key;
    this.#lastPartitionRows = this.#hasRows ? this.#partitionRows : -1;
  }

  /** For rows that were not found by their slices. */
  #isInSlices(): boolean {
    const { slices } = this.#read;
    if (slices === null || this.#isBySlices) return true;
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
    if (this.#isInRanges() && passes(view, this.#filter)) {
      view.write(this.#read.projection, page);
      this.#partitionRows += 1;
    }
    this.#noteLast(view.key);
  }

  // ---- for nearest-read.ts

  /** False when it has given out nothing, and the piece is to be read in another way. */
  #readNearest(): boolean {
    const piece = nearestPiece(this.#transaction, this.#read, this.#indexes, this);
    for (const row of piece?.rows ?? [])
      if (this.#nearest?.admit(this.probe(row)) !== undefined) view.write(this.#read.projection, page);
    view.enterPartition('');
    const last = piece?.last ?? piece?.rows.at(-1);
    // A scan that goes on from here must not return to the static row.
    this.#hasRows = last !== undefined;
    if (last !== undefined) this.#noteLast(last);
    this.#more = piece?.last !== undefined;
    return piece !== undefined;
  }

  get hasProbedEnough(): boolean {
    return this.#probed > KEYS_MAX.value * PROBED_BYTES_PER_KEY;
  }

  probe(row: ByteKey): Cell {
    this.#enterPartition(row.slice(0, partitionEnd(this.#read.table, row)), false);
    const isThere = loadRow(this.#transaction, view, row) && view.exists;
    const { elements, statics, staticElements } = view;
    this.#probed += PROBED_ROW_BYTES + PROBED_BYTES_PER_KEY * (elements.readCount + staticElements.readCount);
    this.#probed += view.row.bytes.length + elements.bytes() + statics.bytes.length + staticElements.bytes();
    const isMatch = isThere && this.#isInRanges() && this.#isInSlices() && passes(view, this.#filter);
    return isMatch ? view.value((this.#nearest as NearestRows).column) : null;
  }

  // ---- for index-read.ts

  get hasAdvanced(): boolean {
    return this.#last !== '';
  }

  get hasMore(): boolean {
    return this.#more;
  }

  get mayGoOn(): boolean {
    return this.looked <= KEYS_MAX.value && !this.#isPageFull();
  }

  get rowsWanted(): number {
    return this.#read.limit - page.rowCount;
  }

  beginStep(keysMax: number): void {
    this.#after = this.#position();
    this.#last = '';
    this.#more = false;
    this.#isBySlices = false;
    this.#keysMax = Math.min(keysMax, KEYS_MAX.value);
    view.enterPartition('');
  }

  endPiece(): void {
    this.#more = true;
    this.looked = KEYS_MAX.value + 1;
  }

  visitRow(row: ByteKey): boolean {
    if (this.#mustStop()) return false;
    if (view.partition === '' || !row.startsWith(view.partition)) {
      const partition = row.slice(0, partitionEnd(this.#read.table, row));
      this.#enterPartition(partition, this.#afterKeyIn(partition) !== null);
    }
    const isLoaded = !this.#isPartitionFull() && this.#load(row);
    this.looked += isLoaded ? 1 : GONE_ROW_COST;
    this.#isOpen = isLoaded;
    if (isLoaded) this.#finishRow();
    else this.#noteLast(row);
    return isLoaded;
  }

  visitPartition(partition: ByteKey, predicates: readonly Predicate[]): void {
    if (this.#mustStop()) return;
    const afterKey = this.#afterKeyIn(partition);
    this.#enterPartition(partition, afterKey !== null);
    if (afterKey === null) this.#noteLast(rowKey(partition, null));
    if (passes(view, predicates)) this.#readSlices(afterKey);
    else this.looked += GONE_ROW_COST;
  }

  /** The row that the step goes on from, if it is in this partition. Only the first partition of a step can have it. */
  #afterKeyIn(partition: ByteKey): ByteKey | null {
    const afterKey = this.hasAdvanced ? null : this.afterKey;
    return afterKey?.startsWith(partition) ? afterKey : null;
  }
}
