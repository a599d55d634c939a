/**
 * SCAN's cursor says where to go on. It is below 2^53: some clients make a floating-point number of it.
 *
 *   cursor = [2^52] + slot * 2^38 + 38 bits, which are 0 at the start of a slot
 *
 * Slots are returned whole while there are few keys in them. A slot with many keys (a hash tag in heavy use) is returned in parts:
 *
 * - With 2^52: in stored order. The bits are the number of the leader's bookmark with the next key's name.
 * - Without: in order of the hashes, and those of equal hash together. The bits are the least hash that is left. Each part reads the whole slot.
 *
 * A scan without a bookmark begins the slot again in order of the hashes. That needs no state, so it ends however often leaders change.
 */

import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import type { Sight } from '../acl/sight.ts';
import { GatheredTexts } from '../collections/gathering.ts';
import { globMatches } from '../keys/glob.ts';
import { metaKey, metaRangeStart } from '../keys/key-layout.ts';
import { POSITION_BITS, scanHash } from '../keys/scan-hash.ts';
import { TYPE_NAMES, typeOf } from '../keys/value.ts';
import type { CommandContext } from './context.ts';
import { haveAllExpired, visitCounts } from './visit-counts.ts';

const POSITION_RANGE = 2 ** POSITION_BITS;
const STORED_ORDER = SLOT_COUNT * POSITION_RANGE;
/** A slot with no more keys than this is returned whole. */
export const WHOLE_SLOT_KEYS_MAX = threshold('redis.wholeSlotKeys', 512);
/** In order of the hashes, a large slot is returned in at most so many parts, since each has to look at all of it. */
const PARTS_MAX = 64;
/** Keys that have expired and that one step passes over, beyond its count. */
export const EXPIRED_PASSED_MAX = threshold('redis.expiredPassed', 256);

/** The same for whole slots, whose keys are only counted. The look at a slot costs as much as to count `SLOT_LOOK_KEYS`. */
const EXPIRED_COUNTED_MAX = threshold('redis.expiredCounted', 16_384);
const SLOT_LOOK_KEYS = 64;

/** A step ends when its keys take so much memory, whatever its COUNT. */
export const STEP_BYTES_MAX = threshold('redis.scanStepBytes', 4 * 1_048_576);

export interface ScanPlace {
  readonly slot: number;
  /** A hash, or POSITION_RANGE plus the number of a bookmark. */
  readonly position: number;
}

/** undefined for a text that is no cursor of ours. */
export function parseCursor(text: string): ScanPlace | undefined {
  if (!/^\d{1,20}$/.test(text)) return undefined;
  const value = Number(text);
  // As Redis does with any number it did not give out itself: an end, not an error.
  if (!Number.isSafeInteger(value)) return { slot: SLOT_COUNT, position: 0 };
  const slot = Math.floor((value % STORED_ORDER) / POSITION_RANGE);
  return { slot, position: (value % POSITION_RANGE) + (value >= STORED_ORDER ? POSITION_RANGE : 0) };
}

export function formatCursor({ slot, position }: ScanPlace): string {
  if (slot >= SLOT_COUNT) return '0';
  return String((position >= POSITION_RANGE ? STORED_ORDER : 0) + slot * POSITION_RANGE + (position % POSITION_RANGE));
}

export interface ScanFilter {
  /** undefined: all keys. */
  readonly pattern: string | undefined;
  /** Name of a type, in small letters; undefined: all. */
  readonly type: string | undefined;
  readonly sight: Sight | null;
}

/** One step within the slots `place.slot` to `last`: the keys, and where to go on (slot last + 1 when this range is done). */
export function scanRange(
  context: CommandContext,
  place: ScanPlace,
  last: number,
  count: number,
  filter: ScanFilter,
): { keys: string[]; next: ScanPlace } {
  const keys = new GatheredTexts();
  let looked = 0;
  let next: ScanPlace | undefined;
  const slots: { slot: number; size: number }[] = [];
  let sizes = 0;
  visitCounts(context, place.slot, last, (slot, size) => {
    slots.push({ slot, size });
    sizes += size;
    return sizes < count;
  });
  for (const { slot, size } of slots) {
    const position = slot === place.slot ? place.position : 0;
    const step = scanSlot(context, slot, position, size, count - looked, filter, keys);
    looked += step.looked;
    next = step.rest >= 0 ? { slot, position: step.rest } : { slot: slot + 1, position: 0 };
    if (step.rest >= 0 || looked >= count || keys.bytes >= STEP_BYTES_MAX.value) break;
    // Fewer slots than asked for are left only at the end of the range.
    if (sizes < count) next = undefined;
  }
  next ??= { slot: last + 1, position: 0 };
  // Only the first step in a slot asks whether it has expired as a whole.
  const isStillInSlot = next.slot === place.slot && place.position !== 0;
  return {
    keys: keys.texts,
    next: keys.texts.length > 0 || isStillInSlot ? next : behindExpiredSlots(context, next, last),
  };
}

/** Passes over slots all of whose keys have expired. */
function behindExpiredSlots(context: CommandContext, place: ScanPlace, last: number): ScanPlace {
  const slots: { slot: number; size: number }[] = [];
  let next = place;
  for (let left = EXPIRED_COUNTED_MAX.value, wanted = 1; left > 0; wanted *= 2) {
    slots.length = 0;
    visitCounts(context, next.slot, last, (slot, size) => slots.push({ slot, size }) < wanted);
    if (slots.length === 0) return { slot: last + 1, position: 0 };
    for (const { slot, size } of slots) {
      if (size > left || !haveAllExpired(context, slot, size)) return next;
      left -= Math.max(size, SLOT_LOOK_KEYS);
      next = { slot: slot + 1, position: 0 };
    }
  }
  return next;
}

