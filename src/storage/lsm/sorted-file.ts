/** Reads one file. Every block is checked as it is read, and one that is wrong is an error for the keys that the index gives it. */
import { unpooled } from '../../base/slab.ts';
import { hidesKeys, StoreDamagedError, StoreReadError } from '../errors.ts';
import { type BlockPlace, type ByteKey, common, type KeyRange, type RunBlocks, rangeOfKey } from '../ordered-store.ts';
import type { RangeSet } from '../overlay/range-set.ts';
import { checkedBody, openBlock, saltOf } from './block.ts';
import { type BlockCache, NOT_CACHED, stage } from './block-cache.ts';
import type { BlockTable } from './block-table.ts';
import { EntryReader } from './entry-reader.ts';
import { FileIndex } from './file-index.ts';
import type { KeyBytes } from './key-bytes.ts';
import { clipped, setOf, touches } from './key-ranges.ts';
import type { Run, StoredFile } from './layout.ts';

export interface FileSource {
  /** For the blocks of scans, those of single keys, and the pages of the index that is opened next. */
  readonly scanned: BlockCache;
  readonly probed: BlockCache;
  readonly indexes: BlockCache;
  readonly scannedAt: BlockTable;
  /** What the system has refused the last `read` with; null when it has not. */
  readonly failure: unknown;
  pathOf(file: StoredFile): string;
  /**
   * Fills `into`. False when the file is shorter, or after a `failure`. If the disk has to be asked, it is asked for
   * `readahead_bytes` more: those before the position when negative.
   */
  read(file: StoredFile, position: number, into: Buffer, readahead_bytes: number): boolean;
}

/** A scan that misses the kernel's cache asks for this multiple of what it has passed, so a long one misses seldom. */
const READAHEAD_FACTOR = 7;
const LONG_SCAN_BLOCKS = 8;

const INDEX_DAMAGED = 'its index cannot be read';

const reader = new EntryReader();

export class SortedFile {
  readonly index: FileIndex;
  /** The keys for which it was opened last. An error for a damaged index is about them. */
  wanted: KeyRange;
  readonly #file: StoredFile;
  readonly #source: FileSource;
  readonly #salt: number;
  readonly #deletedIn = new WeakMap<Run, RangeSet | null>();
  /** Its first block among those of all files. */
  readonly #firstBlock: number;
  /** Where the last long scan began, and where it is. Its next piece has a new cursor. */
  #longScan = { origin: 0, block: -LONG_SCAN_BLOCKS };
  /** Keys that are read one after the other are often neighbours. */
  #probedBlock = -1;
  #probedAt = NOT_CACHED;

  constructor(file: StoredFile, source: FileSource, wanted: KeyRange) {
    this.#file = file;
    this.#source = source;
    this.#salt = saltOf(file.name);
    this.wanted = wanted;
    const fail = (): never => {
      throw this.#damaged(this.wanted, INDEX_DAMAGED);
    };
    this.index = new FileIndex(unpooled(this.#read(file.rootAt, file.bytes, 0) ?? fail()), {
      rootAt: file.rootAt,
      cache: source.indexes,
      load: (cache, from, to, readahead_bytes) => this.#load(cache, from, to, readahead_bytes),
      fail,
      isDamage: () => source.failure === null,
    });
    this.#firstBlock = source.scannedAt.number(this.index.blocks);
  }

  /** Without the caches. */
  get memoryBytes(): number {
    const { bytes, rootAt } = this.#file;
    return bytes - rootAt + Float64Array.BYTES_PER_ELEMENT * this.index.pages.count;
  }

  /** The deleted ranges that count for a run of this file; null for none. */
  deletedIn(run: Run): RangeSet | null {
    if (this.index.deleted.length === 0) return null;
    let set = this.#deletedIn.get(run);
    if (set === undefined) {
      const ranges = clipped(this.index.deleted, run);
      set = ranges.length === 0 ? null : setOf(ranges);
      this.#deletedIn.set(run, set);
    }
    return set;
  }

