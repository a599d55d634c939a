/**
 * Rank in an ordered range of elements, below linear: a counted B-tree whose nodes are entries of the ordered store itself.
 *
 *   'i' | level u8 | separator  ->  u48, number of elements from the separator to the next one of this level
 *
 * Level 1 cuts the elements into blocks, level 2 cuts the blocks of level 1, and so on. An insertion adds one to one counter of 6 bytes on
 * each level. What has been read of the levels stays in a tree in memory (index-cache.ts). How the elements of a block are stored, and
 * how large it may be, is a subclass's affair: counted-index.ts or score-pages.ts.
 *
 * Invariants, after each public method of a subclass:
 *  1. Every level has the empty separator, and the separators of level n + 1 are separators of level n.
 *  2. A counter is the number of elements of its range, hence the sum of its children's counters.
 *  3. A block above level 1 has at most FAN_MAX children; the topmost level has at least 2 and at most FAN_MAX entries. With no level at
 *     all there is one block of elements.
 *  4. Blocks below a quarter of their limit are merged with a neighbour of the same parent, unless there is none.
 *
 * `levels` and `count` are kept in the collection's metadata.
 */
import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import { Order } from './element-keys.ts';
import type { ElementSpace } from './element-space.ts';
import type { IndexNode, IndexTree } from './index-cache.ts';

/** What is read at once of a level that is not in memory. */
export const FAN_MAX = threshold('redis.indexFan', 32, 8);
export const leastOf = (size_max: number): number => size_max >> 2;
export const builtOf = (size_max: number): number => size_max - leastOf(size_max);
const COUNTER_BYTES = 6;
const LEVELS_MAX = 8;

export interface Counter {
  readonly separator: string;
  readonly count: number;
}

/** A block of elements. */
export interface Block extends Counter {
  /** The separator of the next one. */
  readonly end: string | undefined;
  /** How many elements are before it. */
  readonly rank: number;
}

/** A block of any level: the entry at a place of a node. */
interface Step {
  readonly node: IndexNode;
  readonly at: number;
}

export abstract class CountedTree {
  /** Number of elements. */
  count: number;
  levels: number;
  protected readonly space: ElementSpace;
  protected readonly tree: IndexTree;

  constructor(space: ElementSpace, tree: IndexTree, count: number, levels: number) {
    this.space = space;
    this.tree = tree;
    this.count = count;
    this.levels = levels;
  }

  /** Calls `divide` until the block of `key` is within its limit. False when it was. */
  protected abstract splitIfTooLarge(key: string): boolean;

  protected abstract isTooSmall(block: Block): boolean;

  /** These neighbours, whose ranks are not told, are about to become one block. */
  protected abstract joining(low: Block, high: Block): void;

  // ---- finding blocks

  protected blockOf(key: string): Block {
    return this.#descend((node) => placeOf(node, key));
  }

