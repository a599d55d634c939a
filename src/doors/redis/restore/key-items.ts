/**
 * The Redis keys of a backup as items of a restore. The elements of a large collection come first, where nobody sees them;
 * its key then makes it visible as a whole.
 *
 *   'e' collection id, element                           ->   the element's value
 *   'k' u16 length, its id and first element, user key   ->   its metadata value
 */
import { createHash } from 'node:crypto';
import { entriesIn, type Item } from '../../../cluster/backup/items.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { TabletRange } from '../../common/background.ts';
import { bodyStart, collectionIdOf } from '../collections/payload.ts';
import { DATABASE_COUNT, databaseSlotsIn, homeSlot, isDatabaseSlot, slotOfDatabase } from '../keys/databases.ts';
import { globMatches, literalOf } from '../keys/glob.ts';
import {
  afterPrefix,
  COLLECTION_ID_BYTES,
  elementPrefix,
  isLongKey,
  metaRangeEnd,
  metaRangeStart,
  slotOfKey,
  storedKeyOf,
} from '../keys/key-layout.ts';
import { Keyspace } from '../keys/keyspace.ts';
import { hasFlag, ValueFlag } from '../keys/value.ts';
import { slotOfString } from '../protocol/slot.ts';

export const ELEMENT_ITEM = 'e';
const KEY_ITEM = 'k';
const NO_VALUE = Buffer.alloc(0);

/** Physical databases (databases.ts): of the backup, and of the cluster. */
export interface DatabaseMove {
  readonly from: number;
  readonly to: number;
}

export const IN_PLACE: readonly DatabaseMove[] = Array.from({ length: DATABASE_COUNT }, (_, n) => ({ from: n, to: n }));

interface StoredKey {
  readonly name: string;
  readonly stored: Buffer;
  readonly fromSlot: number;
  readonly slot: number;
}

/** Those that go to the range. `salt` is unique to the restore: the original of a collection may still be there, under its id. */
export function* keyItems(
  state: Transaction,
  range: TabletRange,
  pattern: string,
  salt: string,
  moves = IN_PLACE,
): Generator<Item> {
  for (const move of moves) {
    for (const key of keysOf(state, range, pattern, move)) {
      const { value, first } = hasFlag(key.stored, ValueFlag.elementsOutside)
        ? yield* elementItems(state, key, salt)
        : { value: key.stored, first: '' };
      yield keyItem(key, first, value);
    }
  }
}

/** As `keyItems`, without values and elements. */
export function* keyNameItems(
  state: Transaction,
  range: TabletRange,
  pattern: string,
  move: DatabaseMove,
): Generator<Item> {
  for (const key of keysOf(state, range, pattern, move)) yield keyItem(key, '', NO_VALUE);
}

/** Whether `keyItems` may read a stored key for this pattern. An element does not tell whose it is, only its slot. */
export function neededFor(pattern: string): (key: string) => boolean {
  const glob = Buffer.from(pattern).latin1Slice();
  const onlySlot = literalOf(glob) === undefined ? undefined : slotOfString(glob);
  return (key) => {
    const slot = slotOfKey(key);
    if (!key.startsWith(metaRangeEnd(slot).slice(0, -1))) return false;
    if (onlySlot !== undefined && slot !== onlySlot && !isDatabaseSlot(slot)) return false;
    if (key < metaRangeStart(slot, 0)) return true;
    const name = storedKeyOf(key);
    return isLongKey(name) || globMatches(glob, name);
  };
}

function keyItem({ slot, name }: StoredKey, first: string, value: Buffer): Item {
  return { slot, key: KEY_ITEM + String.fromCharCode(first.length >>> 8, first.length & 0xff) + first + name, value };
}

function* keysOf(state: Transaction, range: TabletRange, pattern: string, move: DatabaseMove): Generator<StoredKey> {
  const { from, to } = move;
  const keyspace = new Keyspace();
  keyspace.bind(state);
  const glob = Buffer.from(pattern).latin1Slice();
  for (const fromSlot of sourceSlots(range, move)) {
    for (const [meta, stored] of entriesIn(state, metaRangeStart(fromSlot, 0), metaRangeEnd(fromSlot))) {
      const name = keyspace.userKey(fromSlot, storedKeyOf(meta));
      if (glob !== '*' && !globMatches(glob, name)) continue;
      const slot = from === to ? fromSlot : to === 0 ? slotOfString(name) : slotOfDatabase(to);
      if (isAtHome(slot, range)) yield { name, stored, fromSlot, slot };
    }
  }
}

/** Where the backup has keys that may go to the range. */
function sourceSlots(range: TabletRange, { from, to }: DatabaseMove): number[] {
  if (to !== 0 && !isAtHome(slotOfDatabase(to), range)) return [];
  if (from !== 0) return [slotOfDatabase(from)];
  return to === 0 ? slotsFromTo(range.slotFirst, range.slotLast) : slotsFromTo(0, SLOT_COUNT - 1);
}

function isAtHome(slot: number, { slotFirst, slotLast }: TabletRange): boolean {
  return slotFirst <= homeSlot(slot) && homeSlot(slot) <= slotLast;
}

function slotsFromTo(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

/** `first` is empty for a key without elements outside. */
export function partsOfKeyItem(key: string): { first: string; name: string } {
  const end = 3 + ((key.charCodeAt(1) << 8) | key.charCodeAt(2));
  return { first: key.slice(3, end), name: key.slice(end) };
}

export function slotsIn({ slotFirst, slotLast }: TabletRange): number[] {
  return [...slotsFromTo(slotFirst, slotLast), ...databaseSlotsIn(slotFirst, slotLast)];
}

/** Returns the metadata value with the new id, and that id with the first element. */
function* elementItems(
  state: Transaction,
  { stored, fromSlot, slot }: StoredKey,
  salt: string,
): Generator<Item, { value: Buffer; first: string }> {
  const before = collectionIdOf(stored);
  // Ids differ only within a slot.
  const origin = slot === fromSlot ? '' : ` ${fromSlot}`;
  const id = createHash('sha256')
    .update(before, 'latin1')
    .update(salt + origin)
    .digest()
    .latin1Slice(0, COLLECTION_ID_BYTES);
  const prefix = elementPrefix(fromSlot, before);
  let first = '';
  for (const [key, value] of entriesIn(state, prefix, afterPrefix(prefix))) {
    const element = id + key.slice(prefix.length);
    first ||= element;
    yield { slot, key: ELEMENT_ITEM + element, value };
  }
  const value = Buffer.from(stored);
  value.latin1Write(id, bodyStart(value));
  return { value, first };
}
