/**
 * One row while it is looked at: its key, its value and elements, and the static row of its partition. Reads, conditions and indexes see
 * rows through it. Used again and again: what it gives are views, good until it moves on.
 */

import type { ByteKey } from '../../../storage/ordered-store.ts';
import { Gathering, type GatheringLimit } from '../../common/gathering.ts';
import type { Column, Table } from '../schema/model.ts';
import { compareValues } from '../types/compare.ts';
import { type Cell, splitFields } from '../types/composite.ts';
import { isMultiCell, type UserDataType } from '../types/data-type.ts';
import { hasDecimals } from '../types/decimal-scales.ts';
import type { ElementPick, Stamp } from './commands.ts';
import { clusteringValues, PART_BYTES_MAX, partitionValues, SPACE_BYTES } from './layout.ts';
import { PageWriter } from './page-writer.ts';
import { type Item, ItemKind, type Projection } from './projection.ts';
import {
  ELEMENT_HEADER_BYTES,
  elementEnd_ms,
  elementMapKey,
  elementStamp,
  isElementLive,
  StoredRow,
} from './row-value.ts';

/** What an element takes beside its bytes: its key, its Buffer, and its places in arrays. */
const ELEMENT_BYTES = 200;
/** As it is read, put together, written into a page and sent. */
const ELEMENT_COPIES = 4;
/** The places of so many are kept for the next row, with what they refer to. */
const KEPT_ELEMENTS_MAX = 256;

/** The memory that is counted for an element, or for its key alone. */
export function elementBytes(key: ByteKey, value?: Buffer): number {
  return ELEMENT_BYTES + key.length + ELEMENT_COPIES * (value?.length ?? 0);
}

/** The elements of a row's collections, in the order of keys. */
export class ElementList {
  count = 0;
  /** So many more were read, and not kept. */
  passedOver = 0;
  readonly columns: number[] = [];
  /** Behind the column's number. */
  readonly keys: string[] = [];
  readonly values: Buffer[] = [];
  readonly #gathering: Gathering | undefined;

  /** Beyond a `limit`, `add` throws its refusal. */
  constructor(limit?: GatheringLimit) {
    this.#gathering = limit && new Gathering(limit);
  }

  clear(): void {
    if (this.count > KEPT_ELEMENTS_MAX) for (const list of [this.columns, this.keys, this.values]) list.length = 0;
    this.count = 0;
    this.passedOver = 0;
    this.#gathering?.clear();
  }

  /** `key`: of the store; `at`: where the row's part of it ends. */
  add(key: ByteKey, at: number, value: Buffer): void {
    const { count } = this;
    this.#gathering?.add(elementBytes(key, value));
    this.columns[count] = columnOfElement(key, at);
    this.keys[count] = key.slice(at + 3);
    this.values[count] = value;
    this.count = count + 1;
  }

  get readCount(): number {
    return this.count + this.passedOver;
  }

  bytes(): number {
    return this.values.slice(0, this.count).reduce((sum, { length }) => sum + length, 0);
  }

  /** For a scan from the end. */
  reverse(): void {
    for (let low = 0, high = this.count - 1; low < high; low += 1, high -= 1) {
      swap(this.columns, low, high);
      swap(this.keys, low, high);
      swap(this.values, low, high);
    }
  }

  first(column: number): number {
    for (let i = 0; i < this.count; i += 1) if (this.columns[i] === column) return i;
    return this.count;
  }
}

/** `at`: where the row's part of the key ends. */
export function columnOfElement(key: ByteKey, at: number): number {
  return (key.charCodeAt(at + 1) << 8) | key.charCodeAt(at + 2);
}

export const NO_COLUMNS: ReadonlySet<number> = new Set();
export const NO_PICKS: readonly ElementPick[] = [];
const NO_ELEMENTS = new ElementList();

function swap<T>(list: T[], a: number, b: number): void {
  const held = list[a] as T;
  list[a] = list[b] as T;
  list[b] = held;
}

