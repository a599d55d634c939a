/**
 * Lists. A small one is packed: (text element)*. A large one is a body of pages (list-body.ts), and `packed` then holds its two ends:
 *
 *   packed[0, frontCount) | the body | packed[frontCount, ...)
 *
 * Invariant: each end of a large list fits a page, so both are empty where pages have the format SINGLE (list-pages.ts).
 */

import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import { ValueType } from '../keys/value.ts';
import { Collection, type CollectionContext, type CollectionTraits } from './collection.ts';
import { Order } from './element-keys.ts';
import type { LargePart } from './large-part.ts';
import { ListBody } from './list-body.ts';
import { ENDS_HEAD_BYTES, readEndsHead, SINGLE, writeEndsHead } from './list-pages.ts';
import { NOT_FOUND, PackedElements, type Slice } from './packed-elements.ts';
import { Encoding, LARGE_BYTES, packedTextBytes } from './payload.ts';
import { FIRST_POSITION } from './positions.ts';

/** The element is buffer[start, end), until the list changes. `reference` names it for `removeAll`. Returns false to end. */
export type ListVisitor = (buffer: Buffer, start: number, end: number, reference: string | number) => boolean;

/** Bytes of a Redis listpack node by class -1 to -5. */
const LISTPACK_BYTES = [4_096, 8_192, 16_384, 32_768, 65_536] as const;
const LISTPACK_HEADER_BYTES = 7;
const LISTPACK_ENTRY_BYTES = 2;

/** More elements than this are trimmed by range deletions. */
const SINGLE_DELETES_MAX = threshold('redis.singleListDeletes', 128);
/** A trim reads the lengths of so many elements. Above what a listpack holds, so that no estimate decides the encoding. */
const MEASURED_MAX = 5_000;
/** A push that finds a list above this part of `packed-max-bytes` makes it large: later ones then rewrite only the ends. */
const PUSHED_PART_MAX = 1 / 8;
/** But not a short queue of large jobs. That is often emptied, and a large list would have to be reclaimed each time. */
const SHORT_QUEUE_MAX = 8;

const TRAITS: CollectionTraits = {
  type: ValueType.list,
  order: Order.position,
  encoding: Encoding.listpack,
  texts: 1,
  tailBytes: 0,
};

export class RedisList extends Collection {
  #body: ListBody | undefined;
  /** 0 in a small list. */
  #frontCount = 0;

  constructor(host: CollectionContext, slot: number, key: string, raw: Buffer | undefined) {
    super(host, slot, key, raw, TRAITS);
    if (this.large === undefined) return;
    const ends = readEndsHead(raw as Buffer);
    this.#body = new ListBody(this.large, ends?.next);
    this.#frontCount = ends?.frontCount ?? 0;
    this.packed = new PackedElements(raw, 1, 0, LARGE_BYTES + (ends === undefined ? 0 : ENDS_HEAD_BYTES));
  }

  // ---- reading

  get count(): number {
    return this.packed.count + this.#bodyCount;
  }

  override get bytes(): number {
    return this.packed.bytes + (this.large?.bytes ?? 0);
  }

