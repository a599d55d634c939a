/**
 * Checks a store's file, because LMDB has no page checksums: with a damaged page it serves the wrong key, finds none, or ends the
 * process. Every page says its own number and the right kind, its nodes lie inside it, keys ascend and stay between their parent's
 * separators, and every key with its value has the right checksum (lmdb-store.ts writes it).
 *
 * A check in one go also sees that no page is used twice, that the lists of free pages name only unused ones, and that the numbers of
 * pages and entries are those that the root's record says. A check in parts cannot, since the tree changes between them.
 */
import { statSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { type ByteKey, rangeOfKey, type ScrubbedPart } from '../ordered-store.ts';
import { type FreeList, isSound } from './lmdb-free-lists.ts';
import { damaged, type LargeValue, type Page, Pages, type Reading, readNow, type Tree } from './lmdb-pages.ts';

const CRC_BYTES = 4;
const SLICE_BYTES = 1024 * 1024;
/** So many damaged keys are named; with more the store is given up as a whole by whoever looks at them. */
export const DAMAGED_KEYS_MAX = 1_000;

export interface StoreCheck {
  readonly entries: number;
  readonly pages: number;
  /** Keys whose checksum is wrong: either the key or its value is not what was written. */
  readonly damagedKeys: readonly ByteKey[];
  readonly freeLists: readonly FreeList[];
  /** Those that are malformed, or name a page that is in use, outside the file or in an earlier list, even a wrong one. */
  readonly wrongFreeLists: readonly FreeList[];
}

/** Throws `DamagedError` when the structure is damaged: then nothing that LMDB says of this file can be believed. */
export function checkStoreFile(path: string): StoreCheck {
  return readNow(path, checkWhole(statSync(path).size));
}

function* checkWhole(fileBytes: number): Reading<StoreCheck> {
  const pages = yield* Pages.read();
  if (pages.lastPage + 1 > Math.ceil(fileBytes / pages.pageBytes)) damaged('the file is too short');
  const used = new Uint8Array(Math.ceil((pages.lastPage + 1) / 8));
  const freeLists: FreeList[] = [];
  const free = new Walk(pages, { isData: false, used, freeLists });
  yield* free.whole(pages.free);
  const data = new Walk(pages, { isData: true, used });
  yield* data.whole(pages.data);
  const take = (first: number, count: number): boolean => pages.has(first, count) && mark(used, first, count) === null;
  const wrongFreeLists = freeLists.filter((list) => !isSound(list, take));
  const { entries, damagedKeys } = data;
  return { entries, pages: free.pageCount + data.pageCount, damagedKeys, freeLists, wrongFreeLists };
}

/** Sets the bits of these pages, up to the first one that is set already. Returns that page, or null. */
function mark(used: Uint8Array, first: number, count: number): number | null {
  for (let page = first; page < first + count; page++) {
    const bit = 1 << (page & 7);
    if (((used[page >> 3] as number) & bit) !== 0) return page;
    used[page >> 3] = (used[page >> 3] as number) | bit;
  }
  return null;
}

/** About `bytes` of the file, from the leaf with key `from` on. The part that begins at '' includes the list of free pages. */
export function* checkPart(from: ByteKey, bytes: number): Reading<ScrubbedPart> {
  const pages = yield* Pages.read();
  if (from === '') yield* new Walk(pages, { isData: false }).whole(pages.free);
  const walk = new Walk(pages, { isData: true, from: Buffer.from(from, 'latin1'), pages_max: bytes / pages.pageBytes });
  if (pages.data !== null) yield* walk.below(pages.data.root, pages.data.depth, null, null);
  const next = walk.stoppedAt?.toString('latin1') ?? null;
  return { next, bytes: walk.pageCount * pages.pageBytes, damaged: walk.damagedKeys.map(rangeOfKey) };
}

interface WalkOptions {
  /** False for the list of free pages, whose keys are numbers and whose values have no checksum. */
  readonly isData: boolean;
  /** A bit for each page that has been met. */
  readonly used?: Uint8Array;
  /** Receives the values of the free tree. */
  readonly freeLists?: FreeList[];
  readonly from?: Buffer;
  readonly pages_max?: number;
}

class Walk {
  readonly damagedKeys: ByteKey[] = [];
  entries = 0;
  /** The lowest key that was not reached. */
  stoppedAt: Buffer | null = null;
  readonly #pages: Pages;
  readonly #options: WalkOptions;
  #branches = 0;
  #leaves = 0;
  #overflows = 0;

  constructor(pages: Pages, options: WalkOptions) {
    this.#pages = pages;
    this.#options = options;
  }

  get pageCount(): number {
    return this.#branches + this.#leaves + this.#overflows;
  }

  *whole(tree: Tree | null): Reading<void> {
    if (tree === null) return;
    yield* this.below(tree.root, tree.depth, null, null);
    if (this.#branches !== tree.branchPages || this.#leaves !== tree.leafPages) damaged('pages are missing');
    if (this.#overflows !== tree.overflowPages) damaged('pages of large values are missing');
    if (this.entries !== tree.entries) damaged(`it holds ${this.entries} entries instead of ${tree.entries}`);
  }

  /** Everything below a page, whose keys are to be at least `low` and below `high`. */
  *below(pageNumber: number, level: number, low: Buffer | null, high: Buffer | null): Reading<void> {
    this.#use(pageNumber, 1);
    const page = yield* this.#pages.page(pageNumber, level);
    if (level === 1) yield* this.#leaf(page, low, high);
    else yield* this.#branch(page, level, low, high);
  }

  *#branch(page: Page, level: number, low: Buffer | null, high: Buffer | null): Reading<void> {
    this.#branches += 1;
    const start = this.#options.from;
    let from = low;
    for (let i = 0; i < page.count && this.stoppedAt === null; i++) {
      const isLast = i + 1 === page.count;
      const to = isLast ? high : page.key(i + 1);
      if (!isLast && !this.#ascends(from, to)) damaged(`separators of page ${page.number} are out of order`);
      if (!isLast && !this.#ascends(to, high)) damaged(`separators of page ${page.number} are out of bounds`);
      if (from !== null && this.#leaves > 0 && this.#isSpent) this.stoppedAt = from;
      else if (start === undefined || this.#ascends(start, to)) yield* this.below(page.child(i), level - 1, from, to);
      from = to;
    }
  }

  *#leaf(page: Page, low: Buffer | null, high: Buffer | null): Reading<void> {
    const { isData, from } = this.#options;
    this.#leaves += 1;
    if (isData && low !== null && low.compare(page.key(0)) > 0)
      damaged(`a key of page ${page.number} is out of bounds`);
    if (!this.#ascends(page.key(page.count - 1), high)) damaged(`a key of page ${page.number} is out of bounds`);
    let before: Buffer | null = null;
    let hasReadLarge = false;
    for (let i = 0; i < page.count; i++) {
      const key = page.key(i);
      if (!this.#ascends(before, key)) damaged(`keys of page ${page.number} are out of order`);
      if (!isData && key.length !== 8) damaged(`page ${page.number} has a key of the wrong length`);
      if (!isData && page.valueBytes(i) < 8) damaged(`page ${page.number} has a list of free pages without a count`);
      before = key;
      const value = page.value(i);
      if (Buffer.isBuffer(value)) {
        if (isData && !hasChecksum(key, value)) this.#noteDamaged(key);
        this.#options.freeLists?.push({ position: page.positionOf(i), bytes: value });
      } else if (hasReadLarge && this.#isSpent) {
        this.stoppedAt ??= key;
      } else if (from === undefined || from.compare(key) <= 0) {
        hasReadLarge = true;
        yield* this.#large(key, value, page.valueBytes(i));
      }
    }
    this.entries += page.count;
  }

  *#large(key: Buffer, value: LargeValue, length: number): Reading<void> {
    this.#use(value.page, value.pages);
    this.#overflows += value.pages;
    const position = yield* this.#pages.largeValue(value, length);
    this.#options.freeLists?.push({ position, bytes: yield { position, length } });
    if (!this.#options.isData) return;
    if (length < CRC_BYTES) return this.#noteDamaged(key);
    const head = yield { position, length: Math.min(length, SLICE_BYTES) };
    let crc = crc32(head.subarray(CRC_BYTES), crc32(key));
    for (let at = head.length; at < length; at += SLICE_BYTES) {
      crc = crc32(yield { position: position + at, length: Math.min(length - at, SLICE_BYTES) }, crc);
    }
    if (crc !== head.readUInt32LE(0)) this.#noteDamaged(key);
  }

  get #isSpent(): boolean {
    return this.pageCount >= (this.#options.pages_max ?? Number.POSITIVE_INFINITY);
  }

  #noteDamaged(key: Buffer): void {
    if (this.damagedKeys.length < DAMAGED_KEYS_MAX) this.damagedKeys.push(key.toString('latin1'));
  }

  #use(first: number, count: number): void {
    const { used } = this.#options;
    if (used === undefined) return;
    this.#pages.checkBounds(first, count);
    const twice = mark(used, first, count);
    if (twice !== null) damaged(`page ${twice} is used twice`);
  }

  /** Null is no bound. */
  #ascends(a: Buffer | null, b: Buffer | null): boolean {
    return !this.#options.isData || a === null || b === null || a.compare(b) < 0;
  }
}

function hasChecksum(key: Buffer, packed: Buffer): boolean {
  return packed.length >= CRC_BYTES && crc32(packed.subarray(CRC_BYTES), crc32(key)) === packed.readUInt32LE(0);
}