export class RowView {
  readonly row = new StoredRow();
  readonly elements: ElementList;
  readonly statics = new StoredRow();
  readonly staticElements: ElementList;
  /** Only what is static: the columns of rows are null. */
  isStaticOnly = false;
  #table: Table | undefined;
  #now_ms = 0;
  #partition = '';
  #partitionValues: readonly Buffer[] | undefined;
  #key = '';
  #clusteringValues: readonly Cell[] | undefined;
  readonly #assembled = new PageWriter();
  /** Ids of the columns whose elements are looked at. */
  collections: readonly number[] = [];
  /** Of some of those, only these elements are. */
  picks = NO_PICKS;
  /** Ids of collections that are left out of entries for indexes and views. */
  skipped = NO_COLUMNS;
  /** Of a row that only its elements keep there, the one that ends last is loaded: it stays in a materialized view until then. */
  readonly needsLastEnd: boolean;

  /** `limit`: for what a client has asked for, and can be refused. */
  constructor({ needsLastEnd = false, limit }: { needsLastEnd?: boolean; limit?: GatheringLimit } = {}) {
    this.elements = new ElementList(limit);
    this.staticElements = new ElementList(limit);
    this.needsLastEnd = needsLastEnd;
  }

  begin(table: Table, now_ms: number, collections: readonly number[], skipped = NO_COLUMNS): void {
    this.skipped = skipped;
    this.#table = table;
    this.collections = collections;
    this.picks = NO_PICKS;
    this.#now_ms = now_ms;
    this.#partition = '';
  }

  get table(): Table {
    return this.#table as Table;
  }

  get partition(): ByteKey {
    return this.#partition;
  }

  get now_ms(): number {
    return this.#now_ms;
  }

  /** What the row's keys begin with. */
  get key(): ByteKey {
    return this.#key;
  }

  enterPartition(partition: ByteKey): void {
    this.#partition = partition;
    this.#partitionValues = undefined;
    this.statics.clear();
    this.staticElements.clear();
  }

  /** `row` and `elements` are filled by the caller. */
  enterRow(key: ByteKey): void {
    this.#key = key;
    this.#clusteringValues = undefined;
    this.isStaticOnly = false;
    this.elements.clear();
  }

  enterStaticOnly(key: ByteKey): void {
    this.enterRow(key);
    this.row.clear();
    this.isStaticOnly = true;
  }

