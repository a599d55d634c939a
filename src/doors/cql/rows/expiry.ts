/**
 * Cells that expire are not seen from their moment on, whoever reads. The expiry index is what removes them: a row that has something
 * that expires has one entry, at the first such moment or earlier; when it comes, what has expired is removed and the entry moves on.
 * So a row that is written with a TTL a thousand times a second still has one entry. A row with elements has to be read as a whole for
 * that, so its entry may be up to `TIDY_DELAY_MS_MAX` late.
 */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { entryOfRow_ms } from './row-value.ts';
import { expiryKey, indexWorkKey, Space } from './tablet-keys.ts';

export const TIDY_DELAY_MS_MAX = 60_000;

const NO_VALUE = Buffer.alloc(0);
export const CHECK_ASKED = Buffer.from([0]);
export const CHECK_BEGUN = Buffer.from([1]);

export function expiryCheckKey(slotFirst: number): ByteKey {
  return indexWorkKey(slotFirst, Space.expiry);
}

/** Rows go without their entries, which the background is to look for (routing/expiry-check.ts). */
export function askForExpiryCheck(transaction: Transaction, slotFirst: number): void {
  transaction.put(expiryCheckKey(slotFirst), CHECK_ASKED);
}

/** Moments of 0 are none. */
export function moveExpiryEntry(
  transaction: Transaction,
  place: { readonly key: ByteKey; readonly slotFirst: number },
  from_ms: number,
  to_ms: number,
): void {
  if (from_ms > 0) transaction.delete(expiryKey(place.slotFirst, from_ms, place.key));
  if (to_ms > 0) transaction.put(expiryKey(place.slotFirst, to_ms, place.key), NO_VALUE);
}

/** Gathers the entries of rows that are about to go as a range, which would otherwise stay until they are due. */
export class ExpiryEntries {
  readonly #slotFirst: number;
  readonly #keys: ByteKey[] = [];

  constructor(slotFirst: number) {
    this.#slotFirst = slotFirst;
  }

  /** Takes any key of the range. Returns whether it has an entry. */
  note(key: ByteKey, value: Buffer): boolean {
    const moment_ms = entryOfRow_ms(value);
    if (moment_ms > 0) this.#keys.push(expiryKey(this.#slotFirst, moment_ms, key.slice(0, -1)));
    return moment_ms > 0;
  }

  /** Later on a full disk, where the log has room for ranges, but not for a deletion for each row. */
  remove(transaction: Transaction): void {
    if (transaction.isOnReserve !== true) for (const key of this.#keys) transaction.delete(key);
    else if (this.#keys.length > 0) askForExpiryCheck(transaction, this.#slotFirst);
  }
}
