/**
 * Sorted sets. Packed: (text member, score f64)*, in order. Large: two orders,
 *
 *   'd' | hash | member   ->  score f64 [long member]
 *   's' | score | member  ->  empty, or: u8 1 when the score is -0 | [long member]
 *
 * of which the counted index counts the second. The order is by score, then by the member's bytes. -0 and 0 are one number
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
import { Collection, type CollectionContext, type CollectionTraits, type LargePart } from './collection.ts';
import { KEPT_BYTES, memberSuffix, Order, OrderEnd, SCORE_BYTES, scoreBytes, scoreOfBytes } from './element-keys.ts';
import { byBytes, memberOf, memberTail, partOf, scanMembers, visitMembers } from './member-entries.ts';
import { NOT_FOUND } from './packed-elements.ts';
import { Encoding, packedTextBytes } from './payload.ts';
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
      const score = large.space.get(Order.member + suffix)?.readDoubleBE(0);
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
    if (large !== undefined) return rankIn(large, scoreBytes(score), member, true);
    return this.packed.indexOf(this.#lowerBound(score, member));
  }

  /** The number of elements whose score is below `score`, or with `orEqual` not above it. */
  rankOfScore(score: number, orEqual: boolean): number {
    const { large } = this;
    if (large !== undefined) {
      const bytes = scoreBytes(score);
      return large.index.rankOf(orEqual ? afterPrefix(bytes) : bytes);
    }
    return this.packed.indexOf(this.#lowerBound(score, orEqual ? null : ''));
  }

  /** The number of elements whose member is below `member`, or with `orEqual` not above it. All scores are equal. */
  rankOfMember(member: string, orEqual: boolean): number {
    const { large } = this;
    if (large !== undefined) {
      const first = large.index.end(false);
      if (first === undefined) return 0;
      return rankIn(large, first.slice(0, SCORE_BYTES), orEqual ? `${member}\0` : member);
    }
    const { packed } = this;
    const rank = packed.offsets().findIndex((at) => packed.compare(at, member) >= (orEqual ? 1 : 0));
    return rank < 0 ? packed.count : rank;
  }

  /** Visits the elements of the ranks from <= rank < to, from the last when `reverse`. */
  visitRanks(from: number, to: number, reverse: boolean, visit: ScoredVisitor): void {
    if (from >= to) return;
    const { large } = this;
    if (large !== undefined) visitLarge(large, from, to, reverse, visit);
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
    let found: ScoredMember | undefined;
    large.space.scan(Order.score + (large.index.at(place) as string), OrderEnd.score, false, (key, data) => {
      found = { member: memberOfEntry(key, data), score: scoreOfEntry(key, data) };
      return false;
    });
    return found as unknown as ScoredMember;
  }

  /** Visits all, in no order that means anything when large. */
  visit(visit: ScoredVisitor): void {
    if (this.large === undefined || this.large.expiring > 0) this.visitRanks(0, this.count, false, visit);
    else {
      visitMembers(this.large.space, 0, (suffix, data) =>
        visit(memberOf(partOf(suffix), data, DOUBLE_BYTES), data.readDoubleBE(0)),
      );
    }
  }

  /** Large sorted sets: a step of ZSCAN from a hash on; returns the hash to go on at, 0 at the end. */
  scanFrom(hash: number, count: number, visit: (member: string, score: number) => void): number {
    const large = this.large as LargePart;
    return scanMembers(large.space, hash, count, (suffix, data) => {
      const score = data.readDoubleBE(0);
      if (!isStale(large, suffix, score)) visit(memberOf(partOf(suffix), data, DOUBLE_BYTES), score);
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
    const data = large.space.get(Order.member + suffix) as Buffer;
    large.space.delete(Order.member + suffix);
    large.space.delete(Order.score + scored);
    large.bytes -= suffix.length + data.length + scored.length;
    large.index.removed(scored);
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
    const changed = this.isCheaperAnew(kept) ? kept : to - from;
    this.keyspace.written.write(2 * changed, (large.bytes * changed) / large.count);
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
    const suffix = memberSuffix(member);
    const part = partOf(suffix);
    if (before !== undefined && before === score) {
      // Equal numbers have one place in the order; -0 and 0 still differ in what they show.
      this.#putBoth(large, member, suffix, score);
      return;
    }
    const scored = scoreBytes(score) + part;
    if (before !== undefined) {
      const old = scoreBytes(before) + part;
      large.space.delete(Order.score + old);
      if (large.index.moved(old, scored)) {
        this.#putBoth(large, member, suffix, score);
        return;
      }
      large.index.removed(old);
    } else if (large.expiring > 0) {
      const stale = large.space.get(Order.member + suffix);
      if (stale !== undefined) forgetStale(large, suffix, stale);
    }
    const written = this.#putBoth(large, member, suffix, score);
    if (before === undefined) large.bytes += written;
    large.index.inserted(scored);
  }

  /** Returns the bytes that a new element takes. */
  #putBoth(large: LargePart, member: string, suffix: string, score: number): number {
    const part = partOf(suffix);
    const data = memberTail(member, part, DOUBLE_BYTES);
    data.writeDoubleBE(score, 0);
    large.space.put(Order.member + suffix, data);
    const negative = Object.is(score, -0);
    const tail = negative || part !== member ? memberTail(member, part, 1) : memberTail('', '', 0);
    if (tail.length > 0) tail[0] = negative ? NEGATIVE_ZERO : 0;
    large.space.put(Order.score + scoreBytes(score) + part, tail);
    return suffix.length + data.length + SCORE_BYTES + part.length;
  }

  #grow(entries: readonly ScoredMember[]): void {
    const large = this.restartLarge();
    const keys: string[] = [];
    for (const { member, score } of entries) {
      const suffix = memberSuffix(member);
      large.bytes += this.#putBoth(large, member, suffix, score);
      keys.push(scoreBytes(score) + partOf(suffix));
    }
    large.index.build(keys.sort(byBytes));
  }

  #noteEncoding(member: string, count: number): void {
    const { sortedSetListpackEntries_max, sortedSetListpackValueBytes_max } = this.limits;
    if (count > sortedSetListpackEntries_max || member.length > sortedSetListpackValueBytes_max) {
      this.encoding = Encoding.skiplist;
    }
  }
}

