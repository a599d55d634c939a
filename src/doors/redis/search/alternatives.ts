/**
 * Words or tags that "or" joins. Their entries tell which documents match, and the most that each can score. So a record is read only
 * if its document may be among the results. The cursor is a ref, as that of candidates.ts is, so either can go on from the other's.
 */
import { threshold } from '../../../base/thresholds.ts';
import { type Cursor, FETCHED_REFS, PART } from './candidates.ts';
import type { DocumentReader, TrustedPlace } from './document-reader.ts';
import { type Alternative, alternativesOf } from './exact-terms.ts';
import { type Findings, sortKeyOfScore } from './findings.ts';
import { ceilingOfSum, ceilingOfWord } from './scoring.ts';
import { type Member, type TermGroup, windowOf } from './term-window.ts';

/** Of all terms of a window together. */
const WINDOW_ENTRIES = threshold('redis.windowEntries', 16_384);
/** A single term gets no more than one of so many would. */
const SHARES_MIN = 4;
/** Each piece seeks every term. */
const TERMS_MAX = 512;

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
  const { query, sortBy, count } = findings.request;
  const alternatives = sortBy === undefined || count === 0 ? alternativesOf(query.condition) : undefined;
  const terms = alternatives?.reduce((sum, each) => sum + each.terms.length, 0) ?? 0;
  if (alternatives === undefined || terms > TERMS_MAX) return undefined;
  const widest = Math.ceil(WINDOW_ENTRIES.value / Math.max(SHARES_MIN, terms));
  const width = Math.min(widest, from?.width ?? (isCounted ? findings.ranking.size : widest));
  const { members, end } = windowOf(place, groupsOf(alternatives, findings), from?.position ?? '', width);
  const reading = new Reading(place, findings);
  const stop = reading.inOrder(reading.bestFirst(members));
  const passed = stop === undefined ? members : members.filter(({ ref }) => ref < stop);
  const matches = passed.reduce((sum, member) => sum + Number(!reading.misses.has(member)), 0);
  const position = stop ?? end;
  if (position === undefined || (isCounted && !findings.ranking.mayAdmit('', position)))
    return { matches, cursor: undefined };
  // What a piece cannot read of its window has been gathered in vain.
  const next = stop === undefined ? 2 * width : Math.ceil((width * passed.length) / members.length);
  return { matches, cursor: { source: PART, position, way: 'alternatives', width: Math.max(1, next) } };
}

/** The most frequent comes first, since it ends the window soonest. */
function groupsOf(alternatives: readonly Alternative[], { request, corpus }: Findings): TermGroup[] {
  const frequencyOf = ({ word }: Alternative): number => (word && corpus?.frequencies[word.ordinal]) ?? 0;
  return alternatives
    .toSorted((a, b) => frequencyOf(b) - frequencyOf(a))
    .map(({ terms, word, weight }) => ({
      terms,
      forms: word?.forms,
      ceiling: word === undefined || corpus === undefined ? 0 : ceilingOfWord(request, word, weight, corpus),
    }));
}

/** Reads those members of a window that have to be read. */
class Reading {
  /** Those that were read, and do not match. */
  readonly misses = new Set<Member>();
  readonly #place: TrustedPlace;
  readonly #findings: Findings;
  readonly #isByScore: boolean;

  constructor(place: TrustedPlace, findings: Findings) {
    this.#place = place;
    this.#findings = findings;
    this.#isByScore = findings.corpus !== undefined && findings.request.isByScore;
  }

  /** Good results early spare the reading of the others. Returns the members that it has not dealt with. */
  bestFirst(members: readonly Member[]): readonly Member[] {
    if (!this.#isByScore) return members;
    // Few ceilings are different, so this spares sorting the members.
    const byCeiling = new Map<number, Member[]>();
    for (const member of members) {
      const equals = byCeiling.get(member.ceiling);
      if (equals === undefined) byCeiling.set(member.ceiling, [member]);
      else equals.push(member);
    }
    const classes = [...byCeiling].sort(([a], [b]) => b - a).map(([, equals]) => equals);
    const reader = this.#findings.newReader();
    for (const [at, equals] of classes.entries()) {
      const [first] = equals as [Member];
      if (first.ceiling < Number.POSITIVE_INFINITY && !this.#findings.ranking.mayAdmit(this.#bestSortKey(first))) break;
      const done = this.#read(equals, reader);
      if (done < equals.length) return equals.slice(done).concat(classes.slice(at + 1).flat());
      this.#findings.ranking.tighten();
    }
    return [];
  }

  /** Returns the first ref that it has not come to. */
  inOrder(members: readonly Member[]): string | undefined {
    const needed = members.filter((member) => this.#isNeeded(member)).sort((a, b) => (a.ref < b.ref ? -1 : 1));
    return needed[this.#read(needed, this.#findings.newReader())]?.ref;
  }

  /** Returns how many it has dealt with, which with a new reader is at least one. */
  #read(members: readonly Member[], reader: DocumentReader): number {
    const { keyspace, part } = this.#place;
    const { disk } = keyspace.transaction;
    for (const [at, member] of members.entries()) {
      if (!this.#isNeeded(member)) continue;
      if (reader.allowance.isSpent) return at;
      if (disk?.isLikely === true && at % FETCHED_REFS.value === 0)
        disk.fetch(members.slice(at, at + FETCHED_REFS.value).map(({ ref }) => part.documents + ref));
      if (!this.#findings.offer(reader.ofRef(member.ref), reader.allowance, member.forms)) this.misses.add(member);
    }
    return members.length;
  }

  #isNeeded(member: Member): boolean {
    return member.group === undefined || this.#findings.ranking.mayAdmit(this.#bestSortKey(member), member.ref);
  }

  #bestSortKey({ ceiling }: Member): string {
    return this.#isByScore ? sortKeyOfScore(ceilingOfSum(this.#findings.request, ceiling)) : '';
  }
}
