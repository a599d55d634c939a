/**
 * Keys of any length, in their order, over a store whose keys are short. A long key is cut: its stem stands in its place as a fork, and the
 * rest under the hash of the stem, where it is cut again if need be. Other keys are stored as they are.
 *
 *   stem | 00                                               a fork: there are keys that go on from here; no value
 *   space 19 | slot u16 | 'b' sha256 of the stem | rest     one of them, with its value
 *   space 19 | slot u16 | 'f' stem | 00                     the fork once more, so that a range is deleted without being read
 */

import { createHash } from 'node:crypto';
import { assert } from '../../../base/assert.ts';
import type { FollowedWrites } from '../../../cluster/backup/loading.ts';
import { type ByteKey, KEY_BYTES_MAX, type Visitor } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { afterPrefix } from '../types/key-format.ts';
import { firstKey } from './first-key.ts';
import { SPACE_BYTES, slotOfKey, spaceOfKey } from './layout.ts';
import { Space, tabletHead } from './tablet-keys.ts';

/** Longer than any key of the first version, and leaves room for the list of forks. Stored keys depend on it. */
export const STEM_BYTES = 1_890;
assert(STEM_BYTES + 9 <= KEY_BYTES_MAX, 'the bound behind a listed fork is a key of the store');

/** Behind space and slot. The hash follows it. */
const LETTER_AT = 4 + 2;
const BRANCH_BYTES = LETTER_AT + 1 + 32;
const NOTHING = Buffer.alloc(0);

/**
 * On a standby. Derived states watch whole keys, and the stored rest of a long key does not tell its stem. So when one changes, the states
 * of all tables that have long keys in its section begin anew.
 */
export function followLongKeys(transaction: Transaction): FollowedWrites {
  const lists = new Set<ByteKey>();
  const changed = (key: ByteKey): void => {
    if (key.length > STEM_BYTES) transaction.derived?.dropWithPrefix(key.slice(0, SPACE_BYTES));
    if (key[LETTER_AT] !== 'b' || spaceOfKey(key) !== Space.records) return;
    const list = forkListHead(slotOfKey(key));
    if (lists.has(list)) return;
    lists.add(list);
    for (let fork = firstKey(transaction, list, afterPrefix(list)); fork !== undefined;) {
      const space = fork.slice(list.length, list.length + SPACE_BYTES);
      transaction.derived?.dropWithPrefix(space);
      fork = firstKey(transaction, afterPrefix(list + space), afterPrefix(list));
    }
  };
  return { written: changed, rangeDeleted: changed, committed: () => undefined };
}

/** Used again and again: short keys cost a look at their length. */
export class LongKeys implements Transaction {
  #inner!: Transaction;
  #slotFirst = 0;
  #stems = '';
  #visit: Visitor = () => false;
  /** Why the last scan of the store has ended: at this fork, '' at its end, null because the visitor had enough. */
  #stop: ByteKey | null = '';

  over(inner: Transaction, slotFirst: number): this {
    this.#inner = inner;
    this.#slotFirst = slotFirst;
    return this;
  }

  get now_ms(): number {
    return this.#inner.now_ms;
  }

  get doubt_ms(): number {
    return this.#inner.doubt_ms ?? 0;
  }

  get isOnReserve(): boolean {
    return this.#inner.isOnReserve === true;
  }

  get derived(): Transaction['derived'] {
    return this.#inner.derived;
  }

  get disk(): Transaction['disk'] {
    return this.#inner.disk;
  }

  get term(): number {
    return this.#inner.term;
  }

  get sequence(): number {
    return this.#inner.sequence;
  }

  get lineage(): object | undefined {
    return this.#inner.lineage;
  }

  get(key: ByteKey): Buffer | undefined {
    if (key.length <= STEM_BYTES) return this.#inner.get(key);
    return this.#inner.get(forkOf(key)) === undefined ? undefined : this.get(this.#rest(key));
  }

