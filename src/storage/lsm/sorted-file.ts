/** Reads one file. Every block is checked as it is read, and one that is wrong is an error for the keys that the index gives it. */
import { StoreDamagedError } from '../errors.ts';
import { type ByteKey, common, type KeyRange, rangeOfKey } from '../ordered-store.ts';
import type { RangeSet } from '../overlay/range-set.ts';
import { openBlock, saltOf } from './block.ts';
import { type BlockCache, NOT_CACHED, stage } from './block-cache.ts';
import { EntryReader } from './entry-reader.ts';
import { FileIndex } from './file-index.ts';
import type { KeyBytes } from './key-bytes.ts';
import { clipped, setOf } from './key-ranges.ts';
import type { Run, StoredFile } from './layout.ts';

export interface FileSource {
  /** For the blocks of scans, and for those of single keys. */
  readonly scanned: BlockCache;
  readonly probed: BlockCache;
  pathOf(file: StoredFile): string;
  /** Fills `into`. False when the file is gone or shorter, or the disk cannot read it. */
  read(file: StoredFile, position: number, into: Buffer): boolean;
}

const reader = new EntryReader();

export class SortedFile {
  readonly index: FileIndex;
  readonly #file: StoredFile;
  readonly #source: FileSource;
  readonly #salt: number;
  readonly #deletedIn = new WeakMap<Run, RangeSet | null>();
  /** For each block, where the cache of scans has or had it. */
  readonly #scannedAt: Float64Array;
  /** Keys that are read one after the other are often neighbours. */
  #probedBlock = -1;
  #probedAt = NOT_CACHED;

  /** `wanted` are the keys for which it is opened, and for which an error is thrown when its index is damaged. */
  constructor(file: StoredFile, source: FileSource, wanted: KeyRange) {
    this.#file = file;
    this.#source = source;
    this.#salt = saltOf(file.name);
    const contents = this.#read(file.indexAt, file.bytes);
    if (contents === null) throw this.#damaged(wanted, 'its index cannot be read');
    this.index = new FileIndex(contents);
    this.#scannedAt = new Float64Array(this.index.blocks);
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
    const block = index.blockFrom(key);
    if (block === index.blocks) return undefined;
    if (index.isOneValue(block)) return index.compareWithFirst(key, block) < 0 ? undefined : this.valueOf(block);
    const cache = this.#source.probed;
    if (block !== this.#probedBlock || !cache.has(this.#probedAt)) {
      this.#probedAt = this.#load(cache, block);
      this.#probedBlock = block;
      // Only here it matters whether the key lies before the block, and asking misses the processor's cache.
      if (this.#probedAt === NOT_CACHED)
        return index.compareWithFirst(key, block) < 0 ? undefined : this.#fail(block, rangeOfKey(text));
    }
    if (!reader.open(cache, this.#probedAt).seek(key)) return undefined;
    reader.read();
    return reader.isDeleted ? null : reader.copy(reader.valueAt, reader.at);
  }

  /** Of a block that is one value. The caller owns it. */
  valueOf(block: number): Buffer {
    const { index } = this;
    return this.#read(index.positionOf(block), index.positionOf(block + 1)) ?? this.#fail(block, index.rangeOf(block));
  }

  /** Of a block that is not one value, and until any file is read again. An error is for the `wanted` keys of the block. */
  entriesOf(block: number, wanted: KeyRange): EntryReader {
    const cache = this.#source.scanned;
    let position = this.#scannedAt[block] as number;
    if (!cache.has(position)) {
      position = this.#load(cache, block);
      if (position === NOT_CACHED) this.#fail(block, wanted);
      this.#scannedAt[block] = position;
    }
    return reader.open(cache, position);
  }

  /** `NOT_CACHED` when it is damaged. */
  #load(cache: BlockCache, block: number): number {
    const from = this.index.positionOf(block);
    const stored = stage(this.index.positionOf(block + 1) - from);
    return this.#source.read(this.#file, from, stored) ? cache.add(stored, this.#salt, from) : NOT_CACHED;
  }

  #read(from: number, to: number): Buffer | null {
    const stored = Buffer.allocUnsafe(to - from);
    return this.#source.read(this.#file, from, stored) ? openBlock(stored, this.#salt, from) : null;
  }

  #fail(block: number, wanted: KeyRange): never {
    throw this.#damaged(common(this.index.rangeOf(block), wanted) ?? wanted, 'a block cannot be read');
  }

  #damaged({ lo, hi }: KeyRange, detail: string): StoreDamagedError {
    const hex = (key: ByteKey): string => Buffer.from(key, 'latin1').toString('hex');
    return new StoreDamagedError(this.#source.pathOf(this.#file), hex(lo), hex(hi), detail);
  }
}

/** The first key that the error is about. */
export function damagedFrom({ lo }: StoreDamagedError): ByteKey {
  return Buffer.from(lo, 'hex').latin1Slice();
}
