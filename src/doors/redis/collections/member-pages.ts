/**
 * The members of a large hash, set or sorted set, by the keys `hash | member` (element-keys.ts). Most lie in pages, one for each bucket of
 * hashes (hash-buckets.ts), so a member is found by one lookup and without an index. The others are single entries.
 *
 *   'p' | bucket u32     ->  a page (entry-page.ts); an empty one is not stored
 *   'd' | hash | member  ->  its data
 *
 * A member is single if it is too large to share a page, or if its page is full: the hash is no secret, so clients could fill one on
 * purpose. In the form of cluster version 6 all are, and `convertSome` moves them.
 *
 * Invariants:
 *  1. A member is in the page of its bucket or single, never both. The layout counts each kind exactly.
 *  2. The number of pages follows their bytes, by at most two splits or joins for a change. It does not fall during a conversion.
 */
import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import { HASH_RANGE, hashBytes, hashOfSuffix, Order, OrderEnd, wordBytes } from './element-keys.ts';
import type { ElementSpace, ElementVisitor } from './element-space.ts';
import {
  type Allocate,
  type Entry,
  entriesIn,
  entryAt,
  entryBytes,
  NO_BYTES,
  offsetsOf,
  pageOf,
  type Spot,
  seek,
  spliced,
  visitPage,
} from './entry-page.ts';
import { bucketAt, bucketOf, nextHalved, PREFIX_RANGE, prefixOf, widestOf } from './hash-buckets.ts';
import type { PageLayout } from './page-layout.ts';

/** What pages have on average. A write logs one. */
const MEAN_PAGE_BYTES = threshold('redis.memberPageBytes', 448, 16);
const PAGE_BYTES_MAX = threshold('redis.fullMemberPageBytes', 4_096, 64);
const PAGED_ENTRY_BYTES_MAX = threshold('redis.pagedMemberBytes', 192, 24);
const CONVERTED_MEMBERS = threshold('redis.convertedMembers', 64);
const CONVERTED_BYTES_MAX = 256 * 1_024;
/** What a step of a scan holds, whatever its COUNT, and what a member takes of that beside its bytes. */
const STEP_BYTES_MAX = 4 * 1_048_576;
const HELD_ENTRY_BYTES = 160;
const RESIZES_MAX = 2;
/** The mean size of a range in which the store counts single members. */
const COUNTED_SINGLES = 32;
/** A draw costs as much as counting out so many members. */
const DRAW_MEMBERS = 32;
/** Draws are given up after so many times their expected number. */
const DRAWS_FACTOR = 20;

/** Gives a number from 0 to `bound` - 1. */
export type Draw = (bound: number) => number;

export class MemberPages {
  readonly #space: ElementSpace;
  readonly #layout: PageLayout;
  readonly #allocate: Allocate;
  /** The page that was used last: a write follows a read, and algebra goes through the buckets in their order. */
  #bucket = -1;
  #page = NO_BYTES;
  #lastKey = '';
  #lastSpot: Spot | undefined;

  /** It keeps `layout` up to date. */
  constructor(space: ElementSpace, layout: PageLayout, allocate: Allocate) {
    this.#allocate = allocate;
    this.#space = space;
    this.#layout = layout;
  }

  get count(): number {
    return this.#layout.inPages + this.#layout.singles;
  }

  // ---- reading

