/**
 * Narrows the search for a key's block, in memory that is small and close together. In a large store each step of a binary search through
 * the index itself misses the processor's cache twice, which was a third of a read.
 *
 * Blocks form groups. A group's *fence* is its last key. All keys between two fences begin as both do, and the four bytes after that are
 * a key's *hint*. Hints ascend with the keys, so only blocks whose last key has the same hint need to be compared.
 */
import type { KeyBytes } from './key-bytes.ts';

/** Their hints are one cache line. */
const GROUP_BLOCKS = 16;
const HINT_BYTES = 4;

/** The last key of a block is keys[start(block), end(block)). */
export interface LastKeys {
  readonly keys: Buffer;
  readonly blocks: number;
  start(block: number): number;
  end(block: number): number;
}

export class BlockFinder {
  /** After `narrow`: the first block whose last key is not before the key is one of low <= block <= high. */
  low = 0;
  high = 0;
  readonly #fences: Buffer;
  /** For each group: where its fence begins, and what that shares with the fence before. */
  readonly #fenceAt: Uint32Array;
  readonly #shared: Uint16Array;
  readonly #hints: Uint32Array;

  constructor({ keys, blocks, start, end }: LastKeys) {
    const groups = Math.ceil(blocks / GROUP_BLOCKS);
    const lastOf = (group: number): number => Math.min(blocks, (group + 1) * GROUP_BLOCKS) - 1;
    const fences = Array.from({ length: groups }, (_, group) =>
      keys.subarray(start(lastOf(group)), end(lastOf(group))),
    );
    this.#fences = Buffer.concat(fences);
    this.#fenceAt = new Uint32Array(groups + 1);
    this.#shared = new Uint16Array(groups);
    this.#hints = new Uint32Array(blocks);
    for (const [group, fence] of fences.entries()) {
      let shared = 0;
      while (shared < fence.length && fences[group - 1]?.[shared] === fence[shared]) shared += 1;
      this.#shared[group] = shared;
      this.#fenceAt[group + 1] = (this.#fenceAt[group] as number) + fence.length;
      for (let block = group * GROUP_BLOCKS; block <= lastOf(group); block += 1)
        this.#hints[block] = hintOf(keys, start(block) + shared, end(block));
    }
  }

  narrow(key: KeyBytes): this {
    const hints = this.#hints;
    const fenceAt = this.#fenceAt;
    let group = 0;
    for (let end = this.#shared.length; group < end; ) {
      const middle = (group + end) >>> 1;
      if (key.compare(this.#fences, fenceAt[middle] as number, fenceAt[middle + 1] as number) > 0) group = middle + 1;
      else end = middle;
    }
    this.low = this.high = hints.length;
    if (group === this.#shared.length) return this;
    const hint = hintOf(key.bytes, this.#shared[group] as number, key.length);
    const last = Math.min(hints.length, (group + 1) * GROUP_BLOCKS) - 1;
    let block = group * GROUP_BLOCKS;
    while (block < last && (hints[block] as number) < hint) block += 1;
    this.low = block;
    while (block < last && hints[block] === hint) block += 1;
    this.high = block;
    return this;
  }
}

function hintOf(bytes: Uint8Array, from: number, end: number): number {
  let hint = 0;
  for (let at = from; at < from + HINT_BYTES; at += 1) hint = (hint << 8) | (at < end ? (bytes[at] as number) : 0);
  return hint >>> 0;
}
