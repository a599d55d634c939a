/** Walks over the keys of a range of slots in bounded pieces. Keys that have expired and are still stored are included. */

import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { SlotRange } from './databases.ts';
import {
  KEY_MOMENTS,
  metaRangeEnd,
  metaRangeStart,
  momentRangeEnd,
  momentRangeStart,
  slotOfKey,
  storedKeyOf,
  storedKeyOfMomentKey,
} from './key-layout.ts';
import type { Keyspace } from './keyspace.ts';

export interface WalkedKey {
  readonly slot: number;
  readonly key: string;
  readonly value: Buffer;
}

/** The cursor with which a walk begins, and which its last piece returns. */
export const WALK_START = '';
/** Large values end a piece early. */
const PIECE_BYTES_MAX = threshold('redis.walkBytes', 4 * 1_048_576, 64);

class Piece {
  readonly keys: WalkedKey[] = [];
  next: ByteKey = WALK_START;
  readonly #keys_max: number;
  #bytes = 0;

  constructor(keys_max: number) {
    this.#keys_max = keys_max;
  }

  /** False when it is full. */
  add(entry: ByteKey, key: string, value: Buffer): boolean {
    this.keys.push({ slot: slotOfKey(entry), key, value });
    this.#bytes += key.length + value.length;
    if (this.keys.length < this.#keys_max && this.#bytes < PIECE_BYTES_MAX.value) return true;
    this.next = `${entry}\0`;
    return false;
  }
}

/** In stored order. The cursor compares with `metaKey`. */
export function walkKeys(keyspace: Keyspace, { first, last }: SlotRange, cursor: ByteKey, keys_max: number): Piece {
  const piece = new Piece(keys_max);
  let from: ByteKey | undefined = cursor || metaRangeStart(first, 0);
  const visit = (entry: ByteKey, value: Buffer): boolean => {
    const slot = slotOfKey(entry);
    const start = metaRangeStart(slot, 0);
    if (entry >= start) return piece.add(entry, keyspace.userKey(slot, storedKeyOf(entry)), value);
    // The elements of the slot's collections come before its keys.
    from = start;
    return false;
  };
  while (from !== undefined) {
    const lo = from;
    from = undefined;
    keyspace.transaction.scan(lo, metaRangeEnd(last), false, visit);
  }
  return piece;
}

/** Only keys with a time to live: slot by slot, the soonest first. */
export function walkExpiring(keyspace: Keyspace, { first, last }: SlotRange, cursor: ByteKey, keys_max: number): Piece {
  const piece = new Piece(keys_max);
  const lo = cursor || momentRangeStart(KEY_MOMENTS, first);
  keyspace.transaction.scan(lo, momentRangeEnd(KEY_MOMENTS, last), false, (entry) => {
    const slot = slotOfKey(entry);
    const key = keyspace.userKey(slot, storedKeyOfMomentKey(entry));
    return piece.add(entry, key, keyspace.findStored(slot, key) as Buffer);
  });
  return piece;
}
