/** Goes through the entries of a range of terms, a piece at a time. */
import type { Transaction } from '../../../tablet/operation.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import type { Allowance } from './allowance.ts';
import type { IndexPart } from './index-part.ts';
import { FIELD_BYTES, type TermRange } from './terms.ts';

/** In small documents. */
export const SEEK_COST = 1;
export const ENTRY_COST = 1 / 4;
/** To pass more entries one by one costs more than a seek. */
export const PASSED_MAX = 8;

/**
 * `from` is empty at first, and then what the last call has returned. That is undefined at the end. `which`: of the entries of each
 * word that fits a fuzzy one.
 */
export function walkEntries(
  transaction: Transaction,
  part: IndexPart,
  { lo, hi, fuzzy }: TermRange,
  from: string,
  allowance: Allowance,
  visit: (ref: string, term: string) => void,
  which: 'all' | 'first' = 'all',
): string | undefined {
  const { entries } = part;
  let next: string | undefined = from > lo ? from : lo;
  /** The entries before `judged` fit, or do not. */
  let [judged, fits, passed] = [fuzzy === undefined ? hi : '', true, 0];
  const onEntry = (entry: string): boolean => {
    const { term, ref } = part.readEntry(entry);
    if (fuzzy !== undefined && term >= judged) {
      const onward = fuzzy.nextAfter(term.slice(FIELD_BYTES, -1));
      [fits, passed] = [onward === undefined, 0];
      judged = onward === undefined ? afterPrefix(term) : term.slice(0, FIELD_BYTES) + onward;
    }
    if (fits) visit(ref, term);
    else passed += 1;
    fits &&= which === 'all';
    if (allowance.spend(ENTRY_COST) && passed < PASSED_MAX) return true;
    next = fits ? `${entry.slice(entries.length)}\0` : judged;
    return false;
  };
  while (next !== undefined && next < hi) {
    const start = entries + next;
    next = undefined;
    transaction.scan(start, entries + hi, false, onEntry);
    if (!allowance.spend(SEEK_COST)) return next;
  }
  return undefined;
}