  get #bodyCount(): number {
    return this.#body?.count ?? 0;
  }

  /** The element at 0 to count - 1. */
  at(index: number): Slice {
    if (this.#isInBody(index)) return (this.#body as ListBody).at(index - this.#frontCount);
    return this.packed.slice(this.#offsetOf(index));
  }

  /** Visits the elements from `index` on to the end, or with `reverse` to the start. */
  visit(index: number, reverse: boolean, visit: ListVisitor): void {
    if (index < 0 || index >= this.count) return;
    const bodyCount = this.#bodyCount;
    const front = this.#frontCount;
    const end = this.packed.count;
    const rank = index - front;
    if (bodyCount === 0) this.#visitPacked(reverse ? 0 : index, reverse ? index + 1 : end, reverse, visit);
    else if (reverse) {
      if (!this.#visitPacked(front, index - bodyCount + 1, true, visit)) return;
      if (rank >= 0 && !this.#body?.visit(Math.min(rank, bodyCount - 1), true, visit)) return;
      this.#visitPacked(0, Math.min(front, index + 1), true, visit);
    } else {
      if (!this.#visitPacked(index, front, false, visit)) return;
      if (rank < bodyCount && !this.#body?.visit(Math.max(0, rank), false, visit)) return;
      this.#visitPacked(Math.max(front, index - bodyCount), end, false, visit);
    }
  }

  /** Visits the packed elements from <= place < to. False when the visitor has ended that. */
  #visitPacked(from: number, to: number, reverse: boolean, visit: ListVisitor): boolean {
    if (from >= to) return true;
    const { packed } = this;
    const offsets = reverse ? packed.offsets() : undefined;
    let at = offsets === undefined ? packed.offsetOf(from) : (offsets[to - 1] as number);
    for (let left = to - from; left > 0; left -= 1) {
      const end = packed.textEnd(at);
      if (!visit(packed.buffer, packed.textStart(at), end, at)) return false;
      at = offsets === undefined ? end : (offsets[from + left - 2] as number);
    }
    return true;
  }

  #isInBody(index: number): boolean {
    return index >= this.#frontCount && index < this.#frontCount + this.#bodyCount;
  }

  /** Of an element that is not in the body. */
  #offsetOf(index: number): number {
    return this.packed.offsetOf(index < this.#frontCount ? index : index - this.#bodyCount);
  }

  /** The offset at which the back begins. */
  get #backStart(): number {
    return this.packed.offsetOf(this.#frontCount);
  }

  #countAt(left: boolean): number {
    return left ? this.#frontCount : this.packed.count - this.#frontCount;
  }

  // ---- changing

  push(value: string, left: boolean): void {
    const bytes = packedTextBytes(value);
    if (this.#body === undefined && this.#outgrowsPacked(bytes)) this.unpack();
    const body = this.#body;
    if (body !== undefined) this.#makeRoomAt(body, left, 1, bytes);
    if (body === undefined || body.format.fits(1, bytes)) this.#pushPacked(value, left);
    else body.add([value], left);
    this.#noteGrowth();
  }

  #outgrowsPacked(moreBytes: number): boolean {
    const count = this.packed.count + 1;
    if (this.isPast(count, this.packed.bytes + moreBytes)) return true;
    return count > SHORT_QUEUE_MAX && (this.raw?.length ?? 0) > this.limits.packedBytes_max * PUSHED_PART_MAX;
  }

  #pushPacked(value: string, left: boolean): void {
    const { packed } = this;
    packed.insert(left ? packed.start : packed.end, value);
    if (left && this.#body !== undefined) this.#frontCount += 1;
  }

  /** Moves an end into the body, unless it fits a page with so many more elements and bytes. */
  #makeRoomAt(body: ListBody, left: boolean, moreElements: number, moreBytes: number): void {
    const { packed } = this;
    const count = this.#countAt(left);
    if (count === 0) return;
    const from = left ? packed.start : this.#backStart;
    const to = left ? this.#backStart : packed.end;
    if (body.format.fits(count + moreElements, to - from + moreBytes)) return;
    const elements: string[] = [];
    for (let at = from; at < to; at = packed.next(at)) elements.push(packed.text(at));
    body.add(elements, left);
    this.#dropPacked(count, left);
  }

  /** Removes the element at an end of a list that has one. */
  pop(left: boolean): string {
    const { packed } = this;
    let value: string;
    if (this.#countAt(left) === 0 && this.#bodyCount > 0) {
      const elements = (this.#body as ListBody).takePage(left);
      value = (left ? elements.shift() : elements.pop()) as string;
      this.#makeEndOf(elements, left);
    } else {
      value = packed.text(packed.offsetOf(left ? 0 : packed.count - 1));
      this.#dropPacked(1, left);
    }
    this.#noteShrinkage();
    return value;
  }

  /** What is left of a page becomes an end, which is empty. */
  #makeEndOf(elements: string[], left: boolean): void {
    for (const element of left ? elements.reverse() : elements) this.#pushPacked(element, left);
  }

  /** Removes the first or last packed elements. */
  #dropPacked(count: number, left: boolean): void {
    const { packed } = this;
    packed.remove(packed.offsetOf(left ? 0 : packed.count - count), count);
    this.#frontCount = left ? Math.max(0, this.#frontCount - count) : Math.min(this.#frontCount, packed.count);
  }

  /** Replaces the element at 0 to count - 1. */
  set(index: number, value: string): void {
    if (this.#isInBody(index)) this.#body?.set(index - this.#frontCount, value);
    else this.packed.replaceText(this.#offsetOf(index), value);
    this.#afterGrowth();
  }

  /** Inserts beside the first element that is `pivot`. False when there is none. */
  insert(pivot: string, value: string, before: boolean): boolean {
    const { packed } = this;
    const at = packed.find(pivot);
    const isInFront = at !== NOT_FOUND && at < this.#backStart;
    if (isInFront || !this.#body?.insert(pivot, value, before)) {
      if (at === NOT_FOUND) return false;
      packed.insert(before ? at : packed.next(at), value);
      if (isInFront) this.#frontCount += 1;
    }
    this.#afterGrowth();
    return true;
  }

  /** Removes the elements that `visit` named. */
  removeAll(references: readonly (string | number)[]): void {
    const backStart = this.#backStart;
    for (const at of references.filter((each) => typeof each === 'number').sort((a, b) => b - a)) {
      this.packed.remove(at);
      if (at < backStart) this.#frontCount -= 1;
    }
    this.#body?.removeAll(
      references.filter((each) => typeof each === 'string'),
      this.keyspace.written,
    );
    this.#noteShrinkage();
  }

  /** Keeps the elements from <= index < to. */
  trim(from: number, to: number): void {
    const bodyCount = this.#bodyCount;
    const rankOf = (index: number): number => Math.max(0, Math.min(bodyCount, index - this.#frontCount));
    const [first, end] = [rankOf(from), rankOf(to)];
    const [before, behind] = [from, this.count - to];
    if (bodyCount - (end - first) <= SINGLE_DELETES_MAX.value) {
      this.#drop(before, true);
      this.#drop(behind, false);
    } else {
      const fewer = Math.min(end - first, bodyCount - (end - first));
      this.#body?.trim(first, end, this.defers(this.large as LargePart, fewer, MEASURED_MAX));
      this.#dropPacked(before - first, true);
      this.#dropPacked(behind - (bodyCount - end), false);
    }
    this.#noteShrinkage();
  }

  /** Removes so many elements from an end, a page at a time. */
  #drop(count: number, left: boolean): void {
    const kept = this.count - count;
    while (this.count > kept) {
      const rest = this.count - kept;
      if (this.#bodyCount === 0) this.#dropPacked(rest, left);
      else if (this.#countAt(left) > 0) this.#dropPacked(Math.min(rest, this.#countAt(left)), left);
      else this.#makeEndOf((this.#body as ListBody).takePage(left, rest), left);
    }
  }

  /** Does and saves a step of what a trim has left to the background. Returns how many entries it has read. */
  tidy(): number {
    const read = (this.#body as ListBody).tidy();
    this.saveQuietly();
    return read;
  }

  /** Makes these the only elements. */
  replace(elements: readonly string[]): void {
    let bytes = 0;
    for (const element of elements) bytes += packedTextBytes(element);
    if (this.large !== undefined || this.isPast(elements.length, bytes)) this.#grow(elements);
    else this.packed.replaceAll(elements);
    this.#noteGrowth();
  }

  #afterGrowth(): void {
    this.#noteGrowth();
    const body = this.#body;
    if (body !== undefined) for (const left of [true, false]) this.#makeRoomAt(body, left, 0, 0);
    else if (this.isPast(this.packed.count, this.packed.bytes)) this.unpack();
  }

  protected override unpack(): void {
    this.#grow(this.packed.texts());
  }

  #grow(elements: readonly string[]): void {
    this.#body = ListBody.build(this.restartLarge(), elements);
    this.packed = new PackedElements(undefined, 1, 0);
    this.#frontCount = 0;
  }

  // ---- saving

  protected override get isEmpty(): boolean {
    return this.packed.bytes === 0 && this.#bodyCount === 0;
  }

  protected override largeValue(headEnd: number): Buffer {
    const next = this.#body?.next;
    if (next === undefined) return super.largeValue(headEnd);
    assert(this.#frontCount <= this.packed.count, 'the front is among the packed elements');
    assert(next.front < next.back, 'the next positions of the two ends do not cross');
    const value = this.packed.toValue(headEnd + ENDS_HEAD_BYTES);
    writeEndsHead(value, headEnd, next, this.#frontCount);
    return value;
  }

  // ---- what Redis would call it

  /** Bytes of the listpack that Redis would keep, nearly. */
  #listpackBytes(): number {
    // What `bytes` has for each element beside its text: a position, or mostly one byte of length.
    const included = this.#body?.format === SINGLE ? FIRST_POSITION.length : 1;
    return LISTPACK_HEADER_BYTES + this.bytes + this.count * (LISTPACK_ENTRY_BYTES - included);
  }

  #exceedsListpack(share: number): boolean {
    const size = this.limits.listListpackSize;
    if (size >= 0) return this.count > size * share;
    return this.#listpackBytes() > (LISTPACK_BYTES[Math.min(5, -size) - 1] as number) * share;
  }

  #noteGrowth(): void {
    if (this.encoding === Encoding.listpack && this.#exceedsListpack(1)) this.encoding = Encoding.quicklist;
  }

  #noteShrinkage(): void {
    if (this.encoding === Encoding.quicklist && !this.#exceedsListpack(0.5)) this.encoding = Encoding.listpack;
  }
}
