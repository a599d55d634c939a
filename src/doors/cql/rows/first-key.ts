/** Short looks into a range. `keyAt` and `count` would pass over all that is stored below the first key not yet flushed. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';

export function firstKey(transaction: Transaction, lo: ByteKey, hi: ByteKey): ByteKey | undefined {
  let first: ByteKey | undefined;
  if (lo >= hi) return undefined;
  transaction.scan(lo, hi, false, (key) => {
    first = key;
    return false;
  });
  return first;
}

/** `countMax` is at least 1. */
export function firstKeys(transaction: Transaction, lo: ByteKey, hi: ByteKey, countMax: number): ByteKey[] {
  const keys: ByteKey[] = [];
  transaction.scan(lo, hi, false, (key) => keys.push(key) < countMax);
  return keys;
}
