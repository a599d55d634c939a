/**
 * One page of an LMDB file. LMDB has no checksums of pages, so every bound is checked before it is used.
 *
 * Layout (LMDB data format 2, little-endian, as in lmdb-js 3):
 *   page   number u64 | transaction u64 | pad u16 | flags u16 | lower u16, upper u16 (or overflow pages u32) | offsets u16 ...
 *          (lower, upper and offsets count from the end of the header)
 *   node   low u16 | high u16 | flags u16 | key length u16 | key | data; a branch's child is low, high, flags; a leaf's
 *          data length is low, high; flag 1: the data is elsewhere, at page u64 | transaction u64 | pages u64
 */
import { DamagedError } from '../../storage/errors.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';

export const HEADER_BYTES = 24;
export const NODE_BYTES = 8;
export const BIG_REFERENCE_BYTES = 24;
const BIG_DATA = 1;
export const PageKind = { branch: 0x01, leaf: 0x02, overflow: 0x04, meta: 0x08 } as const;
const KIND_BITS = 0x6f;

export function kindOf(page: Buffer): number {
  return page.readUInt16LE(18) & KIND_BITS;
}

export interface LargeValue {
  readonly page: number;
  readonly pages: number;
}

/** A branch or a leaf whose nodes lie inside it and fill it without a gap, so that none has gone missing. */
export class Page {
  readonly number: number;
  readonly count: number;
  readonly #bytes: Buffer;

  constructor(pageNumber: number, bytes: Buffer, isLeaf: boolean) {
    const lower = HEADER_BYTES + bytes.readUInt16LE(20);
    const upper = HEADER_BYTES + bytes.readUInt16LE(22);
    this.number = pageNumber;
    this.count = (lower - HEADER_BYTES) >> 1;
    this.#bytes = bytes;
    if (lower > upper || upper > bytes.length || this.count < 1) damaged(`page ${pageNumber} has impossible bounds`);
    let used = 0;
    for (let i = 0; i < this.count; i++) {
      const at = this.#nodeAt(i);
      if (at < upper || at + NODE_BYTES > bytes.length) damaged(`a node of page ${pageNumber} lies outside of it`);
      const end = this.#dataAt(i) + (isLeaf ? this.#storedBytes(i) : 0);
      if (end > bytes.length) damaged(`a node of page ${pageNumber} reaches out of it`);
      used += (end - at + 1) & ~1;
    }
    if (used !== bytes.length - upper) damaged(`the nodes of page ${pageNumber} do not add up`);
  }

  /** Of a branch, the first key is not used: everything below the second one is in the first child. */
  key(index: number): ByteKey {
    return this.#bytes.latin1Slice(this.#nodeAt(index) + NODE_BYTES, this.#dataAt(index));
  }

  child(index: number): number {
    return this.#bytes.readUIntLE(this.#nodeAt(index), 6);
  }

  valueBytes(index: number): number {
    return this.#bytes.readUInt32LE(this.#nodeAt(index));
  }

  value(index: number): Buffer | LargeValue {
    const at = this.#dataAt(index);
    if (this.#flags(index) !== BIG_DATA) return this.#bytes.subarray(at, at + this.valueBytes(index));
    return { page: number(this.#bytes, at, 'a page number'), pages: number(this.#bytes, at + 16, 'a page count') };
  }

  #storedBytes(index: number): number {
    const flags = this.#flags(index);
    if (flags > BIG_DATA) damaged(`page ${this.number} has an entry of an unknown kind`);
    return flags === BIG_DATA ? BIG_REFERENCE_BYTES : this.valueBytes(index);
  }

  #flags(index: number): number {
    return this.#bytes.readUInt16LE(this.#nodeAt(index) + 4);
  }

  #dataAt(index: number): number {
    const at = this.#nodeAt(index);
    return at + NODE_BYTES + this.#bytes.readUInt16LE(at + 6);
  }

  #nodeAt(index: number): number {
    return HEADER_BYTES + this.#bytes.readUInt16LE(HEADER_BYTES + 2 * index);
  }
}

export function number(bytes: Buffer, at: number, what: string): number {
  const high = bytes.readUInt32LE(at + 4);
  if (high >= 0x20_0000) damaged(`${what} is impossible`);
  return high * 0x1_0000_0000 + bytes.readUInt32LE(at);
}

export function damaged(detail: string): never {
  throw new DamagedError(detail);
}
