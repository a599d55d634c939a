/**
 * SORTBY a number: the field's entries are in that order already, so only the first are read. A write could move a document across a cursor
 * among them, so this is done in one transaction or not at all.
 */
import { afterPrefix } from '../keys/key-layout.ts';
import type { TrustedPlace } from './document-reader.ts';
import { ENTRY_COST } from './entry-walk.ts';
import { type Findings, sortKeyOfValue } from './findings.ts';
import type { Field } from './schema.ts';
import type { SearchRequest } from './search-request.ts';
import { FIELD_BYTES, fieldStart } from './terms.ts';

/** To give up costs far more than a longer piece. */
const PIECES = 4;

export function sortedNumberOf({ sortBy }: SearchRequest): Field | undefined {
  return typeof sortBy === 'object' && sortBy.type === 'NUMERIC' && !sortBy.flags.has('NOINDEX') ? sortBy : undefined;
}

/** `matches`: how many the part has. False when it has given up, and `findings` are of no use. */
export function findInOrder(place: TrustedPlace, field: Field, matches: number, findings: Findings): boolean {
  const { part, due } = place;
  const { transaction } = place.keyspace;
  const { request, ranking } = findings;
  // It would read more documents than there are matches, if those are spread evenly.
  if (ranking.size * part.counts(transaction).documents > matches * matches) return false;
  const reader = findings.newReader(PIECES);
  const { allowance } = reader;
  // A JSON document has an entry for each of its numbers.
  const seen = new Set<string>();
  let [found, sortKey, tied, isGivenUp] = [0, '', [] as string[], false];
  const read = (ref: string): void => {
    isGivenUp ||= allowance.isSpent;
    if (isGivenUp || seen.has(ref)) return;
    seen.add(ref);
    found += Number(findings.offer(reader.ofRef(ref), allowance));
  };
  const readTied = (): void => {
    for (const ref of tied.sort()) if (ranking.mayAdmit(sortKey, ref)) read(ref);
    tied = [];
  };
  for (const ref of due) read(ref);
  const start = part.entries + fieldStart(field);
  transaction.scan(start, afterPrefix(start), request.isDescending, (entry) => {
    const { term, ref } = part.readEntry(entry);
    const next = sortKeyOfValue(term.slice(FIELD_BYTES));
    if (next !== sortKey) readTied();
    sortKey = next;
    if (found === matches || !ranking.mayAdmit(sortKey)) return false;
    tied.push(ref);
    isGivenUp ||= !allowance.spend(ENTRY_COST);
    return !isGivenUp;
  });
  readTied();
  // Documents without a number have no entry, and come last.
  return !isGivenUp && (found === matches || !ranking.mayAdmit(''));
}
