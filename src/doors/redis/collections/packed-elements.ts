/**
 * The elements of a small collection, read and changed as the bytes that are stored. Each is one or two packed texts
 * (payload.ts) and a tail of fixed size, and is named by its offset in `buffer`, which holds until the next change.
 *
 * The stored value is shared, so the first change copies it. That copy has the size of the next value, and becomes it
 * unless more changes follow.
 */
import { assert } from '../../../base/assert.ts';
import { copyBytes } from '../../../base/copy-bytes.ts';
import { threshold } from '../../../base/thresholds.ts';
import { getVarint } from '../../../storage/varint.ts';
import { headerBytes } from '../keys/value.ts';
import { bodyStart, headBytes, packedTextBytes, putText } from './payload.ts';

/** Bytes of a buffer that is not to be changed. */
export interface Slice {
  readonly buffer: Buffer;
  readonly start: number;
  readonly end: number;
}

export const NOT_FOUND = -1;
const UNCOUNTED = -1;
const NO_ELEMENTS = Buffer.alloc(headerBytes(0) + headBytes(0));
const SPARE_BYTES_MIN = threshold('redis.packedSpareBytes', 128);

export class PackedElements {
  buffer: Buffer;
  readonly start: number;
  end: number;
  readonly tailBytes: number;
  readonly #hasTwoTexts: boolean;
  #count = UNCOUNTED;
  #isShared = true;

  /** `value`: the metadata value; undefined for no elements. The first `skipped` bytes of its body are something else. */
  constructor(value: Buffer | undefined, texts: 1 | 2, tailBytes: number, skipped = 0) {
    this.buffer = value ?? NO_ELEMENTS;
    this.start = bodyStart(this.buffer) + skipped;
    this.end = this.buffer.length;
    this.tailBytes = tailBytes;
    this.#hasTwoTexts = texts === 2;
  }

  // ---- reading

  get bytes(): number {
    return this.end - this.start;
  }

  get count(): number {
    if (this.#count === UNCOUNTED) this.#count = this.indexOf(this.end);
    return this.#count;
  }

  /** Where the bytes of the text at an offset begin. */
  textStart(at: number): number {
    let last = at;
    while ((this.buffer[last] as number) >= 0x80) last += 1;
    return last + 1;
  }

  textEnd(at: number): number {
    const first = this.buffer[at] as number;
    const end = first < 0x80 ? at + 1 + first : this.#longTextEnd(at);
    assert(at < end && end <= this.end, 'packed texts are whole');
    return end;
  }

  #longTextEnd(at: number): number {
    const cursor = { at };
    return getVarint(this.buffer, cursor, this.end) + cursor.at;
  }

  text(at: number): string {
    return this.buffer.latin1Slice(this.textStart(at), this.textEnd(at));
  }

