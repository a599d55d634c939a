/**
 * Brings the documents that a plan names into the order of their refs. Entries are in the order of terms, where a write can move a document
 * across a cursor. So the leader first gathers the refs, and adds every document that is written meanwhile.
 *
 * Invariant: once complete, it has each document from `#floor` on that had an entry in the plan at that moment. It is only a cache: a
 * leader that lacks it gathers again from the search's position.
 */
import TinyQueue from 'tinyqueue';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { DerivedState } from '../../../tablet/derived-states.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Cached } from '../../common/cache-budget.ts';
import type { Allowance } from './allowance.ts';
import { walkEntries } from './entry-walk.ts';
import type { IndexPart } from './index-part.ts';
import { IDLE_MS, searchMemory } from './part-cache.ts';
import type { Plan } from './plan.ts';
import type { TermRange } from './terms.ts';

/** A ref keeps its whole entry in memory. */
const REF_BYTES = 96;
/** So much is taken from the budget at a time, and the first is free. */
const STEP_BYTES = 65_536;

export class Gathering implements DerivedState, Cached {
  readonly prefix: ByteKey;
  readonly idle_ms_max = IDLE_MS;
  /** How many entries and ranges it has read. */
  size = 0;
  /** It has had no room, and is of no use. */
  isEvicted = false;
  #ranges: TermRange[];
  /** In the last of the ranges. */
  #position = '';
  #floor: string;
  #refs = new TinyQueue<string>([], ascending);
  /** Those that have left the heap. A piece may be repeated, so they stay until the position has passed them. */
  #taken: string[] = [];
  #unpaid_bytes = 0;
  #usedAt_ms = 0;

  constructor(part: IndexPart, plan: Plan, floor: string) {
    this.prefix = part.documents;
    this.#ranges = plan.ranges.toReversed();
    this.#floor = floor;
  }

  get isComplete(): boolean {
    return this.#ranges.length === 0;
  }

  /** Forgets the refs before `floor`. False when it has forgotten some that are behind it. */
  advance(floor: string): boolean {
    if (floor < this.#floor) return false;
    this.#floor = floor;
    this.#taken = this.#taken.filter((ref) => ref >= floor);
    return true;
  }

  gather(transaction: Transaction, part: IndexPart, allowance: Allowance): void {
    this.#usedAt_ms = transaction.now_ms;
    searchMemory.use(this, this.#usedAt_ms);
    for (let range = this.#ranges.at(-1); range !== undefined; range = this.#ranges.at(-1)) {
      // A read that needs the disk ends the walk, which is then repeated.
      const refs: string[] = [];
      const next = walkEntries(transaction, part, range, this.#position, allowance, (ref) => refs.push(ref));
      for (const ref of refs) this.#add(ref);
      this.size += 1;
      this.#position = next ?? '';
      if (next === undefined) this.#ranges.pop();
      if (allowance.isSpent) return;
    }
  }

  /** Up to `count` refs, after `skipped` others from the floor on. */
  refs(skipped: number, count: number): string[] {
    const taken = this.#taken;
    while (taken.length < skipped + count && this.#refs.length > 0) {
      const ref = this.#refs.pop() as string;
      if (ref >= this.#floor && ref !== taken.at(-1)) taken.push(ref);
    }
    return taken.slice(skipped, skipped + count);
  }

  written(key: ByteKey): void {
    if (!this.isComplete) this.#add(key.slice(this.prefix.length));
  }

  /** A ref without a document is passed over. */
  rangeDeleted(): void {}

  evict(): void {
    this.isEvicted = true;
    this.#ranges = [];
    this.#refs = new TinyQueue<string>([], ascending);
  }

  end(): void {
    searchMemory.release(this);
  }

  #add(ref: string): void {
    this.size += 1;
    if (ref < this.#floor || this.isEvicted) return;
    this.#refs.push(ref);
    this.#unpaid_bytes += REF_BYTES + ref.length;
    if (this.#unpaid_bytes < STEP_BYTES) return;
    if (!searchMemory.take(this, this.#unpaid_bytes, this.#usedAt_ms)) this.evict();
    this.#unpaid_bytes = 0;
  }
}

/** The queue asks only which comes first, and its default order would compare the strings twice. */
function ascending(a: string, b: string): number {
  return a < b ? -1 : 0;
}
