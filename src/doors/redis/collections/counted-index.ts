/**
 * Rank in an ordered range of elements, below linear: a counted B-tree whose nodes are entries of the ordered store
 * itself.
 *
 *   'i' | level u8 | separator  ->  u48, number of elements from the separator to the next one of this level
 *
 * Level 1 cuts the elements into blocks, level 2 cuts the blocks of level 1, and so on. Elements are never touched: an
 * insertion adds one to one counter of 6 bytes on each level. A block that has become too large or too small is put right
 * by looking at that block alone. What has been read of the levels stays in a tree in memory (index-cache.ts); the elements of
 * one block are counted by the store, or found among their fingerprints in that tree.
 *
 * Invariants, after each method:
 *  1. Every level has the empty separator, and the separators of level n + 1 are separators of level n.
 *  2. A counter is the number of elements of its range, hence the sum of its children's counters.
 *  3. A level-1 block has at most LEAF_MAX elements, any other at most FAN_MAX children; the topmost level has at least 2
 *     and at most FAN_MAX entries. With no level at all there are at most LEAF_MAX elements.
 *  4. Blocks below a quarter of that are merged with a neighbour of the same parent, unless there is none.
 *
 * An entry of a list can hold several elements, up to half of LEAF_MAX, and counts as that many: its weight. Blocks are cut between
 * entries, so one may exceed LEAF_MAX by less than an entry's weight. Ranks of keys and fingerprints are not for such an index.
 *
 * Used by all large collections (collection.ts). `levels` and `count` are kept in the collection's metadata.
 */
import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import { scanHashHalves } from '../keys/scan-hash.ts';
import type { ElementSpace } from './element-space.ts';
import type { IndexNode, IndexTree } from './index-cache.ts';

/** Elements that a look-up lets the store count; half of it on average. */
export const LEAF_MAX = threshold('redis.indexLeaf', 128, 4);
/** What is read at once of a level that is not in memory. */
export const FAN_MAX = threshold('redis.indexFan', 32, 8);
/** What is read at once at an end from which elements are taken: to begin a scan costs more than to go on with it. */
const AHEAD_MAX = threshold('redis.elementsAhead', 16);
const AHEAD_BYTES_MAX = threshold('redis.bytesAhead', 16_384);
const leastOf = (size_max: number): number => size_max >> 2;
const builtOf = (size_max: number): number => size_max - leastOf(size_max);
const COUNTER_BYTES = 6;
const LEVELS_MAX = 8;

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

interface Entry {
  /** The separator, or on level 0 the element. */
  readonly key: string;
  readonly count: number;
}

/** A block: the entry at a place of a node. */
interface Step {
  readonly node: IndexNode;
  readonly at: number;
}

export class CountedIndex {
  /** Number of elements. */
  count: number;
  levels: number;
  readonly #space: ElementSpace;
  readonly #tree: IndexTree;
  /** First char of the elements that are counted. */
  readonly #order: string;
  readonly #orderEnd: string;
  readonly #weights: Weights | undefined;

  constructor(space: ElementSpace, tree: IndexTree, order: string, count: number, levels: number, weights?: Weights) {
    this.#weights = weights;
    this.#space = space;
    this.#tree = tree;
    this.#order = order;
    this.#orderEnd = String.fromCharCode(order.charCodeAt(0) + 1);
    this.count = count;
    this.levels = levels;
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
    this.#tree.stamp = undefined;
    this.count += by;
    const size = this.#add(key, by);
    assert(size >= 0 && this.count >= 0, 'an element that is removed was counted');
    if (by > 0 && size > LEAF_MAX.value) {
      if (this.levels === 0) this.#addLevel(undefined);
      this.#splitLeaf(this.#path(key));
    } else if (by < 0 && this.levels > 0 && size < leastOf(LEAF_MAX.value)) this.#merge(1, this.#path(key));
  }

