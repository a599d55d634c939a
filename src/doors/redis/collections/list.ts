/**
 * Lists. Packed: (text element)*. Large: 'l' entries, position -> element (positions.ts); the counted index turns a place
 * in the list into a position.
 */

import { threshold } from '../../../base/thresholds.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import { ValueType } from '../keys/value.ts';
import { Collection, type CollectionContext, type CollectionTraits, type LargePart } from './collection.ts';
import { Order, OrderEnd } from './element-keys.ts';
import { addBytes, countKept, estimateKept, recount, subtractRange } from './list-bytes.ts';
import { NOT_FOUND, type Slice } from './packed-elements.ts';
import { Encoding, packedTextBytes } from './payload.ts';
import {
  FIRST_POSITION,
  POSITION_BYTES_MAX,
  positionAfter,
  positionBefore,
  positionBetween,
  spreadPositions,
  subtreeOf,
} from './positions.ts';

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

const TRAITS: CollectionTraits = {
  type: ValueType.list,
  order: Order.position,
  encoding: Encoding.listpack,
  texts: 1,
  tailBytes: 0,
};

export class RedisList extends Collection {
  constructor(host: CollectionContext, slot: number, key: string, raw: Buffer | undefined) {
    super(host, slot, key, raw, TRAITS);
  }

  // ---- reading

  get count(): number {
    return this.large === undefined ? this.packed.count : this.large.count;
  }

  /** The element at 0 to count - 1. */
  at(index: number): Slice {
    const { large, packed } = this;
    if (large === undefined) return packed.slice(packed.offsetOf(index));
    const buffer = large.space.get(Order.position + (large.index.at(index) as string)) as Buffer;
    return { buffer, start: 0, end: buffer.length };
  }

  /** Visits the elements from `index` on to the end, or with `reverse` to the start. */
  visit(index: number, reverse: boolean, visit: ListVisitor): void {
    if (index < 0 || index >= this.count) return;
    const { large } = this;
    if (large === undefined) {
      this.#visitPacked(index, reverse, visit);
      return;
    }
    const step = (key: string, data: Buffer): boolean => visit(data, 0, data.length, key.slice(1));
    const start = Order.position + (large.index.at(index) as string);
    if (reverse) large.space.scan(Order.position, `${start}\0`, true, step);
    else large.space.scan(start, OrderEnd.position, false, step);
  }

