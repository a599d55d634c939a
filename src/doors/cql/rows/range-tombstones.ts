/**
 * The deleted ranges of one partition, cut into pieces that do not overlap, each with the greatest stamp that covers it. A piece is stored
 * under its upper bound, so the one that covers a row is the first behind it, however many there are.
 *
 * Bounds are keys of rows without their partition. The value: moment u48 | stamp i64 | lower bound.
 */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { Stamp } from './commands.ts';
import { readStamp, writeStamp } from './row-value.ts';
import { deletedAt_ms, MOMENT_BYTES, NO_STAMP } from './tombstone-record.ts';
import { latestNow_ms } from './write-rules.ts';

const BOUND_AT = MOMENT_BYTES + 8;

export interface Piece {
  readonly lo: ByteKey;
  /** Exclusive. */
  readonly hi: ByteKey;
  readonly stamp: Stamp;
  readonly deleted_ms: number;
}

/** `head`: what the keys of the partition's ranges begin with. */
export function rangeStampAt(transaction: Transaction, head: ByteKey, key: ByteKey): Stamp {
  return piecesWithin(transaction, head, key, `${key}\x00`)[0]?.stamp ?? NO_STAMP;
}

export function addRange(transaction: Transaction, head: ByteKey, lo: ByteKey, hi: ByteKey, stamp: Stamp): void {
  if (lo >= hi) return;
  const added: Piece = { lo, hi, stamp, deleted_ms: latestNow_ms(transaction) };
  let from = lo;
  for (const piece of piecesWithin(transaction, head, lo, hi)) {
    if (piece.stamp >= stamp) {
      putPart(transaction, head, added, from, piece.lo);
      from = piece.hi;
    } else {
      transaction.delete(head + piece.hi);
      putPart(transaction, head, piece, piece.lo, lo);
      putPart(transaction, head, piece, hi, piece.hi);
    }
  }
  putPart(transaction, head, added, from, hi);
}

function piecesWithin(transaction: Transaction, head: ByteKey, lo: ByteKey, hi: ByteKey): Piece[] {
  const pieces: Piece[] = [];
  transaction.scan(`${head}${lo}\x00`, afterPrefix(head), false, (key, value) => {
    const piece = pieceOf(head, key, value);
    if (piece.lo < hi) pieces.push(piece);
    return piece.hi < hi;
  });
  return pieces;
}

export function pieceOf(head: ByteKey, key: ByteKey, value: Buffer): Piece {
  return {
    lo: value.latin1Slice(BOUND_AT),
    hi: key.slice(head.length),
    stamp: readStamp(value, MOMENT_BYTES),
    deleted_ms: deletedAt_ms(value),
  };
}

export function putPart(transaction: Transaction, head: ByteKey, of: Piece, lo: ByteKey, hi: ByteKey): void {
  if (lo < hi) transaction.put(head + hi, pieceValue(of, lo));
}

export function pieceValue(of: Piece, lo: ByteKey): Buffer {
  const value = Buffer.allocUnsafe(BOUND_AT + lo.length);
  value.writeUIntBE(of.deleted_ms, 0, MOMENT_BYTES);
  writeStamp(value, MOMENT_BYTES, of.stamp);
  value.latin1Write(lo, BOUND_AT);
  return value;
}