/** Removes a range from the order of scores alone. False when it ends within a run, whose ranks are not those of its keys. */
function cutRanks(large: LargePart, from: number, to: number): boolean {
  const [first, last] = [large.index.at(from) as string, large.index.at(to - 1) as string];
  const sharesRun = (key: string, rank: number): boolean =>
    key.length >= RUN_BYTES && large.index.at(rank)?.startsWith(key.slice(0, RUN_BYTES)) === true;
  if (sharesRun(first, from - 1) || sharesRun(last, to)) return false;
  large.index.deleteRanks(from, to);
  addStale(large, to - from, scoreOfBytes(first), scoreOfBytes(last));
  return true;
}

/** The number of elements before `member` with this score, whether it is there or not. */
function rankIn({ index, space }: LargePart, score: string, member: string, isThere = false): number {
  if (member.length <= KEPT_BYTES) return index.rankOf(score + member, isThere);
  const run = score + member.slice(0, KEPT_BYTES);
  let rank = index.rankOf(run);
  space.scan(Order.score + run, afterPrefix(Order.score + run), false, (key, data) => {
    if (memberOfEntry(key, data) < member) rank += 1;
    return true;
  });
  return rank;
}

function visitLarge({ index, space }: LargePart, from: number, to: number, reverse: boolean, visit: ScoredVisitor) {
  const first = (index.at(reverse ? to - 1 : from) as string).slice(0, RUN_BYTES);
  const isInRun = first.length === RUN_BYTES;
  const behind = isInRun ? afterPrefix(first) : `${first}\0`;
  let skipped = 0;
  if (isInRun) skipped = reverse ? index.rankOf(behind) - to : from - index.rankOf(first);
  let rest = to - from;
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
    if (key.length <= RUN_BYTES) return give(memberOfEntry(key, data), scoreOfEntry(key, data));
    runKey = key.slice(0, 1 + RUN_BYTES);
    run.push({ member: memberOfEntry(key, data), score: scoreOfEntry(key, data) });
    return true;
  };
  if (reverse) space.scan(Order.score, Order.score + behind, true, step);
  else space.scan(Order.score + first, OrderEnd.score, false, step);
  if (run.length > 0) endRun();
}

function memberOfEntry(key: string, data: Buffer): string {
  return memberOf(key.slice(1 + SCORE_BYTES), data, 1);
}

function scoreOfEntry(key: string, data: Buffer): number {
  return data.length > 0 && data[0] === NEGATIVE_ZERO ? -0 : scoreOfBytes(key.slice(1, 1 + SCORE_BYTES));
}

export function compare(a: ScoredMember, b: ScoredMember): number {
  if (a.score !== b.score) return a.score < b.score ? -1 : 1;
  return byBytes(a.member, b.member);
}
