/**
 * Sorted sets. Packed: (text member, score f64)*, in order. Large: two orders,
 *
 *   hash | member   ->  score f64 [long member]                             member-pages.ts
 *   score | member  ->  empty, or: u8 1 when the score is -0 | [long member]   score-order.ts
 *
 * of which the second has ranks. The order is by score, then by the member's bytes. -0 and 0 are one number
 * in the order and two when they are printed.
 *
 * Stand-ins (element-keys.ts) do not keep that order among members with one score and the same first KEPT_BYTES. Such a run
 * has the same ranks in both orders, so it is read whole and sorted.
 *
 * Every range of ranks, scores or members becomes a range of ranks [from, to), and `visitRanks` walks over it.
 */

import { threshold } from '../../../base/thresholds.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import { ValueType } from '../keys/value.ts';
import { Collection, type CollectionContext, type CollectionTraits } from './collection.ts';
import { isStandIn, KEPT_BYTES, memberSuffix, Order, SCORE_BYTES, scoreBytes, scoreOfBytes } from './element-keys.ts';
import { byKey, type Entry, NO_BYTES } from './entry-page.ts';
import type { LargePart } from './large-part.ts';
import { byBytes, memberOf, memberOfSuffix, memberTail, partOf } from './member-entries.ts';
import { NOT_FOUND } from './packed-elements.ts';
import { Encoding, packedTextBytes } from './payload.ts';
import { entryOfRank, type ScoreOrder } from './score-order.ts';
import { addStale, forgetStale, isStale, removeStale } from './stale-members.ts';

export interface ScoredMember {
  readonly member: string;
  readonly score: number;
}

/** Returns false to end. */
export type ScoredVisitor = (member: string, score: number) => boolean;

/** The member is buffer[start, end), until the set changes. Returns false to end. */
type PackedVisitor = (buffer: Buffer, start: number, end: number, score: number) => boolean;

const DOUBLE_BYTES = 8;
const NEGATIVE_ZERO = 1;
/** What the keys of a run have in common. */
const RUN_BYTES = SCORE_BYTES + KEPT_BYTES;
/** The removal of a range deletes, or writes anew, at most so many members itself. */
const SINGLE_DELETES_MAX = threshold('redis.singleMemberDeletes', 500);

const TRAITS: CollectionTraits = {
  type: ValueType.sortedSet,
  order: Order.score,
  encoding: Encoding.listpack,
  texts: 1,
  tailBytes: DOUBLE_BYTES,
};

export class RedisSortedSet extends Collection {
  constructor(host: CollectionContext, slot: number, key: string, raw: Buffer | undefined) {
    super(host, slot, key, raw, TRAITS);
  }

  // ---- reading

  get count(): number {
    return this.large === undefined ? this.packed.count : this.large.count;
  }

  score(member: string): number | undefined {
    const { large } = this;
    if (large !== undefined) {
      const suffix = memberSuffix(member);
      const score = large.members.get(suffix)?.readDoubleBE(0);
      return score === undefined || isStale(large, suffix, score) ? undefined : score;
    }
    const at = this.packed.find(member);
    return at === NOT_FOUND ? undefined : this.#scoreAt(at);
  }

