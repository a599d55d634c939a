/**
 * The pages of a large list (list-pages.ts), as one sequence of elements. The counted index turns a rank in it into a position and
 * a place in that page.
 *
 * Invariants:
 *  1. No page is empty.
 *  2. The index hears of each page as soon as it is written, since it reads the pages when it splits a block.
 *  3. With packed pages, all positions lie between `next.front` and `next.back`.
 */

import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import { Order, OrderEnd } from './element-keys.ts';
import type { ElementGathering } from './gathering.ts';
import type { LargePart } from './large-part.ts';
import { addBytes, countKept, estimateKept, recount, subtractRange } from './list-bytes.ts';
import { cutIntoPages, elementsOf, type NextPositions, PACKED, type PageFormat, SINGLE } from './list-pages.ts';
import type { Slice } from './packed-elements.ts';
import {
  digit,
  FIRST_POSITION,
  firstDigitOf,
  isDeep,
  POSITION_BYTES_MAX,
  positionAfter,
  positionBefore,
  positionBetween,
  spreadPositions,
  subtreeOf,
} from './positions.ts';

/** As `ListVisitor`. The reference is the position, and one char for the place in the page. */
type BodyVisitor = (buffer: Buffer, start: number, end: number, reference: string) => boolean;

type PageVisitor = (position: string, page: Buffer) => boolean;

/** Up to so many pages are read one by one, which the read cache answers, and without the index. A scan costs about as much. */
const COUNTED_PAGES_MAX = threshold('redis.countedListPages', 24);
/** Pages before the wanted one are read too, and one with a single element can have any size. */
const COUNTED_BYTES_MAX = 32_768;

export class ListBody {
  readonly format: PageFormat;
  /** Undefined for the format SINGLE, whose metadata has no room for them. */
  readonly next: NextPositions | undefined;
  readonly #large: LargePart;

  constructor(large: LargePart, next: NextPositions | undefined) {
    this.#large = large;
    this.next = next;
    this.format = next === undefined ? SINGLE : PACKED;
    if (next === undefined) return;
    large.paging = {
      weightOf: PACKED.countOf,
      isMostlySingle: () => !PACKED.fits(2, (2 * large.bytes) / large.count),
      bounds: () => [digit(next.front), digit(next.back)],
      hasTightBounds: () => !next.hasDeep,
    };
  }

  /** Writes the elements into a large part that has none. */
  static build(large: LargePart, elements: readonly string[]): ListBody {
    const first = firstDigitOf(FIRST_POSITION);
    const pages = cutIntoPages(PACKED, elements);
    const body = new ListBody(large, { front: first - 1, back: first + pages.length, hasDeep: false });
    const positions = pages.map((page, at) => {
      const position = digit(first + at);
      large.space.put(Order.position + position, page);
      large.bytes += PACKED.bytesOf(position, page);
      return position;
    });
    large.index.build(positions, pages.map(PACKED.countOf));
    return body;
  }

  // ---- reading

  get count(): number {
    return this.#large.count;
  }

  at(rank: number): Slice {
    let found: Slice | undefined;
    this.visit(rank, false, (buffer, start, end) => {
      found = { buffer, start, end };
      return false;
    });
    return found as Slice;
  }

  /** Visits the elements from `rank` on. False when the visitor has ended that. */
  visit(rank: number, reverse: boolean, visit: BodyVisitor): boolean {
    const { next, format } = this;
    const isFlat = next !== undefined && !next.hasDeep;
    const isCounted =
      isFlat && next.back - next.front <= COUNTED_PAGES_MAX.value && this.#large.bytes <= COUNTED_BYTES_MAX;
    const fromEnd = reverse ? this.count - 1 - rank : rank;
    const first = isCounted || (isFlat && fromEnd === 0) ? undefined : this.#large.index.locate(rank);
    /** The elements that come before the first one to visit, in the pages that are read. */
    let skipped = first === undefined ? fromEnd : undefined;
    let goesOn = true;
    const visitPage = (position: string, page: Buffer): boolean => {
      const bounds = format.boundsOf(page);
      const count = bounds.length / 2;
      skipped ??= reverse ? count - 1 - (first?.place ?? 0) : (first?.place ?? 0);
      for (let passed = skipped; goesOn && passed < count; passed += 1) {
        const at = reverse ? count - 1 - passed : passed;
        const reference = position + String.fromCharCode(at);
        goesOn = visit(page, bounds[2 * at] as number, bounds[2 * at + 1] as number, reference);
      }
      skipped = Math.max(0, skipped - count);
      return goesOn;
    };
    if (isCounted) this.#getPages(next, reverse, visitPage);
    else this.#scanPages(first?.key, reverse, visitPage);
    return goesOn;
  }

