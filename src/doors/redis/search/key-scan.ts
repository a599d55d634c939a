/** Goes through the keys of a range of slots, a piece at a time: to build an index, or to search without one. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { SlotRange } from '../keys/databases.ts';
import { countKey, countRangeEnd, metaRangeEnd, metaRangeStart, slotOfKey, storedKeyOf } from '../keys/key-layout.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import type { StoredKey } from './extraction.ts';

/**
 * Also visits keys that have expired. `from` is empty at first, and then what the last call has returned; that is undefined at the
 * end. `visit` must not write, and returns false to end the piece.
 */
export function scanKeys(
  keyspace: Keyspace,
  { first, last }: SlotRange,
  from: ByteKey,
  visit: (stored: StoredKey, next: ByteKey) => boolean,
): ByteKey | undefined {
  const { transaction } = keyspace;
  let next: ByteKey | undefined;
  for (let least = from === '' ? first : Math.max(first, slotOfKey(from)); least <= last && next === undefined;) {
    const counted = transaction.keyAt(countKey(least), countRangeEnd(last), 0);
    if (counted === undefined) break;
    const slot = slotOfKey(counted);
    const start = metaRangeStart(slot, 0);
    transaction.scan(from > start ? from : start, metaRangeEnd(slot), false, (meta, value) => {
      const after = `${meta}\0`;
      if (!visit({ slot, key: keyspace.userKey(slot, storedKeyOf(meta)), value }, after)) next = after;
      return next === undefined;
    });
    least = slot + 1;
  }
  return next;
}