  get(key: string): Buffer | undefined {
    const { inPages, singles } = this.#layout;
    return singles > inPages
      ? (this.#single(key) ?? this.#spot(key)?.data)
      : (this.#spot(key)?.data ?? this.#single(key));
  }

  #single(key: string): Buffer | undefined {
    return this.#layout.singles === 0 ? undefined : this.#space.get(Order.member + key);
  }

  /** Undefined without pages. */
  #spot(key: string): Spot | undefined {
    if (this.#layout.pages === 0) return undefined;
    const page = this.#read(this.#bucketOf(key));
    const last = this.#lastSpot;
    this.#lastSpot = seek(page, key, last?.page === page && this.#lastKey <= key ? last : undefined);
    this.#lastKey = key;
    return this.#lastSpot;
  }

  #bucketOf(key: string): number {
    return bucketOf(prefixOf(key), this.#layout.pages);
  }

  #read(bucket: number): Buffer {
    if (this.#layout.inPages === 0) return NO_BYTES;
    if (bucket !== this.#bucket) {
      this.#page = this.#space.get(pageKey(bucket)) ?? NO_BYTES;
      this.#bucket = bucket;
    }
    return this.#page;
  }

  /** Visits all: those in pages, and then the single ones. */
  visit(visit: ElementVisitor): void {
    if (this.#visitPaged('', visit)) this.#visitSingles('', visit);
  }

  /** From a key on, ascending. False when the visitor has ended that. */
  #visitPaged(from: string, visit: ElementVisitor): boolean {
    let goesOn = true;
    if (this.#layout.inPages === 0) return goesOn;
    let isFirst = from !== '';
    this.#space.scan(pageKey(isFirst ? this.#bucketOf(from) : 0), OrderEnd.memberPage, false, (_key, page) => {
      goesOn = visitPage(page, isFirst ? seek(page, from).index : 0, false, visit);
      isFirst = false;
      return goesOn;
    });
    return goesOn;
  }

  #visitSingles(from: string, visit: ElementVisitor, end: string = OrderEnd.member): void {
    if (this.#layout.singles > 0)
      this.#space.scan(Order.member + from, end, false, (key, data) => visit(key.slice(1), data));
  }

