/**
 * A counted tree (counted-tree.ts) over elements that are entries of the store. They are never touched, and those of one block are
 * counted by the store. Lists use it, and so do the other collections in the form of cluster version 6.
 *
 * A block has at most LEAF_MAX elements. An entry of a list can hold several, up to half of LEAF_MAX, and counts as that many: its weight.
 * Blocks are cut between entries, so one may exceed LEAF_MAX by less than an entry's weight. Ranks of keys are not for such an index.
 */
import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import { type Block, builtOf, CountedTree, type Counter, leastOf, shortestBetween } from './counted-tree.ts';
import type { ElementSpace } from './element-space.ts';
import type { IndexTree } from './index-cache.ts';

/** Elements that a look-up lets the store count; half of it on average. */
export const LEAF_MAX = threshold('redis.indexLeaf', 128, 4);
/** What is read at once at an end from which elements are taken: to begin a scan costs more than to go on with it. */
const AHEAD_MAX = threshold('redis.elementsAhead', 16);
const AHEAD_BYTES_MAX = threshold('redis.bytesAhead', 16_384);

export interface Weights {
  weightOf(value: Buffer): number;
  /** Whether elements are so large that most have an entry to themselves. Only a hint. */
  isMostlySingle(): boolean;
}

/** An element: its entry, and its place among the elements of that entry. */
interface Located {
  readonly key: string;
  readonly place: number;
}

export class CountedIndex extends CountedTree {
  /** First char of the elements that are counted. */
  readonly #order: string;
  readonly #orderEnd: string;
  readonly #weights: Weights | undefined;

  constructor(space: ElementSpace, tree: IndexTree, order: string, count: number, levels: number, weights?: Weights) {
    super(space, tree, count, levels);
    this.#weights = weights;
    this.#order = order;
    this.#orderEnd = String.fromCharCode(order.charCodeAt(0) + 1);
  }

  /** The element `key`, which was not there, has been put into the space. */
  inserted(key: string, weight = 1): void {
    this.#noteEnds(undefined, key);
    this.reweighed(key, weight);
  }

  /** The element `key` has been deleted from the space. */
  removed(key: string, weight = 1): void {
    this.#noteEnds(key, undefined);
    this.reweighed(key, -weight);
  }

  /** The entry `key` has been written with so many more elements, or fewer. */
  reweighed(key: string, by: number): void {
    if (by === 0) return;
    const size = this.add(key, by);
    if (by > 0 && size > LEAF_MAX.value) this.splitIfTooLarge(key);
    else if (by < 0 && size < leastOf(LEAF_MAX.value)) this.joinWithNeighbour(key);
  }