  /**
   * Deletes the elements from <= rank < to, which are whole entries, from the space, and their blocks, without visiting them. On each level the blocks of the
   * first and the last one become one, which has less than twice the allowed size: a single split puts it right.
   */
  deleteRanks(from: number, to: number): void {
    if (from >= to) return;
    const [first, last] = [this.at(from) as string, this.at(to - 1) as string];
    const [left, right] = [this.#path(first), this.#path(last)];
    let [leftRank, rightRank] = [0, 0];
    for (let level = this.levels; level > 0; level -= 1) {
      const [low, high] = [left[level - 1] as Step, right[level - 1] as Step];
      leftRank += sum(low.node.counts.slice(0, low.at));
      rightRank += sum(high.node.counts.slice(0, high.at));
      const count = rightRank + (high.node.counts[high.at] as number) - leftRank - (to - from);
      if (!isSame(low, high)) this.#space.deleteRange(nodeKey(level, `${first}\0`), nodeKey(level, `${last}\0`));
      this.#write(level, low.node.keys[low.at] as string, count);
    }
    this.#space.deleteRange(this.#order + first, `${this.#order}${last}\0`);
    this.#tree.forget();
    if (from === 0) this.#tree.floor = last;
    if (to === this.count) this.#tree.ceiling = first;
    this.count -= to - from;
    this.#rebalance(first);
  }

  #rebalance(key: string): void {
    for (let level = 1; level <= this.levels; level += 1) {
      if (level === 1 && this.#fullness(1, key) > 1) this.#splitLeaf(this.#path(key));
      this.#splitNode(level, this.#path(key));
    }
    this.#dropLevels();
    for (let level = this.levels; level > 0; level = Math.min(level - 1, this.levels)) {
      if (this.#fullness(level, key) < 1 / 4) this.#merge(level, this.#path(key));
    }
  }

  /** The size of the block of `key` on a level, in parts of what is allowed. */
  #fullness(level: number, key: string): number {
    const { node, at } = this.#path(key)[level - 1] as Step;
    const below = this.#below(level, node, at);
    return below === undefined ? (node.counts[at] as number) / LEAF_MAX.value : below.keys.length / FAN_MAX.value;
  }

  /**
   * As `removed(before)` and `inserted(after)`, whose common part costs nothing. False, and nothing has been done, when one of
   * their blocks would have to be put right: then they have to be called.
   */
  moved(before: string, after: string): boolean {
    const giving = this.#path(before);
    const taking = this.#path(after);
    const [from, to] = [giving[0], taking[0]];
    if (from !== undefined && to !== undefined && !isSame(from, to)) {
      if ((from.node.counts[from.at] as number) <= leastOf(LEAF_MAX.value)) return false;
      if ((to.node.counts[to.at] as number) >= LEAF_MAX.value) return false;
      this.#tree.stamp = undefined;
      for (let level = 1; level <= this.levels; level += 1) {
        const [gives, takes] = [giving[level - 1] as Step, taking[level - 1] as Step];
        if (isSame(gives, takes)) break;
        this.#addAt(level, gives.node, gives.at, -1);
        this.#addAt(level, takes.node, takes.at, 1);
      }
    }
    if (from !== undefined) this.#forgetElements(from.node, from.at);
    this.#noteEnds(before, after);
    return true;
  }

  /** The first element, or the last. */
  end(last: boolean): string | undefined {
    const tree = this.#tree;
    const known = last ? tree.tail : tree.head;
    if (known.length === 0) this.#readEnd(known, last);
    const found = known[0];
    if (last) tree.ceiling = found;
    else tree.floor = found ?? '';
    return found;
  }

  #readEnd(known: string[], last: boolean): void {
    const tree = this.#tree;
    const wasKnown = last ? tree.ceiling !== undefined : tree.floor !== '';
    if (wasKnown && !tree.hasReadAhead) tree.entries += AHEAD_MAX.value;
    tree.hasReadAhead ||= wasKnown;
    const wanted = wasKnown ? Math.min(AHEAD_MAX.value, this.count) : 1;
    const hi = tree.ceiling === undefined ? this.#orderEnd : `${this.#order}${tree.ceiling}\0`;
    let bytes = 0;
    this.#space.scan(this.#order + tree.floor, hi, last, (key, value) => {
      bytes += key.length + value.length;
      return known.push(key.slice(1)) < wanted && bytes < AHEAD_BYTES_MAX.value;
    });
  }

  /** Where to begin reading the block with this separator. */
  #start(separator: string): string {
    return separator === '' ? (this.end(false) ?? '') : separator;
  }

  /** The number of elements below `key`, which need not be there. It is cheaper when it is known that it `isThere`. */
  rankOf(key: string, isThere = false): number {
    const { ceiling } = this.#tree;
    if (ceiling !== undefined && key > ceiling) return this.count;
    let rank = 0;
    let from = '';
    for (let level = this.levels, node = this.#top(); node !== undefined; level -= 1) {
      const at = placeOf(node, key);
      for (let before = 0; before < at; before += 1) rank += node.counts[before] as number;
      const place = level === 1 && isThere ? this.#placeByFingerprint(node, at, key) : -1;
      if (place >= 0) return rank + place;
      from = node.keys[at] as string;
      node = this.#below(level, node, at);
    }
    const start = this.#start(from);
    return key <= start ? rank : rank + this.#space.count(this.#order + start, this.#order + key);
  }

  /**
   * -1 when the store has to count. That seeks in every run, and is two thirds of a ZRANK. Reading the whole block costs more still, so
   * it waits for the second question without a change in between.
   */
  #placeByFingerprint(node: IndexNode, at: number, key: string): number {
    if (node.below[at] === '' && this.#tree.hasRoom) this.#readFingerprints(node, at);
    node.below[at] ??= '';
    const prints = node.below[at] as string;
    if (prints === '') return -1;
    const print = String.fromCharCode(fingerprintOf(key));
    const place = prints.indexOf(print);
    assert(place >= 0, 'an element is among the fingerprints of its block');
    return prints.includes(print, place + 1) ? -1 : place;
  }

  #readFingerprints(node: IndexNode, at: number): void {
    const prints: number[] = [];
    const [lo, hi] = this.#rangeOf({ node, at });
    this.#space.scan(lo, hi, false, (key) => prints.push(fingerprintOf(key.slice(1))) > 0);
    assert(prints.length === node.counts[at], 'counters are true');
    node.below[at] = String.fromCharCode(...prints);
    this.#tree.entries += 1;
  }

  #forgetElements(node: IndexNode, at: number): void {
    if (node.below[at]) this.#tree.entries -= 1;
    node.below[at] = undefined;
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
      const weight = this.#weights?.weightOf(this.#space.get(this.#order + key) as Buffer) ?? 1;
      return { key, place: weight - 1 };
    }
    let rest = rank;
    let block: Step | undefined;
    for (let level = this.levels, node = this.#top(); node !== undefined; level -= 1) {
      let at = 0;
      while (rest >= (node.counts[at] as number)) {
        rest -= node.counts[at] as number;
        at += 1;
        assert(at < node.counts.length, 'counters add up');
      }
      block = { node, at };
      node = this.#below(level, node, at);
    }
    return this.#element(block, rest);
  }

  /** Makes the index of a space whose elements are `keys`, ascending, and which has none yet. */
  build(keys: readonly string[], weights?: readonly number[]): void {
    assert(this.levels === 0 && this.count === 0, 'an index is built once');
    this.count = weights === undefined ? keys.length : sum(weights);
    if (this.count <= LEAF_MAX.value) return;
    let entries = keys.map((key, at) => ({ key, count: weights?.[at] ?? 1 }));
    for (
      let size = builtOf(LEAF_MAX.value);
      this.levels === 0 || entries.length > FAN_MAX.value;
      size = builtOf(FAN_MAX.value)
    ) {
      entries = this.#group(entries, size);
      this.levels += 1;
      for (const entry of entries) this.#write(this.levels, entry.key, entry.count);
    }
  }

  #group(children: readonly Entry[], size: number): Entry[] {
    const groups: Entry[] = [];
    for (let at = 0; at < children.length;) {
      const from = at;
      let count = 0;
      // The size of a block of level 1 is in elements, and that of any other in children.
      const fits = (child: Entry): boolean => (this.levels === 0 ? count + child.count : at - from + 1) <= size;
      do count += (children[at++] as Entry).count;
      while (at < children.length && fits(children[at] as Entry));
      groups.push({ key: this.#boundary(children, from), count });
    }
    return groups;
  }

  /** The separator before children[at]. Between elements it is as short as can be. */
  #boundary(children: readonly Entry[], at: number): string {
    if (at === 0) return '';
    const right = (children[at] as Entry).key;
    return this.levels === 0 ? shortestBetween((children[at - 1] as Entry).key, right) : right;
  }

  // ---- keeping blocks within bounds

  #addLevel(below: IndexNode | undefined): IndexNode {
    this.levels += 1;
    assert(this.levels <= LEVELS_MAX, 'a tree of this fan-out is not higher');
    this.#write(this.levels, '', this.count);
    const top: IndexNode = { keys: [''], counts: [this.count], below: [below], end: undefined };
    this.#tree.top = top;
    return top;
  }

  /** The block of elements at the end of the path is too large. */
  #splitLeaf(path: Step[]): void {
    const { node, at } = path[0] as Step;
    const count = node.counts[at] as number;
    const { key, place } = this.#element(path[0], count >>> 1);
    const middle = (count >>> 1) - place;
    assert(middle > 0, 'an entry weighs at most half a block');
    const boundary = shortestBetween(this.#element(path[0], middle - 1).key, key);
    this.#insert(1, node, at, { boundary, count: count - middle, below: undefined });
    this.#splitNode(1, path);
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
    this.#tree.entries += 1;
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
    if (level === 1) this.#forgetElements(node, right);
    this.#delete(level, node.keys[right] as string);
    this.#addAt(level, node, left, node.counts[right] as number);
    for (const list of [node.keys, node.counts, node.below]) list.splice(right, 1);
    this.#tree.entries -= 1;
    path[level - 1] = { node, at: left };
    const isSplitAgain =
      low === undefined ? (node.counts[left] as number) > LEAF_MAX.value : low.keys.length > FAN_MAX.value;
    if (!isSplitAgain) {
      if (level === this.levels) this.#dropLevels();
      else if (node.keys.length < leastOf(FAN_MAX.value)) this.#merge(level + 1, path);
    } else if (low === undefined) this.#splitLeaf(path);
    else {
      path[level - 2] = { node: low, at: 0 };
      this.#splitNode(level - 1, path);
    }
  }

  #dropLevels(): void {
    for (let top = this.#top(); top !== undefined && top.keys.length === 1; top = this.#top()) {
      this.#tree.top = this.#below(this.levels, top, 0);
      this.#delete(this.levels, '');
      this.levels -= 1;
    }
  }

  /** The element of a block with so many of it before it. An index without levels has no blocks. */
  #element(block: Step | undefined, index: number): Located {
    const weights = this.#weights;
    const range = this.#rangeOf(block);
    let found: string | undefined;
    let place = 0;
    // The store counts entries without reading their values.
    const count = block?.node.counts[block.at] ?? this.count;
    if (weights === undefined || (weights.isMostlySingle() && this.#space.count(...range) === count))
      found = this.#space.keyAt(...range, index);
    else {
      place = index;
      this.#space.scan(...range, false, (key, value) => {
        const weight = weights.weightOf(value);
        if (place < weight) found = key;
        else place -= weight;
        return found === undefined;
      });
    }
    assert(found !== undefined, 'counters are true');
    return { key: found.slice(1), place };
  }

  #rangeOf(block: Step | undefined): [lo: string, hi: string] {
    const lo = this.#order + this.#start(block?.node.keys[block.at] ?? '');
    const end = block?.node.keys[block.at + 1] ?? block?.node.end;
    return [lo, end === undefined ? this.#orderEnd : this.#order + end];
  }

  // ---- the tree in memory

  /** Adds to the counters of the blocks of `key`; returns how many elements the lowest of them has. */
  #add(key: string, by: number): number {
    let size = this.count;
    for (let level = this.levels, node = this.#top(); node !== undefined; level -= 1) {
      const at = placeOf(node, key);
      size = this.#addAt(level, node, at, by);
      node = this.#below(level, node, at);
    }
    return size;
  }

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
    if (level === 1) this.#forgetElements(node, at);
    this.#write(level, node.keys[at] as string, count);
    return count;
  }

  /** The element `gone` is no more, and `come` is there. */
  #noteEnds(gone: string | undefined, come: string | undefined): void {
    const tree = this.#tree;
    tree.stamp = undefined;
    if (come !== undefined) {
      if (come < tree.floor) tree.floor = come;
      if (tree.ceiling !== undefined && come > tree.ceiling) tree.ceiling = come;
    }
    followChange(tree.head, false, gone, come);
    followChange(tree.tail, true, gone, come);
  }

  #top(): IndexNode | undefined {
    if (this.levels === 0) return undefined;
    this.#tree.top ??= this.#read(this.levels, '', undefined);
    return this.#tree.top;
  }

  /** The blocks that one of `level` consists of; undefined when those are elements. */
  #below(level: number, node: IndexNode, at: number): IndexNode | undefined {
    if (level === 1) return undefined;
    const known = node.below[at] as IndexNode | undefined;
    if (known !== undefined) return known;
    const end = at + 1 < node.keys.length ? node.keys[at + 1] : node.end;
    const below = this.#read(level - 1, node.keys[at] as string, end);
    node.below[at] = below;
    return below;
  }

  #read(level: number, from: string, end: string | undefined): IndexNode {
    const keys: string[] = [];
    const counts: number[] = [];
    this.#visit(level, from, end, ({ key, count }) => {
      keys.push(key);
      counts.push(count);
      return true;
    });
    assert(keys[0] === from, 'every level has a block for each key');
    this.#tree.entries += keys.length;
    return { keys, counts, below: new Array<IndexNode | undefined>(keys.length), end };
  }

  // ---- entries

  #visit(level: number, from: string, to: string | undefined, visit: (entry: Entry) => boolean): void {
    const end = to === undefined ? nodeKey(level + 1, '') : nodeKey(level, to);
    this.#space.scan(nodeKey(level, from), end, false, (key, value) =>
      visit({ key: key.slice(2), count: counterOf(value) }),
    );
  }

  #write(level: number, separator: string, count: number): void {
    const value = Buffer.allocUnsafe(COUNTER_BYTES);
    value.writeUIntBE(count, 0, COUNTER_BYTES);
    this.#space.put(nodeKey(level, separator), value);
  }

  #delete(level: number, separator: string): void {
    this.#space.delete(nodeKey(level, separator));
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

function fingerprintOf(key: string): number {
  return scanHashHalves(key)[1] & 0xffff;
}

function nodeKey(level: number, separator: string): string {
  return `i${String.fromCharCode(level)}${separator}`;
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
function shortestBetween(left: string, right: string): string {
  let same = 0;
  while (same < left.length && left.charCodeAt(same) === right.charCodeAt(same)) same += 1;
  return right.slice(0, same + 1);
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
