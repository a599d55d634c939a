/** Elements and entries of indexes are stored under their values as these were written: 1.5 has to be looked for as 1.50, too. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { DataType } from '../types/data-type.ts';
import { hasDecimals, keyBetweenScales, SCALE_BYTES } from '../types/decimal-scales.ts';
import { afterPrefix, encodeKeyPart } from '../types/key-format.ts';
import { firstKey } from './first-key.ts';
import { boundedPart, PART_BYTES_KEPT, PART_BYTES_MAX } from './layout.ts';

/**
 * `head` with each spelling of the value that keys begin with; if there is none, with the given one. The end of a long value is a hash
 * of its spelling: `isCandidate` is asked of one stored value for each key that is equal up to there.
 */
export function storedSpellings(
  transaction: Transaction,
  head: ByteKey,
  type: DataType,
  value: Buffer,
  isCandidate: (stored: Buffer, type: DataType, value: Buffer, keyLength: number) => boolean,
): ByteKey[] {
  const part = encodeKeyPart(type, value);
  const own = [head + boundedPart(part)];
  if (!hasDecimals(type)) return own;
  const isLong = part.length > PART_BYTES_MAX;
  const pieces = keyBetweenScales(type, value);
  const [first = '', ...rest] = isLong ? beforeHash(pieces) : pieces;
  let found = [head + first];
  for (const piece of rest) found = found.flatMap((prefix) => withScales(transaction, prefix, piece));
  if (isLong) {
    const length = head.length + PART_BYTES_MAX;
    found = found.flatMap((prefix) =>
      withHashes(transaction, prefix, length, (stored) => isCandidate(stored, type, value, length)),
    );
  }
  return found.length === 0 ? own : found;
}

function beforeHash(pieces: readonly string[]): string[] {
  const kept: string[] = [];
  let room = PART_BYTES_KEPT;
  for (const piece of pieces) {
    if (room < 0) break;
    kept.push(piece.slice(0, room));
    room -= piece.length + SCALE_BYTES;
  }
  return kept;
}

/** The beginnings of this length of the keys behind `prefix`. */
function withHashes(
  transaction: Transaction,
  prefix: ByteKey,
  length: number,
  isWanted: (stored: Buffer) => boolean,
): ByteKey[] {
  const found: ByteKey[] = [];
  const end = afterPrefix(prefix);
  for (let key = firstKey(transaction, prefix, end); key !== undefined;) {
    const begun = key.slice(0, length);
    if (isWanted(transaction.get(key) as Buffer)) found.push(begun);
    key = firstKey(transaction, afterPrefix(begun), end);
  }
  return found;
}

/** Each `prefix + scale + piece` that a key begins with. */
function withScales(transaction: Transaction, prefix: ByteKey, piece: string): ByteKey[] {
  const found: ByteKey[] = [];
  const end = afterPrefix(prefix);
  for (let key = firstKey(transaction, prefix, end); key !== undefined;) {
    const scaled = key.slice(0, prefix.length + SCALE_BYTES);
    if (firstKey(transaction, scaled + piece, afterPrefix(scaled + piece)) !== undefined) found.push(scaled + piece);
    key = firstKey(transaction, afterPrefix(scaled), end);
  }
  return found;
}