  /** Deletes the elements from <= rank < to, which are whole entries, from the space, and their blocks, without visiting them. */
  deleteRanks(from: number, to: number): void {
    if (from >= to) return;
    const [first, last] = [this.at(from) as string, this.at(to - 1) as string];
    this.space.deleteRange(this.#order + first, `${this.#order}${last}\0`);
    this.tree.forgetEnds();
    if (from === 0) this.tree.floor = last;
    if (to === this.count) this.tree.ceiling = first;
    this.cut(first, last, to - from);
  }

  /** The first element, or the last. */
  end(last: boolean): string | undefined {
    const tree = this.tree;
    const known = last ? tree.tail : tree.head;
    if (known.length === 0) this.#readEnd(known, last);
    const found = known[0];
    if (last) tree.ceiling = found;
    else tree.floor = found ?? '';
    return found;
  }

  #readEnd(known: string[], last: boolean): void {
    const tree = this.tree;
    const wasKnown = last ? tree.ceiling !== undefined : tree.floor !== '';
    if (wasKnown && !tree.hasReadAhead) tree.entries += AHEAD_MAX.value;
    tree.hasReadAhead ||= wasKnown;
    const wanted = wasKnown ? Math.min(AHEAD_MAX.value, this.count) : 1;
    const hi = tree.ceiling === undefined ? this.#orderEnd : `${this.#order}${tree.ceiling}\0`;
    let bytes = 0;
    this.space.scan(this.#order + tree.floor, hi, last, (key, value) => {
      bytes += key.length + value.length;
      return known.push(key.slice(1)) < wanted && bytes < AHEAD_BYTES_MAX.value;
    });
  }

  /** Where to begin reading the block with this separator. */
  #start(separator: string): string {
    return separator === '' ? (this.end(false) ?? '') : separator;
  }

  /** The number of elements below `key`, which need not be there. */
  rankOf(key: string): number {
    const { ceiling } = this.tree;
    if (ceiling !== undefined && key > ceiling) return this.count;
    const { rank, separator } = this.blockOf(key);
    const start = this.#start(separator);
    return key <= start ? rank : rank + this.space.count(this.#order + start, this.#order + key);
  }

  /** The element with so many below it; undefined past the end. */
  at(rank: number): string | undefined {
    if (rank < 0 || rank >= this.count) return undefined;
    return rank === 0 || rank === this.count - 1 ? this.end(rank > 0) : this.locate(rank).key;
  }

  /** The element with so many below it, which is there. */
  locate(rank: number): Located {
    assert(rank >= 0 && rank < this.count, 'a rank is within the collection');
    if (rank === 0) return { key: this.end(false) as string, place: 0 };
    if (rank === this.count - 1) {
      const key = this.end(true) as string;
      const weight = this.#weights?.weightOf(this.space.get(this.#order + key) as Buffer) ?? 1;
      return { key, place: weight - 1 };
    }
    const block = this.blockAt(rank);
    return this.#element(block, rank - block.rank);
  }

  /** Makes the index of a space whose elements are `keys`, ascending, and which has none yet. */
  build(keys: readonly string[], weights?: readonly number[]): void {
    const weightAt = (at: number): number => weights?.[at] ?? 1;
    const total = keys.reduce((sum, _key, at) => sum + weightAt(at), 0);
    const size = total <= LEAF_MAX.value ? total : builtOf(LEAF_MAX.value);
    const blocks: Counter[] = [];
    for (let at = 0; at < keys.length;) {
      const separator = at === 0 ? '' : shortestBetween(keys[at - 1] as string, keys[at] as string);
      let count = 0;
      do count += weightAt(at++);
      while (at < keys.length && count + weightAt(at) <= size);
      blocks.push({ separator, count });
    }
    this.buildOver(blocks);
  }

  protected override splitIfTooLarge(within: string): boolean {
    const block = this.blockOf(within);
    const { count } = block;
    if (count <= LEAF_MAX.value) return false;
    const { key, place } = this.#element(block, count >>> 1);
    const middle = (count >>> 1) - place;
    assert(middle > 0, 'an entry weighs at most half a block');
    this.divide(within, {
      separator: shortestBetween(this.#element(block, middle - 1).key, key),
      count: count - middle,
    });
    return true;
  }

  protected override isTooSmall({ count }: Block): boolean {
    return count < LEAF_MAX.value / 4;
  }

  protected override joining(): void {}

  /** The element of a block with so many of it before it. */
  #element(block: Block, index: number): Located {
    const weights = this.#weights;
    const range = this.#rangeOf(block);
    let found: string | undefined;
    let place = 0;
    // The store counts entries without reading their values.
    if (weights === undefined || (weights.isMostlySingle() && this.space.count(...range) === block.count))
      found = this.space.keyAt(...range, index);
    else {
      place = index;
      this.space.scan(...range, false, (key, value) => {
        const weight = weights.weightOf(value);
        if (place < weight) found = key;
        else place -= weight;
        return found === undefined;
      });
    }
    assert(found !== undefined, 'counters are true');
    return { key: found.slice(1), place };
  }

  #rangeOf({ separator, end }: Block): [lo: string, hi: string] {
    const { ceiling } = this.tree;
    const last = ceiling === undefined ? this.#orderEnd : `${this.#order}${ceiling}\0`;
    return [this.#order + this.#start(separator), end === undefined ? last : this.#order + end];
  }

  /** The element `gone` is no more, and `come` is there. */
  #noteEnds(gone: string | undefined, come: string | undefined): void {
    const tree = this.tree;
    tree.stamp = undefined;
    if (come !== undefined) {
      if (come < tree.floor) tree.floor = come;
      if (tree.ceiling !== undefined && come > tree.ceiling) tree.ceiling = come;
    }
    followChange(tree.head, false, gone, come);
    followChange(tree.tail, true, gone, come);
  }
}

/** Keeps the elements that are known at one end without gaps. They never become more. */
function followChange(known: string[], last: boolean, gone: string | undefined, come: string | undefined): void {
  if (come !== undefined) {
    for (let at = known.length - 1; at >= 0; at -= 1) {
      const inner = known[at] as string;
      if (last ? come < inner : come > inner) break;
      if (at + 1 < known.length) known[at + 1] = inner;
      known[at] = come;
    }
  }
  const at = gone === undefined ? -1 : known.indexOf(gone);
  if (at >= 0) known.splice(at, 1);
}
