/**
 * The order of scores in pages. Each lowest block of the counted tree (counted-tree.ts) is one page, so a rank or a score is found by the
 * tree in memory and one lookup, and no read passes what was deleted.
 *
 *   'q' | separator  ->  a page (entry-page.ts); an empty one is not stored
 *
 * The data of a stand-in has the whole member, and would be logged with each change of a neighbour. It stays a single entry, and its page has only its key.
 *
 * Invariants:
 *  1. A page has the entries of its block, as many as the tree says. It is within the limits, or has one entry.
 *  2. While a sorted set of version 6 is being converted, a block without a page still has single entries (single-scores.ts), and one with a
 *     page has only those of stand-ins. A block is converted when it is written, or by `convertSome`.
 */
import { assert } from '../../../base/assert.ts';
import { unpooled } from '../../../base/slab.ts';
import { threshold } from '../../../base/thresholds.ts';
import { type Block, CountedTree, type Counter, shortestBetween } from './counted-tree.ts';
import { Order, OrderEnd, SCORE_BYTES, STAND_IN_BYTES } from './element-keys.ts';
import type { ElementSpace, ElementVisitor } from './element-space.ts';
import {
  type Allocate,
  type Entry,
  entryAt,
  entryBytes,
  NO_BYTES,
  offsetsOf,
  pageOf,
  seek,
  spliced,
  visitPage,
} from './entry-page.ts';
import type { IndexTree } from './index-cache.ts';
import type { PageLayout } from './page-layout.ts';
import { entryOfRank, type ScoreOrder } from './score-order.ts';

/** A write logs one page, or two if it changes a score. */
const PAGE_BYTES_MAX = threshold('redis.scorePageBytes', 1_024, 32);
const BUILT_PART = 3 / 4;
const LEAST_PART = 1 / 4;

export class ScorePages extends CountedTree implements ScoreOrder {
  readonly #layout: PageLayout;
  readonly #allocate: Allocate;
  /** The page that was used last, by its separator. Never one that was made of single entries. */
  #separator: string | undefined;
  #page = NO_BYTES;

  constructor(
    space: ElementSpace,
    tree: IndexTree,
    count: number,
    levels: number,
    layout: PageLayout,
    allocate: Allocate,
  ) {
    super(space, tree, count, levels);
    this.#allocate = allocate;
    this.#layout = layout;
  }

  // ---- reading

  has(key: string): boolean {
    const page = this.#stored(this.blockOf(key));
    return (page === undefined ? this.space.get(Order.score + key) : seek(page, key).data) !== undefined;
  }

  rankOf(key: string): number {
    const block = this.blockOf(key);
    const page = this.#stored(block);
    if (page !== undefined) return block.rank + seek(page, key).index;
    return block.rank + this.space.count(Order.score + block.separator, Order.score + key);
  }

  visitFrom(rank: number, reverse: boolean, visit: ElementVisitor): void {
    const withData: ElementVisitor = (key, data) =>
      visit(key, hasStandIn(key) ? (this.space.get(Order.score + key) as Buffer) : data);
    for (let next = rank; next >= 0 && next < this.count;) {
      const block = this.blockAt(next);
      const page = this.#stored(block);
      const first = next - block.rank;
      if (
        !(page === undefined
          ? this.#visitSingles(block, first, reverse, visit)
          : visitPage(page, first, reverse, withData))
      )
        return;
      next = reverse ? block.rank - 1 : block.rank + block.count;
    }
  }