/** `rest`: the position to go on at; -1 when the slot is done. */
function scanSlot(
  context: CommandContext,
  slot: number,
  position: number,
  size: number,
  wanted: number,
  filter: ScanFilter,
  keys: GatheredTexts,
): { looked: number; rest: number } {
  if (position === 0 && size <= WHOLE_SLOT_KEYS_MAX.value) {
    context.keyspace.scanSlot(slot, (key, value) => {
      if (passes(filter, key, value)) keys.push(key);
      return true;
    });
    return { looked: size, rest: -1 };
  }
  const step = scanInStoredOrder(context, { slot, position }, wanted, filter, keys);
  if (step !== undefined) return step;
  const from = { slot, position: position < POSITION_RANGE ? position : 0 };
  let part = partByHashes(context, from, Math.max(wanted / size, 1 / PARTS_MAX), filter);
  part ??= partByHashes(context, from, 1 / PARTS_MAX, filter);
  assert(part !== undefined, 'the least part is not given up');
  for (const key of part.keys) keys.push(key);
  return part;
}

/**
 * Hashes are spread evenly, so a `fraction` of their range has that part of the keys, and no others need to be held. Undefined when they
 * are too many bytes for a step, and a smaller part is allowed.
 */
function partByHashes(
  context: CommandContext,
  { slot, position: hash_min }: ScanPlace,
  fraction: number,
  filter: ScanFilter,
): { keys: string[]; looked: number; rest: number } | undefined {
  const hashEnd = hash_min + Math.ceil(POSITION_RANGE * fraction);
  const bytes_max = fraction > 1 / PARTS_MAX ? STEP_BYTES_MAX.value : Number.POSITIVE_INFINITY;
  const keys = new GatheredTexts();
  let [looked, rest] = [0, POSITION_RANGE];
  context.keyspace.scanSlot(slot, (key, value) => {
    const hash = scanHash(key);
    if (hash >= hashEnd) rest = Math.min(rest, hash);
    else if (hash >= hash_min) {
      looked += 1;
      if (passes(filter, key, value)) keys.push(key);
    }
    return keys.bytes <= bytes_max;
  });
  return keys.bytes > bytes_max ? undefined : { keys: keys.texts, looked, rest: rest === POSITION_RANGE ? -1 : rest };
}

/** Undefined when the step has to go in order of the hashes. */
function scanInStoredOrder(
  context: CommandContext,
  { slot, position }: ScanPlace,
  wanted: number,
  filter: ScanFilter,
  keys: GatheredTexts,
): { looked: number; rest: number } | undefined {
  const { keyspace } = context;
  const { bookmarks } = keyspace;
  const { term } = keyspace.transaction;
  const previous = position >= POSITION_RANGE ? position - POSITION_RANGE : undefined;
  if (previous === undefined && position > 0) return undefined;
  const from = previous === undefined ? metaRangeStart(slot, 0) : bookmarks.use(slot, previous);
  if (from === undefined || !bookmarks.hasNumber(slot, term)) return undefined;
  const count = Math.max(wanted, bookmarks.partKeys_min(slot, term));
  let [looked, passed, rest] = [0, 0, -1];
  const visit = (key: string, value?: Buffer): boolean => {
    if (hasEnough(keys, looked, passed, count)) {
      rest = POSITION_RANGE + bookmarks.add(slot, term, { from: metaKey(slot, key), previous });
      return false;
    }
    if (value === undefined) passed += 1;
    else looked += 1;
    if (value !== undefined && passes(filter, key, value)) keys.push(key);
    return true;
  };
  keyspace.scanSlot(slot, visit, from, visit);
  return { looked, rest };
}

/** One step in a database above 0, whose keys are stored in order of their hash. The cursor is the position alone. */
export function scanDatabase(
  context: CommandContext,
  position: number,
  count: number,
  filter: ScanFilter,
): { keys: string[]; next: number } {
  const keys = new GatheredTexts();
  let looked = 0;
  let previous = -1;
  let next = 0;
  let passed = 0;
  const visit = (key: string, value?: Buffer): boolean => {
    const hash = scanHash(key);
    if (hasEnough(keys, looked, passed, count) && hash !== previous) next = hash;
    else if (value !== undefined && passes(filter, key, value)) keys.push(key);
    if (value === undefined) passed += 1;
    else looked += 1;
    previous = hash;
    return next === 0;
  };
  context.keyspace.scanSlot(
    context.slot,
    visit,
    metaRangeStart(context.slot, Math.min(position, POSITION_RANGE)),
    visit,
  );
  return { keys: keys.texts, next };
}

/** `passed`: keys that have expired. */
function hasEnough(keys: GatheredTexts, looked: number, passed: number, count: number): boolean {
  return looked >= count || passed >= count + EXPIRED_PASSED_MAX.value || keys.bytes >= STEP_BYTES_MAX.value;
}

function passes(filter: ScanFilter, key: string, value: Buffer): boolean {
  if (filter.type !== undefined && TYPE_NAMES[typeOf(value)] !== filter.type) return false;
  if (filter.sight?.seesKey(key) === false) return false;
  return filter.pattern === undefined || globMatches(filter.pattern, key);
}