  #scoreAt(at: number): number {
    return this.packed.buffer.readDoubleBE(this.packed.textEnd(at));
  }

  #entryAt(at: number): ScoredMember {
    return { member: this.packed.text(at), score: this.#scoreAt(at) };
  }

  /** The offset of the first packed element that is not below this one. A `member` of null is above all others. */
  #lowerBound(score: number, member: string | null): number {
    const { packed } = this;
    for (let at = packed.start; at < packed.end; at = packed.next(at)) {
      const its = this.#scoreAt(at);
      if (its > score || (its === score && member !== null && packed.compare(at, member) >= 0)) return at;
    }
    return packed.end;
  }

  /** The place of a member that is there. */
  rankOf(member: string, score: number): number {
    const { large } = this;
    if (large !== undefined) return rankIn(large, scoreBytes(score), member);
    return this.packed.indexOf(this.#lowerBound(score, member));
  }

  /** The number of elements whose score is below `score`, or with `orEqual` not above it. */
  rankOfScore(score: number, orEqual: boolean): number {
    const { large } = this;
    if (large !== undefined) {
      const bytes = scoreBytes(score);
      return large.scores.rankOf(orEqual ? afterPrefix(bytes) : bytes);
    }
    return this.packed.indexOf(this.#lowerBound(score, orEqual ? null : ''));
  }

  /** The number of elements whose member is below `member`, or with `orEqual` not above it. All scores are equal. */
  rankOfMember(member: string, orEqual: boolean): number {
    const { large } = this;
    if (large !== undefined) {
      if (large.count === 0) return 0;
      return rankIn(large, entryOfRank(large.scores, 0).key.slice(0, SCORE_BYTES), orEqual ? `${member}\0` : member);
    }
    const { packed } = this;
    const rank = packed.offsets().findIndex((at) => packed.compare(at, member) >= (orEqual ? 1 : 0));
    return rank < 0 ? packed.count : rank;
  }

  /** Visits the elements of the ranks from <= rank < to, from the last when `reverse`. */
  visitRanks(from: number, to: number, reverse: boolean, visit: ScoredVisitor): void {
    if (from >= to) return;
    const { large } = this;
    if (large !== undefined) visitLarge(large.scores, from, to, reverse, visit);
    else
      this.visitPacked(from, to, reverse, (buffer, start, end, score) => visit(buffer.latin1Slice(start, end), score));
  }

  /** Small sorted sets: as `visitRanks`, without a string for each member. */
  visitPacked(from: number, to: number, reverse: boolean, visit: PackedVisitor): void {
    if (from >= to) return;
    const { packed } = this;
    const offsets = reverse ? packed.offsets() : undefined;
    for (let step = 0, at = packed.offsetOf(from); step < to - from; step += 1) {
      if (offsets !== undefined) at = offsets[to - 1 - step] as number;
      const end = packed.textEnd(at);
      if (!visit(packed.buffer, packed.textStart(at), end, packed.buffer.readDoubleBE(end))) return;
      at = end + DOUBLE_BYTES;
    }
  }

  /** Each element has one place below `count`. That is its rank, except within a run. */
  at(place: number): ScoredMember {
    const { large } = this;
    if (large === undefined) return this.#entryAt(this.packed.offsetOf(place));
    const { key, data } = entryOfRank(large.scores, place);
    return { member: memberOfEntry(key, data), score: scoreOfEntry(key, data) };
  }

  /** Visits all, in no order that means anything when large. */
  visit(visit: ScoredVisitor): void {
    if (this.large === undefined || this.large.expiring > 0) this.visitRanks(0, this.count, false, visit);
    else {
      this.large.members.visit((suffix, data) =>
        visit(memberOfSuffix(suffix, data, DOUBLE_BYTES), data.readDoubleBE(0)),
      );
    }
  }

  /** Large sorted sets: a step of ZSCAN from a hash on; returns the hash to go on at, 0 at the end. */
  scanFrom(hash: number, count: number, visit: (member: string, score: number) => void): number {
    const large = this.large as LargePart;
    return large.members.scanFrom(hash, count, (suffix, data) => {
      const score = data.readDoubleBE(0);
      if (!isStale(large, suffix, score)) visit(memberOfSuffix(suffix, data, DOUBLE_BYTES), score);
    });
  }

  // ---- changing

  /** Sets the score of a member; `before` is what `score` says now. */
  set(member: string, given: number, before: number | undefined): void {
    const { packed } = this;
    const large = before === undefined ? this.largeFor(1, packedTextBytes(member) + DOUBLE_BYTES) : this.largeFor(0, 0);
    this.#noteEncoding(member, this.count + (before === undefined ? 1 : 0));
    const score = this.#kept(given);
    if (large !== undefined) this.#setLarge(large, member, score, before);
    else {
      const place = this.#lowerBound(score, member);
      const scoreAt =
        before === undefined
          ? packed.insert(place, member, DOUBLE_BYTES)
          : packed.move(packed.find(member), place, member);
      packed.buffer.writeDoubleBE(score, scoreAt);
    }
  }

  /** A listpack keeps whole numbers as integers, which have no -0. */
  #kept(score: number): number {
    return score === 0 && this.encoding === Encoding.listpack ? 0 : score;
  }

  /** Removes a member that is there with this score. */
  delete(member: string, score: number): void {
    const { large } = this;
    if (large === undefined) {
      this.packed.remove(this.packed.find(member));
      return;
    }
    const suffix = memberSuffix(member);
    const scored = scoreBytes(score) + partOf(suffix);
    const data = large.members.delete(suffix) as Buffer;
    large.scores.remove(scored);
    large.bytes -= suffix.length + data.length + scored.length;
  }

  /** Removes the elements of the ranks from <= rank < to. */
  deleteRanks(from: number, to: number): void {
    const { large } = this;
    if (large === undefined) {
      this.packed.remove(this.packed.offsetOf(from), to - from);
      return;
    }
    const kept = this.count - (to - from);
    if (this.defers(large, Math.min(kept, to - from), SINGLE_DELETES_MAX.value) && cutRanks(large, from, to)) return;
    this.willChange(this.isCheaperAnew(kept) ? kept : to - from, 2);
    const gone: ScoredMember[] = [];
    const collect = (list: ScoredMember[]) => (member: string, score: number) => list.push({ member, score }) > 0;
    if (this.isCheaperAnew(kept)) {
      // Less is left than goes: the rest is written anew, and the background removes the old.
      const rest: ScoredMember[] = [];
      this.visitRanks(0, from, false, collect(rest));
      this.visitRanks(to, this.count, false, collect(rest));
      this.#grow(rest);
      return;
    }
    this.visitRanks(from, to, false, collect(gone));
    for (const { member, score } of gone) this.delete(member, score);
  }

  /** Does and saves a step of what `deleteRanks` has left to the background. Returns how many members it has looked at. */
  tidy(): number {
    const looked = removeStale(this.large as LargePart);
    this.saveQuietly();
    return looked;
  }

  /** Makes these the only elements. Their members differ from each other. */
  replace(entries: readonly ScoredMember[]): void {
    let bytes = 0;
    for (const { member } of entries) {
      bytes += packedTextBytes(member) + DOUBLE_BYTES;
      this.#noteEncoding(member, entries.length);
    }
    const sorted = entries.map(({ member, score }) => ({ member, score: this.#kept(score) })).sort(compare);
    if (this.large !== undefined || this.isPast(sorted.length, bytes)) this.#grow(sorted);
    else {
      const { packed } = this;
      packed.remove(packed.start, packed.count);
      for (const { member, score } of sorted) {
        const scoreAt = packed.insert(packed.end, member, DOUBLE_BYTES);
        packed.buffer.writeDoubleBE(score, scoreAt);
      }
    }
  }

  protected override unpack(): void {
    this.#grow(this.packed.offsets().map((at) => this.#entryAt(at)));
  }

  #setLarge(large: LargePart, member: string, score: number, before: number | undefined): void {
    const { byMember, byScore, bytes } = entriesOf(member, score);
    const replaced = large.members.put(byMember.key, byMember.data);
    if (before !== undefined) {
      // Equal numbers have one place in the order; -0 and 0 still differ in what they show.
      large.scores.replace(scoreBytes(before) + partOf(byMember.key), byScore);
      return;
    }
    if (replaced !== undefined) forgetStale(large, byMember.key, replaced);
    large.bytes += bytes;
    large.scores.insert(byScore);
  }

  #grow(members: readonly ScoredMember[]): void {
    const large = this.restartLarge();
    const entries = members.map(({ member, score }) => entriesOf(member, score));
    for (const { bytes } of entries) large.bytes += bytes;
    large.members.build(entries.map(({ byMember }) => byMember).sort(byKey));
    large.scores.fill(entries.map(({ byScore }) => byScore).sort(byKey));
  }

  #noteEncoding(member: string, count: number): void {
    const { sortedSetListpackEntries_max, sortedSetListpackValueBytes_max } = this.limits;
    if (count > sortedSetListpackEntries_max || member.length > sortedSetListpackValueBytes_max) {
      this.encoding = Encoding.skiplist;
    }
  }
}

