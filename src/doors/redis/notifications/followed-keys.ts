/**
 * What the primary's writes mean to the clients of a standby: cached keys are invalidated, blocked readers wake, and a watch of an absent
 * key ends. Every change of a key writes its metadata. Which command made it is not known, so there are no keyspace events.
 */
import type { FollowedWrites } from '../../../cluster/backup/loading.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Blocking } from '../blocking/blocking.ts';
import { isLongKey, isMetaKey, longKeyEntry, slotOfKey, slotsWithMetaIn, storedKeyOf } from '../keys/key-layout.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import { type Audience, Effects } from './effects.ts';

/** For writes that come by no command, and so have nobody else to deliver their effects. */
export type DirectAudience = Audience & {
  readonly pubsub: Pick<PubSub, 'publishAll'>;
  readonly blocking: Pick<Blocking, 'wakeDue'>;
};

export class FollowedKeys implements FollowedWrites {
  readonly #audience: DirectAudience;
  readonly #transaction: Transaction;
  readonly #effects: Effects;

  constructor(audience: DirectAudience, transaction: Transaction) {
    this.#audience = audience;
    this.#transaction = transaction;
    this.#effects = new Effects(audience);
  }

  written(meta: ByteKey): void {
    if (!isMetaKey(meta)) return;
    const slot = slotOfKey(meta);
    const stored = storedKeyOf(meta);
    const key = isLongKey(stored) ? this.#transaction.get(longKeyEntry(slot, stored))?.latin1Slice() : stored;
    if (key === undefined) {
      // The whole name of a new long key is stored after its metadata.
      this.#audience.absentKeys?.clear();
      this.#effects.slotsChanged(slot, slot);
      return;
    }
    this.#audience.absentKeys?.created(slot, key, this.#transaction.now_ms);
    this.#effects.wake(slot, key);
    this.#effects.invalidate(slot, key);
  }

  rangeDeleted(lo: ByteKey, hi: ByteKey): void {
    for (const { first, last } of slotsWithMetaIn(lo, hi)) this.#effects.slotsChanged(first, last);
  }

  committed(): void {
    this.#audience.pubsub.publishAll(this.#effects.messages ?? []);
    this.#audience.blocking.wakeDue();
  }
}