  /**
   * A step of HSCAN, SSCAN or ZSCAN: `count` members from a hash on, or STEP_BYTES_MAX of them, and all that have the hash of the last, since
   * a cursor cannot tell them apart. Each kind of member has that limit. Returns the hash to go on at; 0 at the end. The visitor may write.
   */
  scanFrom(hash: number, count: number, visit: (key: string, data: Buffer) => void): number {
    const entries: Entry[] = [];
    let end = HASH_RANGE;
    const collect = (): ElementVisitor => {
      let [seen, bytes, last] = [0, 0, -1];
      return (key, data) => {
        const its = hashOfSuffix(key);
        if ((seen >= count || bytes >= STEP_BYTES_MAX) && its !== last) end = its;
        seen += 1;
        bytes += HELD_ENTRY_BYTES + key.length + data.length;
        last = its;
        return its < end && entries.push({ key, data }) > 0;
      };
    };
    this.#visitPaged(hashBytes(hash), collect());
    // Single members may be few, large and far ahead, behind those that a conversion has deleted.
    this.#visitSingles(
      hashBytes(hash),
      collect(),
      end === HASH_RANGE ? OrderEnd.member : Order.member + hashBytes(end),
    );
    for (const { key, data } of entries) if (hashOfSuffix(key) < end) visit(key, data);
    return end % HASH_RANGE;
  }

  /** Some member, each as likely as any other. There has to be one. */
  pick(below: Draw): Entry {
    const { inPages, singles } = this.#layout;
    const isPaged = singles === 0 || (inPages > 0 && below(inPages + singles) < inPages);
    return isPaged ? this.#pickPaged(below) : this.#pickSingle(below);
  }

  #pickPaged(below: Draw): Entry {
    const { pages, inPages, memberCursor } = this.#layout;
    // What a conversion has moved lies in the first buckets.
    const mean = ((memberCursor === undefined ? inPages : this.count) * widestOf(pages)) / PREFIX_RANGE;
    let found = drawn(below, inPages, pages, mean, (index, place) => {
      const page = this.#read(bucketAt(index, pages));
      const offsets = offsetsOf(page);
      const offset = offsets[place(offsets.length)];
      return offset === undefined ? undefined : entryAt(page, offset);
    });
    if (found !== undefined) return found;
    let rest = below(inPages);
    this.#visitPaged('', (key, data) => {
      if (rest-- === 0) found = { key, data };
      return found === undefined;
    });
    assert(found !== undefined, 'the layout counts the members in pages');
    return found;
  }

  #pickSingle(below: Draw): Entry {
    const space = this.#space;
    const { singles } = this.#layout;
    const ranges = Math.ceil(this.count / COUNTED_SINGLES);
    const boundOf = (index: number): string =>
      index === ranges ? OrderEnd.member : Order.member + wordBytes(Math.floor((index / ranges) * PREFIX_RANGE));
    const key =
      drawn(below, singles, ranges, this.count / ranges, (index, place) => {
        const count = space.count(boundOf(index), boundOf(index + 1));
        const at = place(count);
        return at < count ? space.keyAt(boundOf(index), boundOf(index + 1), at) : undefined;
      }) ?? space.keyAt(Order.member, OrderEnd.member, below(singles));
    assert(key !== undefined, 'the layout counts the single members');
    return { key: key.slice(1), data: space.get(key) as Buffer };
  }

  // ---- changing

  /** Returns the data that it had. */
  put(key: string, data: Buffer): Buffer | undefined {
    const spot = this.#spot(key);
    const single = spot?.data === undefined ? this.#single(key) : undefined;
    if (spot !== undefined && fits(spot.page.length - (spot.to - spot.from), entryBytes(key, data))) {
      if (single !== undefined) this.#deleteSingle(key);
      this.#splice(key, spot, { key, data });
    } else {
      if (spot?.data !== undefined) this.#splice(key, spot);
      if (single === undefined) this.#layout.singles += 1;
      this.#space.put(Order.member + key, data);
    }
    return spot?.data ?? single;
  }

  /** Returns the data that it had. */
  delete(key: string): Buffer | undefined {
    const spot = this.#spot(key);
    if (spot?.data !== undefined) {
      this.#splice(key, spot);
      return spot.data;
    }
    const single = this.#single(key);
    if (single !== undefined) this.#deleteSingle(key);
    return single;
  }

  /** Puts these into a space without members. They are ascending. */
  build(entries: readonly Entry[]): void {
    assert(this.count === 0, 'members are built once');
    const layout = this.#layout;
    const sizes = entries.map(({ key, data }) => entryBytes(key, data));
    if (layout.pages > 0) layout.pages = pagesFor(sizes.reduce((sum, size) => (fits(0, size) ? sum + size : sum), 0));
    let [bucket, bytes, paged] = [0, 0, [] as Entry[]];
    const endPage = (): void => {
      if (paged.length > 0) this.#write(bucket, pageOf(paged));
      layout.inPages += paged.length;
      layout.pageBytes += bytes;
      [bytes, paged] = [0, []];
    };
    for (const [index, entry] of entries.entries()) {
      const its = layout.pages === 0 ? 0 : this.#bucketOf(entry.key);
      if (its !== bucket) endPage();
      bucket = its;
      if (layout.pages > 0 && fits(bytes, sizes[index] as number)) {
        bytes += sizes[index] as number;
        paged.push(entry);
      } else {
        this.#space.put(Order.member + entry.key, entry.data);
        layout.singles += 1;
      }
    }
    endPage();
  }

  /** Gives pages to members that have none. `bytes`: about what they take. The pages are there at once, since they fill from the first on. */
  beginConversion(bytes: number): void {
    assert(this.#layout.pages === 0, 'members are converted once');
    this.#layout.pages = pagesFor(Math.min(bytes, this.count * PAGED_ENTRY_BYTES_MAX.value));
    this.#layout.memberCursor = '';
  }

  /** A step of a conversion, if there is one. */
  convertSome(): void {
    const layout = this.#layout;
    if (layout.memberCursor === undefined) return;
    const entries: Entry[] = [];
    let bytes = 0;
    const goesOn = (): boolean => entries.length < CONVERTED_MEMBERS.value && bytes < CONVERTED_BYTES_MAX;
    this.#visitSingles(layout.memberCursor, (key, data) => {
      bytes += data.length;
      return entries.push({ key, data }) > 0 && goesOn();
    });
    for (const { key, data } of entries) if (fits(0, entryBytes(key, data))) this.put(key, data);
    layout.memberCursor = goesOn() ? undefined : `${entries.at(-1)?.key}\0`;
  }

  #deleteSingle(key: string): void {
    this.#space.delete(Order.member + key);
    this.#layout.singles -= 1;
  }

  #splice(key: string, spot: Spot, entry?: Entry): void {
    const layout = this.#layout;
    const page = spliced(this.#allocate, spot, entry);
    this.#write(this.#bucketOf(key), page);
    layout.pageBytes += page.length - spot.page.length;
    layout.inPages += (entry === undefined ? 0 : 1) - (spot.data === undefined ? 0 : 1);
    assert(layout.inPages > 0 === layout.pageBytes > 0, 'the layout counts members and their bytes alike');
    for (let resizes = 0; resizes < RESIZES_MAX; resizes += 1) {
      if (layout.pages < pagesFor(layout.pageBytes)) this.#split();
      else if (layout.pages > pagesFor(2 * layout.pageBytes) && layout.memberCursor === undefined) this.#join();
      else break;
    }
  }

  #split(): void {
    const { pages } = this.#layout;
    const low = nextHalved(pages);
    const high = low + widestOf(pages) / 2;
    const page = this.#read(low);
    const { from } = seek(page, wordBytes(high));
    this.#layout.pages += 1;
    if (from === page.length) return;
    this.#write(low, page.subarray(0, from));
    this.#write(high, page.subarray(from));
  }

  #join(): void {
    this.#layout.pages -= 1;
    const { pages } = this.#layout;
    const low = nextHalved(pages);
    const high = low + widestOf(pages) / 2;
    const upper = this.#read(high);
    if (upper.length === 0) return;
    const lower = this.#read(low);
    this.#write(high, NO_BYTES);
    if (lower.length + upper.length <= PAGE_BYTES_MAX.value) this.#write(low, Buffer.concat([lower, upper]));
    else {
      // Full pages must not add up.
      const entries = entriesIn(upper);
      for (const { key, data } of entries) this.#space.put(Order.member + key, data);
      this.#layout.singles += entries.length;
      this.#layout.inPages -= entries.length;
      this.#layout.pageBytes -= upper.length;
    }
  }

  #write(bucket: number, page: Buffer): void {
    if (page.length === 0) this.#space.delete(pageKey(bucket));
    else this.#space.put(pageKey(bucket), page);
    this.#bucket = bucket;
    this.#page = page;
  }
}