  #visitPacked(index: number, reverse: boolean, visit: ListVisitor): void {
    const { packed } = this;
    const offsets = reverse ? packed.offsets() : undefined;
    for (let at = packed.offsetOf(index), place = index; at < packed.end; ) {
      const end = packed.textEnd(at);
      if (!visit(packed.buffer, packed.textStart(at), end, at)) return;
      at = offsets === undefined ? end : (offsets[--place] ?? packed.end);
    }
  }

  // ---- changing

  push(value: string, left: boolean): void {
    const { packed } = this;
    const large = this.largeFor(1, packedTextBytes(value));
    if (large === undefined) {
      packed.insert(left ? packed.start : packed.end, value);
      this.#noteGrowth();
      return;
    }
    const end = large.index.end(!left);
    if (end === undefined) this.#insertAt(large, FIRST_POSITION, value);
    else this.#insertAt(large, left ? positionBefore(end) : positionAfter(end), value);
    this.#noteGrowth();
  }

  /** Removes the element at an end of a list that has one. */
  pop(left: boolean): string {
    const { large, packed } = this;
    let value: string;
    if (large === undefined) {
      const at = packed.offsetOf(left ? 0 : packed.count - 1);
      value = packed.text(at);
      packed.remove(at);
    } else {
      const position = large.index.end(!left) as string;
      value = (large.space.get(Order.position + position) as Buffer).latin1Slice();
      this.#deleteAt(large, position, value.length);
    }
    this.#noteShrinkage();
    return value;
  }

  /** Replaces the element at 0 to count - 1. */
  set(index: number, value: string): void {
    const { large } = this;
    if (large === undefined) {
      this.packed.replaceText(this.packed.offsetOf(index), value);
      this.#afterGrowth();
      return;
    }
    const position = large.index.at(index) as string;
    const key = Order.position + position;
    addBytes(large, position, value.length - (large.space.get(key) as Buffer).length);
    large.space.put(key, Buffer.from(value, 'latin1'));
    this.#noteGrowth();
  }

  /** Inserts beside the first element that is `pivot`. False when there is none. */
  insert(pivot: string, value: string, before: boolean): boolean {
    const { large } = this;
    if (large === undefined) {
      const at = this.packed.find(pivot);
      if (at === NOT_FOUND) return false;
      this.packed.insert(before ? at : this.packed.next(at), value);
      this.#afterGrowth();
      return true;
    }
    const sought = Buffer.from(pivot, 'latin1');
    let previous = '';
    let found: string | undefined;
    large.space.scan(Order.position, OrderEnd.position, false, (key, data) => {
      if (data.equals(sought)) found = key.slice(1);
      else previous = key.slice(1);
      return found === undefined;
    });
    if (found === undefined) return false;
    if (before) this.#insertBetween(large, previous, found, value);
    else {
      const next = large.space.first(`${Order.position}${found}\0`, OrderEnd.position, false)?.key.slice(1);
      this.#insertBetween(large, found, next, value);
    }
    this.#noteGrowth();
    return true;
  }

  /** Removes the elements that `visit` named. */
  removeAll(references: readonly (string | number)[]): void {
    const { large } = this;
    if (large === undefined) {
      for (const at of (references as readonly number[]).toSorted((a, b) => b - a)) this.packed.remove(at);
    } else {
      for (const position of references as readonly string[]) {
        const data = large.space.get(Order.position + position) as Buffer;
        this.#deleteAt(large, position, data.length);
      }
    }
    this.#noteShrinkage();
  }

  /** Keeps the elements from <= index < to. */
  trim(from: number, to: number): void {
    const { large } = this;
    if (large === undefined) {
      const { packed } = this;
      packed.remove(packed.offsetOf(to), packed.count - to);
      packed.remove(packed.start, from);
    } else if (large.count - (to - from) > SINGLE_DELETES_MAX.value) {
      this.#trimRanges(large, from, to);
    } else {
      const gone: string[] = [];
      const collect = (limit: number) => (_buffer: Buffer, _start: number, _end: number, reference: string | number) =>
        gone.push(reference as string) < limit;
      if (from > 0) this.visit(0, false, collect(from));
      if (to < large.count) this.visit(to, false, collect(large.count));
      this.removeAll(gone);
    }
    this.#noteShrinkage();
  }

  #trimRanges(large: LargePart, from: number, to: number): void {
    const { count } = large;
    const kept = to - from;
    if (this.defers(large, Math.min(kept, count - kept), MEASURED_MAX)) estimateKept(large, kept);
    else if (kept < count - kept) countKept(large, from, to);
    else {
      subtractRange(large, 0, from);
      subtractRange(large, to, count);
    }
    large.index.deleteRanks(to, count);
    large.index.deleteRanks(0, from);
  }

  /** Does and saves a step of what a trim has left to the background. Returns how many elements it has looked at. */
  tidy(): number {
    const looked = recount(this.large as LargePart);
    this.saveQuietly();
    return looked;
  }

  /** Makes these the only elements. */
  replace(elements: readonly string[]): void {
    let bytes = 0;
    for (const element of elements) bytes += packedTextBytes(element);
    if (this.large !== undefined || this.isPast(elements.length, bytes)) this.#grow(elements);
    else this.packed.replaceAll(elements);
    this.#noteGrowth();
  }

  #insertBetween(large: LargePart, low: string, high: string | undefined, value: string): void {
    const position = positionBetween(low, high);
    this.#insertAt(large, position, value);
    if (position.length > POSITION_BYTES_MAX) this.#spread(large, subtreeOf(position));
  }

  /** Writes the positions below a prefix anew, evenly and short: insertions have zigzagged there. */
  #spread(large: LargePart, prefix: string): void {
    const entries: { position: string; data: Buffer }[] = [];
    const lo = `${Order.position}${prefix}\0`;
    large.space.scan(lo, afterPrefix(Order.position + prefix), false, (key, data) => {
      return entries.push({ position: key.slice(1), data }) > 0;
    });
    for (const { position, data } of entries) this.#deleteAt(large, position, data.length);
    for (const [index, position] of spreadPositions(prefix, entries.length).entries()) {
      this.#insertAt(large, position, (entries[index] as { data: Buffer }).data.latin1Slice());
    }
  }

  #insertAt(large: LargePart, position: string, value: string): void {
    large.space.put(Order.position + position, Buffer.from(value, 'latin1'));
    addBytes(large, position, position.length + value.length);
    large.index.inserted(position);
  }

  #deleteAt(large: LargePart, position: string, length: number): void {
    large.space.delete(Order.position + position);
    addBytes(large, position, -position.length - length);
    large.index.removed(position);
  }

  #afterGrowth(): void {
    this.#noteGrowth();
    if (this.isPast(this.packed.count, this.packed.bytes)) this.unpack();
  }

  protected override unpack(): void {
    this.#grow(this.packed.texts());
  }

  #grow(elements: readonly string[]): void {
    const large = this.restartLarge();
    const positions: string[] = [];
    let position = FIRST_POSITION;
    for (const element of elements) {
      large.space.put(Order.position + position, Buffer.from(element, 'latin1'));
      large.bytes += position.length + element.length;
      positions.push(position);
      position = positionAfter(position);
    }
    large.index.build(positions);
  }

  // ---- what Redis would call it

  /** Bytes of the listpack that Redis would keep, nearly. */
  #listpackBytes(): number {
    const { large } = this;
    const bytes = large === undefined ? this.packed.bytes : large.bytes - large.count * FIRST_POSITION.length;
    const overhead = large === undefined ? LISTPACK_ENTRY_BYTES - 1 : LISTPACK_ENTRY_BYTES;
    return LISTPACK_HEADER_BYTES + bytes + this.count * overhead;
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
