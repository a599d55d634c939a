/**
 * The pages of a store's file, read without LMDB, which trusts whatever it finds. Jobs are generators that ask for bytes, so that
 * one job runs at once while a node starts, and in the background while it serves. Beside a writer, the caller holds a read
 * transaction: no page of a later state is used again meanwhile.
 *
 * Layout (LMDB data format 2, little-endian, as in lmdb-js 3):
 *   page   number u64 | transaction u64 | pad u16 | flags u16 | lower u16, upper u16 (or overflow pages u32) | offsets u16 ...
 *          (lower, upper and offsets count from the end of the header)
 *   node   low u16 | high u16 | flags u16 | key length u16 | key | data; a branch's child is low, high, flags; a leaf's
 *          data length is low, high; flag 1: the data is elsewhere, at page u64 | transaction u64 | pages u64
 *   meta   at 24 in pages 0 and 1: magic u32 | version u32 | 2 x u64 | free tree | main tree | last page u64 | transaction u64
 *   tree   pad u32 | flags u16 | depth u16 | branch, leaf and overflow pages, entries, root: u64 each
 */
import { closeSync, openSync, readSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { DamagedError } from '../errors.ts';

const HEADER_BYTES = 24;
const BRANCH = 0x01;
const LEAF = 0x02;
const OVERFLOW = 0x04;
const KIND = BRANCH | LEAF | OVERFLOW | 0x08 | 0x20 | 0x40;
const NODE_BYTES = 8;
const BIG_DATA = 1;
const BIG_REFERENCE_BYTES = 24;
const META_BYTES = HEADER_BYTES + 168;
const META_FREE_AT = 48;
const META_MAIN_AT = 96;
const META_LAST_PAGE_AT = 144;
const META_TRANSACTION_AT = 152;
const NO_PAGE = 0xffff_ffff_ffff_ffffn;
const TURN_MS = 2;

interface Place {
  readonly position: number;
  readonly length: number;
}

/** Yields what it wants to read, and is given the bytes. Throws `DamagedError`. */
export type Reading<T> = Generator<Place, T, Buffer>;

export function readNow<T>(path: string, job: Reading<T>): T {
  const file = openSync(path, 'r');
  try {
    let step = job.next();
    while (!step.done) step = job.next(bytesAt(file, step.value));
    return step.value;
  } finally {
    closeSync(file);
  }
}

/** For a whole file beside clients: in the background, each page would wait for a turn of a busy event loop. */
export async function readInTurns<T>(path: string, job: Reading<T>, nextTurn: () => Promise<void>): Promise<T> {
  const file = openSync(path, 'r');
  try {
    let step = job.next();
    while (!step.done) {
      await nextTurn();
      const until_ms = performance.now() + TURN_MS;
      while (!step.done && performance.now() < until_ms) step = job.next(bytesAt(file, step.value));
    }
    return step.value;
  } finally {
    closeSync(file);
  }
}

function bytesAt(file: number, { position, length }: Place): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  if (readSync(file, bytes, 0, length, position) < length) damaged('the file is too short');
  return bytes;
}

export async function readInBackground<T>(path: string, job: Reading<T>): Promise<T> {
  const file = await open(path, 'r');
  try {
    let step = job.next();
    while (!step.done) {
      const { position, length } = step.value;
      const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, position);
      if (bytesRead < length) damaged('the file is too short');
      step = job.next(buffer);
    }
    return step.value;
  } finally {
    await file.close();
  }
}

export interface Tree {
  readonly depth: number;
  readonly branchPages: number;
  readonly leafPages: number;
  readonly overflowPages: number;
  readonly entries: number;
  readonly root: number;
}

/** The newest state in the file. */
export class Pages {
  readonly pageBytes: number;
  readonly lastPage: number;
  /** Null when empty. */
  readonly data: Tree | null;
  /** LMDB's list of free pages. */
  readonly free: Tree | null;

