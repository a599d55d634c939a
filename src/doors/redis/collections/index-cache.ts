/**
 * What lately used counted trees (counted-tree.ts) have read of their entries, so that finding a rank or a block needs no
 * look into the store above the elements.
 *
 * A tree is true for one write of its collection, which the stamp of the metadata names (value.ts): whoever opens the
 * collection at another stamp begins with an empty tree. A writer takes the stamp away with its first change and gives the new
 * one when it saves; what is never saved, or is discarded with the leader's term, is never found again. So nobody has to tell
 * this cache of lost leadership, snapshots or removed keys.
 *
 * One cache serves a door.
 */

import { threshold } from '../../../base/thresholds.ts';
import { DoorCache } from '../../common/door-cache.ts';
import { stampOf } from '../keys/value.ts';

/** Neighbouring entries of one level, whose parent is one entry of the next level. */
export interface IndexNode {
  /** Separators, ascending. */
  readonly keys: string[];
  readonly counts: number[];
  /** By place in `keys`: the blocks that each consists of, as far as they have been read. */
  readonly below: (IndexNode | undefined)[];
  /** The separator at which the node's range ends; undefined at the end of the level. */
  end: string | undefined;
}

const TREE_BYTES = 400;
const NODE_BYTES = 300;
const ENTRY_BYTES = 70;
const DRIFT_PART = 1 / 4;
const DRIFT_MIN = 16;

export class IndexTree {
  top: IndexNode | undefined;
  /** The elements at each end, from the outermost inwards, as far as they are known. */
  head: string[] = [];
  tail: string[] = [];
  hasReadAhead = false;
  /**
   * No element is below `floor` or above `ceiling`. A new end is looked for from there: beyond lie the tombstones of all
   * that was popped since the last flush.
   */
  floor = '';
  ceiling: string | undefined;
  /** Undefined when it is not that of any metadata value (yet). */
  stamp: string | undefined;
  #entries = 1;
  /** How much it has changed since it was last weighed, in entries. */
  #drift = 0;
  /** Asks the cache to weigh it again. */
  onDrift: (() => void) | undefined;

  constructor(stamp: string | undefined) {
    this.stamp = stamp;
  }

  /** Of all nodes and ends that were read. */
  get entries(): number {
    return this.#entries;
  }

  set entries(count: number) {
    this.changed(Math.abs(count - this.#entries));
    this.#entries = count;
  }

  /** Weighing looks at all entries, so it waits until a part of them may be others. */
  changed(entries: number): void {
    this.#drift += entries;
    if (this.#drift < Math.max(DRIFT_MIN, this.#entries * DRIFT_PART)) return;
    this.#drift = 0;
    this.onDrift?.();
  }

  get kept_bytes(): number {
    const ends = [this.floor, this.ceiling ?? '', ...this.head, ...this.tail];
    return TREE_BYTES + bytesOfTexts(ends) + bytesOfNode(this.top);
  }

  /** No element lies outside of these either. */
  narrow(floor: string, ceiling: string): void {
    if (floor > this.floor) this.floor = floor;
    if (this.ceiling === undefined || ceiling < this.ceiling) this.ceiling = ceiling;
  }

  /** Elements were deleted past the tree. `floor` and `ceiling` stay true. */
  forgetEnds(): void {
    this.head = [];
    this.tail = [];
  }
}

/** With usual members, an entry takes 100 to 200 bytes. */
const ENTRIES_MAX = threshold('redis.cachedIndexEntries', 100_000, 4);
const USUAL_ENTRY_BYTES = 200;

export class IndexCache {
  /** By what names the collection. */
  readonly #trees: DoorCache<string, IndexTree>;
  /** Trees are filled after they were opened, and a reader does not come back. They are weighed at the next `open`. */
  readonly #unweighed = new Map<string, IndexTree>();

  constructor(bytes_max = ENTRIES_MAX.value * USUAL_ENTRY_BYTES) {
    this.#trees = new DoorCache({ bytes_max });
  }

  /** The tree of the collection `id` of a slot, as it is at the metadata value `raw`. */
  open(slot: number, id: string, raw: Buffer): IndexTree {
    if (this.#unweighed.size > 0) this.#weigh();
    const name = nameOf(slot, id);
    const stamp = stampOf(raw);
    const kept = this.#trees.get(name);
    return kept?.stamp === stamp ? kept : this.#add(name, new IndexTree(stamp));
  }

  /** The collection has been changed, and is at `raw` what the tree says. */
  save(slot: number, id: string, tree: IndexTree, raw: Buffer): void {
    tree.stamp = stampOf(raw);
    const name = nameOf(slot, id);
    if (this.#trees.get(name) === tree) tree.changed(1);
    else this.#add(name, tree);
  }

  /** The collection has got the metadata value `after`, and its index has not been touched. */
  saveUntouched(slot: number, id: string, before: Buffer, after: Buffer): void {
    const kept = this.#trees.get(nameOf(slot, id));
    if (kept?.stamp === stampOf(before)) kept.stamp = stampOf(after);
  }

  /** For another history of the data, in which the same stamps name other writes. */
  clear(): void {
    this.#trees.clear();
    this.#unweighed.clear();
  }

  #add(name: string, tree: IndexTree): IndexTree {
    this.#trees.set(name, tree, TREE_BYTES);
    tree.onDrift = () => this.#unweighed.set(name, tree);
    tree.onDrift();
    return tree;
  }

  #weigh(): void {
    for (const [name, tree] of this.#unweighed) {
      if (this.#trees.get(name) === tree) this.#trees.set(name, tree, tree.kept_bytes);
    }
    this.#unweighed.clear();
  }
}

function bytesOfNode(node: IndexNode | undefined): number {
  if (node === undefined) return 0;
  return node.below.reduce((sum, below) => sum + bytesOfNode(below), NODE_BYTES + bytesOfTexts(node.keys));
}

function bytesOfTexts(texts: readonly string[]): number {
  return texts.reduce((sum, { length }) => sum + ENTRY_BYTES + length, 0);
}

function nameOf(slot: number, id: string): string {
  return String.fromCharCode(slot) + id;
}
