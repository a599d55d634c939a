/**
 * Where the Redis keyspace lies in a tablet's ordered map. Version 2, which adds long keys and databases 1 to 15 to
 * version 1 and changes nothing in it.
 *
 *   00000000 | slot u16 | 'm' | user key                                        -> metadata value (value.ts)
 *   00000000 | slot u16 | 'e' | collection id (10 bytes) | element             -> element of a large collection
 *   00000000 | slot u16 | 'k' | stand-in                                        -> a user key too long for the store
 *   00000001 | slot u16 | expire_ms u64 | user key                              -> empty: the order in which keys expire
 *   00000002 | slot u16                                                         -> number of keys in the slot, u48
 *   00000003 | slot u16 | collection id                                         -> empty: elements that nobody owns any more
 *   00000004 | slot u16 | expire_ms u64 | user key                              -> empty: collections by their `next_ms` (payload.ts)
 *
 * All numbers big-endian, so byte order is numeric order. The keys of a slot are one range, and those of a tablet too.
 * The count of a slot includes keys that have expired and are not removed yet, as Redis's DBSIZE does.
 *
 * Elements lie below an id of their collection and not below its user key: then RENAME moves a collection of any size by
 * moving its metadata, DEL leaves one entry in space 3 for the background (reclaim.ts), a key that is made again meanwhile
 * has another id, and a long user key is not repeated in each element. collections/element-keys.ts says what an element is.
 *
 * A user key of more than USER_KEY_BYTES_MAX bytes is replaced by a stand-in: its start and its SHA-256, one byte longer
 * than any key that stands for itself.
 *
 * Spaces 5 to 9 repeat 0 to 4 for the slots of databases 1 to 15 (databases.ts), under their home slots. Such a slot may
 * be very large, so there 'm' is followed by the key's scan hash (u48), and SCAN can seek to its cursor.
 *
 * Everything here is latin1 text, one char a byte (`ByteKey`).
 */
import { createHash } from 'node:crypto';
import { assert } from '../../../base/assert.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import { type ByteKey, KEY_BYTES_MAX } from '../../../storage/ordered-store.ts';
import type { HashedKey } from '../../../storage/overlay/hashed-key.ts';
import { homeSlot, isDatabaseSlot } from './databases.ts';
import { scanHash } from './scan-hash.ts';

/** Leaves room for the longest prefix. */
export const USER_KEY_BYTES_MAX = 1_850;
/** Term u24, sequence u40, ordinal u16 of the transaction that made the collection. */
export const COLLECTION_ID_BYTES = 10;
export const ELEMENT_PREFIX_BYTES = 4 + 2 + 1 + COLLECTION_ID_BYTES;
/** Longest element below a collection's prefix. */
export const ELEMENT_BYTES_MAX = KEY_BYTES_MAX - ELEMENT_PREFIX_BYTES;
assert(USER_KEY_BYTES_MAX + 1 + 4 + 2 + 8 <= KEY_BYTES_MAX, 'a user key fits behind the longest prefix');

const SPACE_KEYS = 0;
const SPACE_EXPIRY = 1;
const SPACE_COUNT = 2;
const SPACE_RECLAIM = 3;
const SPACE_FIELDS = 4;
const SPACES = 5;
const META_CODE = 0x6d;
const DIGEST_BYTES = 32;
const POSITION_BYTES = 6;
const SLOT_AT = 4;

/** The least key of a slot in a space; with `further` 1, the least after the slot. */
function slotStart(space: number, slot: number, further = 0): ByteKey {
  const home = homeSlot(slot) + further;
  return String.fromCharCode(0, 0, 0, isDatabaseSlot(slot) ? space + SPACES : space, home >>> 8, home & 0xff);
}

/** The slot of a key of any space. */
export function slotOfKey(key: ByteKey): number {
  return (key.charCodeAt(3) < SPACES ? 0 : SLOT_COUNT) + ((key.charCodeAt(4) << 8) | key.charCodeAt(5));
}

/** Length of what precedes the user key in a metadata key of database 0. */
export const META_PREFIX_BYTES = 7;
/** What `metaKey` puts before a user key, at most. */
export const META_BYTES_MAX = META_PREFIX_BYTES + POSITION_BYTES;

/** True for a key that needs a stand-in, and for a stand-in. */
export const isLongKey = (key: string): boolean => key.length > USER_KEY_BYTES_MAX;

/** The user key, or its stand-in. */
export function storedKey(userKey: string): string {
  if (!isLongKey(userKey)) return userKey;
  const digest = createHash('sha256').update(userKey, 'latin1').digest();
  return userKey.slice(0, USER_KEY_BYTES_MAX + 1 - DIGEST_BYTES) + digest.latin1Slice();
}

export function longKeyEntry(slot: number, standIn: string): ByteKey {
  return `${slotStart(SPACE_KEYS, slot)}k${standIn}`;
}

export function metaKey(slot: number, userKey: string): ByteKey {
  return metaRangeStart(slot, isDatabaseSlot(slot) ? scanHash(userKey) : 0) + storedKey(userKey);
}

const metaPrefix = Buffer.from(metaRangeStart(0, 0), 'latin1');

