/** Makes the parts that a tablet stores agree with those that it should have. */
import { threshold } from '../../../base/thresholds.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Budget } from '../../common/budget.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { extractDocument, type StoredKey } from './extraction.ts';
import type { IndexPart, PartHead } from './index-part.ts';
import { scanKeys } from './key-scan.ts';
import { addPart, findPart, partsOf, removePart } from './tablet-parts.ts';

/** What is read at once, before it is written. */
const BATCH_KEYS = threshold('redis.indexedKeys', 32);
const BATCH_BYTES = 64 * 1_024;

/** True when the budget has ended it. */
export function buildParts(
  keyspace: Keyspace,
  wanted: readonly PartHead[],
  budget: Pick<Budget, 'spend' | 'isSpent'>,
): boolean {
  const { transaction } = keyspace;
  const parts = wanted.map((head) => findPart(transaction, head.definition.id, head) ?? addPart(transaction, head));
  for (const part of parts) {
    let position = part.buildPosition(transaction);
    if (position === undefined) continue;
    while (position !== undefined && !budget.isSpent) position = buildBatch(keyspace, part, position, budget);
    part.setBuildPosition(transaction, position);
    if (position !== undefined) return true;
  }
  return false;
}

function buildBatch(
  keyspace: Keyspace,
  part: IndexPart,
  from: string,
  budget: Pick<Budget, 'spend'>,
): string | undefined {
  const covered: StoredKey[] = [];
  let [keys, bytes] = [0, 0];
  const next = scanKeys(keyspace, part.head, from, (stored) => {
    if (part.schema.covers(stored.key, stored.value)) covered.push(stored);
    keys += 1;
    bytes += stored.value.length;
    return keys < BATCH_KEYS.value && bytes < BATCH_BYTES;
  });
  budget.spend(keys);
  for (const stored of covered) {
    const entries = part.update(keyspace.transaction, stored.key, extractDocument(keyspace, part.schema, stored));
    budget.spend(entries);
  }
  return next;
}

/** `version`: of the catalog that says what is wanted. */
export function dropParts(transaction: Transaction, wanted: readonly PartHead[], version: number): void {
  const kept = new Set(wanted.map((head) => findPart(transaction, head.definition.id, head)?.headKey));
  for (const part of partsOf(transaction))
    if (!kept.has(part.headKey) && part.head.version <= version) removePart(transaction, part);
}
