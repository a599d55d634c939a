/** Answers reads from the store's state as it is at that moment. Nothing here waits, so no file is removed under a read. */
import { AssertionError } from '../../base/assert.ts';
import { threshold } from '../../base/thresholds.ts';
import { hidesKeys } from '../errors.ts';
import {
  type ByteKey,
  common,
  type KeyRange,
  type KeyWalker,
  rangeOfKey,
  SKIPPED_MAX,
  type Visitor,
} from '../ordered-store.ts';
import { RangeSet } from '../overlay/range-set.ts';
import { KeyBytes } from './key-bytes.ts';
import { firstAfter, touches } from './key-ranges.ts';
import { RECORDS_FIRST, type Run, type Stripe } from './layout.ts';
import type { Manifest } from './manifest.ts';
import { MergedRuns } from './merged-runs.ts';
import type { Miss, OpenFiles } from './open-files.ts';
import { damagedFrom } from './sorted-file.ts';

/** So many deletions in a row are remembered as an empty stretch, so that the head of a queue is cheap to read. */
const REMEMBERED_MIN = threshold('storage.remembered-deletions', 32, 2);
/** Each flush of the stripe forgets that, so more of them in a row are merged away. */
const MERGED_MIN = threshold('storage.merged-deletions', 20_000, 4);
/** Passing a deleted range takes about as long as passing so many deletions. */
const GAP_COST = 16;
/** `firstKey` passes so many deletions of a stripe, about a millisecond's work, and takes the next one for a key. */
const FIRST_KEY_PASSED_MAX = 1_024;

/** `entry` has the value, for who wants it. Returns false to end the walk. */
export type EntryVisitor = (key: ByteKey, entry: Pick<MergedRuns, 'value' | 'skip'>) => boolean;

const sought = new KeyBytes();
const PREFETCHING = new Error('a page of an index is being read');

export class StoreReader implements KeyWalker {
  readonly #state: Pick<Manifest, 'stripes' | 'records'>;
  readonly #files: OpenFiles;
  readonly #wantClean: (stripe: Stripe) => void;
  /** A stripe that changes is another object. */
  readonly #empty = new WeakMap<Stripe, RangeSet>();
  /** Walks that are under way, one within the other, and the stretches that they have found empty. */
  #walks = 0;
  readonly #found: [Stripe, KeyRange][] = [];

  constructor(state: Pick<Manifest, 'stripes' | 'records'>, files: OpenFiles, wantClean: (stripe: Stripe) => void) {
    this.#state = state;
    this.#files = files;
    this.#wantClean = wantClean;
  }

  get(key: ByteKey): Buffer | undefined {
    const { stripes, records } = this.#state;
    const stripe = stripes[firstAfter(stripes, key)];
    if (stripe === undefined) {
      const record = records.get(key);
      return record === undefined ? undefined : Buffer.from(record);
    }
    sought.of(key).hashed();
    for (const run of stripe.runs) {
      if (key < run.lo || key >= run.hi) continue;
      let file = this.#files.loaded(run.file);
      if (file === undefined) {
        const wanted = { lo: key, hi: `${key}\0` };
        if (!touches(run.file.extents, wanted)) continue;
        file = this.#files.open(run.file, wanted);
      }
      const value = file.get(key, sought);
      if (value !== undefined) return value ?? undefined;
      if (file.deletedIn(run)?.has(key) === true) return undefined;
    }
    return undefined;
  }

