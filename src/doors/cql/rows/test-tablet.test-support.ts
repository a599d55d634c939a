/** One tablet in memory: the real overlay and transaction over a map, each write committed at once. */
import type { Clock, Timer } from '../../../base/clock.ts';
import { MemoryStore } from '../../../storage/memory-store.test-support.ts';
import { type ByteKey, KEY_BYTES_MAX, type Visitor } from '../../../storage/ordered-store.ts';
import { Overlay } from '../../../storage/overlay/overlay.ts';
import { RefusedError, type Transaction } from '../../../tablet/operation.ts';
import { LeaderTransaction } from '../../../tablet/tablet-transaction.ts';

import { recentDeletionsHead } from './tablet-keys.ts';

/** Stands still until the test moves it. */
export class StillClock implements Clock {
  now_ms = 1_700_000_000_000;

  monotonic_ms(): number {
    return this.now_ms;
  }

  wall_ms(): number {
    return this.now_ms;
  }

  after(_delay_ms: number, callback: () => void): Timer {
    const timer = setImmediate(callback);
    return { cancel: () => clearImmediate(timer) };
  }

  every(_interval_ms: number, _callback: () => void): Timer {
    return { cancel: () => undefined };
  }

  endOfTurn(callback: () => void): void {
    setImmediate(callback);
  }
}

/** As particular about keys as the store on disk: what is longer than any of its keys cannot be asked for. */
class StrictStore extends MemoryStore {
  override get(key: ByteKey): Buffer | undefined {
    checkLength(key);
    return super.get(key);
  }

  override scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    checkLength(lo);
    checkLength(hi);
    super.scan(lo, hi, reverse, visit);
  }
}

function checkLength(key: ByteKey): void {
  if (key.length > KEY_BYTES_MAX) throw new RangeError(`a key of ${key.length} bytes is too large`);
}

export class TestTablet {
  readonly clock: StillClock;
  readonly slotFirst: number;
  readonly store = new StrictStore();
  readonly overlay = new Overlay(this.store);
  readonly #transaction: LeaderTransaction;
  #index = 0;

  constructor(slotFirst = 0, clock = new StillClock()) {
    this.slotFirst = slotFirst;
    this.clock = clock;
    this.#transaction = new LeaderTransaction(this.overlay, clock);
    this.#transaction.beginTerm(1);
  }

  /** Another leader: what it kept of its term is not good any more. */
  beginTerm(term: number): void {
    this.#transaction.beginTerm(term);
  }

  run<T>(execute: (transaction: Transaction) => T): T {
    const transaction = this.#transaction;
    transaction.begin();
    try {
      return execute(transaction);
    } catch (error) {
      if (error instanceof RefusedError && transaction.batch !== null) {
        transaction.batch = null;
        this.overlay.discardPending();
      }
      throw error;
    } finally {
      transaction.end();
      const { batch } = transaction;
      if (batch !== null) {
        transaction.batch = null;
        batch.seal();
        this.#index += 1;
        this.overlay.commit(batch, this.#index);
      }
    }
  }

  /** Moves everything down to the store. */
  flush(): void {
    const set = this.overlay.beginFlush();
    if (set === null) return;
    this.store.apply(set.ranges, [...set.entries()]);
    this.overlay.endFlush(set);
  }

  /** All keys from `lo` to `hi` and their values; recent deletions only where `lo` is given. */
  entries(lo = '', hi = '\xff\xff\xff\xff'): Map<string, Buffer> {
    const entries = new Map<string, Buffer>();
    this.run((transaction) =>
      transaction.scan(lo, hi, false, (key, value) => {
        if (lo !== '' || !key.startsWith(recentDeletionsHead(this.slotFirst))) entries.set(key, value);
        return true;
      }),
    );
    return entries;
  }
}