  static *read(): Reading<Pages> {
    const first = yield* readSteady(0);
    const pageBytes = first.readUInt32LE(META_FREE_AT);
    if (pageBytes < 256 || pageBytes > 65_536) damaged('the page size is impossible');
    const second = yield* readSteady(pageBytes);
    // Where LMDB falls back to an older state it makes both say so: the newer one is in force.
    const isNewer = second.readBigUInt64LE(META_TRANSACTION_AT) > first.readBigUInt64LE(META_TRANSACTION_AT);
    return new Pages(isNewer ? second : first, pageBytes);
  }

  private constructor(meta: Buffer, pageBytes: number) {
    this.pageBytes = pageBytes;
    this.lastPage = number(meta, META_LAST_PAGE_AT, 'the last page');
    this.free = treeAt(meta, META_FREE_AT);
    this.data = treeAt(meta, META_MAIN_AT);
  }

  /** Leaves are at level 1. */
  *page(pageNumber: number, level: number): Reading<Page> {
    this.checkBounds(pageNumber, 1);
    const bytes = yield { position: pageNumber * this.pageBytes, length: this.pageBytes };
    if (number(bytes, 0, 'a page number') !== pageNumber) damaged(`page ${pageNumber} says that it is another one`);
    if ((bytes.readUInt16LE(18) & KIND) !== (level === 1 ? LEAF : BRANCH))
      damaged(`page ${pageNumber} is of the wrong kind`);
    return new Page(pageNumber, bytes, level === 1);
  }

  /** Where in the file the `length` bytes of a large value begin. */
  *largeValue({ page, pages }: LargeValue, length: number): Reading<number> {
    this.checkBounds(page, pages);
    const header = yield { position: page * this.pageBytes, length: HEADER_BYTES };
    if (number(header, 0, 'a page number') !== page || (header.readUInt16LE(18) & KIND) !== OVERFLOW) {
      damaged(`page ${page} is not the large value that it is to be`);
    }
    if (HEADER_BYTES + length > pages * this.pageBytes) damaged(`the large value at page ${page} is cut off`);
    return page * this.pageBytes + HEADER_BYTES;
  }

  checkBounds(page: number, count: number): void {
    if (!this.has(page, count)) damaged('a page is out of bounds');
  }

  has(page: number, count: number): boolean {
    return page >= 2 && count >= 1 && page + count - 1 <= this.lastPage;
  }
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
  key(index: number): Buffer {
    return this.#bytes.subarray(this.#nodeAt(index) + NODE_BYTES, this.#dataAt(index));
  }

  child(index: number): number {
    return this.#bytes.readUIntLE(this.#nodeAt(index), 6);
  }

  valueBytes(index: number): number {
    return this.#bytes.readUInt32LE(this.#nodeAt(index));
  }

  /** Where in the file a value begins that is not a large one. */
  positionOf(index: number): number {
    return this.number * this.#bytes.length + this.#dataAt(index);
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

/** A meta page may be written just while it is read. */
function* readSteady(position: number): Reading<Buffer> {
  let before = yield { position, length: META_BYTES };
  for (;;) {
    const again = yield { position, length: META_BYTES };
    if (again.equals(before)) return again;
    before = again;
  }
}

function treeAt(meta: Buffer, at: number): Tree | null {
  if (meta.readBigUInt64LE(at + 40) === NO_PAGE) return null;
  return {
    depth: meta.readUInt16LE(at + 6),
    branchPages: number(meta, at + 8, 'a page count'),
    leafPages: number(meta, at + 16, 'a page count'),
    overflowPages: number(meta, at + 24, 'a page count'),
    entries: number(meta, at + 32, 'the number of entries'),
    root: number(meta, at + 40, 'the root'),
  };
}

function number(bytes: Buffer, at: number, what: string): number {
  const high = bytes.readUInt32LE(at + 4);
  if (high >= 0x20_0000) damaged(`${what} is impossible`);
  return high * 0x1_0000_0000 + bytes.readUInt32LE(at);
}

export function damaged(detail: string): never {
  throw new DamagedError(detail);
}
