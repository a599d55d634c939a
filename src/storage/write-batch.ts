/**
 * The write batch: what one log entry of a tablet carries. Applying it needs no knowledge of the doors, so every version
 * of the code applies it alike, and applying it twice changes nothing.
 *
 * Layout, version 1 (varints are LEB128, at most 5 bytes, below 2^32):
 *
 *   u8 version | varint ranges | varint entries
 *   ranges  x  ( varint length, lo bytes, varint length, hi bytes )
 *   entries x  ( varint length, key bytes, varint 0 = delete, else value length + 1, value bytes )
 *
 * All ranges are deleted first, then the entries are written: a key that is written after a range delete in the same
 * batch survives, one written before it is left out by the encoder.
 *
 * From cluster version 6 on, a log entry may have receipts (tablet/receipts/) in front of that. They change no key:
 *
 *   u8 2 | u32 length, little-endian | receipts | write batch of version 1
 */

import { copyBytes } from '../base/copy-bytes.ts';
import { claimRoom, ROOM_DATA_BYTES_MIN } from '../base/room-before.ts';
import type { Slab } from '../base/slab.ts';
import { DamagedError } from './errors.ts';
import { type ByteKey, KEY_BYTES_MAX, type KeyRange } from './ordered-store.ts';
import { type ByteCursor, getVarint, putVarint, sizeOfVarint } from './varint.ts';

const WRITE_BATCH_VERSION = 1;
const WITH_RECEIPTS = 2;
/** Where the receipts of an entry begin. */
export const RECEIPTS_AT = 5;

export interface WriteBatchVisitor {
  range(lo: ByteKey, hi: ByteKey): void;
  /** The value is data[from, to), `data` what was decoded. */
  put(key: ByteKey, data: Buffer, from: number, to: number): void;
  delete(key: ByteKey): void;
}

/** As `WriteBatchVisitor`, without a string for each key. */
export interface WriteBatchPlaces {
  range(lo: ByteKey, hi: ByteKey): void;
  /** The key is data[keyFrom, keyTo), and the value of a put data[from, to). */
  entry(data: Buffer, keyFrom: number, keyTo: number, isPut: boolean, from: number, to: number): void;
}

/**
 * Encodes entries[i].key = values[i], leaving out those whose value is undefined. A large value that has room before it stays where it
 * is: all else is put in front of it.
 */
export function encodeWriteBatch(
  ranges: readonly KeyRange[],
  entries: readonly { readonly key: ByteKey }[],
  values: readonly (Uint8Array | null | undefined)[],
  slab?: Slab,
  receipts?: Uint8Array,
): Buffer {
  const start = receipts === undefined ? 0 : RECEIPTS_AT + receipts.length;
  let size = start + 1;
  let count = 0;
  for (const range of ranges) size += sizeOfKey(range.lo) + sizeOfKey(range.hi);
  for (let i = 0; i < entries.length; i += 1) {
    const value = values[i];
    if (value === undefined) continue;
    count += 1;
    size +=
      sizeOfKey((entries[i] as { readonly key: ByteKey }).key) +
      (value === null ? 1 : sizeOfVarint(value.length + 1) + value.length);
  }
  size += sizeOfVarint(ranges.length) + sizeOfVarint(count);

  const last = size < ROOM_DATA_BYTES_MIN ? -1 : values.findIndex(isLarge);
  const inPlace = last < 0 ? null : claimRoom(values[last] as Uint8Array, size - (values[last] as Uint8Array).length);
  const out = inPlace ?? slab?.allocate(size) ?? Buffer.allocUnsafe(size);
  if (receipts !== undefined) {
    out[0] = WITH_RECEIPTS;
    copyBytes(receipts, 0, receipts.length, out, out.writeUInt32LE(receipts.length, 1));
  }
  out[start] = WRITE_BATCH_VERSION;
  let at = putVarint(out, start + 1, ranges.length);
  at = putVarint(out, at, count);
  for (const range of ranges) at = putKey(out, putKey(out, at, range.lo), range.hi);
  for (let i = 0; i < entries.length; i += 1) {
    const value = values[i];
    if (value === undefined || (i === last && inPlace !== null)) continue;
    at = putKey(out, at, (entries[i] as { readonly key: ByteKey }).key);
    if (value === null) {
      out[at] = 0;
      at += 1;
    } else {
      at = putVarint(out, at, value.length + 1);
      copyBytes(value, 0, value.length, out, at);
      at += value.length;
    }
  }
  if (inPlace === null) return out;
  at = putKey(out, at, (entries[last] as { readonly key: ByteKey }).key);
  putVarint(out, at, (values[last] as Uint8Array).length + 1);
  return out;
}

