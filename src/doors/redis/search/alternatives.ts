/**
 * Words or tags that "or" joins, and an "and" of such words. Their entries tell which documents match, and the most that each can score. So
 * a record is read only if its document may be among the results, or to find a phrase in it. The cursor is a ref, as that of candidates.ts
 * is, so either can go on from the other's.
 */
import { threshold } from '../../../base/thresholds.ts';
import { Allowance } from './allowance.ts';
import { type Cursor, PART } from './candidates.ts';
import type { TrustedPlace } from './document-reader.ts';
import { type Alternative, type Clauses, clausesOf } from './exact-terms.ts';
import type { Findings } from './findings.ts';
import { FuzzyTerms } from './fuzzy-terms.ts';
import { ceilingOfWord } from './scoring.ts';
import { type TermGroup, windowOf } from './term-window.ts';
import { WindowReading } from './window-reading.ts';

/** Of all terms of a window together. */
const WINDOW_ENTRIES = threshold('redis.windowEntries', 16_384);
/** A single term gets no more than one of so many would. */
const SHARES_MIN = 4;
/** Each piece seeks every term. */
const TERMS_MAX = 512;
/** Where the clauses have more times the entries of the rarest, it is cheaper to test the records of that one. */
const ENTRIES_PER_CANDIDATE = 8;

export interface Stretch {
  readonly matches: number;
  readonly cursor: Cursor | undefined;
}

/** Undefined when the query is not of this kind. `isCounted`: the matches are known, and the results are in the order of keys. */
export function findAlternatives(
  place: TrustedPlace,
  findings: Findings,
  from: Cursor | undefined,
  isCounted: boolean,
): Stretch | undefined {
  const { clauses, isExact = false } = usefulClauses(place, findings) ?? {};
  const terms = clauses?.flat().reduce((sum, each) => sum + each.terms.length, 0) ?? 0;
  if (clauses === undefined || terms > TERMS_MAX) return undefined;
  const widest = Math.ceil(WINDOW_ENTRIES.value / Math.max(SHARES_MIN, terms));
  const width = Math.min(widest, from?.width ?? (isCounted ? findings.ranking.size : widest));
  const groups = clauses.map((alternatives) => groupsOf(alternatives, findings));
  const { members, end } = windowOf(place, groups, from?.position ?? '', width);
  const reading = new WindowReading(place, findings, isExact);
  const stop = reading.inOrder(reading.bestFirst(members));
  const passed = stop === undefined ? members : members.filter(({ ref }) => ref < stop);
  const matches = reading.matchesAmong(passed);
  const position = stop ?? end;
  if (position === undefined || (isCounted && !findings.ranking.mayAdmit('', position)))
    return { matches, cursor: undefined };
  // What a piece cannot read of its window has been gathered in vain.
  const next = stop === undefined ? 2 * width : Math.ceil((width * passed.length) / members.length);
  return { matches, cursor: { source: PART, position, way: 'alternatives', width: Math.max(1, next) } };
}

/** The rarest comes first, since the others add no members. */
function usefulClauses({ keyspace, part }: TrustedPlace, findings: Findings): Clauses | undefined {
  const { query, sortBy, count } = findings.request;
  if (sortBy !== undefined && count > 0) return undefined;
  const allowance = new Allowance();
  const all = clausesOf(query.condition, (field, fuzzy) =>
    FuzzyTerms.wordsOf(keyspace.transaction, part, field, fuzzy, allowance),
  );
  if (all === undefined || all.clauses.length === 1) return all;
  const sizeOf = (clause: readonly Alternative[]): number =>
    clause.reduce((sum, each) => sum + (frequencyOf(each, findings) ?? Number.NaN), 0);
  const sizes = all.clauses.map(sizeOf);
  const isUseful = sizes.reduce((sum, size) => sum + size) <= ENTRIES_PER_CANDIDATE * Math.min(...sizes);
  return isUseful ? { ...all, clauses: all.clauses.toSorted((a, b) => sizeOf(a) - sizeOf(b)) } : undefined;
}

/** Undefined for tags, and in a search without scores. */
function frequencyOf({ word }: Alternative, { corpus }: Findings): number | undefined {
  return word && corpus?.frequencies[word.ordinal];
}

/** The most frequent comes first, since it ends the window soonest. */
function groupsOf(alternatives: readonly Alternative[], findings: Findings): TermGroup[] {
  const { request, corpus } = findings;
  return alternatives
    .toSorted((a, b) => (frequencyOf(b, findings) ?? 0) - (frequencyOf(a, findings) ?? 0))
    .map(({ terms, word, weight }) => ({
      terms,
      ceiling: word === undefined || corpus === undefined ? 0 : ceilingOfWord(request, word, weight, corpus),
    }));
}