  put(key: ByteKey, value: Buffer): void {
    if (key.length <= STEM_BYTES) {
      this.#inner.put(key, value);
      return;
    }
    const fork = forkOf(key);
    if (this.#inner.get(fork) === undefined) {
      this.#inner.put(fork, NOTHING);
      this.#inner.put(this.#listed(fork), NOTHING);
    }
    this.put(this.#rest(key), value);
    // The tablet sees only its parts.
    this.derived?.written(key);
  }

  delete(key: ByteKey): void {
    if (key.length <= STEM_BYTES) this.#inner.delete(key);
    else if (this.#inner.get(forkOf(key)) !== undefined) {
      this.delete(this.#rest(key));
      this.#prune(forkOf(key));
      this.derived?.written(key);
    }
  }

  deleteRange(lo: ByteKey, hi: ByteKey): void {
    if (lo >= hi) return;
    const forks: ByteKey[] = [];
    this.#inner.scan(
      this.#listed(before(lo)),
      this.#listed(behind(hi)),
      false,
      (key) => forks.push(key.slice(-STEM_BYTES - 1)) > 0,
    );
    // A fork at either end may keep some of its keys.
    if (behind(lo) < before(hi)) this.#inner.deleteRange(behind(lo), before(hi));
    for (const fork of forks) {
      this.deleteRange(...this.#within(fork, lo, hi));
      this.#prune(fork);
    }
  }

  /** `stems`: in a branch, what its keys begin with. */
  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor, stems = ''): void {
    let from = before(lo);
    let to = behind(hi);
    this.#stop = '';
    while (from < to && this.#stop !== null) {
      this.#visit = visit;
      this.#stems = stems;
      this.#inner.scan(from, to, reverse, this.#onKey);
      const fork: ByteKey | null = this.#stop;
      if (fork === null || fork === '') return;
      this.scan(...this.#within(fork, lo, hi), reverse, visit, this.#whole(fork.slice(0, STEM_BYTES)));
      if (reverse) to = fork;
      else from = `${fork}\x00`;
    }
  }

  /** Only for ranges without long keys. */
  count(lo: ByteKey, hi: ByteKey): number {
    return this.#inner.count(lo, hi);
  }

  /** Only for ranges without long keys. */
  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined {
    return this.#inner.keyAt(lo, hi, index);
  }

  readonly #onKey: Visitor = (key, value) => {
    if (key.length > STEM_BYTES) this.#stop = key;
    else if (!this.#visit(this.#whole(key), value)) this.#stop = null;
    return this.#stop === '';
  };

  #whole(key: ByteKey): ByteKey {
    return this.#stems === '' ? key : this.#stems + key.slice(BRANCH_BYTES);
  }

  /** The part of a range that goes on from a fork, where it is stored. */
  #within(fork: ByteKey, lo: ByteKey, hi: ByteKey): [ByteKey, ByteKey] {
    const branch = this.#branch(fork);
    return [before(lo) === fork ? this.#rest(lo) : branch, before(hi) === fork ? this.#rest(hi) : afterPrefix(branch)];
  }

  #prune(fork: ByteKey): void {
    const branch = this.#branch(fork);
    if (this.#inner.keyAt(branch, afterPrefix(branch), 0) !== undefined) return;
    this.#inner.delete(fork);
    this.#inner.delete(this.#listed(fork));
  }

  #branch(key: ByteKey): ByteKey {
    const hash = createHash('sha256').update(key.slice(0, STEM_BYTES), 'latin1').digest();
    return `${tabletHead(Space.records, this.#slotFirst)}b${hash.latin1Slice()}`;
  }

  #rest(key: ByteKey): ByteKey {
    return this.#branch(key) + key.slice(STEM_BYTES);
  }

  #listed(key: ByteKey): ByteKey {
    return forkListHead(this.#slotFirst) + key;
  }
}

export function forkListHead(slotFirst: number): ByteKey {
  return `${tabletHead(Space.records, slotFirst)}f`;
}

function forkOf(key: ByteKey): ByteKey {
  return `${key.slice(0, STEM_BYTES)}\x00`;
}

/** A bound as the store takes it: a long one is before its fork, or behind it. */
function before(bound: ByteKey): ByteKey {
  return bound.length <= STEM_BYTES ? bound : forkOf(bound);
}

function behind(bound: ByteKey): ByteKey {
  return bound.length <= STEM_BYTES ? bound : `${forkOf(bound)}\x00`;
}
