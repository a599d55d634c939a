/** Reads one file. Every block is checked as it is read, and one that is wrong is an error for the keys that the index gives it. */
import { copyBytes } from '../../base/copy-bytes.ts';
import { StoreDamagedError } from '../errors.ts';
import { type ByteKey, common, type KeyRange } from '../ordered-store.ts';
import type { RangeSet } from '../overlay/range-set.ts';
import { EntryReader, openBlock, saltOf } from './block.ts';
import { FileIndex } from './file-index.ts';
import { KeyBytes } from './key-bytes.ts';
import { clipped, setOf } from './key-ranges.ts';
import type { Run, StoredFile } from './layout.ts';

export interface FileSource {
  pathOf(file: StoredFile): string;
  /** Null when the file is gone or shorter, or the disk cannot read it. */
  read(file: StoredFile, position: number, length: number): Buffer | null;
}

/** Entries of one block. The value of entry n is contents[places[2n], places[2n + 1]), or deleted when that begins at -1. */
export interface BlockEntries {
  readonly keys: readonly ByteKey[];
  readonly places: readonly number[];
  /** Null for a block that is one value, and has not been read. */
  readonly contents: Buffer | null;
}

const NO_PLACES = [0, 0];
const reader = new EntryReader();
const bound = new KeyBytes();

export class SortedFile {
  readonly index: FileIndex;
  readonly #file: StoredFile;
  readonly #source: FileSource;
  readonly #salt: number;
  readonly #deletedIn = new WeakMap<Run, RangeSet | null>();
  /** Reads that follow each other are often of one block: a collection's record and its elements, or the pieces of a scan. */
  #lastBlock = -1;
  #lastContents: Buffer | null = null;

  /** `wanted` are the keys for which it is opened, and for which an error is thrown when its index is damaged. */
  constructor(file: StoredFile, source: FileSource, wanted: KeyRange) {
    this.#file = file;
    this.#source = source;
    this.#salt = saltOf(file.name);
    const contents = this.#read(file.indexAt, file.bytes);
    if (contents === null) throw this.#damaged(wanted, 'its index cannot be read');
    this.index = new FileIndex(contents);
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
    if (block === index.blocks || index.compareWithFirst(key, block) < 0) return undefined;
    if (index.isOneValue(block)) return this.valueOf(block);
    const contents = this.#contentsOf(block) ?? this.#fail(block, { lo: text, hi: `${text}\0` });
    if (!reader.open(contents).seek(key) || key.compare(reader.key.bytes, 0, reader.key.length) !== 0) return undefined;
    return reader.valueAt < 0 ? null : copyOf(contents, reader.valueAt, reader.at);
  }

  /** Of a block that is one value. The caller owns it. */
  valueOf(block: number): Buffer {
    return this.#readBlock(block) ?? this.#fail(block, this.index.rangeOf(block));
  }

  /** Those within `range`, of a block that `blocksOf` gives for it. */
  entriesOf(block: number, range: KeyRange): BlockEntries {
    if (this.index.isOneValue(block)) return { keys: [this.index.firstKey(block)], places: NO_PLACES, contents: null };
    const contents = this.#contentsOf(block) ?? this.#fail(block, range);
    const keys: ByteKey[] = [];
    const places: number[] = [];
    for (let isThere = reader.open(contents).seek(bound.of(range.lo)); isThere; isThere = reader.next()) {
      const key = reader.key.bytes.latin1Slice(0, reader.key.length);
      if (key >= range.hi) break;
      keys.push(key);
      places.push(reader.valueAt, reader.at);
    }
    return { keys, places, contents };
  }

  #contentsOf(block: number): Buffer | null {
    if (block !== this.#lastBlock || this.#lastContents === null) {
      this.#lastContents = this.#readBlock(block);
      this.#lastBlock = block;
    }
    return this.#lastContents;
  }

  #readBlock(block: number): Buffer | null {
    return this.#read(this.index.positionOf(block), this.index.positionOf(block + 1));
  }

  #read(from: number, to: number): Buffer | null {
    const stored = this.#source.read(this.#file, from, to - from);
    return stored === null ? null : openBlock(stored, this.#salt, from);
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

export function copyOf(contents: Buffer, from: number, to: number): Buffer {
  const value = Buffer.allocUnsafe(to - from);
  copyBytes(contents, from, to, value, 0);
  return value;
}
