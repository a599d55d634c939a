/**
 * A file that a write has made, before it counts: which stripes it has keys for, and which large values it replaces there. That is found
 * out in short stretches and without waiting for the disk. Merges go on meanwhile, so what is kept does not depend on the layout.
 */
import type { Clock } from '../../base/clock.ts';
import { threshold } from '../../base/thresholds.ts';
import { type ColdReads, withoutStalls } from '../cold-reads.ts';
import { hidesKeys } from '../errors.ts';
import { type ByteKey, type KeyRange, rangeOfKey } from '../ordered-store.ts';
import type { FileIndex } from './file-index.ts';
import { KeyBytes } from './key-bytes.ts';
import { firstAfter, hullOf, overlapping, setOf } from './key-ranges.ts';
import { RECORDS_FIRST, type Run, type StoredFile, type Stripe, withFlushed } from './layout.ts';
import { hasLargeValues } from './merge-policy.ts';
import { flushedRun } from './new-runs.ts';
import type { OpenFiles } from './open-files.ts';
import { RunCursor } from './run-cursor.ts';
import type { SortedFile } from './sorted-file.ts';

/** Each is a few seeks, so these take some milliseconds. */
const STEPS_A_TURN = threshold('storage.flush-steps', 200, 4);
/** Large values are sought in so many stripes together, so that the disk is asked for their pages at once. */
const SEARCHES_TOGETHER = threshold('storage.flush-searches', 64, 2);
/** The search for a large value looks ahead to the end of so many blocks, which is that of a page of the index. */
const SEARCHED_BLOCKS = 32;

const sought = new KeyBytes();

export interface FlushGround {
  readonly state: { readonly stripes: readonly Stripe[] };
  /** Has the values that its entries replace. */
  readonly below: { readonly stripes: readonly Stripe[] };
  readonly files: OpenFiles;
  readonly coldReads: ColdReads;
  readonly clock: Pick<Clock, 'after'>;
  readonly blockBytes: number;
}

/** By how much the value that a key had exceeds its new one, and the next key for which that may be more than nothing. */
interface Finding {
  readonly bytes: number;
  readonly next: ByteKey;
}

/** A single key, and by how much its value has shrunk. */
interface Replacement extends KeyRange {
  readonly bytes: number;
}

export class FlushedFile {
  readonly #stored: StoredFile;
  readonly #ground: FlushGround;
  /** They have all of its keys and deleted ranges. */
  #ranges: readonly KeyRange[] = [];
  /** Ascending. */
  readonly #replaced: Replacement[] = [];
  /** For the stripes that are still the same when it is put on them. */
  readonly #runs = new Map<Stripe, Run | null>();
  #steps = 0;
  #turn: Promise<void> | null = null;

  private constructor(stored: StoredFile, ground: FlushGround) {
    this.#stored = stored;
    this.#ground = ground;
  }

  static async study(stored: StoredFile, ground: FlushGround): Promise<FlushedFile> {
    const file = new FlushedFile(stored, ground);
    await file.#study();
    return file;
  }

