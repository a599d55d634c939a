/** Makes the parts that a tablet stores agree with those that it should have. */
import { threshold } from '../../../base/thresholds.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Budget } from '../../common/budget.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { extractDocument, type StoredKey } from './extraction.ts';
import type { IndexPart, PartHead } from './index-part.ts';
import { scanKeys } from './key-scan.ts';
import { addPart, partOfIndex, partsOf, removePart } from './tablet-parts.ts';

/** What is read at once, before it is written. */
const BATCH_KEYS = threshold('redis.indexedKeys', 32);
const BATCH_BYTES = 64 * 1_024;

/** To index so many bytes costs as much as an entry. */
const ENTRY_BYTES = 1_024;

type Allowed = Pick<Budget, 'spend' | 'isSpent'>;

/** Takes those that are complete from the end of `wanted`, until the budget is spent. */
export function buildParts(keyspace: Keyspace, wanted: PartHead[], budget: Allowed): void {
  const { transaction } = keyspace;
  for (let head = wanted.at(-1); head !== undefined && !budget.isSpent; head = wanted.at(-1)) {
    const part = partOfIndex(transaction, head.definition.id, head) ?? addPart(transaction, head);
    let position = part.buildPosition(transaction);
    if (position !== undefined) {
      do position = buildBatch(keyspace, part, position, budget);
      while (position !== undefined && !budget.isSpent);
      part.setBuildPosition(transaction, position);
    }
    if (position === undefined) wanted.pop();
    budget.spend();
  }
}

function buildBatch(keyspace: Keyspace, part: IndexPart, from: string, budget: Allowed): string | undefined {
  const covered: [StoredKey, next: string][] = [];
  let [keys, bytes] = [0, 0];
  const end = scanKeys(keyspace, part.head, from, (stored, next) => {
    if (part.schema.covers(stored.key, stored.value)) covered.push([stored, next]);
    keys += 1;
    bytes += stored.value.length;
    return keys < BATCH_KEYS.value && bytes < BATCH_BYTES;
  });
  // The metadata of a large hash does not tell what it will cost.
  for (const [stored, next] of covered) {
    const document = extractDocument(keyspace, part.schema, stored);
    const entries = part.update(keyspace.transaction, stored.key, document);
    const read = Math.max(stored.value.length, part.schema.isJson ? document.valueBytes : 0);
    if (!budget.spend(entries + (read + document.bytes.length) / ENTRY_BYTES)) return next;
  }
  budget.spend(keys);
  return end;
}

/** `version`: of the catalog that says what is wanted. */
export function unwantedParts(transaction: Transaction, wanted: readonly PartHead[], version: number): IndexPart[] {
  const kept = new Set(wanted.map((head) => partOfIndex(transaction, head.definition.id, head)?.headKey));
  return partsOf(transaction).filter(({ headKey, head }) => !kept.has(headKey) && head.version <= version);
}

/** Takes them from the end of `unwanted`, until the budget is spent. */
export function dropParts(transaction: Transaction, unwanted: IndexPart[], budget: Allowed): void {
  while (unwanted.length > 0 && !budget.isSpent) {
    removePart(transaction, unwanted.pop() as IndexPart);
    budget.spend();
  }
}
