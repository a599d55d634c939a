/**
 * Secondary indexes. An entry stands in the space of its index and in the first slot of the tablet that has the row:
 *
 *   space u32 | slot u16 | indexed value | the row's key from its slot on   ->   u16: where the row's key begins
 *
 * so that all entries of one tablet for one value stand together, in the order of their rows, and change in the transaction of their
 * rows. There is an entry for everything that is stored, expired or not; who reads an index looks at the rows themselves.
 *
 * In an index on a column of the partition key, a partition with static columns has one more entry, since it may have no rows: that of a row
 * without clustering, which is not there.
 */

import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { indexedType } from '../schema/index-kinds.ts';
import type { Column, Index, Table } from '../schema/model.ts';
import { packFields, splitCollection } from '../types/composite.ts';
import type { DataType } from '../types/data-type.ts';
import { hasDecimals, SCALE_BYTES } from '../types/decimal-scales.ts';
import { afterPrefix, encodeKeyPart } from '../types/key-format.ts';
import { foldText } from '../types/text-folding.ts';
import type { Predicate } from './commands.ts';
import { CHECK_ASKED } from './expiry.ts';
import { boundedPart, PART_BYTES_KEPT, ROW_AREA, rowKey, SPACE_BYTES, STATIC_AREA, spaceBytes } from './layout.ts';
import type { RowView } from './row-view.ts';
import { storedSpellings } from './stored-spellings.ts';
import { indexWorkKey, tabletHead } from './tablet-keys.ts';

/** Entries by key. */
export type Entries = Map<ByteKey, Buffer>;

/** Adds the entries of the row that the view is at; `key` is null for a static row, which is in `view.statics`. */
export function addEntries(view: RowView, key: ByteKey | null, slotFirst: number, into: Entries): void {
  const { table } = view;
  for (const index of table.indexes) {
    const column = table.byName.get(index.column);
    if (column !== undefined && !view.skipped.has(column.id))
      addIndexEntries(view, index, column, key, slotFirst, into);
  }
}

/** As `addEntries`, for one index and its column. */
export function addIndexEntries(
  view: RowView,
  index: Index,
  column: Column,
  key: ByteKey | null,
  slotFirst: number,
  into: Entries,
): void {
  if (!isIndexed(view, column, key === null)) return;
  const row = key ?? (column.kind === 'static' ? rowKey(view.partition, null) : view.partition + ROW_AREA);
  for (const part of indexedParts(view, index, column)) {
    const head = tabletHead(index.space, slotFirst) + part;
    into.set(head + row.slice(SPACE_BYTES), placeBytes(head.length));
  }
}

/** Rows or elements go without their entries, which the background is to look for (routing/index-sweep.ts). */
export function askForIndexCheck(transaction: Transaction, slotFirst: number, { space }: Index): void {
  transaction.put(indexWorkKey(slotFirst, space), CHECK_ASKED);
}

/** Whether two elements of the collection can have one entry. */
export function sharesEntries({ kind, folding }: Index, { type }: Column): boolean {
  const hasKey = type.kind === 'set' || kind === 'keys' || kind === 'entries';
  return !hasKey || Boolean(folding);
}

/** The static row has entries for the partition key too: there may be no other row. */
function isIndexed(view: RowView, { kind }: Column, isStatic: boolean): boolean {
  if (!isStatic) return kind !== 'static';
  return kind === 'static' || (kind === 'partition_key' && view.hasStatics);
}

/** What is before the rows' keys in the entries that `predicate` asks for. */
export function entriesHeads(
  transaction: Transaction,
  index: Index,
  predicate: Predicate,
  slotFirst: number,
): ByteKey[] {
  const { column, element } = predicate;
  const value = foldText(predicate.values[0] as Buffer, index.folding);
  const indexed = element === null ? value : packFields([element, value]);
  return storedSpellings(
    transaction,
    tabletHead(index.space, slotFirst),
    indexedType(column.type, index),
    indexed,
    hasHead,
  );
}

/** The keys between which all entries within these bounds are. Long values that begin like a bound are included. */
export function entriesWithin(
  index: Index,
  bounds: readonly Predicate[],
  slotFirst: number,
): [lo: ByteKey, hi: ByteKey] {
  const head = tabletHead(index.space, slotFirst);
  let [lo, hi] = [head, afterPrefix(head)];
  for (const { column, operator, values } of bounds) {
    const value = values[0] as Buffer;
    const spelled = encodeKeyPart(column.type, value);
    const part = hasDecimals(column.type) && value.length > 0 ? spelled.slice(0, -SCALE_BYTES) : spelled;
    const equal = head + part.slice(0, PART_BYTES_KEPT);
    const isIncluded = operator === '<=' || operator === '>=' || part.length > PART_BYTES_KEPT;
    if (operator === '>' || operator === '>=') lo = isIncluded ? equal : afterPrefix(equal);
    else hi = isIncluded ? afterPrefix(equal) : equal;
  }
  return [lo, hi];
}

/** Whether the value is the one asked for, its row tells. */
function hasHead(entry: Buffer, _type: DataType, _value: Buffer, length: number): boolean {
  return entry.readUInt16BE(0) === length;
}

/** What the keys of the entry's row begin with. */
export function rowOfEntry(table: Table, entry: ByteKey, value: Buffer): ByteKey {
  return spaceBytes(table.space) + entry.slice(value.readUInt16BE(0));
}

/** Whether an entry of this row, or the row itself, stands for what is static in the partition. */
export function isOfStatics({ statics }: Table, key: ByteKey, partition: ByteKey): boolean {
  return key[partition.length] === STATIC_AREA || (statics.length > 0 && key.length === partition.length + 1);
}

function placeBytes(place: number): Buffer {
  const bytes = Buffer.allocUnsafe(2);
  bytes.writeUInt16BE(place, 0);
  return bytes;
}

function indexedParts(view: RowView, index: Index, column: Column): string[] {
  const whole = view.value(column);
  if (whole === null) return [];
  const type = indexedType(column.type, index);
  return indexedValues(index, column.type, whole).map((value) =>
    boundedPart(encodeKeyPart(type, foldText(value, index.folding))),
  );
}

export function indexedValues(index: Index, type: DataType, whole: Buffer): Buffer[] {
  if (index.kind === 'simple' || index.kind === 'full') return [whole];
  if (type.kind !== 'map') return splitCollection(whole);
  const parts = splitCollection(whole, 2);
  const values: Buffer[] = [];
  for (let i = 0; i < parts.length; i += 2) {
    const key = parts[i] as Buffer;
    const value = parts[i + 1] as Buffer;
    if (index.kind === 'keys') values.push(key);
    else values.push(index.kind === 'entries' ? packFields([key, value]) : value);
  }
  return values;
}
