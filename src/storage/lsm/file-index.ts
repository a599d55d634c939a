/**
 * The last block of a file: where its other blocks are and what they hold, its filter, and its deleted ranges
 * (docs/internals/store-format.md). It is searched as it was read, so the garbage collector sees a few objects for a whole file.
 */
import type { ByteKey, KeyRange } from '../ordered-store.ts';
import { BlockFinder } from './block-finder.ts';
import { FieldReader, FieldWriter } from './fields.ts';
import { buildFilter, mayContain } from './filter.ts';
import { KeyBytes } from './key-bytes.ts';
import type { Amount } from './layout.ts';

/** A row for each block. Every column is a sum over the blocks up to this one, so the row before says where a block begins. */
const Column = { bytes: 0, rawBytes: 1, entries: 2, tombstones: 3, firstKey: 4, lastKey: 5 } as const;
const COLUMNS = 6;
const CELL_BYTES = 4;
/** Only the raw bytes can reach it, and they are an estimate. */
const CELL_MAX = 2 ** 32 - 1;

export interface Totals extends Amount {
  readonly tombstones: number;
}

export class IndexBuilder {
  readonly #cells: number[] = [];
  readonly #keys = new FieldWriter();
  /** Of keys, and of their prefixes. */
  readonly hashes: number[] = [];

  /** Without the filter. */
  get bytes(): number {
    return this.#cells.length * CELL_BYTES + this.#keys.length;
  }

  /** `totals` include this block. */
  addBlock(first: ByteKey, last: ByteKey, totals: Totals): void {
    const keys = this.#keys;
    keys.raw(Buffer.from(first + last, 'latin1'));
    const { bytes, rawBytes, entries, tombstones } = totals;
    this.#cells.push(bytes, Math.min(rawBytes, CELL_MAX), entries, tombstones, keys.length - last.length, keys.length);
  }

  finish(deleted: readonly KeyRange[]): Buffer {
    const rows = Buffer.allocUnsafe(this.#cells.length * CELL_BYTES);
    for (const [at, cell] of this.#cells.entries()) rows.writeUInt32LE(cell, at * CELL_BYTES);
    const out = new FieldWriter();
    out.bytes(rows);
    out.bytes(this.#keys.finish());
    out.bytes(buildFilter(this.hashes));
    out.list(deleted, (range) => out.range(range));
    return out.finish();
  }
}

const bound = new KeyBytes();

export class FileIndex {
  readonly blocks: number;
  readonly deleted: readonly KeyRange[];
  readonly #rows: DataView;
  readonly #keys: Buffer;
  readonly #filter: Buffer;
  #finder: BlockFinder | undefined;

  constructor(contents: Buffer) {
    const fields = new FieldReader(contents);
    const rows = fields.bytes();
    this.#rows = new DataView(rows.buffer, rows.byteOffset, rows.length);
    this.blocks = rows.length / (COLUMNS * CELL_BYTES);
    this.#keys = fields.bytes();
    this.#filter = fields.bytes();
    this.deleted = fields.list(() => fields.range());
  }

  mayHave(hash: number): boolean {
    return mayContain(this.#filter, hash);
  }

  /** The first block whose last key is not before `key`, or `blocks`. */
  blockFrom(key: KeyBytes): number {
    this.#finder ??= this.#newFinder();
    let { low, high } = this.#finder.narrow(key);
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.compareWithLast(key, middle) > 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #newFinder(): BlockFinder {
    return new BlockFinder({
      keys: this.#keys,
      blocks: this.blocks,
      start: (block) => this.#sum(block, Column.firstKey),
      end: (block) => this.#sum(block, Column.lastKey),
    });
  }

  /** How many blocks have a key before `key`. */
  blocksBefore(key: KeyBytes): number {
    const block = this.blockFrom(key);
    return block < this.blocks && this.compareWithFirst(key, block) > 0 ? block + 1 : block;
  }

  compareWithLast(key: KeyBytes, block: number): number {
    return key.compare(this.#keys, this.#sum(block, Column.firstKey), this.#sum(block, Column.lastKey));
  }

  compareWithFirst(key: KeyBytes, block: number): number {
    return key.compare(this.#keys, this.#sum(block - 1, Column.lastKey), this.#sum(block, Column.firstKey));
  }

  /** The blocks first <= block < end are those that may have a key of the range. */
  blocksOf({ lo, hi }: KeyRange): [first: number, end: number] {
    return [this.blockFrom(bound.of(lo)), this.blocksBefore(bound.of(hi))];
  }

  firstKey(block: number): ByteKey {
    return this.#keys.latin1Slice(this.#sum(block - 1, Column.lastKey), this.#sum(block, Column.firstKey));
  }

  lastKey(block: number): ByteKey {
    return this.#keys.latin1Slice(this.#sum(block, Column.firstKey), this.#sum(block, Column.lastKey));
  }

  rangeOf(block: number): KeyRange {
    return { lo: this.firstKey(block), hi: `${this.lastKey(block)}\0` };
  }

  /** Where the block begins in the file; for `blocks`, where the last one ends. */
  positionOf(block: number): number {
    return this.#sum(block - 1, Column.bytes);
  }

  /** Such a block holds nothing but the value, so nobody reads a large one to pass its key. */
  isOneValue(block: number): boolean {
    return (
      this.#between(block, block + 1, Column.entries) === 1 && this.#between(block, block + 1, Column.tombstones) === 0
    );
  }

  totalsOf(first: number, end: number): Totals {
    const indexBytes = (end - first) * COLUMNS * CELL_BYTES + this.#between(first, end, Column.lastKey);
    return {
      bytes: this.#between(first, end, Column.bytes) + indexBytes,
      rawBytes: this.#between(first, end, Column.rawBytes),
      entries: this.#between(first, end, Column.entries),
      tombstones: this.#between(first, end, Column.tombstones),
    };
  }

  /** The entries that are no deletions. */
  valuesOf(first: number, end: number): number {
    return this.#between(first, end, Column.entries) - this.#between(first, end, Column.tombstones);
  }

  /** The block in which `column` has grown by `amount` since the start of block `first`; before `end` in any case. */
  blockAfter(first: number, end: number, column: 'bytes' | 'rawBytes', amount: number): number {
    return firstOrLast(first, end, (block) => this.#between(first, block + 1, Column[column]) > amount);
  }

  /** The block that has value number `count`, from 1 and from the start of block `first`; before `end` in any case. */
  blockWithValue(first: number, end: number, count: number): number {
    return firstOrLast(first, end, (block) => this.valuesOf(first, block + 1) >= count);
  }

  #between(first: number, end: number, column: number): number {
    return this.#sum(end - 1, column) - this.#sum(first - 1, column);
  }

  #sum(block: number, column: number): number {
    return block < 0 ? 0 : this.#rows.getUint32((block * COLUMNS + column) * CELL_BYTES, true);
  }
}

/** The first block from which on `isReached` holds, or the last one before `end`. */
function firstOrLast(first: number, end: number, isReached: (block: number) => boolean): number {
  let low = first;
  let high = end - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isReached(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
