/** The parts of indexes that a tablet stores, and what writes of keys do to them. A leader reads the list once. */
import { SEARCH_PARTS_SPACE, slotKey } from '../../../cluster/routing/key-spaces.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { SlotRange } from '../keys/databases.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { typeOf, ValueType } from '../keys/value.ts';
import { extractDocument } from './extraction.ts';
import { IndexPart, type PartHead } from './index-part.ts';
import { Schema } from './schema.ts';

const byLineage = new WeakMap<object, IndexPart[]>();
/** By the index's id. A node has many parts of each index. */
const schemas = new Map<string, Schema>();
const SCHEMAS_MAX = 4_096;

export function schemaOf(definition: PartHead['definition']): Schema {
  let schema = schemas.get(definition.id);
  if (schema === undefined) {
    if (schemas.size >= SCHEMAS_MAX) schemas.clear();
    schema = new Schema(definition);
    schemas.set(definition.id, schema);
  }
  return schema;
}

export function partsOf(transaction: Transaction): readonly IndexPart[] {
  const { lineage } = transaction;
  const known = lineage && byLineage.get(lineage);
  if (known !== undefined) return known;
  const parts: IndexPart[] = [];
  const { slotFirst = 0, slotLast = SLOT_COUNT } = transaction;
  const end = slotKey(SEARCH_PARTS_SPACE, Math.min(slotLast + 1, SLOT_COUNT));
  transaction.scan(slotKey(SEARCH_PARTS_SPACE, slotFirst), end, false, (_key, value) => {
    const head = JSON.parse(value.toString()) as PartHead;
    return parts.push(new IndexPart(head, schemaOf(head.definition))) > 0;
  });
  if (lineage !== undefined) byLineage.set(lineage, parts);
  return parts;
}

export function findPart(transaction: Transaction, id: string, { first, last }: SlotRange): IndexPart | undefined {
  return partsOf(transaction).find(
    ({ head }) => head.definition.id === id && head.first === first && head.last === last,
  );
}

/** It is yet to be built. */
export function addPart(transaction: Transaction, head: PartHead): IndexPart {
  const part = new IndexPart(head, schemaOf(head.definition));
  const others = partsOf(transaction);
  transaction.put(part.headKey, Buffer.from(JSON.stringify(head)));
  part.setBuildPosition(transaction, '');
  if (transaction.lineage !== undefined) byLineage.set(transaction.lineage, [...others, part]);
  return part;
}

export function removePart(transaction: Transaction, part: IndexPart): void {
  const others = partsOf(transaction).filter(({ headKey }) => headKey !== part.headKey);
  transaction.delete(part.headKey);
  part.clear(transaction);
  if (transaction.lineage !== undefined) byLineage.set(transaction.lineage, others);
}

/** All keys of the range are gone. */
export function clearParts(transaction: Transaction, { first, last }: SlotRange): void {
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
  for (const part of partsOf(transaction)) {
    const { head, schema } = part;
    if (slot < head.first || slot > head.last) continue;
    if (value !== undefined && schema.covers(key, value))
      part.update(transaction, key, extractDocument(keyspace, schema, { slot, key, value }));
    else if (before !== undefined && schema.covers(key, before)) part.update(transaction, key, undefined);
  }
}