  #getPages({ front, back }: NextPositions, reverse: boolean, visit: PageVisitor): void {
    for (let passed = 1; passed < back - front; passed += 1) {
      const position = digit(reverse ? back - passed : front + passed);
      const page = this.#large.space.get(Order.position + position);
      if (page !== undefined && !visit(position, page)) return;
    }
  }

  /** From the page at `first` on, or from the end. */
  #scanPages(first: string | undefined, reverse: boolean, visit: PageVisitor): void {
    let [lo, hi] = this.#range();
    if (first !== undefined && reverse) hi = `${Order.position}${first}\0`;
    else if (first !== undefined) lo = Order.position + first;
    this.#large.space.scan(lo, hi, reverse, (key, page) => visit(key.slice(1), page));
  }

  // ---- changing at the ends

  /** Puts the elements, in their order, before the first or behind the last. */
  add(elements: readonly string[], left: boolean): void {
    const pages = cutIntoPages(this.format, elements);
    for (const page of left ? pages.reverse() : pages) this.#insertPage(this.#takePosition(left), page);
  }

  /** Removes the page at an end of a body that has one. Returns its elements, without the outermost `dropped`. */
  takePage(left: boolean, dropped = 0): string[] {
    const { position, page } = this.#endPage(left);
    this.#deletePage(position, page);
    // The next page at this end takes the same key, so that a stack leaves no trail of tombstones.
    const { next } = this;
    if (next !== undefined && left) next.front = firstDigitOf(position);
    else if (next !== undefined) next.back = firstDigitOf(position) + (isDeep(position) ? 1 : 0);
    if (this.count === 0) this.#tightenBounds();
    const count = this.format.countOf(page);
    if (dropped >= count) return [];
    const elements = elementsOf(this.format, page);
    return left ? elements.slice(dropped) : elements.slice(0, count - dropped);
  }

  /** Of a body that has one. */
  #endPage(left: boolean): { position: string; page: Buffer } {
    const { space } = this.#large;
    const { next } = this;
    // Any number of deep pages can have gone from below one digit. Only the index remembers how far that went.
    if (next === undefined || next.hasDeep) {
      const position = this.#large.index.end(!left) as string;
      return { position, page: this.#page(position) };
    }
    const position = digit(left ? next.front + 1 : next.back - 1);
    const page = space.get(Order.position + position);
    if (page !== undefined) return { position, page };
    const found = space.first(...this.#range(), !left);
    assert(found !== undefined, 'pages lie between the next positions');
    return { position: found.key.slice(1), page: found.value };
  }

  /** Keeps later scans from passing the tombstones of pages that have gone from the ends. */
  #tightenBounds(): void {
    const { next } = this;
    if (next === undefined) return;
    if (this.count === 0) {
      next.back = next.front + 1;
      next.hasDeep = false;
      return;
    }
    const { position } = this.#endPage(true);
    next.front = firstDigitOf(position) - (isDeep(position) ? 0 : 1);
    next.back = firstDigitOf(this.#endPage(false).position) + 1;
  }

  #takePosition(left: boolean): string {
    const { next } = this;
    if (next !== undefined) return digit(left ? next.front-- : next.back++);
    const end = this.#large.index.end(!left);
    if (end === undefined) return FIRST_POSITION;
    return left ? positionBefore(end) : positionAfter(end);
  }

  // ---- changing anywhere

  set(rank: number, value: string): void {
    const { key, place } = this.#large.index.locate(rank);
    this.#edit(key, (elements) => elements.with(place, value));
  }

  /** Inserts beside the first element that is `pivot`. False when there is none. */
  insert(pivot: string, value: string, before: boolean): boolean {
    if (this.count === 0) return false;
    const sought = Buffer.from(pivot, 'latin1');
    let found: string | undefined;
    this.visit(0, false, (buffer, start, end, reference) => {
      if (end - start === sought.length && sought.compare(buffer, start, end) === 0) found = reference;
      return found === undefined;
    });
    if (found === undefined) return false;
    const place = placeOf(found) + (before ? 0 : 1);
    this.#edit(found.slice(0, -1), (elements) => elements.toSpliced(place, 0, value));
    return true;
  }

  /** Removes the elements that `visit` named. Pages are not joined: at worst each is left with one element. */
  removeAll(references: readonly string[], written: ElementGathering): void {
    const placesByPosition = new Map<string, number[]>();
    for (const reference of references) {
      const position = reference.slice(0, -1);
      placesByPosition.set(position, [...(placesByPosition.get(position) ?? []), placeOf(reference)]);
    }
    let hasEmptied = false;
    for (const [position, places] of placesByPosition) {
      this.#edit(position, (elements) => {
        hasEmptied ||= places.length === elements.length;
        const kept = elements.filter((_, place) => !places.includes(place));
        written.write(
          1,
          kept.reduce((sum, { length }) => sum + length, 0),
        );
        return kept;
      });
    }
    if (hasEmptied) this.#tightenBounds();
  }

  /** Keeps the elements from <= rank < to, by range deletions. With `isDeferred` the background counts the bytes that stay. */
  trim(from: number, to: number, isDeferred: boolean): void {
    const large = this.#large;
    const kept = to - from;
    if (to < large.count) this.#cutPageAt(to, false);
    const first = kept === 0 ? to : from - this.#cutPageAt(from, true);
    const { count } = large;
    if (isDeferred) estimateKept(large, kept);
    else if (kept < count - kept) countKept(large, this.format, first, first + kept);
    else {
      subtractRange(large, this.format, 0, first);
      subtractRange(large, this.format, first + kept, count);
    }
    large.index.deleteRanks(first + kept, count);
    large.index.deleteRanks(0, first);
    this.#tightenBounds();
  }

  /** A step of what a trim has left to the background. Returns how many pages it has read. */
  tidy(): number {
    return recount(this.#large, this.format);
  }

  /** Removes from the page of `rank` the elements before that one, or the rest. Returns the place that it had in its page. */
  #cutPageAt(rank: number, dropsBefore: boolean): number {
    const { key, place } = this.#large.index.locate(rank);
    if (place > 0) this.#edit(key, (elements) => (dropsBefore ? elements.slice(place) : elements.slice(0, place)));
    return place;
  }

  /** Replaces a page by as many as the changed elements need. */
  #edit(position: string, change: (elements: string[]) => string[]): void {
    const { format } = this;
    const large = this.#large;
    const before = this.#page(position);
    const [page, ...more] = cutIntoPages(format, change(elementsOf(format, before)));
    if (page === undefined) {
      this.#deletePage(position, before);
      return;
    }
    large.space.put(Order.position + position, page);
    addBytes(large, position, format.bytesOf(position, page) - format.bytesOf(position, before));
    large.index.reweighed(position, format.countOf(page) - format.countOf(before));
    if (more.length > 0) this.#insertBehind(position, more);
  }

  #insertBehind(first: string, pages: readonly Buffer[]): void {
    const following = this.#large.space.first(`${Order.position}${first}\0`, OrderEnd.position, false);
    const high = following?.key.slice(1) ?? (this.next && digit(this.next.back));
    let position = first;
    let tooLong: string | undefined;
    for (const page of pages) {
      position = positionBetween(position, high);
      this.#insertPage(position, page);
      if (this.next !== undefined) this.next.hasDeep ||= isDeep(position);
      if (position.length > POSITION_BYTES_MAX) tooLong = position;
    }
    if (tooLong !== undefined) this.#spread(subtreeOf(tooLong));
  }

  /** Writes the positions below a prefix anew, evenly and short: insertions have zigzagged there. */
  #spread(prefix: string): void {
    const entries: { position: string; page: Buffer }[] = [];
    const lo = `${Order.position}${prefix}\0`;
    this.#large.space.scan(lo, afterPrefix(Order.position + prefix), false, (key, page) => {
      return entries.push({ position: key.slice(1), page }) > 0;
    });
    for (const { position, page } of entries) this.#deletePage(position, page);
    for (const [at, position] of spreadPositions(prefix, entries.length).entries())
      this.#insertPage(position, (entries[at] as { page: Buffer }).page);
  }

  // ---- pages

  /** The keys that pages can have. */
  #range(): [lo: string, hi: string] {
    const { next } = this;
    if (next === undefined) return [Order.position, OrderEnd.position];
    return [`${Order.position}${digit(next.front)}\0`, Order.position + digit(next.back)];
  }

  #page(position: string): Buffer {
    const page = this.#large.space.get(Order.position + position);
    assert(page !== undefined, 'a page that the index names is there');
    return page;
  }

  #insertPage(position: string, page: Buffer): void {
    const large = this.#large;
    const { next } = this;
    assert(
      next === undefined || (digit(next.front) < position && position < digit(next.back)),
      'pages lie between the next positions',
    );
    large.space.put(Order.position + position, page);
    addBytes(large, position, this.format.bytesOf(position, page));
    large.index.inserted(position, this.format.countOf(page));
  }

  #deletePage(position: string, page: Buffer): void {
    const large = this.#large;
    large.space.delete(Order.position + position);
    addBytes(large, position, -this.format.bytesOf(position, page));
    large.index.removed(position, this.format.countOf(page));
  }
}

function placeOf(reference: string): number {
  return reference.charCodeAt(reference.length - 1);
}