  /** As `visitPage`, for a block that is not converted yet. */
  #visitSingles({ separator, end, count }: Block, first: number, reverse: boolean, visit: ElementVisitor): boolean {
    const [lo, hi] = [Order.score + separator, end === undefined ? OrderEnd.score : Order.score + end];
    const from = first === 0 && !reverse ? lo : (this.space.keyAt(lo, hi, first) as string);
    let left = reverse ? first + 1 : count - first;
    let goesOn = true;
    this.space.scan(reverse ? lo : from, reverse ? `${from}\0` : hi, reverse, (key, data) => {
      goesOn = visit(key.slice(1), data);
      return goesOn && --left > 0;
    });
    assert(!goesOn || left === 0, 'counters are true');
    return goesOn;
  }

  /** Undefined for a block that is not converted yet. */
  #stored({ separator, count }: Block): Buffer | undefined {
    if (separator === this.#separator) return this.#page;
    const page = count === 0 ? NO_BYTES : this.space.get(Order.scorePage + separator);
    assert(page !== undefined || this.#layout.scoreCursor !== undefined, 'a block with entries has its page');
    if (page === undefined) return undefined;
    this.#separator = separator;
    this.#page = page;
    return page;
  }

  // ---- changing

  insert(entry: Entry): void {
    const block = this.blockOf(entry.key);
    const page = this.#put(block, entry);
    this.add(entry.key, 1);
    if (page.length > PAGE_BYTES_MAX.value) this.splitIfTooLarge(entry.key);
  }

  remove(key: string): void {
    const page = this.#take(this.blockOf(key), key);
    this.add(key, -1);
    this.#settle(key, page);
  }

  replace(key: string, entry: Entry): void {
    const [giving, taking] = [this.blockOf(key), this.blockOf(entry.key)];
    const left = this.#take(giving, key);
    const grown = this.#put(taking, entry);
    this.move(key, entry.key);
    if (grown.length > PAGE_BYTES_MAX.value) this.splitIfTooLarge(entry.key);
    if (giving.separator !== taking.separator) this.#settle(key, left);
  }

  /** Returns the new page. The counters are the caller's. */
  #put(block: Block, entry: Entry): Buffer {
    const spot = seek(this.#own(block), entry.key);
    assert(spot.data === undefined, 'an entry that is inserted is new');
    return this.#write(block.separator, spliced(this.#allocate, spot, this.#forPage(entry)));
  }

  /** Writes what its page does not hold. */
  #forPage(entry: Entry): Entry {
    if (!hasStandIn(entry.key)) return entry;
    this.space.put(Order.score + entry.key, entry.data);
    return { key: entry.key, data: NO_BYTES };
  }

  #take(block: Block, key: string): Buffer {
    const spot = seek(this.#own(block), key);
    assert(spot.data !== undefined, 'an entry that is removed is there');
    if (hasStandIn(key)) this.space.delete(Order.score + key);
    return this.#write(block.separator, spliced(this.#allocate, spot));
  }

  /** A block that has just been converted may be too large, although it has shrunk. */
  #settle(key: string, page: Buffer): void {
    if (page.length > PAGE_BYTES_MAX.value) this.splitIfTooLarge(key);
    else if (page.length < PAGE_BYTES_MAX.value * LEAST_PART) this.joinWithNeighbour(key);
  }

  deleteRanks(from: number, to: number): void {
    if (from >= to) return;
    const [first, last] = [entryOfRank(this, from).key, entryOfRank(this, to - 1).key];
    const [low, high] = [this.blockOf(first), this.blockOf(last)];
    const lower = this.#own(low);
    const upper = low.separator === high.separator ? lower : this.#own(high);
    if (low.separator !== high.separator)
      this.space.deleteRange(`${Order.scorePage}${first}\0`, `${Order.scorePage}${last}\0`);
    this.space.deleteRange(Order.score + first, `${Order.score}${last}\0`);
    this.#write(
      low.separator,
      Buffer.concat([lower.subarray(0, seek(lower, first).from), upper.subarray(seek(upper, last).to)]),
    );
    this.cut(first, last, to - from);
  }

  fill(given: readonly Entry[]): void {
    const entries = given.map((entry) => this.#forPage(entry));
    const blocks: Counter[] = [];
    for (let from = 0, to = 0; from < entries.length; from = to) {
      for (let bytes = 0; to < entries.length; to += 1) {
        const { key, data } = entries[to] as Entry;
        bytes += entryBytes(key, data);
        if (to > from && bytes > PAGE_BYTES_MAX.value * BUILT_PART) break;
      }
      const separator =
        from === 0 ? '' : shortestBetween((entries[from - 1] as Entry).key, (entries[from] as Entry).key);
      this.#write(separator, pageOf(entries.slice(from, to)));
      blocks.push({ separator, count: to - from });
    }
    this.buildOver(blocks);
  }

  /** A step of a conversion, if there is one. */
  convertSome(): void {
    const layout = this.#layout;
    if (layout.scoreCursor === undefined) return;
    const key = this.space.first(Order.score + layout.scoreCursor, OrderEnd.score, false)?.key.slice(1);
    const block = key === undefined ? undefined : this.blockOf(key);
    if (block !== undefined && this.#stored(block) === undefined) {
      this.#write(block.separator, this.#own(block));
      this.splitIfTooLarge(block.separator);
    }
    layout.scoreCursor = block?.end;
  }

  /** The page of a block, for a caller that goes on to write or delete it. */
  #own(block: Block): Buffer {
    const stored = this.#stored(block);
    if (stored !== undefined) return stored;
    const entries: Entry[] = [];
    this.#visitSingles(
      block,
      0,
      false,
      (key, data) => entries.push({ key, data: hasStandIn(key) ? NO_BYTES : data }) > 0,
    );
    for (const { key } of entries) if (!hasStandIn(key)) this.space.delete(Order.score + key);
    return pageOf(entries);
  }

  #write(separator: string, page: Buffer): Buffer {
    if (page.length === 0) this.space.delete(Order.scorePage + separator);
    else this.space.put(Order.scorePage + separator, page);
    this.#separator = separator;
    this.#page = page;
    return page;
  }

  // ---- for the tree

  protected override splitIfTooLarge(key: string): boolean {
    const block = this.blockOf(key);
    const page = this.#stored(block);
    if (page === undefined || page.length <= PAGE_BYTES_MAX.value || block.count === 1) return false;
    const offsets = offsetsOf(page);
    assert(offsets.length === block.count, 'counters are true');
    const past = offsets.findIndex((offset) => offset >= page.length / 2);
    const middle = past < 0 ? offsets.length - 1 : past;
    const [before, cut] = [offsets[middle - 1] as number, offsets[middle] as number];
    const boundary = shortestBetween(entryAt(page, before).key, entryAt(page, cut).key);
    // A half that is not changed again would keep a whole slab of discarded pages until its batch is sealed.
    this.#write(boundary, unpooled(page.subarray(cut)));
    this.#write(block.separator, unpooled(page.subarray(0, cut)));
    this.divide(block.separator, { separator: boundary, count: block.count - middle });
    if (cut > PAGE_BYTES_MAX.value) this.splitIfTooLarge(block.separator);
    if (page.length - cut > PAGE_BYTES_MAX.value) this.splitIfTooLarge(boundary);
    return true;
  }

  protected override isTooSmall(block: Block): boolean {
    return (this.#stored(block)?.length ?? PAGE_BYTES_MAX.value) < PAGE_BYTES_MAX.value * LEAST_PART;
  }

  protected override joining(low: Block, high: Block): void {
    const page = Buffer.concat([this.#own(low), this.#own(high)]);
    this.#write(high.separator, NO_BYTES);
    this.#write(low.separator, page);
  }
}

function hasStandIn(key: string): boolean {
  return key.length === SCORE_BYTES + STAND_IN_BYTES;
}
