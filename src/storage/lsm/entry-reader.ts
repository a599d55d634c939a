/** Reads the entries of a block whose checksum was right (block.ts). It passes an entry by its three numbers, without making its key. */
import { copyBytes } from '../../base/copy-bytes.ts';
import { viewOf } from '../../base/view-of.ts';
import { getVarint } from '../varint.ts';
import type { BlockCache } from './block-cache.ts';
import type { KeyBytes } from './key-bytes.ts';

/** Up to this, a loop copies faster than a view is made. */
const LOOP_BYTES_MAX = 64;

export class EntryReader {
  bytes: Buffer = Buffer.alloc(0);
  #memory = this.bytes.buffer;
  /** Where the block begins and ends in `bytes`, and where its next entry begins. */
  start = 0;
  end = 0;
  at = 0;
  /** The entry that was read last: its key is so many bytes of the key before and then bytes[keyAt, valueAt), its value bytes[valueAt, at). */
  shared = 0;
  keyAt = 0;
  valueAt = 0;
  isDeleted = false;

  open(cache: BlockCache, position: number): this {
    this.bytes = cache.bytes;
    this.#memory = cache.memory;
    this.start = cache.startOf(position);
    this.end = this.start + cache.lengthOf(position);
    this.at = this.start;
    return this;
  }

  view(from: number, to: number): Buffer {
    return viewOf(this.#memory, from, to - from);
  }

  copy(from: number, to: number): Buffer {
    const copy = Buffer.allocUnsafe(to - from);
    if (to - from <= LOOP_BYTES_MAX) copyBytes(this.bytes, from, to, copy, 0);
    else copy.set(this.view(from, to));
    return copy;
  }

  /** Not at the end. */
  read(): void {
    this.shared = this.#number();
    const further = this.#number();
    const valueCode = this.#number();
    this.keyAt = this.at;
    this.valueAt = this.at + further;
    this.isDeleted = valueCode === 0;
    this.at = valueCode === 0 ? this.valueAt : this.valueAt + valueCode - 1;
  }

  /** Writes the entry's own bytes of its key to their place in `key`, up to `end`. */
  copyKey(key: Uint8Array, end = this.keyLength): void {
    const { bytes } = this;
    for (let to = this.shared, from = this.keyAt; to < end; to += 1, from += 1) key[to] = bytes[from] as number;
  }

  get keyLength(): number {
    return this.shared + this.valueAt - this.keyAt;
  }

  /**
   * From the start of the block, goes on until the next entry is not before `sought`, and returns whether it is that very key. What that
   * entry shares with the one before, it shares with `sought`. `passed` gets the offsets of the entries before it.
   */
  seek(sought: KeyBytes, passed?: number[]): boolean {
    const { bytes } = this;
    const { bytes: key, length } = sought;
    /** What the entry before has in common with `sought`. One that shares more with it is before `sought` too, and one that shares less is after. */
    let matched = 0;
    for (this.#passSharing(matched, passed); this.at < this.end; this.#passSharing(matched, passed)) {
      const entry = this.at;
      this.read();
      if (this.shared <= matched) {
        const { valueAt } = this;
        let at = this.keyAt;
        for (matched = this.shared; matched < length && at < valueAt && bytes[at] === key[matched]; at += 1)
          matched += 1;
        if (matched === length || (at < valueAt && (bytes[at] as number) > (key[matched] as number))) {
          this.at = entry;
          return matched === length && at === valueAt;
        }
      }
      passed?.push(entry - this.start);
    }
    return false;
  }

  /** Passes small entries for as long as they share more than `matched`. Most of a seek among many is spent here. */
  #passSharing(matched: number, passed: number[] | undefined): void {
    const { bytes, start, end } = this;
    let { at } = this;
    while (at < end) {
      const shared = bytes[at] as number;
      const further = bytes[at + 1] as number;
      const valueCode = bytes[at + 2] as number;
      if (shared <= matched || (shared | further | valueCode) >= 0x80) break;
      passed?.push(at - start);
      at += valueCode === 0 ? 3 + further : 2 + further + valueCode;
    }
    this.at = at;
  }

  #number(): number {
    const first = this.bytes[this.at] as number;
    if (first >= 0x80) return getVarint(this.bytes, this, this.end);
    this.at += 1;
    return first;
  }
}
