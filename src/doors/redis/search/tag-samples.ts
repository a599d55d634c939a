/**
 * FT.TAGVALS needs only one document for each tag. This goes through the terms of a field, and leaps over the other entries of each. A tag
 * that some document has throughout is met, whichever has it just then. Documents may come twice, which does no harm.
 */
import { afterPrefix } from '../keys/key-layout.ts';
import { type Cursor, PART } from './candidates.ts';
import type { TrustedPlace } from './document-reader.ts';
import { ENTRY_COST, PASSED_MAX, SEEK_COST } from './entry-walk.ts';
import type { Findings } from './findings.ts';
import type { Field } from './schema.ts';
import { FIELD_BYTES, fieldStart, isExactText } from './terms.ts';

/** To whoever does not know the way, these cursors say to read all records. */
const ALL_RECORDS: Cursor = { source: PART, position: '', way: 'records' };

/** `from`: the first term. Returns undefined at the end. */
export function findTagSamples(place: TrustedPlace, field: Field, findings: Findings, from = ''): Cursor | undefined {
  const { keyspace, part, due } = place;
  const reader = findings.newReader();
  const { allowance } = reader;
  const seen = new Set<string>();
  const read = (ref: string): void => {
    if (!seen.has(ref)) findings.offer(reader.ofRef(ref), allowance);
    seen.add(ref);
  };
  for (const ref of due) {
    read(ref);
    if (allowance.isSpent) return ALL_RECORDS;
  }
  const first = from || fieldStart(field);
  const end = part.entries + afterPrefix(fieldStart(field));
  /** The terms before `open` have their documents. */
  let [open, passed, goesOn] = [first, 0, true];
  const onEntry = (entry: string): boolean => {
    const { term, ref } = part.readEntry(entry);
    if (term < open) passed += 1;
    else {
      [open, passed] = [term, 0];
      read(ref);
      // A term that is not exact may stand for several tags.
      if (!due.has(ref) && isExactText(term.slice(FIELD_BYTES, -1))) open = afterPrefix(term);
    }
    goesOn = !allowance.spend(ENTRY_COST) || passed >= PASSED_MAX;
    return !goesOn;
  };
  while (goesOn && !allowance.isSpent) {
    [passed, goesOn] = [0, false];
    keyspace.transaction.scan(part.entries + open, end, false, onEntry);
    allowance.spend(SEEK_COST);
  }
  if (!goesOn) return undefined;
  // A piece was not enough for one term.
  return open === first ? ALL_RECORDS : { ...ALL_RECORDS, term: open };
}
