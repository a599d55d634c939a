/**
 * Removes keys, and fields of hashes, whose time has come, so that they take no room: reads never see them anyway. Both
 * look at the start of their slots' indexes of moments (key-layout.ts). Called by background.ts.
 */

import { threshold } from '../../../base/thresholds.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import { RedisHash } from '../collections/hash.ts';
import type { CollectionLimits } from '../collections/limits.ts';
import {
  KEY_MOMENTS,
  type MomentIndex,
  momentDueEnd,
  momentOfKey,
  momentRangeEnd,
  momentRangeStart,
  slotOfKey,
  storedKeyOfMomentKey,
} from '../keys/key-layout.ts';
import { Keyspace } from '../keys/keyspace.ts';
import { typeOf, ValueType } from '../keys/value.ts';
import { type Audience, Effects } from '../notifications/effects.ts';
import { spanCode } from '../pubsub/newest-terms.ts';
import type { Publication } from '../pubsub/publications.ts';
import type { PubSub } from '../pubsub/pubsub.ts';

/** Bounds of one piece: keys looked at, slots looked at, and fields removed from one hash. */
const KEYS_MAX = threshold('redis.expiredKeys', 200);
const SLOTS_MAX = threshold('redis.expirySlots', 64);
const FIELDS_MAX = threshold('redis.expiredFields', 500);

interface DueKey {
  readonly slot: number;
  readonly key: string;
}

/** Entries of an index whose moment has come, from slot `from` on, and the slot to go on at. */
function findDue(
  transaction: Transaction,
  index: MomentIndex,
  tablet: TabletRange,
  from: number,
  limit: number,
): { due: DueKey[]; next: number } {
  const { slotFirst, slotLast } = tablet;
  const due: DueKey[] = [];
  let slot = from;
  for (let looked = 0; looked < SLOTS_MAX.value && due.length < limit; looked += 1) {
    // The first entry at or after this slot tells which slot is next to look at: slots without expiry cost nothing.
    let found = -1;
    let soonest_ms = 0;
    transaction.scan(momentRangeStart(index, slot), momentRangeEnd(index, slotLast), false, (key) => {
      found = slotOfKey(key);
      soonest_ms = momentOfKey(key);
      return false;
    });
    if (found < 0) return { due, next: slotFirst };
    if (soonest_ms <= transaction.now_ms) {
      const end = momentDueEnd(index, found, transaction.now_ms);
      transaction.scan(momentRangeStart(index, found), end, false, (key) => {
        due.push({ slot: found, key: storedKeyOfMomentKey(key) });
        return due.length < limit;
      });
    }
    slot = due.length < limit ? found + 1 : found;
    if (slot > slotLast) return { due, next: slotFirst };
  }
  return { due, next: slot };
}

/** What sweeps need of the door. */
export interface ExpiryContext {
  /** While `activeExpire` is off, what has expired is only hidden from reads. */
  readonly configuration: CollectionLimits & { readonly activeExpire: boolean };
  readonly statistics: { expiredKeys: number };
  readonly executor: Audience & { readonly pubsub: Pick<PubSub, 'publications' | 'reserve'> };
}

const keyspace = new Keyspace();

/** Removes whole keys or fields, by the index that it is given. */
export class ExpirySweep implements Sweep {
  readonly freesSpace = true;
  readonly #tablet: TabletRange & { readonly id: number };
  readonly #index: MomentIndex;
  readonly #door: ExpiryContext;
  readonly #effects: Effects;
  readonly #removed_max: number;
  #from: number;
  #next: number;
  #removed = 0;
  #publication: Publication | undefined;

  constructor(tablet: TabletRange & { readonly id: number }, index: MomentIndex, door: ExpiryContext) {
    this.#tablet = tablet;
    this.#index = index;
    this.#door = door;
    this.#effects = new Effects(door.executor);
    this.#removed_max = index === KEY_MOMENTS ? KEYS_MAX.value : FIELDS_MAX.value;
    this.#from = tablet.slotFirst;
    this.#next = tablet.slotFirst;
  }

  run(transaction: Transaction): void {
    this.#settleMessages(false, false);
    this.#removed = 0;
    this.#effects.begin(transaction.now_ms);
    if (!this.#door.configuration.activeExpire) return;
    const { due, next } = findDue(transaction, this.#index, this.#tablet, this.#from, KEYS_MAX.value);
    this.#next = next;
    keyspace.bind(transaction);
    keyspace.observer = this.#effects;
    for (const { slot, key } of due) {
      if (this.#removed >= this.#removed_max) {
        this.#next = slot;
        break;
      }
      this.#removed += this.#remove(slot, keyspace.userKey(slot, key));
    }
    const { messages } = this.#effects;
    const stamp = { tablet: spanCode(this.#tablet), term: transaction.term };
    this.#publication = messages && this.#door.executor.pubsub.reserve(messages, stamp);
  }

  #remove(slot: number, key: string): number {
    if (this.#index === KEY_MOMENTS) return keyspace.removeExpired(slot, key) ? 1 : 0;
    const raw = keyspace.findStored(slot, key);
    if (raw === undefined || typeOf(raw) !== ValueType.hash) return 0;
    const hash = new RedisHash({ keyspace, limits: this.#door.configuration }, slot, key, raw);
    const removed = hash.removeExpired(FIELDS_MAX.value);
    if (removed === 0) return 0;
    hash.save();
    this.#effects.notify('h', 'hexpired', slot, key);
    if (keyspace.findStored(slot, key) === undefined) this.#effects.notify('g', 'del', slot, key);
    return removed;
  }

  settle(done: boolean, isUnknown = false): boolean {
    this.#from = this.#next;
    this.#settleMessages(done, isUnknown);
    if (!done) return false;
    if (this.#index === KEY_MOMENTS) this.#door.statistics.expiredKeys += this.#removed;
    return this.#removed >= this.#removed_max;
  }

  #settleMessages(done: boolean, isUnknown: boolean): void {
    const publication = this.#publication;
    if (publication === undefined) return;
    this.#publication = undefined;
    const { publications } = this.#door.executor.pubsub;
    if (done) publications.commit(publication);
    else if (isUnknown) publications.doubt(publication);
    else publications.cancel(publication);
  }
}
