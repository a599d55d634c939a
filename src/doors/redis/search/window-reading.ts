/** Reads those members of a window (term-window.ts) that may be among the results, or of which only the record tells whether they match. */
import { FETCHED_REFS } from './candidates.ts';
import type { DocumentReader, TrustedPlace } from './document-reader.ts';
import { type Findings, scoreOfSortKey } from './findings.ts';
import { isBehindKey } from './index-part.ts';
import type { Rank } from './ranking.ts';
import { type Corpus, ceilingOfSum, scoreOf } from './scoring.ts';
import { Summaries, Summarized } from './summaries.ts';
import type { Member } from './term-window.ts';

interface Estimate {
  readonly member: Member;
  /** The most that it scores. */
  readonly score: number;
}

export class WindowReading {
  /** Those that were read, and do not match. */
  readonly #misses = new Set<Member>();
  readonly #place: TrustedPlace;
  readonly #findings: Findings;
  readonly #isExact: boolean;
  /** Undefined unless the results are ranked by their scores. */
  readonly #corpus: Corpus | undefined;
  readonly #summaries: Summaries | undefined;
  /** The ranking's bound when it was last looked at, and the score of that. */
  #bound: Rank | undefined;
  #boundScore = Number.NEGATIVE_INFINITY;

  /** `isExact`: as in `Clauses`. */
  constructor(place: TrustedPlace, findings: Findings, isExact: boolean) {
    this.#place = place;
    this.#findings = findings;
    this.#isExact = isExact;
    this.#corpus = findings.request.isByScore ? findings.corpus : undefined;
    this.#summaries = isExact ? this.#corpus && Summaries.of(place.keyspace.transaction, place.part) : undefined;
  }

  /** It has dealt with these. */
  matchesAmong(members: readonly Member[]): number {
    return members.length - (this.#misses.size === 0 ? 0 : members.filter((each) => this.#misses.has(each)).length);
  }

  /** Good results early spare the reading of the others. Returns the members that it has not dealt with. */
  bestFirst(members: readonly Member[]): readonly Member[] {
    if (this.#corpus === undefined || !this.#isExact) return members;
    // Few ceilings are different, so this spares sorting the members.
    const classes = [...Map.groupBy(members, ({ ceiling }) => ceiling)].sort(([a], [b]) => b - a);
    const reader = this.#findings.newReader();
    for (const [at, [ceiling, equals]] of classes.entries()) {
      if (ceiling < Number.POSITIVE_INFINITY && !this.#mayAdmit(ceilingOfSum(this.#findings.request, ceiling))) break;
      const needed = this.#needed(equals).sort((a, b) => b.score - a.score || 0);
      const left = needed.slice(this.#read(needed, reader)).map(({ member }) => member);
      if (left.length > 0) return left.concat(classes.slice(at + 1).flatMap(([, others]) => others));
      this.#findings.ranking.tighten();
    }
    return [];
  }

  /** Returns the first ref that it has not come to. */
  inOrder(members: readonly Member[]): string | undefined {
    const needed = this.#needed(members).sort((a, b) => (a.member.ref < b.member.ref ? -1 : 1));
    return needed[this.#read(needed, this.#findings.newReader())]?.member.ref;
  }

  #needed(members: readonly Member[]): Estimate[] {
    const needed: Estimate[] = [];
    for (const member of members) {
      const score = this.#bestScore(member);
      if (this.#isNeeded(member, score)) needed.push({ member, score });
    }
    return needed;
  }

  /** Returns how many it has dealt with, which with a new reader is at least one. */
  #read(needed: readonly Estimate[], reader: DocumentReader): number {
    const { keyspace, part } = this.#place;
    const { disk } = keyspace.transaction;
    for (const [at, { member, score }] of needed.entries()) {
      if (!this.#isNeeded(member, score)) continue;
      if (reader.allowance.isSpent) return at;
      if (disk?.isLikely === true && at % FETCHED_REFS.value === 0)
        disk.fetch(needed.slice(at, at + FETCHED_REFS.value).map((each) => part.documents + each.member.ref));
      const document = reader.ofRef(member.ref);
      if (!this.#findings.offer(document, reader.allowance, member.found)) this.#misses.add(member);
      else if (document !== undefined && member.found !== undefined)
        this.#summaries?.add(member.ref, part.schema, document);
    }
    return needed.length;
  }

  #isNeeded({ group, ref }: Member, score: number): boolean {
    if (group === undefined || !this.#isExact) return true;
    return this.#corpus === undefined ? this.#findings.ranking.mayAdmit('', ref) : this.#mayAdmit(score, ref);
  }

  /** As `Ranking.mayAdmit`, without making a sort key for each member. */
  #mayAdmit(score: number, ref?: string): boolean {
    const { bound, size } = this.#findings.ranking;
    if (size === 0 || bound === undefined) return size > 0;
    if (bound !== this.#bound) [this.#bound, this.#boundScore] = [bound, scoreOfSortKey(bound.sortKey)];
    if (score !== this.#boundScore) return !(score < this.#boundScore);
    return ref === undefined || !isBehindKey(ref, bound.key);
  }

  #bestScore({ ref, ceiling, found }: Member): number {
    const corpus = this.#corpus;
    if (corpus === undefined) return 0;
    const { request } = this.#findings;
    const summary = found && this.#summaries?.get(ref);
    return found && summary ? scoreOf(request, new Summarized(summary, found), corpus) : ceilingOfSum(request, ceiling);
  }
}
