/**
 * Tells in a few steps that a key lies in none of many ranges. All keys of a range begin with the bytes that its bounds have in common,
 * so the filter is a tree of those beginnings, word by word, whose nodes are known only by their hashes. Most keys leave it at their
 * first or second word, where a search among the ranges would compare a dozen bounds byte by byte.
 */
import type { KeyRange } from '../ordered-store.ts';
import { type HashedKey, wordsOf } from './hashed-key.ts';

const WORDS_MAX = 8;
const NODES = { perRange: 32, max: 2 ** 19 };
/** A place has these two bits for each depth. With one for all, a leaf with the hash of the root's child would let every key pass. */
const INNER = 1;
const LEAF = 2;

/** Keys are `space u32 | slot u16 | ...`, and what comes next tells their kind, such as the elements of collections. */
const KIND_AT = 6;

/** One of 32 bits, which kinds may share. */
export function kindOf(key: HashedKey): number {
  return 1 << key.byteAt(KIND_AT);
}

const beginning = new Int32Array(WORDS_MAX);
const beginningBytes = Buffer.from(beginning.buffer);

export class RangeFilter {
  /** Those of the ranges that keep to one kind of key. */
  kinds = 0;
  #spansKinds = false;
  readonly #nodes: Uint16Array;
  /** The bounds of some range differ in their first word. */
  #passesAll = false;

  constructor(ranges: readonly KeyRange[]) {
    this.#nodes = new Uint16Array(Math.min(NODES.max, 2 ** Math.ceil(Math.log2(NODES.perRange * (ranges.length + 1)))));
    for (const range of ranges) this.#add(range);
  }

  /** False if no range has a key of any of these kinds. */
  mayHaveKinds(kinds: number): boolean {
    return this.#spansKinds || (this.kinds & kinds) !== 0;
  }

  /** False if no range has the key that a table keeps at `at` (hashed-key.ts). */
  mayHave(records: Int32Array, at: number): boolean {
    if (this.#passesAll) return true;
    const nodes = this.#nodes;
    const words = Math.min(WORDS_MAX, wordsOf(records[at] as number));
    for (let index = 1, hash = 0; index <= words; index += 1) {
      hash = childOf(hash, records[at + index] as number);
      const node = ((nodes[hash & (nodes.length - 1)] as number) >>> (2 * index - 2)) & (INNER | LEAF);
      if (node !== INNER) return node !== 0;
    }
    return false;
  }

  #add({ lo, hi }: KeyRange): void {
    let common = 0;
    while (common < beginning.byteLength && lo.charCodeAt(common) === hi.charCodeAt(common)) common += 1;
    const words = beginningBytes.latin1Write(lo, 0, common) >> 2;
    if (common > KIND_AT) this.kinds |= 1 << lo.charCodeAt(KIND_AT);
    else this.#spansKinds = true;
    if (words === 0) this.#passesAll = true;
    for (let index = 1, hash = 0; index <= words; index += 1) {
      hash = childOf(hash, beginning[index - 1] as number);
      (this.#nodes[hash & (this.#nodes.length - 1)] as number) |= (index === words ? LEAF : INNER) << (2 * index - 2);
    }
  }
}

function childOf(parent: number, word: number): number {
  const once = Math.imul((parent + 1) ^ word ^ (word >>> 15), 0x9e37_79b1);
  const twice = Math.imul(once ^ (once >>> 16), 0x85eb_ca6b);
  return twice ^ (twice >>> 15);
}