  /** Has the kernel read the first thing that a `get` would miss, and says what that is. */
  prefetch(key: ByteKey): 'nothing' | 'index' | 'block' {
    const { stripes } = this.#state;
    const wanted = rangeOfKey(key);
    const outer = this.#files.interruptWith(PREFETCHING);
    try {
      for (const run of stripes[firstAfter(stripes, key)]?.runs ?? []) {
        if (key < run.lo || key >= run.hi || !touches(run.file.extents, wanted)) continue;
        const { index } = this.#files.open(run.file, wanted);
        const block = index.mayHave(sought.of(key).hashed().hash) ? index.blockFrom(sought) : index.blocks;
        if (block === index.blocks) continue;
        const part = { file: run.file, from: index.positionOf(block), to: index.endOf(block) };
        return this.#files.prefetch(part) ? 'nothing' : 'block';
      }
      return 'nothing';
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      // Any other error is for the read itself to meet.
      return error === PREFETCHING ? 'index' : 'nothing';
    } finally {
      this.#files.interruptWith(outer);
    }
  }

  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    let last: ByteKey | undefined;
    try {
      this.walk(lo, hi, reverse, (key, entry) => {
        last = key;
        return visit(key, entry.value(true));
      });
    } catch (error) {
      if (last !== undefined && this.#files.isInterruption(error)) {
        const [below, above] = [
          { lo, hi: last },
          { lo: last, hi },
        ];
        this.#files.cutScan = { passed: reverse ? above : below, rest: reverse ? below : above, reverse };
      }
      throw error;
    }
  }

  /**
   * Where about the first `bytes` of a range lie, with their rows in the indexes; the last when `reverse`. It ends early at a page of an index that the kernel has to
   * read, which is then the last miss, and at any error.
   */
  partsOf(range: KeyRange, reverse: boolean, bytes: number): { parts: Miss[]; needsIndex: boolean } {
    const { stripes } = this.#state;
    const parts: Miss[] = [];
    const outer = this.#files.interruptWith(PREFETCHING);
    try {
      let place = Math.min(firstAfter(stripes, reverse ? range.hi : range.lo), stripes.length - 1);
      for (let left = bytes, stripe = stripes[place]; stripe !== undefined && left > 0; stripe = stripes[place]) {
        const own = stripe.runs.flatMap((run) => this.#partOf(run, range));
        const total = bytesOfParts(own);
        // The keys of the runs alternate, so each gives the same share.
        for (const part of own) parts.push(total <= left ? part : shareOf(part, left / total, reverse));
        left -= total;
        if (reverse ? stripe.lo <= range.lo : stripe.hi >= range.hi) break;
        place += reverse ? -1 : 1;
      }
      return { parts, needsIndex: false };
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      return { parts, needsIndex: error === PREFETCHING };
    } finally {
      this.#files.interruptWith(outer);
    }
  }

  #partOf(run: Run, range: KeyRange): Miss[] {
    const within = common(run, range);
    if (within === null || !touches(run.file.extents, within)) return [];
    const { index } = this.#files.open(run.file, within);
    const [first, end] = index.blocksOf(within);
    if (first >= end) return [];
    return [
      { file: run.file, ...index.pagesOf(first, end) },
      { file: run.file, from: index.positionOf(first), to: index.positionOf(end) },
    ];
  }

  /** A deletion that follows `passedMax` others in a row is visited like a key. */
  walk(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: EntryVisitor, passedMax = SKIPPED_MAX): void {
    if (lo >= hi) return;
    this.#walks += 1;
    try {
      this.#walk(lo, hi, reverse, visit, passedMax);
    } finally {
      this.#walks -= 1;
      // Not under the cursors of an outer walk: some would pass over the stretch, and others not.
      if (this.#walks === 0 && this.#found.length > 0)
        for (const [stripe, range] of this.#found.splice(0)) this.#noteEmpty(stripe, range);
    }
  }

  #walk(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: EntryVisitor, passedMax: number): void {
    const { stripes } = this.#state;
    const range = { lo, hi };
    const hasRecords = hi > RECORDS_FIRST;
    if (reverse && hasRecords && !this.#walkRecords(range, true, visit)) return;
    let place = Math.min(firstAfter(stripes, reverse ? hi : lo), stripes.length - 1);
    for (let stripe = stripes[place]; stripe !== undefined; stripe = stripes[place]) {
      const within = common(stripe, range);
      if (within !== null && !this.#walkStripe(stripe, within, reverse, visit, passedMax)) return;
      if (reverse ? stripe.lo <= lo : stripe.hi >= hi) break;
      place += reverse ? -1 : 1;
    }
    if (!reverse && hasRecords) this.#walkRecords(range, false, visit);
  }

  walkKeys(lo: ByteKey, hi: ByteKey, visit: EntryVisitor): void {
    this.walk(lo, hi, false, visit);
  }

  /** Where keys cannot be read, or many are deleted, the first of those that there may be. */
  firstKey(lo: ByteKey, hi: ByteKey): ByteKey | undefined {
    let first: ByteKey | undefined;
    const take = (key: ByteKey): boolean => {
      first = key;
      return false;
    };
    try {
      this.walk(lo, hi, false, take, FIRST_KEY_PASSED_MAX);
      return first;
    } catch (error) {
      if (!hidesKeys(error)) throw error;
      const damaged = damagedFrom(error);
      return this.firstKey(lo, damaged) ?? damaged;
    }
  }

  #walkStripe(stripe: Stripe, range: KeyRange, reverse: boolean, visit: EntryVisitor, passedMax: number): boolean {
    const merged = new MergedRuns(this.#files, stripe.runs, range, reverse, this.#empty.get(stripe));
    let found: ByteKey | null = null;
    let passed = 0;
    let gaps = 0;
    for (let entry = merged.next(); ; entry = merged.next()) {
      if (entry?.isDeleted && passed < passedMax) {
        passed += 1;
        continue;
      }
      const key = entry?.key ?? null;
      passed += GAP_COST * (merged.gaps - gaps);
      gaps = merged.gaps;
      if (passed >= REMEMBERED_MIN.value) {
        const [below, above] = reverse ? [key, found] : [found, key];
        this.#found.push([stripe, { lo: below === null ? range.lo : `${below}\0`, hi: above ?? range.hi }]);
        if (passed >= MERGED_MIN.value) this.#wantClean(stripe);
      }
      if (entry === null) return true;
      if (!visit(key as ByteKey, merged)) return false;
      // The visitor may have skipped some.
      found = entry.key;
      passed = 0;
    }
  }

  #noteEmpty(stripe: Stripe, { lo, hi }: KeyRange): void {
    const empty = this.#empty.get(stripe) ?? new RangeSet();
    empty.add(lo, hi);
    this.#empty.set(stripe, empty);
  }

  #walkRecords({ lo, hi }: KeyRange, reverse: boolean, visit: EntryVisitor): boolean {
    const { records } = this.#state;
    const keys = [...records.keys()].filter((key) => lo <= key && key < hi).sort();
    if (reverse) keys.reverse();
    return keys.every((key) => visit(key, { value: () => Buffer.from(records.get(key) as Buffer), skip: () => 0 }));
  }
}

export function bytesOfParts(parts: readonly Miss[]): number {
  return parts.reduce((sum, { from, to }) => sum + to - from, 0);
}

function shareOf({ file, from, to }: Miss, share: number, fromEnd: boolean): Miss {
  const bytes = Math.ceil((to - from) * share);
  return fromEnd ? { file, from: to - bytes, to } : { file, from, to: from + bytes };
}