/** Those of a member in the two orders, and the bytes that it counts as. */
function entriesOf(member: string, score: number): { byMember: Entry; byScore: Entry; bytes: number } {
  const suffix = memberSuffix(member);
  const part = partOf(suffix);
  const data = memberTail(member, part, DOUBLE_BYTES);
  data.writeDoubleBE(score, 0);
  const negative = Object.is(score, -0);
  const tail = negative || isStandIn(part) ? memberTail(member, part, 1) : NO_BYTES;
  if (tail.length > 0) tail[0] = negative ? NEGATIVE_ZERO : 0;
  return {
    byMember: { key: suffix, data },
    byScore: { key: scoreBytes(score) + part, data: tail },
    bytes: suffix.length + data.length + SCORE_BYTES + part.length,
  };
}

/** Removes a range from the order of scores alone. False when it ends within a run, whose ranks are not those of its keys. */
function cutRanks(large: LargePart, from: number, to: number): boolean {
  const { scores, count } = large;
  const [first, last] = [entryOfRank(scores, from).key, entryOfRank(scores, to - 1).key];
  const sharesRun = (key: string, rank: number): boolean =>
    key.length >= RUN_BYTES &&
    rank >= 0 &&
    rank < count &&
    entryOfRank(scores, rank).key.startsWith(key.slice(0, RUN_BYTES));
  if (sharesRun(first, from - 1) || sharesRun(last, to)) return false;
  scores.deleteRanks(from, to);
  addStale(large, to - from, scoreOfBytes(first), scoreOfBytes(last));
  return true;
}

