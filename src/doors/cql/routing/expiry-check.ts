/**
 * Walks through the expiry index after rows have gone without their entries, as they do on a full disk, and removes those.
 *
 * Invariants:
 *  1. An entry goes only when no stored row names it.
 *  2. The request for a check goes only after one leader has made a whole pass that began after it.
 */
import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { CHECK_BEGUN, expiryCheckKey } from '../rows/expiry.ts';
import { firstKeys } from '../rows/first-key.ts';
import { ROW_VALUE, slotOfKey } from '../rows/layout.ts';
import { entryOfRow_ms } from '../rows/row-value.ts';
import { expiryBound, momentOfExpiryKey, rowOfExpiryKey } from '../rows/tablet-keys.ts';
import { KEYS_AT_A_TIME } from './row-walk.ts';

const SECOND_MS = 1_000;
/** On a full disk, a piece with more ranges waits for room: the log has none for a deletion for each entry. */
const RANGES_ON_RESERVE_MAX = 4;

interface Place {
  readonly term: number;
  readonly from: ByteKey;
}

export class ExpiryCheck implements Sweep {
  readonly freesSpace = true;
  readonly afterWrite_ms = SECOND_MS;
  due_ms: number | undefined;
  readonly #section: TabletRange;
  /** Where the pass goes on, and where it will once the piece is durable. */
  #place: Place | undefined;
  #next: Place | undefined;
  #hasMore = false;

  constructor(section: TabletRange) {
    this.#section = section;
  }

  run(transaction: Transaction, budget: Budget): void {
    const { slotFirst } = this.#section;
    const { term } = transaction;
    const key = expiryCheckKey(slotFirst);
    const request = transaction.get(key);
    this.due_ms = undefined;
    this.#next = undefined;
    this.#hasMore = request !== undefined;
    if (request === undefined) return;
    if (this.#place?.term !== term) {
      transaction.put(key, CHECK_BEGUN);
      this.#next = { term, from: expiryBound(slotFirst, 0) };
      return;
    }
    const { stale, next } = this.#look(transaction, this.#place.from, budget);
    if (transaction.isOnReserve === true && stale.length > RANGES_ON_RESERVE_MAX) {
      this.due_ms = transaction.now_ms + SECOND_MS;
      this.#next = this.#place;
      this.#hasMore = false;
      return;
    }
    for (const { lo, hi } of stale) {
      if (hi === `${lo}\x00`) transaction.delete(lo);
      else transaction.deleteRange(lo, hi);
    }
    if (next !== undefined) this.#next = { term, from: next };
    else if (request.equals(CHECK_BEGUN)) transaction.delete(key);
  }

  settle(done: boolean): boolean {
    if (done) this.#place = this.#next;
    return done && this.#hasMore;
  }

  /** `next` is undefined at the end of the index. */
  #look(transaction: Transaction, from: ByteKey, budget: Budget): { stale: KeyRange[]; next: ByteKey | undefined } {
    const end = expiryBound(this.#section.slotFirst + 1, 0);
    const stale: { lo: ByteKey; hi: ByteKey }[] = [];
    for (let next = from; ;) {
      const entries = firstKeys(transaction, next, end, KEYS_AT_A_TIME.value);
      if (entries.length === 0) return { stale, next: undefined };
      for (const entry of entries) {
        const last = stale.at(-1);
        const follows = last?.hi === next;
        next = `${entry}\x00`;
        if (this.#isStale(transaction, entry)) {
          if (follows) last.hi = next;
          else stale.push({ lo: entry, hi: next });
        }
        if (!budget.spend()) return { stale, next };
      }
    }
  }

  #isStale(transaction: Transaction, entry: ByteKey): boolean {
    const row = rowOfExpiryKey(entry);
    // A row of the other half of a divided section has an entry there.
    const value = slotOfKey(row) > this.#section.slotLast ? undefined : transaction.get(row + ROW_VALUE);
    return value === undefined || entryOfRow_ms(value) !== momentOfExpiryKey(entry);
  }
}
