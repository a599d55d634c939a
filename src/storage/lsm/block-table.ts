/** Where a cache has or had the blocks of all files. Its size is fixed: blocks whose numbers have the same remainder take each other's place. */
import { NOT_CACHED } from './block-cache.ts';

export class BlockTable {
  /** Pairs of a block's number and its position in the cache. */
  readonly #pairs: Float64Array;
  readonly #mask: number;
  #blocks = 0;

  constructor(places: number) {
    this.#mask = 2 ** Math.ceil(Math.log2(places)) - 1;
    this.#pairs = new Float64Array(2 * (this.#mask + 1));
  }

  /** Gives new numbers to so many blocks, and returns the first. */
  number(blocks: number): number {
    this.#blocks += blocks;
    return this.#blocks - blocks;
  }

  get(block: number): number {
    const at = 2 * (block & this.#mask);
    return this.#pairs[at] === block ? (this.#pairs[at + 1] as number) : NOT_CACHED;
  }

  set(block: number, position: number): void {
    const at = 2 * (block & this.#mask);
    this.#pairs[at] = block;
    this.#pairs[at + 1] = position;
  }
}