/** The number of elements before `member` with this score, whether it is there or not. */
function rankIn({ scores, count }: LargePart, score: string, member: string): number {
  if (member.length <= KEPT_BYTES) return scores.rankOf(score + member);
  const run = score + member.slice(0, KEPT_BYTES);
  let rank = scores.rankOf(run);
  if (rank === count) return rank;
  scores.visitFrom(rank, false, (key, data) => {
    if (!key.startsWith(run)) return false;
    if (memberOfEntry(key, data) < member) rank += 1;
    return true;
  });
  return rank;
}

function visitLarge(scores: ScoreOrder, from: number, to: number, reverse: boolean, visit: ScoredVisitor): void {
  const first = reverse ? to - 1 : from;
  let rest = to - from;
  /** Of the run in which the range begins: its elements before the range. Undefined until the first entry has been seen. */
  let skipped: number | undefined;
  let run: ScoredMember[] = [];
  let runKey = '';
  const give = (member: string, score: number): boolean => {
    rest -= 1;
    return visit(member, score) && rest > 0;
  };
  const endRun = (): boolean => {
    const entries = (reverse ? run.sort(compare).reverse() : run.sort(compare)).slice(skipped);
    run = [];
    skipped = 0;
    return entries.every(({ member, score }) => give(member, score));
  };
  const step = (key: string, data: Buffer): boolean => {
    if (run.length > 0 && !key.startsWith(runKey) && !endRun()) return false;
    if (key.length < RUN_BYTES) {
      skipped = 0;
      return give(memberOfEntry(key, data), scoreOfEntry(key, data));
    }
    runKey = key.slice(0, RUN_BYTES);
    return skipped !== undefined && run.push({ member: memberOfEntry(key, data), score: scoreOfEntry(key, data) }) > 0;
  };
  scores.visitFrom(first, reverse, step);
  if (skipped === undefined) {
    // The range begins within a run, which is read from its edge.
    const edge = reverse ? scores.rankOf(afterPrefix(runKey)) - 1 : scores.rankOf(runKey);
    skipped = Math.abs(first - edge);
    scores.visitFrom(edge, reverse, step);
  }
  if (run.length > 0) endRun();
}

function memberOfEntry(key: string, data: Buffer): string {
  return memberOf(key.slice(SCORE_BYTES), data, 1);
}

function scoreOfEntry(key: string, data: Buffer): number {
  return data.length > 0 && data[0] === NEGATIVE_ZERO ? -0 : scoreOfBytes(key);
}

export function compare(a: ScoredMember, b: ScoredMember): number {
  if (a.score !== b.score) return a.score < b.score ? -1 : 1;
  return byBytes(a.member, b.member);
}