  /** The value, which the caller owns. Null when an entry deletes the key, and undefined when there is none. */
  get(text: ByteKey, key: KeyBytes): Buffer | null | undefined {
    const { index } = this;
    if (!index.mayHave(key.hash)) return undefined;
    const block = this.#blockOf(text, key);
    if (block === index.blocks) return undefined;
    if (index.isOneValue(block)) return index.compareWithFirst(key, block) < 0 ? undefined : this.valueOf(block);
    const cache = this.#source.probed;
    if (block !== this.#probedBlock || !cache.has(this.#probedAt)) {
      this.#probedAt = this.#load(cache, index.positionOf(block), index.endOf(block), 0);
      this.#probedBlock = block;
      // Only here it matters whether the key lies before the block, and asking misses the processor's cache.
      if (this.#probedAt === NOT_CACHED)
        return index.compareWithFirst(key, block) < 0 ? undefined : this.#fail(block, rangeOfKey(text));
    }
    if (!reader.open(cache, this.#probedAt).seek(key)) return undefined;
    reader.read();
    return reader.isDeleted ? null : reader.copy(reader.valueAt, reader.at);
  }

  #blockOf(text: ByteKey, key: KeyBytes): number {
    try {
      return this.index.blockFrom(key);
    } catch (error) {
      if (!hidesKeys(error)) throw error;
      if (!touches(this.#file.extents, rangeOfKey(text))) return this.index.blocks;
      throw this.#damaged(rangeOfKey(text), INDEX_DAMAGED);
    }
  }

  /** Of a block that is one value. The caller owns it. A scan has read all blocks from `origin` on. */
  valueOf(block: number, origin = block): Buffer {
    const { index } = this;
    const from = index.positionOf(block);
    const to = index.endOf(block);
    return (
      this.#read(from, to, this.#readahead(block, origin) * (to - from)) ?? this.#fail(block, index.rangeOf(block))
    );
  }

  /** Of a block that is not one value, and until any file is read again. An error is for the `wanted` keys of the block. */
  entriesOf(block: number, wanted: KeyRange, origin: number): EntryReader {
    const { scanned: cache, scannedAt } = this.#source;
    let position = scannedAt.get(this.#firstBlock + block);
    if (!cache.has(position)) {
      const from = this.index.positionOf(block);
      const to = this.index.endOf(block);
      position = this.#load(cache, from, to, this.#readahead(block, origin) * (to - from));
      if (position === NOT_CACHED) this.#fail(block, wanted);
      scannedAt.set(this.#firstBlock + block, position);
    }
    return reader.open(cache, position);
  }

  /** The block as it is stored, until any file is read again; null when it is damaged. */
  storedBlock(block: number): Buffer | null {
    const from = this.index.positionOf(block);
    const stored = stage(this.index.endOf(block) - from);
    return this.#source.read(this.#file, from, stored, 0) && checkedBody(stored, this.#salt, from) !== null
      ? stored
      : null;
  }

  /** The blocks that may have a key of these ranges, which ascend. An error is for the `wanted` keys. */
  storedBlocks(shown: readonly KeyRange[]): RunBlocks {
    const blocks = this.#placesOf(shown);
    const stored = Buffer.allocUnsafe(blocks.reduce((sum, { bytes }) => sum + bytes, 0));
    const fail = (): never => {
      throw this.#damaged(this.wanted, 'a block cannot be read');
    };
    // Neighbours are read together.
    let [from, at] = [0, 0];
    for (const [number, { position, bytes }] of blocks.entries()) {
      at += bytes;
      if (blocks[number + 1]?.position === position + bytes) continue;
      const part = stored.subarray(from, at);
      if (!this.#source.read(this.#file, position + bytes - part.length, part, READAHEAD_FACTOR * part.length)) fail();
      from = at;
    }
    at = 0;
    for (const { position, bytes } of blocks) {
      if (checkedBody(stored.subarray(at, at + bytes), this.#salt, position) === null) fail();
      at += bytes;
    }
    return { shown, salt: this.#salt, blocks, stored };
  }

  #placesOf(ranges: readonly KeyRange[]): BlockPlace[] {
    const { index } = this;
    const places: BlockPlace[] = [];
    let block = 0;
    for (const range of ranges) {
      const [first, end] = index.blocksOf(range);
      for (block = Math.max(block, first); block < end; block += 1) {
        const position = index.positionOf(block);
        const key = index.isOneValue(block) ? index.firstKey(block) : null;
        places.push({ position, bytes: index.endOf(block) - position, key });
      }
    }
    return places;
  }

  /** In blocks. */
  #readahead(block: number, origin: number): number {
    const scan = this.#longScan;
    if ((block - origin) * (scan.block - scan.origin) > 0 && Math.abs(block - scan.block) <= 2) scan.block = block;
    else if (Math.abs(block - origin) < LONG_SCAN_BLOCKS) return READAHEAD_FACTOR * (block - origin);
    else this.#longScan = { origin, block };
    return READAHEAD_FACTOR * (block - this.#longScan.origin);
  }

  /** `NOT_CACHED` when it is damaged. */
  #load(cache: BlockCache, from: number, to: number, readahead_bytes: number): number {
    const stored = stage(to - from);
    const isRead = this.#source.read(this.#file, from, stored, readahead_bytes);
    return isRead ? cache.add(stored, this.#salt, from) : NOT_CACHED;
  }

  #read(from: number, to: number, readahead_bytes: number): Buffer | null {
    const stored = Buffer.allocUnsafe(to - from);
    return this.#source.read(this.#file, from, stored, readahead_bytes) ? openBlock(stored, this.#salt, from) : null;
  }

  #fail(block: number, wanted: KeyRange): never {
    throw this.#damaged(common(this.index.rangeOf(block), wanted) ?? wanted, 'a block cannot be read');
  }

  /** Right after the read that gave nothing. */
  #damaged({ lo, hi }: KeyRange, detail: string): StoreDamagedError | StoreReadError {
    const hex = (key: ByteKey): string => Buffer.from(key, 'latin1').toString('hex');
    const path = this.#source.pathOf(this.#file);
    const { failure } = this.#source;
    if (failure !== null) return new StoreReadError(path, hex(lo), hex(hi), failure);
    return new StoreDamagedError(path, hex(lo), hex(hi), detail);
  }
}

/** The first key that the error is about. */
export function damagedFrom({ lo }: StoreDamagedError | StoreReadError): ByteKey {
  return Buffer.from(lo, 'hex').latin1Slice();
}
