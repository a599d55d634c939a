/** Stores the items of key-items.ts. Keys go through `Keyspace` like any write, so counts, expiry and WATCH stay right. */

import type { Item } from '../../../cluster/backup/items.ts';
import type { Loaded, Loader } from '../../../cluster/backup/loading.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { TabletRange } from '../../common/background.ts';
import { collectionIdOf } from '../collections/payload.ts';
import { COLLECTION_ID_BYTES, elementPrefix } from '../keys/key-layout.ts';
import { Keyspace } from '../keys/keyspace.ts';
import { expireOf, hasFlag, payloadStart, ValueFlag } from '../keys/value.ts';
import { Effects } from '../notifications/effects.ts';
import { type DirectAudience, FollowedKeys } from '../notifications/followed-keys.ts';
import { ELEMENT_ITEM, partsOfKeyItem, slotsIn } from './key-items.ts';

interface Collection {
  readonly slot: number;
  readonly id: string;
}

export class KeyLoader implements Loader {
  readonly #executor: DirectAudience;

  constructor(executor: DirectAudience) {
    this.#executor = executor;
  }

  load(transaction: Transaction, items: readonly Item[], _range: TabletRange, replaces: boolean): Loaded {
    const keyspace = keyspaceOver(transaction);
    const effects = new Effects(this.#executor);
    effects.begin(transaction.now_ms);
    keyspace.observer = effects;
    let kept = 0;
    for (const { slot, key, value } of items) {
      if (key[0] === ELEMENT_ITEM) {
        keyspace.transaction.put(elementPrefix(slot, key.slice(1)), value);
        continue;
      }
      const { first, name } = partsOfKeyItem(key);
      // FLUSHDB between two batches has taken the elements so far, so the key counts as flushed.
      const isFlushed = first !== '' && transaction.get(elementPrefix(slot, first)) === undefined;
      const isTaken = !replaces && keyspace.find(slot, name) !== undefined;
      if (isTaken) kept += 1;
      if (!isTaken && !isFlushed && !hasExpired(value, transaction)) {
        // Stores it with a stamp of this tablet.
        keyspace.setExpire(slot, name, value, expireOf(value));
        effects.notify('g', 'restore', slot, name);
      } else if (hasFlag(value, ValueFlag.elementsOutside)) keyspace.discard(slot, collectionIdOf(value));
    }
    const committed = () => this.#executor.pubsub.publishAll(effects.messages ?? []);
    return { kept, committed, unfinished: collectionWithoutKey(items) };
  }

  follow(transaction: Transaction): FollowedKeys {
    return new FollowedKeys(this.#executor, transaction);
  }

  taken(transaction: Transaction, items: readonly Item[]): number {
    const keyspace = keyspaceOver(transaction);
    return items.filter(({ slot, key }) => keyspace.find(slot, partsOfKeyItem(key).name) !== undefined).length;
  }

  discard(transaction: Transaction, { slot, id }: Collection): void {
    keyspaceOver(transaction).discard(slot, id);
  }

  differences(transaction: Transaction, items: readonly Item[]): number {
    const keyspace = keyspaceOver(transaction);
    return items.filter(({ slot, key, value }) => {
      if (key[0] === ELEMENT_ITEM) return !transaction.get(elementPrefix(slot, key.slice(1)))?.equals(value);
      const stored = keyspace.findStored(slot, partsOfKeyItem(key).name);
      return stored === undefined ? !hasExpired(value, transaction) : !isSameValue(stored, value);
    }).length;
  }

  hasData(transaction: Transaction, range: TabletRange): boolean {
    const keyspace = keyspaceOver(transaction);
    return slotsIn(range).some((slot) => keyspace.count(slot) > 0);
  }
}

/** A key comes right after its elements, so only the last collection can lack one. */
function collectionWithoutKey(items: readonly Item[]): Collection | undefined {
  const last = items.at(-1);
  return last?.key[0] === ELEMENT_ITEM
    ? { slot: last.slot, id: last.key.slice(1, 1 + COLLECTION_ID_BYTES) }
    : undefined;
}

function keyspaceOver(transaction: Transaction): Keyspace {
  const keyspace = new Keyspace();
  keyspace.bind(transaction);
  return keyspace;
}

function hasExpired(value: Buffer, { now_ms }: Transaction): boolean {
  return expireOf(value) !== 0 && expireOf(value) <= now_ms;
}

/** Apart from their stamps. */
function isSameValue(a: Buffer, b: Buffer): boolean {
  return (
    a[0] === b[0] && expireOf(a) === expireOf(b) && a.subarray(payloadStart(a)).equals(b.subarray(payloadStart(b)))
  );
}
