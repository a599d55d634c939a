/** Elements and entries of indexes are stored under their values as these were written: 1.5 has to be looked for as 1.50, too. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { DataType } from '../types/data-type.ts';
import { hasDecimals, keyBetweenScales, SCALE_BYTES } from '../types/decimal-scales.ts';
import { afterPrefix, encodeKeyPart } from '../types/key-format.ts';
import { boundedPart, PART_BYTES_MAX } from './layout.ts';

/** `head` with each spelling of the value that keys begin with; if there is none, with the given one. */
export function storedSpellings(transaction: Transaction, head: ByteKey, type: DataType, value: Buffer): ByteKey[] {
  const part = encodeKeyPart(type, value);
  const own = [head + boundedPart(part)];
  if (!hasDecimals(type) || part.length > PART_BYTES_MAX) return own;
  const [first = '', ...rest] = keyBetweenScales(type, value);
  let found = [head + first];
  for (const piece of rest) found = found.flatMap((prefix) => withScales(transaction, prefix, piece));
  return found.length === 0 ? own : found;
}

/** Each `prefix + scale + piece` that a key begins with. */
function withScales(transaction: Transaction, prefix: ByteKey, piece: string): ByteKey[] {
  const found: ByteKey[] = [];
  const end = afterPrefix(prefix);
  for (let key = firstKey(transaction, prefix, end); key !== undefined; ) {
    const scaled = key.slice(0, prefix.length + SCALE_BYTES);
    if (firstKey(transaction, scaled + piece, afterPrefix(scaled + piece)) !== undefined) found.push(scaled + piece);
    key = firstKey(transaction, afterPrefix(scaled), end);
  }
  return found;
}

function firstKey(transaction: Transaction, lo: ByteKey, hi: ByteKey): ByteKey | undefined {
  let first: ByteKey | undefined;
  transaction.scan(lo, hi, false, (key) => {
    first = key;
    return false;
  });
  return first;
}
