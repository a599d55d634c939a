/** Removes a replica's keys from the store in parts, so that the flushes of other tablets come between them. */
import { type KeyRange, type OrderedStore, STORE_TRANSACTION_CHANGES_MAX } from '../storage/ordered-store.ts';
import type { StoreQueue } from './store-queue.ts';

const TRANSACTIONS_A_PART = 16;

export interface WipeHooks {
  /** It ends early, with nothing more removed, once this says so. */
  readonly isOver?: () => boolean;
  /** For what cannot wait until the end. */
  readonly afterPart?: (() => Promise<void>) | undefined;
}

export async function wipe(
  store: OrderedStore,
  queue: StoreQueue,
  ranges: readonly KeyRange[],
  { isOver, afterPart }: WipeHooks = {},
): Promise<void> {
  for (const { lo, hi } of ranges) {
    for (let from = lo; from < hi; ) {
      from = await queue.run(async () => {
        if (isOver?.()) return hi;
        const to = store.keyAt(from, hi, TRANSACTIONS_A_PART * STORE_TRANSACTION_CHANGES_MAX) ?? hi;
        await store.write([{ lo: from, hi: to }], [], []);
        return to;
      });
      await afterPart?.();
    }
  }
}
