/**
 * What the elements of large collections are, below the collection's prefix. Version 1.
 *
 *   'd' | hash u48 | member  -> hash: field data; set: member data; sorted set: score and member data
 *   's' | score 8 | member   -> sorted set: the order by score and member
 *   'p' | bucket u32         -> a page of 'd' entries, without their first char (member-pages.ts); since cluster version 7
 *   'q' | separator          -> the same for 's' entries (score-pages.ts)
 *   'l' | position           -> list: a page (list-pages.ts)
 *   'x' | expire_ms u64 | hash u48 | member -> hash: the order in which fields expire
 *   'i' | level | separator  -> counted-tree.ts
 *   'c'                      -> list-bytes.ts, stale-members.ts
 *
 * The hash in front of a member makes the order of 'd' one that SCAN commands can name in a number: a cursor is the hash
 * to go on at, whatever is written in between. It also keeps the index's separators short.
 *
 * A member longer than MEMBER_BYTES_MAX is not part of the key: its first bytes and its SHA-256 stand in, and are longer
 * than any other, so that the two cannot be mistaken for each other. The value then has the whole member. Nobody has found
 * two texts with equal SHA-256.
 */
import { createHash } from 'node:crypto';
import { assert } from '../../../base/assert.ts';
import { ELEMENT_BYTES_MAX } from '../keys/key-layout.ts';
import { scanHashHalves } from '../keys/scan-hash.ts';

export const Order = {
  member: 'd',
  score: 's',
  position: 'l',
  expiry: 'x',
  index: 'i',
  memberPage: 'p',
  scorePage: 'q',
} as const;
/** The first char after each order. */
export const OrderEnd = { member: 'e', score: 't', position: 'm', expiry: 'y', index: 'j', memberPage: 'q' } as const;
export const TIDY_CURSOR = 'c';

const MEMBER_BYTES_MAX = 1_700;
const DIGEST_BYTES = 32;
export const STAND_IN_BYTES = MEMBER_BYTES_MAX + 1;
/** So many first bytes of a member are in its key in any case. */
export const KEPT_BYTES = STAND_IN_BYTES - DIGEST_BYTES;
export const HASH_BYTES = 6;
export const SCORE_BYTES = 8;
assert(1 + 8 + HASH_BYTES + STAND_IN_BYTES <= ELEMENT_BYTES_MAX, 'the longest element fits');

/** Cursors of HSCAN and its kind are below this, so that they are exact as doubles. */
export const HASH_RANGE = 2 ** 48;

/** The member, or what stands in for it. */
export function memberPart(member: string): string {
  if (member.length <= MEMBER_BYTES_MAX) return member;
  const digest = createHash('sha256').update(Buffer.from(member, 'latin1')).digest();
  return member.slice(0, KEPT_BYTES) + digest.latin1Slice();
}

export function isStandIn(part: string): boolean {
  return part.length === STAND_IN_BYTES;
}

function memberHash(member: string): number {
  const [high, low] = scanHashHalves(member);
  return (high >>> 16) * 0x1_0000_0000 + low;
}

export function hashBytes(hash: number): string {
  const high = Math.floor(hash / 0x1_0000_0000);
  return String.fromCharCode(
    high >>> 8,
    high & 0xff,
    (hash >>> 24) & 0xff,
    (hash >>> 16) & 0xff,
    (hash >>> 8) & 0xff,
    hash & 0xff,
  );
}

/** The short member that was met last, and its suffix: a write follows a read, and algebra asks other collections for what it visits. */
let lastMember: string | undefined;
let lastSuffix = '';

/** What follows 'd' for a member. */
export function memberSuffix(member: string): string {
  if (member === lastMember) return lastSuffix;
  const suffix = hashBytes(memberHash(member)) + memberPart(member);
  noteSuffix(member, suffix);
  return suffix;
}

export function noteSuffix(member: string, suffix: string): void {
  if (member.length > MEMBER_BYTES_MAX) return;
  lastMember = member;
  lastSuffix = suffix;
}

/** The hash of what follows 'd'. */
export function hashOfSuffix(suffix: string): number {
  let hash = 0;
  for (let at = 0; at < HASH_BYTES; at += 1) hash = hash * 256 + suffix.charCodeAt(at);
  return hash;
}

const scratch = new DataView(new ArrayBuffer(SCORE_BYTES));
const SIGN = 1 << 31;

/** Eight bytes whose order is that of the numbers. -0 and 0 are one number. Never NaN. */
export function scoreBytes(score: number): string {
  scratch.setFloat64(0, score === 0 ? 0 : score);
  // Positive: the sign bit is set. Negative: all bits are turned, since larger magnitudes are smaller numbers.
  const mask = score < 0 ? -1 : 0;
  return wordBytes(scratch.getInt32(0) ^ (mask | SIGN)) + wordBytes(scratch.getInt32(4) ^ mask);
}

export function wordBytes(word: number): string {
  return String.fromCharCode(word >>> 24, (word >>> 16) & 0xff, (word >>> 8) & 0xff, word & 0xff);
}

/** The number of the first eight chars. */
export function scoreOfBytes(text: string): number {
  const mask = text.charCodeAt(0) < 0x80 ? 0xff : 0;
  scratch.setUint8(0, text.charCodeAt(0) ^ (mask | 0x80));
  for (let at = 1; at < SCORE_BYTES; at += 1) scratch.setUint8(at, text.charCodeAt(at) ^ mask);
  return scratch.getFloat64(0);
}
