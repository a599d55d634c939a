/**
 * The Redis keys of a backup as items of a restore. The elements of a large collection come first, where nobody sees them;
 * its key then makes it visible as a whole.
 *
 *   'e' collection id, element                           ->   the element's value
 *   'k' u16 length, its id and first element, user key   ->   its metadata value
 */
import { createHash } from 'node:crypto';
import { entriesIn, type Item } from '../../../cluster/backup/items.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { TabletRange } from '../../common/background.ts';
import { bodyStart, collectionIdOf } from '../collections/payload.ts';
import { databaseSlotsIn } from '../databases.ts';
import { globMatches } from '../glob.ts';
import {
  afterPrefix,
  COLLECTION_ID_BYTES,
  elementPrefix,
  metaRangeEnd,
  metaRangeStart,
  storedKeyOf,
} from '../key-layout.ts';
import { Keyspace } from '../keyspace.ts';
import { hasFlag, ValueFlag } from '../value.ts';

export const ELEMENT_ITEM = 'e';
const KEY_ITEM = 'k';

/** Of all databases. `salt` is unique to the restore: the original of a collection may still be there, under its id. */
export function* keyItems(state: Transaction, range: TabletRange, pattern: string, salt: string): Generator<Item> {
  const keyspace = new Keyspace();
  keyspace.bind(state);
  const glob = Buffer.from(pattern).latin1Slice();
  for (const slot of slotsIn(range)) {
    for (const [meta, stored] of entriesIn(state, metaRangeStart(slot, 0), metaRangeEnd(slot))) {
      const key = keyspace.userKey(slot, storedKeyOf(meta));
      if (glob !== '*' && !globMatches(glob, key)) continue;
      const { value, first } = hasFlag(stored, ValueFlag.elementsOutside)
        ? yield* elementItems(state, slot, stored, salt)
        : { value: stored, first: '' };
      yield { slot, key: KEY_ITEM + String.fromCharCode(first.length >>> 8, first.length & 0xff) + first + key, value };
    }
  }
}

/** `first` is empty for a key without elements outside. */
export function partsOfKeyItem(key: string): { first: string; name: string } {
  const end = 3 + ((key.charCodeAt(1) << 8) | key.charCodeAt(2));
  return { first: key.slice(3, end), name: key.slice(end) };
}

export function slotsIn({ slotFirst, slotLast }: TabletRange): number[] {
  const plain = Array.from({ length: slotLast - slotFirst + 1 }, (_, i) => slotFirst + i);
  return [...plain, ...databaseSlotsIn(slotFirst, slotLast)];
}

/** Returns the metadata value with the new id, and that id with the first element. */
function* elementItems(
  state: Transaction,
  slot: number,
  stored: Buffer,
  salt: string,
): Generator<Item, { value: Buffer; first: string }> {
  const before = collectionIdOf(stored);
  const id = createHash('sha256').update(before, 'latin1').update(salt).digest().latin1Slice(0, COLLECTION_ID_BYTES);
  const prefix = elementPrefix(slot, before);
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
