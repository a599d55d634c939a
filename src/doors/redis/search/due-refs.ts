/**
 * The documents whose entries cannot be trusted: the key or one of its fields has expired, it has too many terms, or one of its words has
 * the term of a stem. Whatever answers from entries reads these as well. The background keeps them few.
 */
import type { Keyspace } from '../keys/keyspace.ts';
import { Allowance } from './allowance.ts';
import { ENTRY_COST } from './entry-walk.ts';
import type { IndexPart } from './index-part.ts';
import { DUE_TERMS, firstTermNotDue } from './terms.ts';

/** Undefined when a piece cannot list them. */
export function dueRefs({ transaction, now_ms }: Keyspace, part: IndexPart): ReadonlySet<string> | undefined {
  const [refs, allowance, end] = [new Set<string>(), new Allowance(), firstTermNotDue(now_ms)];
  // The bounds are the same at every moment, so the read cache knows the answer and spares a seek.
  transaction.scan(part.entries + DUE_TERMS.lo, part.entries + DUE_TERMS.hi, false, (entry) => {
    const { term, ref } = part.readEntry(entry);
    if (term >= end) return false;
    refs.add(ref);
    return allowance.spend(ENTRY_COST);
  });
  return allowance.isSpent ? undefined : refs;
}