  /** The bytes of a text, which later changes leave as they are. */
  slice(at: number): Slice {
    const start = this.textStart(at);
    const end = this.textEnd(at);
    if (this.#isShared) return { buffer: this.buffer, start, end };
    return { buffer: Buffer.from(this.buffer.subarray(start, end)), start: 0, end: end - start };
  }

  /** Below, at or above 0 as the text at an offset is below, equal to or above `text`. */
  compare(at: number, text: string): number {
    const { buffer } = this;
    const start = this.textStart(at);
    const length = this.textEnd(at) - start;
    for (let index = 0; index < length && index < text.length; index += 1) {
      const order = (buffer[start + index] as number) - text.charCodeAt(index);
      if (order !== 0) return order;
    }
    return length - text.length;
  }

  next(at: number): number {
    return this.#behindRest(this.textEnd(at));
  }

  /** `end`: of an element's first text. */
  #behindRest(end: number): number {
    return (this.#hasTwoTexts ? this.textEnd(end) : end) + this.tailBytes;
  }

  /** `index` is at most `count`. */
  offsetOf(index: number): number {
    let at = this.start;
    for (let left = index; left > 0; left -= 1) at = this.next(at);
    return at;
  }

  indexOf(offset: number): number {
    let index = 0;
    for (let at = this.start; at < offset; at = this.next(at)) index += 1;
    return index;
  }

  /** Of all elements: bytes can be walked in one direction only. */
  offsets(): number[] {
    const offsets: number[] = [];
    for (let at = this.start; at < this.end; at = this.next(at)) offsets.push(at);
    return offsets;
  }

  /** The first text of each element. */
  texts(): string[] {
    return this.offsets().map((at) => this.text(at));
  }

  /** The first element that begins with this text, or NOT_FOUND. */
  find(text: string): number {
    const { buffer, end } = this;
    const size = packedTextBytes(text);
    for (let at = this.start, textEnd = at; at < end; at = this.#behindRest(textEnd)) {
      textEnd = this.textEnd(at);
      if (textEnd !== at + size) continue;
      // Names tend to differ at their ends.
      const start = textEnd - text.length;
      let index = text.length - 1;
      while (index >= 0 && buffer[start + index] === text.charCodeAt(index)) index -= 1;
      if (index < 0) return at;
    }
    return NOT_FOUND;
  }

  // ---- changing

  /** Inserts an element that begins with `text`. Returns where the caller has to write its other `restBytes`. */
  insert(at: number, text: string, restBytes = 0): number {
    this.#resize(at, at, packedTextBytes(text) + restBytes);
    if (this.#count !== UNCOUNTED) this.#count += 1;
    return putText(this.buffer, at, text);
  }

  /** Returns the offset behind the new text. */
  replaceText(at: number, text: string): number {
    this.#resize(at, this.textEnd(at), packedTextBytes(text));
    return putText(this.buffer, at, text);
  }

  /** Removes `count` elements from an offset on. */
  remove(at: number, count = 1): void {
    if (count === 0) return;
    let to = at;
    for (let left = count; left > 0; left -= 1) to = this.next(to);
    this.#resize(at, to, 0);
    if (this.#count !== UNCOUNTED) this.#count -= count;
  }

  /** Moves an element, which begins with `text`, before the one at `before`. Returns where the caller has to write its rest again. */
  move(at: number, before: number, text: string): number {
    const next = this.next(at);
    const size = next - at;
    this.#resize(at, next, size);
    if (before > next) this.buffer.copyWithin(at, next, before);
    else if (before < at) this.buffer.copyWithin(before + size, before, at);
    return putText(this.buffer, before > at ? before - size : before, text);
  }

  /** Makes these the only elements, where each is one text. */
  replaceAll(texts: Iterable<string>): void {
    this.remove(this.start, this.count);
    for (const text of texts) this.insert(this.end, text);
  }

  /** A metadata value with the elements, whose first `bytesBefore` the caller has to fill. */
  toValue(bytesBefore: number): Buffer {
    if (!this.#isShared && this.start === bytesBefore && this.end === this.buffer.length) {
      this.#isShared = true;
      return this.buffer;
    }
    const value = Buffer.allocUnsafe(bytesBefore + this.bytes);
    copyBytes(this.buffer, this.start, this.end, value, bytesBefore);
    return value;
  }

  /** Puts room for `length` bytes in the place of [from, to). */
  #resize(from: number, to: number, length: number): void {
    const { buffer, end } = this;
    const needed = end + length - (to - from);
    this.end = needed;
    if (this.#isShared || needed > buffer.length) {
      const spare = this.#isShared ? 0 : Math.max(SPARE_BYTES_MIN.value, end);
      this.buffer = Buffer.allocUnsafe(needed + spare);
      this.#isShared = false;
      if (this.buffer.length < buffer.length) {
        copyBytes(buffer, this.start, from, this.buffer, this.start);
        copyBytes(buffer, to, end, this.buffer, from + length);
        return;
      }
      // Copying all, and moving a part, is cheaper than making views of the parts.
      this.buffer.set(buffer);
    }
    if (to < end && needed !== end) this.buffer.copyWithin(from + length, to, end);
  }
}
