/**
 * Removes keys, and fields of hashes, whose time has come, so that they take no room: reads never see them anyway. Both
 * are found through an index of moments (due-slots.ts), as are the collections that a trim has left untidy. Called by background.ts.
 */

import type { Clock } from '../../../base/clock.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { REST_MS } from '../../common/sweep-job.ts';
import { RedisHash } from '../collections/hash.ts';
import { allFieldsExpired } from '../collections/hash-fields.ts';
import type { CollectionLimits } from '../collections/limits.ts';
import { RedisList } from '../collections/list.ts';
import { RedisSortedSet } from '../collections/sorted-set.ts';
import { DueSlots } from '../keys/due-slots.ts';
import {
  countKey,
  KEY_MOMENTS,
  type MomentIndex,
  metaKey,
  slotOfKey,
  storedKeyOfMomentKey,
} from '../keys/key-layout.ts';
import { Keyspace } from '../keys/keyspace.ts';
import { typeOf, ValueType } from '../keys/value.ts';
import { type Audience, Effects } from '../notifications/effects.ts';
import type { WriteMarks } from '../order/write-marks.ts';
import { spanCode } from '../pubsub/newest-terms.ts';
import type { Publication } from '../pubsub/publications.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import type { Timings } from '../stats/timings.ts';

/** What is read at once: entries of one slot, and fields of one hash. */
const BATCH_KEYS = threshold('redis.expiredKeys', 32);
const BATCH_FIELDS = threshold('redis.expiredFields', 64);
/** What a key or field counts in a budget: it is stored with its moment. */
const STORED_KEYS = 2;

/** What sweeps need of the door. */
export interface ExpiryContext {
  /** While `activeExpire` is off, what has expired is only hidden from reads. */
  readonly configuration: CollectionLimits & { readonly activeExpire: boolean };
  readonly clock: Clock;
  readonly statistics: { expiredKeys: number; expireCycle_ms: number };
  readonly executor: Audience & {
    readonly pubsub: Pick<PubSub, 'publications' | 'reserve'>;
    readonly timings: Timings;
    readonly marks: Pick<WriteMarks, 'noteWrite'>;
  };
}

const keyspace = new Keyspace();

/** Removes whole keys or fields, by the index that it is given. */
export class ExpirySweep implements Sweep {
  readonly freesSpace = true;
  readonly afterWrite_ms = REST_MS;
  readonly #tablet: TabletRange & { readonly id: number };
  readonly #index: MomentIndex;
  readonly #door: ExpiryContext;
  readonly #effects: Effects;
  #slots: DueSlots | undefined;
  #hasMore = false;
  #removed = 0;
  #publication: Publication | undefined;

  constructor(tablet: TabletRange & { readonly id: number }, index: MomentIndex, door: ExpiryContext) {
    this.#tablet = tablet;
    this.#index = index;
    this.#door = door;
    this.#effects = new Effects(door.executor);
  }

  get due_ms(): number | undefined {
    return this.#door.configuration.activeExpire ? this.#slots?.soonest_ms : undefined;
  }

  nextKeys(transaction: Transaction, budgetKeys: number): ByteKey[] {
    if (!this.#door.configuration.activeExpire) return [];
    keyspace.bind(transaction);
    const due = this.#slotsOf(transaction).peek(transaction, budgetKeys / STORED_KEYS);
    return due.flatMap((entry) => {
      const slot = slotOfKey(entry);
      return [countKey(slot), metaKey(slot, keyspace.userKey(slot, storedKeyOfMomentKey(entry)))];
    });
  }

  run(transaction: Transaction, budget: Budget): void {
    const { clock, configuration, executor, statistics } = this.#door;
    this.#removed = 0;
    this.#hasMore = false;
    if (!configuration.activeExpire) return;
    const start_ms = clock.monotonic_ms();
    this.#effects.begin(transaction.now_ms);
    keyspace.bind(transaction);
    // Nobody tells this keyspace when the data gets another history, in which the same stamps name other writes.
    keyspace.indexes.clear();
    keyspace.observer = this.#effects;
    this.#hasMore = this.#removeDue(this.#slotsOf(transaction), budget);
    const { messages } = this.#effects;
    this.#publication =
      messages && executor.pubsub.reserve(messages, { tablet: spanCode(this.#tablet), term: transaction.term });
    const took_ms = clock.monotonic_ms() - start_ms;
    statistics.expireCycle_ms += took_ms;
    executor.timings.addEvent('expire-cycle', transaction.now_ms, took_ms);
  }

  #slotsOf(transaction: Transaction): DueSlots {
    if (this.#slots === undefined || this.#slots.lineage !== transaction.lineage)
      this.#slots = new DueSlots(transaction, this.#index, this.#tablet);
    return this.#slots;
  }

  /** True when the budget has ended it. */
  #removeDue(slots: DueSlots, budget: Budget): boolean {
    while (!budget.isSpent) {
      const due = slots.take(keyspace.transaction, BATCH_KEYS.value);
      if (due === undefined) return false;
      if (due.length === 0) budget.spend(STORED_KEYS);
      for (const entry of due) if (budget.isSpent || this.#work(entry, budget)) slots.lowerFloor(entry);
    }
    return true;
  }

  /** True when the entry may still be there. */
  #work(entry: ByteKey, budget: Budget): boolean {
    const slot = slotOfKey(entry);
    const key = keyspace.userKey(slot, storedKeyOfMomentKey(entry));
    // A split read could not tell any more that the key has expired while it was on its way.
    this.#door.executor.marks.noteWrite(slot);
    if (this.#index === KEY_MOMENTS) {
      if (keyspace.removeExpired(slot, key)) this.#removed += 1;
      budget.spend(STORED_KEYS);
      return false;
    }
    const raw = keyspace.findStored(slot, key);
    if (raw === undefined) return false;
    if (typeOf(raw) === ValueType.hash) return this.#removeFields(slot, key, raw, budget);
    const Trimmed = typeOf(raw) === ValueType.list ? RedisList : RedisSortedSet;
    budget.spend(1 + new Trimmed({ keyspace, limits: this.#door.configuration }, slot, key, raw).tidy());
    return true;
  }

  /** False when none had expired. */
  #removeFields(slot: number, key: string, raw: Buffer, budget: Budget): boolean {
    budget.spend(STORED_KEYS);
    if (allFieldsExpired(keyspace.transaction, slot, raw, keyspace.now_ms)) keyspace.remove(slot, key);
    else {
      const hash = new RedisHash({ keyspace, limits: this.#door.configuration }, slot, key, raw);
      let removed = hash.removeExpired(BATCH_FIELDS.value);
      if (removed === 0) return false;
      while (hash.isLarge && budget.spend(removed * STORED_KEYS) && removed === BATCH_FIELDS.value)
        removed = hash.removeExpired(BATCH_FIELDS.value);
      hash.save();
    }
    this.#effects.notify('h', 'hexpired', slot, key);
    if (keyspace.findStored(slot, key) === undefined) this.#effects.notify('g', 'del', slot, key);
    return true;
  }

  settle(done: boolean, isUnknown = false): boolean {
    this.#settleMessages(done, isUnknown);
    // A piece that was refused has taken entries and not removed them.
    if (!done) this.#slots = undefined;
    else this.#door.statistics.expiredKeys += this.#removed;
    return done && this.#hasMore;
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
