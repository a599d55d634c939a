/**
 * The key spaces that hold slots, and with them the keys that a tablet owns. A key is `space u32 | slot u16 | ...`.
 *
 * Some spaces are known beforehand. Those of CQL tables come and go, and a replica may hold rows of a table that its node's
 * metadata does not know yet (or not any more), so they are found by looking at what is there.
 */
import { type ByteKey, common, type KeyFinder, type KeyRange } from '../../storage/ordered-store.ts';

/** The spaces below have Redis's keys. In the others, what is under the first slot of a section may be about all its slots. */
export const CQL_SPACE_FIRST = 16;
/** The search indexes of Redis: which parts there are, and their content. */
export const SEARCH_PARTS_SPACE = 20;
export const SEARCH_DATA_SPACE = 21;
/** That the tablet is frozen for a split or merge. */
export const FREEZE_SPACE = 29;
/** The oldest catalog version that the tablet's leader grants a lease for. */
export const CATALOG_FENCE_SPACE = 30;
/** How far a restore has loaded the tablet, and what a standby has staged. */
export const RESTORE_SPACE = 31;

const OWN_KEYS = { lo: slotKey(FREEZE_SPACE, 0), hi: slotKey(RESTORE_SPACE + 1, 0) };

/** It is about the tablet itself, and means nothing in another cluster. */
export function isOwnKeyOfTablet(key: ByteKey): boolean {
  return key >= OWN_KEYS.lo && key < OWN_KEYS.hi;
}

/**
 * Redis: keys, expiry index, counters, reclaim queue, index of fields that expire; the same for databases 1 to 15.
 * CQL: expiry index, batch log, applied batches, sweeps.
 */
const FIXED_SPACES = [
  0,
  1,
  2,
  3,
  4,
  5,
  6,
  7,
  8,
  9,
  16,
  17,
  18,
  19,
  SEARCH_PARTS_SPACE,
  SEARCH_DATA_SPACE,
  FREEZE_SPACE,
  CATALOG_FENCE_SPACE,
  RESTORE_SPACE,
];

/** Every table and every index of the CQL door has a space of its own from here on; the numbers come from the catalog. */
export const TABLE_SPACE_FIRST = 256;
/** Exclusive. */
const TABLE_SPACE_END = 0xfffffff0;

/** The key ranges of a tablet that owns these slots, one for each space that may hold something. */
export function slotRanges(slotFirst: number, slotLast: number, content: KeyFinder): KeyRange[] {
  return [...FIXED_SPACES, ...tableSpaces(content)].map((space) => ({
    lo: slotKey(space, slotFirst),
    hi: slotKey(space, slotLast + 1),
  }));
}

/** The parts of `ranges`, each of which is within one space, that have these slots. */
export function rangesWithin(ranges: readonly KeyRange[], slotFirst: number, slotLast: number): KeyRange[] {
  return ranges.flatMap((range) => {
    const space = Buffer.from(range.lo.slice(0, 4), 'latin1').readUInt32BE(0);
    return common(range, { lo: slotKey(space, slotFirst), hi: slotKey(space, slotLast + 1) }) ?? [];
  });
}

/** The highest space of a table or index that holds anything; 0 for none. */
export function lastSpaceIn(content: KeyFinder): number {
  return tableSpaces(content).at(-1) ?? 0;
}

/** Whoever's slots they are: one seek for each space that is there. */
function tableSpaces(content: KeyFinder): number[] {
  const spaces: number[] = [];
  const end = slotKey(TABLE_SPACE_END, 0);
  let space = TABLE_SPACE_FIRST;
  for (;;) {
    const key = content.firstKey(slotKey(space, 0), end);
    if (key === undefined) return spaces;
    space = Buffer.from(key.slice(0, 4), 'latin1').readUInt32BE(0);
    spaces.push(space);
    space += 1;
  }
}

export function slotKey(space: number, slot: number): ByteKey {
  const key = Buffer.allocUnsafe(6);
  key.writeUInt32BE(space, 0);
  key.writeUInt16BE(slot, 4);
  return key.toString('latin1');
}