function isLarge(value: Uint8Array | null | undefined): boolean {
  return value !== null && value !== undefined && value.length >= ROOM_DATA_BYTES_MIN;
}

/** Where the receipts of an entry end and its changes begin; 0 if it has no receipts. */
export function receiptsEnd(data: Uint8Array): number {
  if (data[0] !== WITH_RECEIPTS) return 0;
  let length = 0;
  for (let at = RECEIPTS_AT - 1; at > 0; at -= 1) length = length * 256 + (data[at] ?? 0);
  return RECEIPTS_AT + length;
}

/**
 * Whether the batch writes or removes the key. Most batches are ruled out by a search of their bytes, which is far faster than decoding
 * them. A match proves nothing: it may be the start of a longer key, or in a value.
 */
export function mayChange(data: Uint8Array, key: ByteKey): boolean {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  const hasRanges = bytes[receiptsEnd(bytes) + 1] !== 0;
  if (!hasRanges && !bytes.includes(key, 0, 'latin1')) return false;
  let isChanged = false;
  walkWriteBatch(bytes, {
    range: (lo, hi) => {
      isChanged ||= lo <= key && key < hi;
    },
    entry: (_, keyFrom, keyTo) => {
      isChanged ||= keyTo - keyFrom === key.length && bytes.latin1Slice(keyFrom, keyTo) === key;
    },
  });
  return isChanged;
}

/**
 * Calls the visitor for every range, then for every entry. Throws `DamagedError` when the bytes are no write batch; the
 * visitor may then have seen a part of it.
 */
export function decodeWriteBatch(data: Uint8Array, visitor: WriteBatchVisitor): void {
  walkWriteBatch(data, {
    range: (lo, hi) => visitor.range(lo, hi),
    entry: (bytes, keyFrom, keyTo, isPut, from, to) => {
      const key = bytes.latin1Slice(keyFrom, keyTo);
      if (isPut) visitor.put(key, bytes, from, to);
      else visitor.delete(key);
    },
  });
}

/** As `decodeWriteBatch`. */
export function walkWriteBatch(data: Uint8Array, visitor: WriteBatchPlaces): void {
  const bytes = Buffer.isBuffer(data) ? data : Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  const end = bytes.length;
  const start = receiptsEnd(bytes);
  if (end < start + 3) damaged('too short');
  if (bytes[start] !== WRITE_BATCH_VERSION) damaged('unknown version');
  const cursor: ByteCursor = { at: start + 1 };
  const ranges = getCount(bytes, cursor, end);
  const entries = getCount(bytes, cursor, end);
  // Two bytes is the least that either takes: a count that cannot be true is refused before any of it is applied.
  if (ranges * 2 + entries * 2 > end - cursor.at) damaged('a count is too large');
  for (let i = 0; i < ranges; i += 1) {
    const lo = getKey(bytes, cursor, end);
    const hi = getKey(bytes, cursor, end);
    visitor.range(lo, hi);
  }
  for (let i = 0; i < entries; i += 1) {
    const keyFrom = skipKey(bytes, cursor, end);
    const keyTo = cursor.at;
    const marked = getCount(bytes, cursor, end);
    const from = cursor.at;
    const to = from + Math.max(marked - 1, 0);
    if (to > end) damaged('cut off in a value');
    cursor.at = to;
    visitor.entry(bytes, keyFrom, keyTo, marked !== 0, from, to);
  }
  if (cursor.at !== end) damaged('bytes are left over');
}

function getCount(bytes: Buffer, cursor: ByteCursor, end: number): number {
  const value = getVarint(bytes, cursor, end);
  if (value < 0) damaged('a number is cut off or too large');
  return value;
}

function getKey(bytes: Buffer, cursor: ByteCursor, end: number): ByteKey {
  const from = skipKey(bytes, cursor, end);
  return bytes.latin1Slice(from, cursor.at);
}

/** Returns where the key's bytes begin. */
function skipKey(bytes: Buffer, cursor: ByteCursor, end: number): number {
  const length = getCount(bytes, cursor, end);
  if (length > KEY_BYTES_MAX || length > end - cursor.at) damaged('a key is too long');
  const from = cursor.at;
  cursor.at = from + length;
  return from;
}

function damaged(detail: string): never {
  throw new DamagedError(`not a write batch: ${detail}`);
}

function sizeOfKey(key: ByteKey): number {
  return (key.length < 0x80 ? 1 : 2) + key.length;
}

function putKey(out: Buffer, position: number, key: ByteKey): number {
  const at = putVarint(out, position, key.length);
  return at + out.latin1Write(key, at, key.length);
}
