/**
 * The documents that have any term of each of some clauses, for a stretch of refs. The entries of one term are nearly in the order of
 * refs, so a stretch is read with one seek for each term.
 */
import { assert } from '../../../base/assert.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import type { TrustedPlace } from './document-reader.ts';
import type { ExactTerm } from './exact-terms.ts';
import type { Found } from './matching.ts';
import { TermLists } from './term-lists.ts';

export interface TermGroup {
  readonly terms: readonly ExactTerm[];
  /** The most that it adds to a score. */
  readonly ceiling: number;
}

export interface Member {
  readonly ref: string;
  /** The sum of those of its groups. */
  ceiling: number;
  /** The last of its groups. Undefined when only its record tells whether it has any. */
  group: TermGroup | undefined;
  /** Of so many clauses it has a term. */
  clauses: number;
  /** The forms whose terms it has. Undefined as `group` is. Members share these lists. */
  found: readonly Found[] | undefined;
}

export interface TermWindow {
  readonly members: Member[];
  /** Every member is before this. Undefined: no document is behind them. */
  readonly end: string | undefined;
}

/** It begins at the ref `from`, and ends where a term has had `width` entries. */
export function windowOf(
  place: TrustedPlace,
  clauses: readonly (readonly TermGroup[])[],
  from: string,
  width: number,
): TermWindow {
  const { part, keyspace } = place;
  const members = new Map<string, Member>();
  const stretch = new Stretch(place, from, width);
  for (const [clause, groups] of clauses.entries())
    for (const group of groups)
      for (const { term, found } of group.terms) enter(members, stretch.refsOf(term), clause, group, found);
  const { end } = stretch;
  assert(end === undefined || end > from, 'a window of refs is not empty');
  const misplaced = startsSortedBehind(end ?? '').filter((ref) => part.record(keyspace.transaction, ref) !== undefined);
  const unknown = { ceiling: Number.POSITIVE_INFINITY, group: undefined, clauses: clauses.length, found: undefined };
  for (const ref of [...place.due, ...misplaced]) members.set(ref, { ref, ...unknown });
  const isWithin = ({ ref }: Member): boolean => (from === '' || ref >= from) && (end === undefined || ref < end);
  return { members: [...members.values()].filter((each) => each.clauses === clauses.length && isWithin(each)), end };
}

function enter(
  members: Map<string, Member>,
  refs: readonly string[],
  clause: number,
  group: TermGroup,
  found: readonly Found[],
): void {
  for (const ref of refs) {
    const member = members.get(ref);
    if (member === undefined) {
      if (clause === 0) members.set(ref, { ref, ceiling: group.ceiling, group, clauses: 1, found });
    } else if (member.clauses >= clause) {
      if (member.group !== group) member.ceiling += group.ceiling;
      member.group = group;
      member.clauses = clause + 1;
      member.found = member.found?.concat(found);
    }
  }
}

class Stretch {
  /** It comes nearer as terms are read. */
  end: string | undefined;
  readonly #place: TrustedPlace;
  readonly #from: string;
  readonly #width: number;
  readonly #lists: TermLists | undefined;

  constructor(place: TrustedPlace, from: string, width: number) {
    this.#place = place;
    this.#from = from;
    this.#width = width;
    this.#lists = TermLists.of(place.keyspace.transaction, place.part);
  }

  /** Those within the stretch, and perhaps others. */
  refsOf(term: string): readonly string[] {
    const listed = this.#lists?.get(term)?.refs;
    if (listed !== undefined && listed.length <= this.#width) return listed;
    const [{ part, keyspace }, from, refs] = [this.#place, this.#from, [] as string[]];
    const start = part.entries + term;
    const hi = this.end === undefined ? afterPrefix(start) : start + this.end;
    keyspace.transaction.scan(start + from, hi, false, (entry) => {
      const ref = entry.slice(start.length, -1);
      if (refs.length < this.#width || ref <= from) return refs.push(ref) > 0;
      this.end = ref;
      return false;
    });
    if (from === '' && this.end === undefined) this.#lists?.add(term, refs);
    return refs;
  }
}

/** An entry ends with the length of its ref. That puts the entries of these refs behind `end`, though they are before it. */
function startsSortedBehind(end: string): string[] {
  const starts: string[] = [];
  for (let length = 0; length < end.length; length += 1)
    if (length >= end.charCodeAt(length)) starts.push(end.slice(0, length));
  return starts;
}
