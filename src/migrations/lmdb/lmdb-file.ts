/**
 * Reads the store of releases 0.1 to 0.4, one LMDB file, without the library, which trusts whatever it finds. Every page must say its
 * own number and the right kind, and keys must ascend and stay between their parent's separators.
 *
 * Layout (lmdb-page.ts has that of the other pages):
 *   meta    in pages 0 and 1, after the header: magic u32 | version u32 | 2 x u64 | free tree | main tree | last page u64 | transaction u64
 *           lmdb-js keeps a third one, without the magic, in the middle of page 0: that of the last transaction that it has synced
 *   tree    pad u32 (in the free tree: page size) | flags u16 | depth u16 | branch, leaf and overflow pages, entries, root: u64 each
 *   value   CRC-32 of key and value u32 | value
 */
import { crc32 } from 'node:zlib';
import type { ReadOnlyFile } from '../../base/disk.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import { damaged, HEADER_BYTES, kindOf, type LargeValue, number, Page, PageKind } from './lmdb-page.ts';

export const LMDB_NAME = 'data.mdb';
/** The folder in which a new LMDB file is made, by the `downgrade` of release 0.6 or by an older release's compaction. */
export const COPY_NAME = 'copy';
/** All that older releases keep for LMDB in a store's folder. The file itself is removed last. */
export const LMDB_NAMES = [COPY_NAME, 'unchecked-starts', 'lock.mdb', LMDB_NAME];
export const CRC_BYTES = 4;

const MAGIC = 0xbeef_c0de;
const META_BYTES = HEADER_BYTES + 168;
const FREE_TREE_AT = 48;
const MAIN_TREE_AT = 96;
const LAST_PAGE_AT = 144;
const TRANSACTION_AT = 152;
/** Among the flags of the free tree: the meta was written before its pages were synced. */
const UNSYNCED = 0x1000;
const NO_PAGE = 0xffff_ffff_ffff_ffffn;

export interface LmdbEntry {
  readonly key: ByteKey;
  /** Null when the checksum is wrong: either the key or its value is not what was written. */
  readonly value: Buffer | null;
}

export function checksumOf(key: ByteKey, value: Uint8Array): number {
  const ofKey = crc32(Buffer.from(key, 'latin1'));
  // For an empty buffer, some versions of Node.js return 0 in place of the value to go on from.
  return value.length === 0 ? ofKey : crc32(value, ofKey);
}

/** All methods throw `DamagedError` when the structure is damaged, and the system's error when a read fails. */
export class LmdbFile {
  /** As the root's record says, whatever the pages hold. */
  readonly entryCount: number = 0;
  /** Of the pages that hold data. */
  readonly usedBytes: number = 0;
  readonly #file: ReadOnlyFile;
  readonly #pageBytes: number = 0;
  readonly #lastPage: number = 0;
  readonly #root: { readonly page: number; readonly depth: number } | null = null;

