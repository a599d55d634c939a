/** Counts the matches of a part in one transaction, without their records. */
import { threshold } from '../../../base/thresholds.ts';
import { Allowance } from './allowance.ts';
import type { Document } from './document.ts';
import { DocumentReader, type TrustedPlace } from './document-reader.ts';
import { countedRangeOf } from './exact-terms.ts';
import { Candidate } from './matching.ts';
import type { SearchRequest } from './search-request.ts';

/** To count so many entries costs about as much as a piece. */
const COUNTED_MAX = threshold('redis.countedMatches', 65_536);

/** Undefined when the entries do not tell, or that is too much work. */
export function countMatches(place: TrustedPlace, request: SearchRequest): number | undefined {
  let matches = countStored(place, request);
  if (matches === undefined) return undefined;
  const { schema, query } = request;
  const reader = new DocumentReader(place, schema, new Allowance());
  const countOf = (document: Document | undefined): number => {
    if (document === undefined || document.isUnfit) return 0;
    const candidate = new Candidate(schema, document);
    const isMatch = candidate.passes(query.condition);
    reader.allowance.spend(0, candidate.costInBytes);
    return Number(isMatch);
  };
  for (const ref of place.due) {
    if (reader.allowance.isSpent) return undefined;
    const record = place.part.record(place.keyspace.transaction, ref);
    matches += countOf(reader.ofRecord(record)) - countOf(record);
  }
  return matches;
}

/** The records that match, whether they are due or not. */
function countStored({ keyspace, part }: TrustedPlace, { schema, query }: SearchRequest): number | undefined {
  const { transaction } = keyspace;
  if (query.condition.kind === 'all') return part.counts(transaction).documents;
  const range = countedRangeOf(schema, query.condition);
  if (range === undefined) return undefined;
  const [lo, hi] = [part.entries + range.lo, part.entries + range.hi];
  if (lo >= hi) return 0;
  const isLarge = part.counts(transaction).documents > COUNTED_MAX.value;
  return isLarge && transaction.keyAt(lo, hi, COUNTED_MAX.value) !== undefined ? undefined : transaction.count(lo, hi);
}