  /** The block with the element that has so many below it. */
  protected blockAt(rank: number): Block {
    assert(rank >= 0 && rank < this.count, 'a rank is within the collection');
    return this.#descend(({ counts }, before) => {
      let at = 0;
      for (let end = before + (counts[0] as number); end <= rank; end += counts[at] as number) {
        at += 1;
        assert(at < counts.length, 'counters add up');
      }
      return at;
    });
  }

  /** `choose` is told how many elements are before the node. */
  #descend(choose: (node: IndexNode, before: number) => number): Block {
    let rank = 0;
    for (let level = this.levels, node = this.#top(); node !== undefined; level -= 1) {
      const at = choose(node, rank);
      for (let before = 0; before < at; before += 1) rank += node.counts[before] as number;
      if (level === 1) return blockIn(node, at, rank);
      node = this.#below(level, node, at);
    }
    return { separator: '', count: this.count, end: undefined, rank };
  }

  // ---- counting

  /** Adds to the counters of the blocks of `key`; returns how many elements the lowest of them has. */
  protected add(key: string, by: number): number {
    this.tree.stamp = undefined;
    this.count += by;
    let size = this.count;
    for (let level = this.levels, node = this.#top(); node !== undefined; level -= 1) {
      const at = placeOf(node, key);
      size = this.#addAt(level, node, at, by);
      node = this.#below(level, node, at);
    }
    assert(size >= 0 && this.count >= 0, 'an element that is removed was counted');
    return size;
  }

  /** As `add(before, -1)` and `add(after, 1)`, whose common part costs nothing. */
  protected move(before: string, after: string): void {
    const [giving, taking] = [this.#path(before), this.#path(after)];
    for (let level = 1; level <= this.levels; level += 1) {
      const [gives, takes] = [giving[level - 1] as Step, taking[level - 1] as Step];
      if (isSame(gives, takes)) break;
      this.#addAt(level, gives.node, gives.at, -1);
      this.#addAt(level, takes.node, takes.at, 1);
    }
  }

  /**
   * The `gone` elements from `first` to `last` have been deleted. On each level the blocks of those two become one, and those between go
   * without a visit. A node then has less than twice the allowed size, so a single split puts it right.
   */
  protected cut(first: string, last: string, gone: number): void {
    const [left, right] = [this.#path(first), this.#path(last)];
    // From the first element of the lower block to the first of the higher.
    let between = 0;
    for (let level = this.levels; level > 0; level -= 1) {
      const [{ node, at }, high] = [left[level - 1] as Step, right[level - 1] as Step];
      between += sum(high.node.counts.slice(0, high.at)) - sum(node.counts.slice(0, at));
      const count = between + (high.node.counts[high.at] as number) - gone;
      if (!isSame({ node, at }, high))
        this.space.deleteRange(nodeKey(level, `${first}\0`), nodeKey(level, `${last}\0`));
      this.#write(level, node.keys[at] as string, count);
      // The tree in memory follows: reading it anew would pass all that was ever cut off here.
      const rest = high.at + 1;
      node.keys.splice(at + 1, Number.POSITIVE_INFINITY, ...high.node.keys.slice(rest));
      node.counts.splice(at, Number.POSITIVE_INFINITY, count, ...high.node.counts.slice(rest));
      node.below.splice(at + 1, Number.POSITIVE_INFINITY, ...high.node.below.slice(rest));
      node.end = high.node.end;
    }
    this.tree.stamp = undefined;
    this.tree.entries = Math.max(1, Math.round(this.tree.entries * (1 - gone / this.count)));
    this.count -= gone;
    this.#rebalance(first);
  }

  #rebalance(key: string): void {
    this.splitIfTooLarge(key);
    for (let level = 1; level <= this.levels; level += 1) this.#splitNode(level, this.#path(key));
    this.#dropLevels();
    for (let level = this.levels; level > 0; level = Math.min(level - 1, this.levels)) {
      const path = this.#path(key);
      const { node, at } = path[level - 1] as Step;
      const below = this.#below(level, node, at);
      if (below === undefined ? this.isTooSmall(this.blockOf(key)) : below.keys.length < FAN_MAX.value / 4)
        this.#merge(level, path);
    }
  }

  /** Makes the levels over these blocks of elements, where there are none yet. */
  protected buildOver(blocks: readonly Counter[]): void {
    assert(this.levels === 0 && this.count === 0, 'a tree is built once');
    this.count = sum(blocks.map(({ count }) => count));
    for (let counters = blocks; counters.length > 1;) {
      this.levels += 1;
      for (const { separator, count } of counters) this.#write(this.levels, separator, count);
      if (counters.length <= FAN_MAX.value) return;
      const size = builtOf(FAN_MAX.value);
      const children = counters;
      counters = Array.from({ length: Math.ceil(children.length / size) }, (_, at) => ({
        separator: (children[at * size] as Counter).separator,
        count: sum(children.slice(at * size, (at + 1) * size).map(({ count }) => count)),
      }));
    }
  }

  // ---- keeping blocks within bounds

  /** The upper part of the block of elements that has `key` becomes a block of its own. */
  protected divide(key: string, { separator, count }: Counter): void {
    if (this.levels === 0) this.#addLevel(undefined);
    const path = this.#path(key);
    const { node, at } = path[0] as Step;
    this.#insert(1, node, at, { boundary: separator, count, below: undefined });
    this.#splitNode(1, path);
  }

  /** The block of elements that has `key` has become too small. */
  protected joinWithNeighbour(key: string): void {
    if (this.levels > 0) this.#merge(1, this.#path(key));
  }

  #addLevel(below: IndexNode | undefined): IndexNode {
    this.levels += 1;
    assert(this.levels <= LEVELS_MAX, 'a tree of this fan-out is not higher');
    this.#write(this.levels, '', this.count);
    const top: IndexNode = { keys: [''], counts: [this.count], below: [below], end: undefined };
    this.tree.top = top;
    return top;
  }

  /** The list of blocks of `level` on the path has become longer. */
  #splitNode(level: number, path: Step[]): void {
    const { node } = path[level - 1] as Step;
    if (node.keys.length <= FAN_MAX.value) return;
    if (level === this.levels) path.push({ node: this.#addLevel(node), at: 0 });
    const middle = node.keys.length >>> 1;
    const keys = node.keys.splice(middle);
    const counts = node.counts.splice(middle);
    const right: IndexNode = { keys, counts, below: node.below.splice(middle), end: node.end };
    const boundary = keys[0] as string;
    node.end = boundary;
    const { node: parent, at } = path[level] as Step;
    this.#insert(level + 1, parent, at, { boundary, count: sum(counts), below: right });
    this.#splitNode(level + 1, path);
  }

  /** A part of the block at a place becomes the next block. */
  #insert(
    level: number,
    node: IndexNode,
    at: number,
    block: { readonly boundary: string; readonly count: number; readonly below: IndexNode | undefined },
  ): void {
    this.#addAt(level, node, at, -block.count);
    node.keys.splice(at + 1, 0, block.boundary);
    node.counts.splice(at + 1, 0, block.count);
    node.below.splice(at + 1, 0, block.below);
    this.#write(level, block.boundary, block.count);
    this.tree.entries += 1;
  }

  /** The block of `level` on the path has become too small: joins it with a neighbour. */
  #merge(level: number, path: Step[]): void {
    const { node, at } = path[level - 1] as Step;
    // An only child stays as it is: its parent is merged when that becomes too small.
    if (node.keys.length === 1) return;
    const left = Math.max(0, at - 1);
    const right = left + 1;
    const low = this.#below(level, node, left);
    const high = this.#below(level, node, right);
    if (low !== undefined && high !== undefined) {
      low.keys.push(...high.keys);
      low.counts.push(...high.counts);
      low.below.push(...high.below);
      low.end = high.end;
    }
    if (level === 1) this.joining(blockIn(node, left, Number.NaN), blockIn(node, right, Number.NaN));
    this.#delete(level, node.keys[right] as string);
    this.#addAt(level, node, left, node.counts[right] as number);
    for (const list of [node.keys, node.counts, node.below]) list.splice(right, 1);
    this.tree.entries -= 1;
    path[level - 1] = { node, at: left };
    if (low !== undefined && low.keys.length > FAN_MAX.value) {
      path[level - 2] = { node: low, at: 0 };
      this.#splitNode(level - 1, path);
    } else if (low === undefined && this.splitIfTooLarge(node.keys[left] as string)) return;
    else if (level === this.levels) this.#dropLevels();
    else if (node.keys.length < leastOf(FAN_MAX.value)) this.#merge(level + 1, path);
  }

  #dropLevels(): void {
    for (let top = this.#top(); top !== undefined && top.keys.length === 1; top = this.#top()) {
      this.tree.top = this.#below(this.levels, top, 0);
      this.#delete(this.levels, '');
      this.levels -= 1;
    }
  }

  // ---- the tree in memory

  /** Where `key` lies, by level. */
  #path(key: string): Step[] {
    const path = new Array<Step>(this.levels);
    for (let level = this.levels, node = this.#top(); node !== undefined; level -= 1) {
      const at = placeOf(node, key);
      path[level - 1] = { node, at };
      node = this.#below(level, node, at);
    }
    return path;
  }

  #addAt(level: number, node: IndexNode, at: number, by: number): number {
    const count = (node.counts[at] as number) + by;
    node.counts[at] = count;
    this.#write(level, node.keys[at] as string, count);
    return count;
  }

  #top(): IndexNode | undefined {
    if (this.levels === 0) return undefined;
    this.tree.top ??= this.#read(this.levels, '', undefined);
    return this.tree.top;
  }

  /** The blocks that one of `level` consists of; undefined when those are elements. */
  #below(level: number, node: IndexNode, at: number): IndexNode | undefined {
    if (level === 1) return undefined;
    const known = node.below[at];
    if (known !== undefined) return known;
    const end = at + 1 < node.keys.length ? node.keys[at + 1] : node.end;
    const below = this.#read(level - 1, node.keys[at] as string, end);
    node.below[at] = below;
    return below;
  }

  #read(level: number, from: string, end: string | undefined): IndexNode {
    const keys: string[] = [];
    const counts: number[] = [];
    this.#visit(level, from, end, ({ separator, count }) => {
      keys.push(separator);
      counts.push(count);
      return true;
    });
    assert(keys[0] === from, 'every level has a block for each key');
    this.tree.entries += keys.length;
    return { keys, counts, below: new Array<IndexNode | undefined>(keys.length), end };
  }

  // ---- entries

  #visit(level: number, from: string, to: string | undefined, visit: (counter: Counter) => boolean): void {
    const end = to === undefined ? nodeKey(level + 1, '') : nodeKey(level, to);
    this.space.scan(nodeKey(level, from), end, false, (key, value) =>
      visit({ separator: key.slice(2), count: counterOf(value) }),
    );
  }

  #write(level: number, separator: string, count: number): void {
    this.tree.stamp = undefined;
    const value = Buffer.allocUnsafe(COUNTER_BYTES);
    value.writeUIntBE(count, 0, COUNTER_BYTES);
    this.space.put(nodeKey(level, separator), value);
  }

  #delete(level: number, separator: string): void {
    this.space.delete(nodeKey(level, separator));
  }
}

/** The place of the last separator that is not above `key`. */
function placeOf({ keys }: IndexNode, key: string): number {
  let low = 0;
  let high = keys.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if ((keys[middle] as string) <= key) low = middle;
    else high = middle - 1;
  }
  return low;
}

function nodeKey(level: number, separator: string): string {
  return `${Order.index}${String.fromCharCode(level)}${separator}`;
}

function counterOf(value: Buffer): number {
  return value.readUIntBE(0, COUNTER_BYTES);
}

function isSame(a: Step, b: Step): boolean {
  return a.node === b.node && a.at === b.at;
}

function sum(counts: readonly number[]): number {
  let total = 0;
  for (const count of counts) total += count;
  return total;
}

/** The shortest text that is above `left` and not above `right`. */
export function shortestBetween(left: string, right: string): string {
  let same = 0;
  while (same < left.length && left.charCodeAt(same) === right.charCodeAt(same)) same += 1;
  return right.slice(0, same + 1);
}

function blockIn({ keys, counts, end }: IndexNode, at: number, rank: number): Block {
  return { separator: keys[at] as string, count: counts[at] as number, end: keys[at + 1] ?? end, rank };
}
