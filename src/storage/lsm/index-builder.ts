/** Makes the blocks of a file's index: its pages, those of its filter, and its root (docs/internals/store-format.md). */
import { threshold } from '../../base/thresholds.ts';
import type { ByteKey, KeyRange } from '../ordered-store.ts';
import { FieldWriter } from './fields.ts';
import { CELL_BYTES, COLUMNS, Column, hintOf, type Totals } from './file-index.ts';
import { buildFilter, FILTER_PAGE_BYTES } from './filter.ts';

/** Rounded down to a power of two. With short keys a page is about as large as a block. */
const PAGE_BLOCKS = threshold('storage.index-page-blocks', 32);
/** Only the raw bytes can reach it, and they are an estimate. */
const CELL_MAX = 2 ** 32 - 1;

export class IndexBuilder {
  /** Begins with the row before the first block. */
  readonly #cells: number[] = new Array<number>(COLUMNS).fill(0);
  readonly #keys = new FieldWriter();
  /** Of keys, and of their prefixes. */
  readonly hashes: number[] = [];

  /** Without the filter. */
  get bytes(): number {
    return (this.#cells.length - COLUMNS) * CELL_BYTES + this.#keys.length;
  }

  /** `totals` include this block. */
  addBlock(first: ByteKey, last: ByteKey, totals: Totals): void {
    const keys = this.#keys;
    keys.rawText(first);
    keys.rawText(last);
    const { bytes, rawBytes, entries, tombstones } = totals;
    this.#cells.push(bytes, Math.min(rawBytes, CELL_MAX), entries, tombstones, keys.length - last.length, keys.length);
  }

  /** `append` stores a page, and returns where it begins. The result is the root, which follows the last page. */
  finish(deleted: readonly KeyRange[], append: (page: Buffer, mayCompress: boolean) => number): Buffer {
    const blocks = this.#cells.length / COLUMNS - 1;
    const pageShift = Math.floor(Math.log2(PAGE_BLOCKS.value));
    const positions: number[] = [];
    const fences = new FieldWriter();
    const fenceEnds = [0];
    const sums = this.#cells.slice(0, COLUMNS);
    for (let first = 0; first < blocks; first += 1 << pageShift) {
      const end = Math.min(blocks, first + (1 << pageShift));
      positions.push(append(this.#page(first, end), true));
      fences.raw(this.#lastKey(end - 1));
      fenceEnds.push(fences.length);
      sums.push(...this.#cells.slice(end * COLUMNS, (end + 1) * COLUMNS));
    }
    const filter = buildFilter(this.hashes);
    for (let at = 0; at < filter.length; at += FILTER_PAGE_BYTES)
      positions.push(append(filter.subarray(at, at + FILTER_PAGE_BYTES), false));
    const root = new FieldWriter();
    for (const number of [blocks, pageShift, filter.length]) root.number(number);
    for (const bytes of [cellsOf(positions), cellsOf(sums), cellsOf(fenceEnds), fences.finish()]) root.bytes(bytes);
    root.list(deleted, (range) => root.range(range));
    return root.finish();
  }

  #page(first: number, end: number): Buffer {
    const [before, fence] = [this.#lastKey(first - 1), this.#lastKey(end - 1)];
    let shared = 0;
    while (shared < fence.length && before[shared] === fence[shared]) shared += 1;
    const keys = this.#keys.finish();
    const head = [shared];
    for (let block = first; block < end; block += 1)
      head.push(hintOf(keys, this.#sum(block, Column.firstKey) + shared, this.#sum(block, Column.lastKey)));
    return Buffer.concat([
      cellsOf(head.concat(this.#cells.slice(first * COLUMNS, (end + 1) * COLUMNS))),
      keys.subarray(this.#sum(first - 1, Column.lastKey), this.#sum(end - 1, Column.lastKey)),
    ]);
  }

  #lastKey(block: number): Buffer {
    return this.#keys.finish().subarray(this.#sum(block, Column.firstKey), this.#sum(block, Column.lastKey));
  }

  #sum(block: number, column: number): number {
    return this.#cells[(block + 1) * COLUMNS + column] as number;
  }
}

function cellsOf(numbers: readonly number[]): Buffer {
  const cells = Buffer.allocUnsafe(numbers.length * CELL_BYTES);
  for (let at = 0; at < numbers.length; at += 1) cells.writeUInt32LE(numbers[at] as number, at * CELL_BYTES);
  return cells;
}