  get exists(): boolean {
    // In a materialized view the marker alone tells (view-rows.ts).
    if (this.table.view !== null) return this.row.hasLiveMarker(this.#now_ms);
    return this.isThereWith(this.row, this.elements);
  }

  get hasStatics(): boolean {
    return hasLive(this.table, this.statics, this.staticElements, this.#now_ms);
  }

  /** Whether the row, or what is static, is there whatever elements it has. */
  isThereWithoutElements(row: StoredRow): boolean {
    return this.isThereWith(row, NO_ELEMENTS);
  }

  isThereWith(row: StoredRow, elements: ElementList): boolean {
    return row.hasLiveMarker(this.#now_ms) || hasLive(this.table, row, elements, this.#now_ms);
  }

  /** Whether the stored element of this column makes its row exist. */
  isLiveElement(id: number, value: Buffer): boolean {
    return isLiveElement(this.table, id, value, this.#now_ms);
  }

  /** For a scan. Of a collection that is not looked at, only the first live element is kept: it shows that the row is there. */
  addIfNeeded(elements: ElementList, key: ByteKey, at: number, value: Buffer): void {
    const column = columnOfElement(key, at);
    const { count, columns } = elements;
    const isFirst = count === 0 || columns[count - 1] !== column;
    if (this.collections.includes(column) || (isFirst && this.isLiveElement(column, value)))
      elements.add(key, at, value);
    else elements.passedOver += 1;
  }

  /** The value in wire format; null also when it has expired. */
  value(column: Column): Cell {
    switch (column.kind) {
      case 'partition_key':
        return this.partitionValues[column.position] as Buffer;
      case 'clustering':
        return this.isStaticOnly ? null : (this.clusteringValues[column.position] as Cell);
      case 'static':
        return this.#valueIn(this.statics, this.staticElements, column);
      default:
        return this.#valueIn(this.row, this.elements, column);
    }
  }

  get partitionValues(): readonly Buffer[] {
    this.#partitionValues ??= partitionValues(this.table, this.#partition);
    return this.#partitionValues;
  }

  get clusteringValues(): readonly Cell[] {
    this.#clusteringValues ??=
      this.#spelledClustering() ?? clusteringValues(this.table, this.#key, this.#partition.length + 1);
    return this.#clusteringValues;
  }

  #spelledClustering(): Cell[] | undefined {
    const { spelling, clustering } = this.table;
    const cell = spelling === undefined ? -1 : this.row.find(spelling.id);
    return cell < 0 ? undefined : splitFields(this.row.value(cell), clustering.length);
  }

  #valueIn(row: StoredRow, elements: ElementList, column: Column): Cell {
    if (!isMultiCell(column.type)) {
      const cell = findSeen(row, column, this.#now_ms);
      return cell < 0 ? null : row.value(cell);
    }
    if (elements.count === 0) return null;
    this.#assembled.begin();
    writeCollection(this.#assembled, elements, column, 'value', this.#now_ms);
    // A copy, since several collections may be looked at together.
    return this.#assembled.size === 4 ? null : Buffer.from(this.#assembled.since(4));
  }

  write(projection: Projection, page: PageWriter): void {
    const { items } = projection;
    for (let i = 0; i < items.length; i += 1) this.#writeItem(items[i] as Item, page);
    page.rowCount += 1;
  }

  #writeItem(item: Item, page: PageWriter): void {
    switch (item.kind) {
      case ItemKind.regular:
        this.#writeCell(this.row, item, page);
        return;
      case ItemKind.partitionKey:
        if (item.what === 'key') page.cell(Buffer.from(this.#key.slice(SPACE_BYTES), 'latin1'));
        else page.cell(this.partitionValues[item.position] as Buffer);
        return;
      case ItemKind.clustering: {
        const value = this.value(item.column);
        if (value === null) page.null();
        else page.cell(value);
        return;
      }
      case ItemKind.static:
        this.#writeCell(this.statics, item, page);
        return;
      case ItemKind.regularCollection:
        writeCollection(page, this.elements, item.column, item.what, this.#now_ms);
        return;
      default:
        writeCollection(page, this.staticElements, item.column, item.what, this.#now_ms);
    }
  }

  #writeCell(row: StoredRow, { column, what }: Item, page: PageWriter): void {
    const cell = findSeen(row, column, this.#now_ms);
    if (cell < 0) {
      page.null();
      return;
    }
    if (what === 'value') {
      const place = row.places[cell] as number;
      page.raw(row.bytes, place, place + 4 + row.bytes.readInt32BE(place));
      return;
    }
    const time = row.times[cell] as number;
    if (what === 'writetime') {
      page.int(8);
      page.stamp(row.stamps[time] as Stamp);
    } else writeTtl(page, row.ends_ms[time] as number, this.#now_ms);
  }
}

/** The column's cell, -1 for none that is to be seen. */
function findSeen(row: StoredRow, column: Column, now_ms: number): number {
  const cell = row.findLive(column.id, now_ms);
  if (cell < 0 || column.newerThan_us === undefined) return cell;
  return isSeen(column, row.stamps[row.times[cell] as number] as Stamp) ? cell : -1;
}

export function isSeen(column: Column | undefined, stamp: Stamp): boolean {
  return column !== undefined && (column.newerThan_us === undefined || stamp > column.newerThan_us);
}

/** Anything but a marker. Cells of columns that were dropped do not count. */
function hasLive(table: Table, row: StoredRow, elements: ElementList, now_ms: number): boolean {
  if (table.dropped.length === 0 && table.spelling === undefined) {
    if (row.hasLiveCell(now_ms)) return true;
  } else {
    for (let i = 0; i < row.cellCount; i += 1) {
      const time = row.times[i] as number;
      if (!row.isTimeLive(time, now_ms)) continue;
      if (isSeen(table.byId.get(row.columns[i] as number), row.stamps[time] as Stamp)) return true;
    }
  }
  for (let i = 0; i < elements.count; i += 1)
    if (isLiveElement(table, elements.columns[i] as number, elements.values[i] as Buffer, now_ms)) return true;
  return false;
}

function isLiveElement(table: Table, id: number, value: Buffer, now_ms: number): boolean {
  return isElementLive(value, now_ms) && isSeen(table.byId.get(id), elementStamp(value));
}

function writeTtl(page: PageWriter, end_ms: number, now_ms: number): void {
  if (end_ms === 0) page.null();
  else {
    page.int(4);
    page.int(Math.ceil((end_ms - now_ms) / 1_000));
  }
}

function writeCollection(
  page: PageWriter,
  elements: ElementList,
  column: Column,
  what: Item['what'],
  now_ms: number,
): void {
  const start = page.reserveInt();
  if (column.type.kind === 'udt') writeFields(page, elements, column.id, column.type, what, now_ms);
  else writeElements(page, elements, column, what, now_ms);
  const size = page.size - start - 4;
  if (size > 0) page.setInt(start, size);
  else page.setInt(start, -1);
}

/** Nothing at all when no element is live. */
function writeElements(
  page: PageWriter,
  elements: ElementList,
  column: Column,
  what: Item['what'],
  now_ms: number,
): void {
  const { id } = column;
  const start = page.size;
  const countPlace = page.reserveInt();
  const live: Buffer[] = [];
  let hasHashedKeys = false;
  for (let i = elements.first(id); i < elements.count && elements.columns[i] === id; i += 1) {
    const value = elements.values[i] as Buffer;
    if (!isElementLive(value, now_ms) || !isSeen(column, elementStamp(value))) continue;
    hasHashedKeys ||= (elements.keys[i] as string).length >= PART_BYTES_MAX;
    live.push(value);
  }
  const ordered = inOrderOfValues(column, live, hasHashedKeys);
  for (const value of ordered) writeElement(page, value, what, now_ms);
  if (ordered.length === 0) page.size = start;
  else page.setInt(countPlace, ordered.length);
}

/** Keys that end in a hash, or hold the scale of a decimal, are in another order. Of equal elements the later write counts. */
function inOrderOfValues({ type }: Column, elements: Buffer[], hasHashedKeys: boolean): Buffer[] {
  const keyType = type.kind === 'map' ? type.key : type.kind === 'set' ? type.element : undefined;
  if (keyType === undefined || !(hasHashedKeys || hasDecimals(keyType))) return elements;
  // The element of a set stands where the key of a map does.
  const compare = (a: Buffer, b: Buffer): number => compareValues(keyType, elementMapKey(a), elementMapKey(b));
  return elements
    .sort((a, b) => compare(a, b) || (elementStamp(a) > elementStamp(b) ? -1 : 1))
    .filter((element, at) => at === 0 || compare(elements[at - 1] as Buffer, element) !== 0);
}

function writeFields(
  page: PageWriter,
  elements: ElementList,
  id: number,
  type: UserDataType,
  what: Item['what'],
  now_ms: number,
): void {
  const start = page.size;
  if (what !== 'value') page.int(type.fields.length);
  let at = elements.first(id);
  let isEmpty = true;
  for (let field = 0; field < type.fields.length; field += 1) {
    const isThere =
      at < elements.count && elements.columns[at] === id && fieldOf(elements.keys[at] as string) === field;
    if (isThere && isElementLive(elements.values[at] as Buffer, now_ms)) {
      writeElement(page, elements.values[at] as Buffer, what, now_ms);
      isEmpty = false;
    } else page.null();
    if (isThere) at += 1;
  }
  if (isEmpty) page.size = start;
}

function fieldOf(key: string): number {
  return (key.charCodeAt(0) << 8) | key.charCodeAt(1);
}

function writeElement(page: PageWriter, value: Buffer, what: Item['what'], now_ms: number): void {
  if (what === 'value') page.raw(value, ELEMENT_HEADER_BYTES, value.length);
  else if (what === 'writetime') {
    page.int(8);
    page.stamp(elementStamp(value));
  } else writeTtl(page, elementEnd_ms(value), now_ms);
}