  constructor(file: ReadOnlyFile) {
    this.#file = file;
    // A crash has cut its creation off, and LMDB would make it anew.
    if (file.readNow(0, Buffer.alloc(1)) === 0) return;
    // From this call on, the kernel reads ahead as `willNeed` says.
    file.readCached?.(0, Buffer.alloc(1));
    const first = this.#read(0, META_BYTES);
    this.#pageBytes = first.readUInt32LE(FREE_TREE_AT);
    if (this.#pageBytes < 512 || this.#pageBytes > 65_536) damaged('it is not an LMDB file');
    const second = this.#read(this.#pageBytes, META_BYTES);
    for (const meta of [first, second])
      if (kindOf(meta) !== PageKind.meta || meta.readUInt32LE(HEADER_BYTES) !== MAGIC)
        damaged('a meta page is damaged');
    const meta = durableOf(durableOf(first, second), this.#read(this.#pageBytes >> 1, META_BYTES));
    const tree = meta.subarray(MAIN_TREE_AT);
    this.#lastPage = number(meta, LAST_PAGE_AT, 'the last page');
    this.entryCount = number(tree, 32, 'the number of entries');
    if (tree.readBigUInt64LE(40) === NO_PAGE) return;
    const pages = [8, 16, 24].reduce((sum, at) => sum + number(tree, at, 'a page count'), 0);
    this.#checkBounds(2, pages);
    this.usedBytes = pages * this.#pageBytes;
    this.#root = { page: number(tree, 40, 'the root'), depth: tree.readUInt16LE(6) };
  }

  /** The entries from key `from` on, in order. */
  *entries(from: ByteKey): Generator<LmdbEntry, void> {
    if (this.#root === null) return;
    for (const leaf of this.#leaves(this.#root.page, this.#root.depth, from, '', null)) {
      for (let at = 0, before = ''; at < leaf.count; at += 1) {
        const key = leaf.key(at);
        if (key <= before) damaged(`keys of page ${leaf.number} are out of order`);
        before = key;
        if (key < from) continue;
        const stored = leaf.value(at);
        const packed = Buffer.isBuffer(stored) ? stored : this.#largeValue(stored, leaf.valueBytes(at));
        const value = packed.subarray(CRC_BYTES);
        const isSound = packed.length >= CRC_BYTES && checksumOf(key, value) === packed.readUInt32LE(0);
        yield { key, value: isSound ? value : null };
      }
    }
  }

  /** The leaves below a page whose keys are at least `low` and below `high`. Leaves are at level 1. */
  *#leaves(pageNumber: number, level: number, from: ByteKey, low: ByteKey, high: ByteKey | null): Generator<Page> {
    const isLeaf = level === 1;
    const bytes = this.#start(pageNumber, this.#pageBytes, isLeaf ? PageKind.leaf : PageKind.branch);
    const page = new Page(pageNumber, bytes, isLeaf);
    const isBelowHigh = (key: ByteKey): boolean => high === null || key < high;
    if (isLeaf) {
      if (page.key(0) < low || !isBelowHigh(page.key(page.count - 1)))
        damaged(`a key of page ${pageNumber} is out of bounds`);
      return yield page;
    }
    // Neighbours in the tree are not neighbours in the file, so each leaf would otherwise wait for the disk on its own.
    for (let at = 0; at < page.count; at += 1) this.#file.willNeed?.(page.child(at) * this.#pageBytes, this.#pageBytes);
    for (let at = 0, lower = low; at < page.count; at += 1) {
      const next = at + 1 < page.count ? page.key(at + 1) : null;
      if (next !== null && (next <= lower || !isBelowHigh(next)))
        damaged(`separators of page ${pageNumber} are out of order`);
      if (next === null || from < next) yield* this.#leaves(page.child(at), level - 1, from, lower, next ?? high);
      lower = next ?? lower;
    }
  }

  #largeValue({ page, pages }: LargeValue, length: number): Buffer {
    this.#checkBounds(page, pages);
    if (HEADER_BYTES + length > pages * this.#pageBytes) damaged(`the large value at page ${page} is cut off`);
    return this.#start(page, HEADER_BYTES + length, PageKind.overflow).subarray(HEADER_BYTES);
  }

  /** So many bytes from the start of a page on. */
  #start(page: number, length: number, kind: number): Buffer {
    this.#checkBounds(page, 1);
    const bytes = this.#read(page * this.#pageBytes, length);
    if (number(bytes, 0, 'a page number') !== page) damaged(`page ${page} says that it is another one`);
    if (kindOf(bytes) !== kind) damaged(`page ${page} is of the wrong kind`);
    return bytes;
  }

  #checkBounds(page: number, count: number): void {
    if (page < 2 || count < 1 || page + count - 1 > this.#lastPage) damaged('a page is out of bounds');
  }

  #read(position: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length);
    if (this.#file.readNow(position, bytes) < length) damaged('the file is too short');
    return bytes;
  }
}

/**
 * The state at which lmdb-js opens a file with `safeRestore`, as all releases did (`mdb_pick_meta`). After a power cut, the pages of a
 * transaction that was not synced may be missing. The node's log replays what the older state lacks.
 */
function durableOf(a: Buffer, b: Buffer): Buffer {
  const [ofA, ofB] = [a.readBigUInt64LE(TRANSACTION_AT), b.readBigUInt64LE(TRANSACTION_AT)];
  if (ofB === 0n) return a;
  const newer = ofA >= ofB ? a : b;
  if ((newer.readUInt16LE(FREE_TREE_AT + 4) & UNSYNCED) === 0) return newer;
  return ofA > ofB ? b : a;
}