  putOn(stripes: readonly Stripe[], now_ms: number): readonly Stripe[] {
    const runIn = (stripe: Stripe): Run | null => this.#runs.get(stripe) ?? this.#runIn(stripe);
    return withFlushed(stripes, this.#ranges, runIn, now_ms);
  }

  async #study(): Promise<void> {
    const { state, below } = this.#ground;
    const { deleted } = this.#open().index;
    const ranges = [...deleted];
    const unsearched: KeyRange[] = [];
    for (let key = this.#keyFrom(''); key !== null;) {
      const stripe = stripeAt(state.stripes, key);
      const range: KeyRange = { lo: key, hi: stripe.hi };
      ranges.push(range);
      if (!this.#hasLargeValues(stripeAt(below.stripes, key))) this.#runs.set(stripe, this.#runIn(stripe));
      else if (unsearched.push(range) >= SEARCHES_TOGETHER.value) await this.#search(unsearched.splice(0));
      if (this.#isTurnOver()) await this.#nextTurn();
      key = this.#keyFrom(stripe.hi);
    }
    await this.#search(unsearched);
    // A stripe at the end of a deleted range keeps its runs, whose indexes tell how much the range hides.
    for (const key of deleted.flatMap(({ lo, hi }) => (hi < RECORDS_FIRST ? [lo, hi] : [lo]))) {
      const stripe = stripeAt(state.stripes, key);
      if (key === stripe.lo || this.#runs.has(stripe)) continue;
      this.#runs.set(stripe, this.#runIn(stripe));
      if (this.#isTurnOver(stripe.runs.length)) await this.#nextTurn();
    }
    this.#ranges = deleted.length === 0 ? ranges : setOf(ranges).toArray();
  }

  #runIn(stripe: Stripe): Run | null {
    const { files, blockBytes } = this.#ground;
    const largeBytes = overlapping(this.#replaced, stripe).reduce((sum, { bytes }) => sum + bytes, 0);
    const entryBytesMax = this.#hasLargeValues(stripe) ? blockBytes : Number.POSITIVE_INFINITY;
    return flushedRun(files, this.#stored, stripe, { largeBytes, entryBytesMax });
  }

  /** The ranges ascend, and each was the rest of a stripe. */
  async #search(ranges: readonly KeyRange[]): Promise<void> {
    const searches = ranges.map((range) => this.#findReplaced(range));
    // None may go on after a failure, which removes the file.
    await Promise.allSettled(searches);
    for (const search of searches) for (const replacement of await search) this.#replaced.push(replacement);
    for (const { lo, hi } of ranges) {
      const stripe = stripeAt(this.#ground.state.stripes, lo);
      if (stripe.hi <= hi) this.#runs.set(stripe, this.#runIn(stripe));
      if (this.#isTurnOver()) await this.#nextTurn();
    }
  }

  /** Leaps in turn to its next key and to the next large value, so neither many keys nor many such values make it long. */
  async #findReplaced({ lo, hi }: KeyRange): Promise<Replacement[]> {
    const { coldReads } = this.#ground;
    const found: Replacement[] = [];
    for (let key: ByteKey | null = lo; key !== null && key < hi;) {
      const own: ByteKey = key;
      const ownBytes = valueBytesOf(this.#open().index, own);
      const { bytes, next } = await withoutStalls(coldReads, () => this.#lookBelow(own, ownBytes));
      if (bytes > 0) found.push({ ...rangeOfKey(own), bytes });
      if (this.#isTurnOver()) await this.#nextTurn();
      key = this.#keyFrom(next);
    }
    return found;
  }

  #lookBelow(key: ByteKey, ownBytes: number): Finding {
    const { below, files, blockBytes } = this.#ground;
    const { runs, hi } = stripeAt(below.stripes, key);
    const wanted = rangeOfKey(key);
    let next = hi;
    try {
      for (const [at, run] of runs.entries()) {
        if (key >= run.hi || !hasLargeValues(run.file, blockBytes)) continue;
        let large = key < run.lo ? run.lo : wanted.hi;
        // Its own bytes count as garbage anyway, and say enough where they are half of what it may replace.
        if (key >= run.lo && 2 * ownBytes < run.file.largestBytes) {
          const { index } = files.open(run.file, wanted);
          large = largeFrom(index, key, blockBytes);
          if (large === key) {
            const isCounted = runs.slice(0, at).some((newer) => this.#says(newer, key));
            return { bytes: isCounted ? 0 : valueBytesOf(index, key) - ownBytes, next: wanted.hi };
          }
        }
        if (large < next) next = large;
      }
    } catch (error) {
      if (!hidesKeys(error)) throw error;
      return { bytes: 0, next: hi };
    }
    return { bytes: 0, next };
  }

  /** Whether the run has an entry for the key, or deletes it. */
  #says(run: Run, key: ByteKey): boolean {
    if (key < run.lo || key >= run.hi) return false;
    const wanted = rangeOfKey(key);
    const file = this.#ground.files.open(run.file, wanted);
    if (file.deletedIn(run)?.has(key) === true) return true;
    return file.index.mayHave(sought.of(key).hashed().hash) && new RunCursor(file, wanted, [], false).key !== null;
  }

  /** Its first key that is not before `lo`. A block is read only when `lo` lies within it. */
  #keyFrom(lo: ByteKey): ByteKey | null {
    const file = this.#open();
    const { index } = file;
    const block = index.blockFrom(sought.of(lo));
    if (block === index.blocks) return null;
    const first = index.firstKey(block);
    return first >= lo ? first : new RunCursor(file, { lo, hi: RECORDS_FIRST }, [], false).key;
  }

  #open(): SortedFile {
    return this.#ground.files.open(this.#stored, hullOf(this.#stored.extents) as KeyRange);
  }

  #hasLargeValues({ runs }: Stripe): boolean {
    return runs.some(({ file }) => hasLargeValues(file, this.#ground.blockBytes));
  }

  #isTurnOver(steps = 1): boolean {
    this.#steps += steps;
    return this.#steps >= STEPS_A_TURN.value;
  }

  /** Searches that run together share the steps of a turn. */
  #nextTurn(): Promise<void> {
    this.#turn ??= new Promise((resolve) =>
      this.#ground.clock.after(0, () => {
        this.#steps = 0;
        this.#turn = null;
        resolve();
      }),
    );
    return this.#turn;
  }
}

function stripeAt(stripes: readonly Stripe[], key: ByteKey): Stripe {
  return stripes[firstAfter(stripes, key)] as Stripe;
}

/** Of a key that the file has. 0 when its value shares a block. */
function valueBytesOf(index: FileIndex, key: ByteKey): number {
  const block = index.blockFrom(sought.of(key));
  return index.isOneValue(block) ? index.endOf(block) - index.positionOf(block) : 0;
}

/** The first key from `key` on whose value takes `bytes` or more, or one before it that is after `key`. */
function largeFrom(index: FileIndex, key: ByteKey, bytes: number): ByteKey {
  const first = index.blockFrom(sought.of(key));
  const end = Math.min(index.blocks, first - (first % SEARCHED_BLOCKS) + SEARCHED_BLOCKS);
  for (let block = first; block < end; block += 1)
    if (index.isOneValue(block) && index.endOf(block) - index.positionOf(block) >= bytes) return index.firstKey(block);
  return end === index.blocks ? RECORDS_FIRST : `${index.lastKey(end - 1)}\0`;
}