function pageKey(bucket: number): string {
  return Order.memberPage + wordBytes(bucket);
}

function pagesFor(bytes: number): number {
  return Math.max(1, Math.ceil(bytes / MEAN_PAGE_BYTES.value));
}

/** Whether an entry of `size` goes into a page whose other entries have `bytes`. */
function fits(bytes: number, size: number): boolean {
  return size <= PAGED_ENTRY_BYTES_MAX.value && bytes + size <= PAGE_BYTES_MAX.value;
}

/**
 * One of `members` that hashes have spread over `groups`, of which the largest kind has `mean`. It draws a group, and a place among as
 * many as hardly any group exceeds, until that place has a member. Undefined when counting one out is cheaper, or it takes too long.
 */
function drawn<Found>(
  below: Draw,
  members: number,
  groups: number,
  mean: number,
  find: (group: number, place: (count: number) => number) => Found | undefined,
): Found | undefined {
  const places = Math.ceil(mean + 5 * Math.sqrt(mean) + 4);
  const expected = (groups * places) / members;
  if (members < expected * DRAW_MEMBERS) return undefined;
  const place = (count: number): number => below(Math.max(places, count));
  for (let draws = 0; draws < DRAWS_FACTOR * expected; draws += 1) {
    const found = find(below(groups), place);
    if (found !== undefined) return found;
  }
  return undefined;
}
