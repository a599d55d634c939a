/** The parts of indexes that a tablet stores, and what writes of keys do to them. A leader reads the list once. */

import { SEARCH_PARTS_SPACE, slotKey } from '../../../cluster/routing/key-spaces.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { DoorCache } from '../../common/door-cache.ts';
import type { SlotRange } from '../keys/databases.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { typeOf, ValueType } from '../keys/value.ts';
import { extractDocument, type StoredKey } from './extraction.ts';
import { IndexPart, PART_FORMAT, type PartHead } from './index-part.ts';
import { type RetiredPart, removeRetiredPart, retiredPart } from './retired-parts.ts';
import { Schema } from './schema.ts';

/** Those of one range of slots, by the id of their index. */
interface PartsOfRange extends SlotRange {
  readonly parts: Map<string, IndexPart>;
}

/** By `nameOf` their range. */
type Parts = Map<number, PartsOfRange>;

interface StoredParts {
  readonly ranges: Parts;
  readonly retired: RetiredPart[];
}

const byLineage = new WeakMap<object, StoredParts>();
/** By the index's id. A node has many parts of each index. */
const schemas = new DoorCache<string, Schema>({ entries_max: 4_096 });
/** Of a schema, for each character of its definition as JSON. */
const SCHEMA_BYTES_PER_CHARACTER = 2;

export function schemaOf(definition: PartHead['definition']): Schema {
  let schema = schemas.get(definition.id);
  if (schema === undefined) {
    schema = new Schema(definition);
    schemas.set(definition.id, schema, JSON.stringify(definition).length * SCHEMA_BYTES_PER_CHARACTER);
  }
  return schema;
}

const nameOf = ({ first, last }: SlotRange): number => first * 2 * SLOT_COUNT + last;

function enter(ranges: Parts, part: IndexPart): void {
  const { first, last, definition } = part.head;
  const range = ranges.get(nameOf(part.head)) ?? { first, last, parts: new Map() };
  range.parts.set(definition.id, part);
  ranges.set(nameOf(range), range);
}

function storedParts(transaction: Transaction): StoredParts {
  const { lineage } = transaction;
  const known = lineage && byLineage.get(lineage);
  if (known !== undefined) return known;
  const stored: StoredParts = { ranges: new Map(), retired: [] };
  const { slotFirst = 0, slotLast = SLOT_COUNT } = transaction;
  const end = slotKey(SEARCH_PARTS_SPACE, Math.min(slotLast + 1, SLOT_COUNT));
  transaction.scan(slotKey(SEARCH_PARTS_SPACE, slotFirst), end, false, (key, value) => {
    const head = JSON.parse(value.toString()) as PartHead & { readonly format?: number };
    if (head.format === PART_FORMAT) enter(stored.ranges, new IndexPart(head, schemaOf(head.definition)));
    else stored.retired.push(retiredPart(key, head));
    return true;
  });
  if (lineage !== undefined) byLineage.set(lineage, stored);
  return stored;
}

const rangesOf = (transaction: Transaction): Parts => storedParts(transaction).ranges;

export function removeRetiredParts(transaction: Transaction, { retired } = storedParts(transaction)): void {
  if (retired.length === 0) return;
  for (const part of retired) removeRetiredPart(transaction, part);
  // Only now, since a tablet that takes no writes throws at the first one, and its lineage goes on.
  retired.length = 0;
}

export function partsOf(transaction: Transaction): IndexPart[] {
  return [...rangesOf(transaction).values()].flatMap(({ parts }) => [...parts.values()]);
}

export function partOfIndex(transaction: Transaction, id: string, range: SlotRange): IndexPart | undefined {
  return rangesOf(transaction).get(nameOf(range))?.parts.get(id);
}

export function completePart(transaction: Transaction, id: string, range: SlotRange): IndexPart | undefined {
  const part = partOfIndex(transaction, id, range);
  return part?.buildPosition(transaction) === undefined ? part : undefined;
}

/** It is yet to be built. */
export function addPart(transaction: Transaction, head: PartHead): IndexPart {
  const part = new IndexPart(head, schemaOf(head.definition));
  transaction.put(part.headKey, Buffer.from(JSON.stringify({ ...head, format: PART_FORMAT })));
  part.setBuildPosition(transaction, '');
  enter(rangesOf(transaction), part);
  return part;
}

export function removePart(transaction: Transaction, part: IndexPart): void {
  transaction.delete(part.headKey);
  part.clear(transaction);
  const ranges = rangesOf(transaction);
  const parts = ranges.get(nameOf(part.head))?.parts;
  parts?.delete(part.head.definition.id);
  if (parts?.size === 0) ranges.delete(nameOf(part.head));
}

/** All keys of the range are gone. */
export function clearParts(transaction: Transaction, { first, last }: SlotRange): void {
  removeRetiredParts(transaction);
  for (const part of partsOf(transaction))
    if (first <= part.head.first && part.head.last <= last) part.clear(transaction);
}

function mayBeIndexed(value: Buffer | undefined): boolean {
  return value !== undefined && (typeOf(value) === ValueType.hash || typeOf(value) === ValueType.json);
}

/** After a key's metadata value was written. Undefined: there is none. */
export function updateIndexes(
  keyspace: Keyspace,
  slot: number,
  key: string,
  before: Buffer | undefined,
  value: Buffer | undefined,
): void {
  if (!mayBeIndexed(value) && !mayBeIndexed(before)) return;
  const { transaction } = keyspace;
  const all = storedParts(transaction);
  removeRetiredParts(transaction, all);
  let stored: StoredKey | undefined;
  for (const { first, last, parts } of all.ranges.values()) {
    if (slot < first || slot > last) continue;
    for (const part of parts.values()) {
      const { schema } = part;
      if (value !== undefined && schema.covers(key, value)) {
        stored ??= { slot, key, value };
        part.update(transaction, key, extractDocument(keyspace, schema, stored));
      } else if (before !== undefined && schema.covers(key, before)) part.update(transaction, key, undefined);
    }
  }
}