/** Makes `key` the `metaKey` of the user key bytes[from, to), which is not a long one. */
export function loadMetaKey(key: HashedKey, slot: number, bytes: Buffer, from: number, to: number): void {
  if (isDatabaseSlot(slot)) key.of(metaKey(slot, bytes.latin1Slice(from, to)));
  else {
    metaPrefix[SLOT_AT] = slot >>> 8;
    metaPrefix[SLOT_AT + 1] = slot;
    key.ofParts(metaPrefix, bytes, from, to);
  }
}

/** Of a stored key of any door. */
export function isMetaKey(key: ByteKey): boolean {
  return key.charCodeAt(META_PREFIX_BYTES - 1) === META_CODE && key.startsWith(slotStart(SPACE_KEYS, slotOfKey(key)));
}

/** The slots that may have metadata in a range of stored keys: those of database 0, and those of the others. */
export function slotsWithMetaIn(lo: ByteKey, hi: ByteKey): { first: number; last: number }[] {
  return [0, SLOT_COUNT].flatMap((least) => {
    const greatest = least + SLOT_COUNT - 1;
    const [start, end] = [metaRangeStart(least, 0), metaRangeEnd(greatest)];
    if (hi <= start || lo >= end) return [];
    const first = lo <= start ? least : slotOfKey(lo);
    const ending = hi >= end ? greatest : slotOfKey(hi);
    const last = hi <= metaRangeStart(ending, 0) ? ending - 1 : ending;
    return first <= last ? { first, last } : [];
  });
}

export function storedKeyOf(meta: ByteKey): string {
  return meta.slice(META_PREFIX_BYTES + (isDatabaseSlot(slotOfKey(meta)) ? POSITION_BYTES : 0));
}

/** First key of a slot's metadata; in the slot of a database, from a scan hash on. */
export function metaRangeStart(slot: number, position: number): ByteKey {
  if (!isDatabaseSlot(slot)) return String.fromCharCode(0, 0, 0, SPACE_KEYS, slot >>> 8, slot & 0xff, META_CODE);
  return `${slotStart(SPACE_KEYS, slot)}m${u64(position).slice(-POSITION_BYTES)}`;
}

/** First key after a slot's metadata. */
export function metaRangeEnd(slot: number): ByteKey {
  return `${slotStart(SPACE_KEYS, slot)}n`;
}

/** What the keys of all elements of a collection begin with. */
export function elementPrefix(slot: number, id: string): ByteKey {
  return `${slotStart(SPACE_KEYS, slot)}e${id}`;
}

/** The least text above all that begin with `prefix`. */
export function afterPrefix(prefix: string): string {
  let end = prefix.length;
  while (end > 0 && prefix.charCodeAt(end - 1) === 0xff) end -= 1;
  assert(end > 0, 'a prefix has a byte that can be raised');
  return prefix.slice(0, end - 1) + String.fromCharCode(prefix.charCodeAt(end - 1) + 1);
}

export function reclaimKey(slot: number, id: string): ByteKey {
  return slotStart(SPACE_RECLAIM, slot) + id;
}

/** First possible reclaim entry of a slot. */
export function reclaimRangeStart(slot: number): ByteKey {
  return slotStart(SPACE_RECLAIM, slot);
}

/** First possible reclaim entry after `slot`. */
export function reclaimRangeEnd(slot: number): ByteKey {
  return slotStart(SPACE_RECLAIM, slot, 1);
}

export function collectionIdOfReclaimKey(key: ByteKey): string {
  return key.slice(6);
}

/** The two indexes of moments in a slot: whole keys, and the next field of each hash that has fields that expire. */
export type MomentIndex = typeof KEY_MOMENTS | typeof FIELD_MOMENTS;
export const KEY_MOMENTS = SPACE_EXPIRY;
export const FIELD_MOMENTS = SPACE_FIELDS;

export function momentKey(index: MomentIndex, slot: number, moment_ms: number, userKey: string): ByteKey {
  return slotStart(index, slot) + u64(moment_ms) + storedKey(userKey);
}

/** First entry of a slot. */
export function momentRangeStart(index: MomentIndex, slot: number): ByteKey {
  return slotStart(index, slot);
}

/** First possible entry after `slot`. */
export function momentRangeEnd(index: MomentIndex, slot: number): ByteKey {
  return slotStart(index, slot, 1);
}

export function momentOfKey(key: ByteKey): number {
  let value = 0;
  for (let at = 6; at < 14; at += 1) value = value * 256 + key.charCodeAt(at);
  return value;
}

export function storedKeyOfMomentKey(key: ByteKey): string {
  return key.slice(14);
}

export function countKey(slot: number): ByteKey {
  return slotStart(SPACE_COUNT, slot);
}

export function countRangeEnd(slotLast: number): ByteKey {
  return slotStart(SPACE_COUNT, slotLast, 1);
}

/** The ranges [lo, hi) that hold all of the door's data of the slots first..last. */
export function slotRanges(first: number, last: number): { lo: ByteKey; hi: ByteKey }[] {
  return Array.from({ length: SPACES }, (_, space) => ({ lo: slotStart(space, first), hi: slotStart(space, last, 1) }));
}

/** A number up to 2^53 as eight bytes whose order is its order. */
export function u64(value: number): string {
  const high = Math.floor(value / 0x1_0000_0000);
  const low = value >>> 0;
  return String.fromCharCode(
    (high >>> 24) & 0xff,
    (high >>> 16) & 0xff,
    (high >>> 8) & 0xff,
    high & 0xff,
    low >>> 24,
    (low >>> 16) & 0xff,
    (low >>> 8) & 0xff,
    low & 0xff,
  );
}
