/**
 * A key as the hash tables of the overlay take it: in 32-bit words, padded with zeros, and hashed once for all of them. JavaScript
 * pays for each step of a loop, and most for a character of a concatenated string, so keys are compared and copied by the word.
 *
 * A table keeps a key as its length in bytes, followed by its words.
 */
import { randomFillSync } from 'node:crypto';
import { copyBytes } from '../../base/copy-bytes.ts';
import { type ByteKey, KEY_BYTES_MAX } from '../ordered-store.ts';
import type { RangeSet } from './range-set.ts';

/** A longer key is cut here. It is still too long to equal a stored one. */
const LOADED_BYTES_MAX = KEY_BYTES_MAX + 1;
const WORDS_MAX = wordsOf(LOADED_BYTES_MAX) + 1;
/**
 * One for each half of a word: a multilinear hash. Clients choose the keys, and must not know which of them collide. Only time may
 * depend on it, because the simulator replays by its own seed.
 */
const FACTORS = randomFillSync(new Int32Array(2 * WORDS_MAX + 1));
const LENGTH_FACTOR = (FACTORS[2 * WORDS_MAX] as number) | 1;

export class HashedKey {
  /** In bytes. */
  length = 0;
  /** 30 bits, so that it is a small integer to V8. */
  hash = 0;
  readonly #words: Int32Array;
  readonly #bytes: Buffer;

  /** `bytes_max`: no longer key is given to it. */
  constructor(bytes_max = LOADED_BYTES_MAX) {
    this.#words = new Int32Array(wordsOf(bytes_max) + 1);
    this.#bytes = Buffer.from(this.#words.buffer);
  }

  /** Becomes this key. */
  of(key: ByteKey): this {
    const length = this.#begin(key.length);
    this.#bytes.latin1Write(key, 0, length);
    return this.#hashed();
  }

  /** Becomes the key data[from, to). */
  ofBytes(data: Uint8Array, from: number, to: number): this {
    copyBytes(data, from, from + this.#begin(to - from), this.#bytes, 0);
    return this.#hashed();
  }

  /** Becomes the key that is `prefix` with data[from, to) behind it. */
  ofParts(prefix: Uint8Array, data: Uint8Array, from: number, to: number): this {
    this.#begin(prefix.length + to - from);
    copyBytes(data, from, to, this.#bytes, copyBytes(prefix, 0, prefix.length, this.#bytes, 0));
    return this.#hashed();
  }

  /** Becomes the key that a table keeps at `at`. */
  ofRecord(records: Int32Array, at: number): this {
    const words = this.#words;
    const count = wordsOf(this.#begin(records[at] as number));
    for (let i = 0; i < count; i += 1) words[i] = records[at + 1 + i] as number;
    return this.#hashed();
  }

  /** What it takes in a table. */
  get recordWords(): number {
    return 1 + wordsOf(this.length);
  }

  isAt(records: Int32Array, at: number): boolean {
    if (records[at] !== this.length) return false;
    const words = this.#words;
    for (let i = wordsOf(this.length); i > 0; i -= 1) if (records[at + i] !== words[i - 1]) return false;
    return true;
  }

  /** 0 behind its end. */
  byteAt(index: number): number {
    return index < this.length ? (this.#bytes[index] as number) : 0;
  }

  isIn(ranges: RangeSet): boolean {
    return ranges.hasBytes(this.#bytes, 0, this.length);
  }

  writeTo(records: Int32Array, at: number): void {
    const words = this.#words;
    records[at] = this.length;
    for (let i = wordsOf(this.length); i > 0; i -= 1) records[at + i] = words[i - 1] as number;
  }

  #begin(bytes: number): number {
    this.length = Math.min(bytes, LOADED_BYTES_MAX);
    this.#words[this.length >> 2] = 0;
    return this.length;
  }

  #hashed(): this {
    const words = this.#words;
    let sum = Math.imul(this.length, LENGTH_FACTOR);
    for (let i = wordsOf(this.length) - 1; i >= 0; i -= 1) {
      const word = words[i] as number;
      const low = Math.imul(word & 0xffff, FACTORS[2 * i] as number);
      sum = (sum + low + Math.imul(word >>> 16, FACTORS[2 * i + 1] as number)) | 0;
    }
    this.hash = mixed(sum);
    return this;
  }
}

/** The words that hold so many bytes. */
export function wordsOf(bytes: number): number {
  return (bytes + 3) >> 2;
}

export function hashOfNumber(value: number): number {
  return mixed(Math.imul(value, LENGTH_FACTOR));
}

/** Spreads the high bits of a sum over the low ones, which choose the slot. */
function mixed(sum: number): number {
  const once = Math.imul(sum ^ (sum >>> 16), 0x85eb_ca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2_ae35);
  return (twice ^ (twice >>> 16)) & 0x3fff_ffff;
}
