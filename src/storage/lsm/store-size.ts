/**
 * About the bytes of the keys and values in some ranges. Runs hold dead versions too, so a sample tells the share that counts.
 *
 * A *part* is what a range has of a stripe. What was read for it is remembered for as long as the same runs concern it, so an estimate
 * reads only the parts that have changed, and its sample. All estimates of a store together work for about two milliseconds at a stretch.
 * The layout may change between two stretches, so no run is opened that an earlier one has found.
 */
import type { Clock } from '../../base/clock.ts';
import { threshold } from '../../base/thresholds.ts';
import { type ColdReads, withoutStalls } from '../cold-reads.ts';
import { hidesKeys } from '../errors.ts';
import { type ByteKey, common, type KeyRange, type RangesIn } from '../ordered-store.ts';
import { KeyBytes } from './key-bytes.ts';
import { firstAfter } from './key-ranges.ts';
import { concerns, RECORDS_FIRST, type Run, type Stripe } from './layout.ts';
import type { OpenFiles } from './open-files.ts';
import type { StoreReader } from './store-reader.ts';

const SAMPLES = 64;
/** The disk is asked for the pages of so many samples at once. */
const SAMPLES_TOGETHER = 16;
/** A smaller part is read whole: the blocks at its ends would be much of it. Among many such parts, a larger error of each is borne. */
const EXACT_BYTES_MAX = { few: 64 * 1024, many: 16 * 1024 };
const FEW_PARTS_BYTES = 1024 * 1024;
/** No key is shorter, so deletions count as so much where a part is to be read. */
const ENTRY_BYTES_MIN = 8;
/** Work is counted, not timed, so that the simulator repeats it. A unit is about a microsecond. */
const STRETCH_WORK = 2_000;
const Work = { runInLayout: 1, runInIndex: 40, entry: 0.5 } as const;
const SEEKS_TOGETHER = threshold('storage.sized-spaces', 64, 2);

export interface StoreSizeOptions {
  /** None once the store is closed. */
  readonly stripes: () => readonly Stripe[];
  readonly files: OpenFiles;
  readonly reader: StoreReader;
  readonly coldReads: ColdReads;
  readonly clock: Pick<Clock, 'after'>;
}

interface Part extends KeyRange {
  /** Those that concern it, newest first. */
  readonly runs: readonly Run[];
}

interface MeasuredPart extends Part {
  /** Of each run, with dead versions. */
  readonly rawBytes: readonly number[];
  /** Null when it was not read whole. */
  readonly exactBytes: number | null;
}

/** Lies at this fraction of the raw bytes of a part. */
interface Sample extends KeyRange {
  readonly fraction: number;
}

export class StoreSize {
  readonly #options: StoreSizeOptions;
  /** By the oldest run of a part and its first key. */
  readonly #known = new WeakMap<Run, Map<ByteKey, MeasuredPart>>();
  #work = 0;
  #nextStretch: Promise<void> | null = null;
  /** Reads that gave nothing. What is measured without them is not remembered. */
  #unread = 0;

  constructor(options: StoreSizeOptions) {
    this.#options = options;
  }

  /** As `OrderedStore.findRanges`. Each call of `rangesIn` is shown some more of the keys. */
  async findRanges(rangesIn: RangesIn): Promise<KeyRange[] | null> {
    const all: KeyRange[] = [];
    for (let from: ByteKey | null = ''; from !== null;) {
      while (this.#work >= STRETCH_WORK) await this.#rest();
      const start: ByteKey = from;
      const { ranges, next } = await withoutStalls(this.#options.coldReads, () => this.#rangesFrom(start, rangesIn));
      if (ranges === null) return null;
      for (const range of ranges) if (range.lo >= start) all.push(range);
      from = next;
    }
    return all;
  }

  #rangesFrom(from: ByteKey, rangesIn: RangesIn): { ranges: ReturnType<RangesIn>; next: ByteKey | null } {
    let seeks = 0;
    let next: ByteKey | null = null;
    const firstKey = (lo: ByteKey, hi: ByteKey): ByteKey | undefined => {
      if (++seeks <= SEEKS_TOGETHER.value) return this.#firstPossibleKey(lo > from ? lo : from, hi);
      next = lo;
      return undefined;
    };
    return { ranges: rangesIn({ firstKey }), next };
  }

  /** By the extents of the files, without a read. Only one that begins before `lo`, as with a deleted range over several spaces, does not tell. */
  #firstPossibleKey(lo: ByteKey, hi: ByteKey): ByteKey | undefined {
    const stripes = this.#options.stripes();
    let first = hi;
    for (let at = firstAfter(stripes, lo); at < stripes.length && (stripes[at] as Stripe).lo < first; at += 1) {
      for (const run of (stripes[at] as Stripe).runs) {
        this.#work += Work.runInLayout;
        const { extents } = run.file;
        const extent = run.hi > lo ? extents[firstAfter(extents, lo > run.lo ? lo : run.lo)] : undefined;
        const start = (extent && common(extent, run)?.lo) ?? hi;
        if (start < first) first = start;
      }
    }
    if (first >= lo) return first < hi ? first : undefined;
    this.#work += Work.runInIndex;
    return this.#options.reader.firstKey(lo, hi);
  }

  async estimate(ranges: Iterable<KeyRange>): Promise<number> {
    const sampled: MeasuredPart[] = [];
    let exactBytes = 0;
    let sampledBytes = 0;
    for (const range of ranges) {
      for (let { lo } = range; lo < range.hi && lo < RECORDS_FIRST;) {
        while (this.#work >= STRETCH_WORK) await this.#rest();
        const rest = { lo, hi: range.hi };
        const exactBytesMax = exactBytes < FEW_PARTS_BYTES ? EXACT_BYTES_MAX.few : EXACT_BYTES_MAX.many;
        const part =
          this.#remembered(this.#firstPart(rest)) ??
          (await withoutStalls(this.#options.coldReads, () => this.#measure(this.#firstPart(rest), exactBytesMax)));
        if (part.exactBytes === null) {
          sampled.push(part);
          sampledBytes += sum(part.rawBytes);
        } else exactBytes += part.exactBytes;
        lo = part.hi;
      }
    }
    return Math.round(exactBytes + sampledBytes * (await this.#liveShare(samplesOf(sampled, sampledBytes))));
  }

  #rest(): Promise<void> {
    this.#nextStretch ??= new Promise((resolve) =>
      this.#options.clock.after(0, () => {
        this.#work = 0;
        this.#nextStretch = null;
        resolve();
      }),
    );
    return this.#nextStretch;
  }

  #firstPart(range: KeyRange): Part {
    const stripes = this.#options.stripes();
    const { hi, runs } = stripes[firstAfter(stripes, range.lo)] ?? { hi: range.hi, runs: [] };
    const bounds = common({ lo: range.lo, hi }, range) as KeyRange;
    this.#work += Work.runInLayout * (1 + runs.length);
    return { lo: bounds.lo, hi: bounds.hi, runs: runs.filter((run) => concerns(run, bounds)) };
  }

  #remembered({ lo, hi, runs }: Part): MeasuredPart | undefined {
    const oldest = runs.at(-1);
    if (oldest === undefined) return { lo, hi, runs, rawBytes: [], exactBytes: 0 };
    const known = this.#known.get(oldest)?.get(lo);
    const isSame = known?.hi === hi && known.runs.length === runs.length;
    return isSame && known.runs.every((run, at) => run === runs[at]) ? known : undefined;
  }

  #measure(part: Part, exactBytesMax: number): MeasuredPart {
    const { lo, hi, runs } = part;
    const unread = this.#unread;
    const amounts = runs.map((run) => this.#amountOf(run, part));
    const rawBytes = amounts.map((amount) => amount.rawBytes);
    const entries = sum(amounts.map((amount) => amount.entries));
    const isSmall = runs.length > 0 && Math.max(sum(rawBytes), ENTRY_BYTES_MIN * entries) <= exactBytesMax;
    const exactBytes = isSmall ? this.#unlessUnread(() => this.#exactBytes(part, entries), sum(rawBytes)) : null;
    const measured = { lo, hi, runs, rawBytes, exactBytes };
    const oldest = runs.at(-1);
    if (oldest !== undefined && this.#unread === unread)
      this.#known.set(oldest, (this.#known.get(oldest) ?? new Map()).set(lo, measured));
    return measured;
  }

  #amountOf(run: Run, part: KeyRange): Pick<Run, 'rawBytes' | 'entries'> {
    const within = common(run, part) as KeyRange;
    if (within.lo === run.lo && within.hi === run.hi) return run;
    this.#work += Work.runInIndex;
    return this.#unlessUnread<Pick<Run, 'rawBytes' | 'entries'>>(() => {
      const { index } = this.#options.files.open(run.file, within);
      return index.totalsOf(...index.blocksOf(within));
    }, run);
  }

  #exactBytes({ lo, hi, runs }: Part, entries: number): number {
    this.#work += Work.runInIndex * runs.length + Work.entry * entries;
    let bytes = 0;
    this.#options.reader.walk(lo, hi, false, (key, entry) => {
      bytes += key.length + entry.value(false).length;
      return true;
    });
    return bytes;
  }

  async #liveShare(samples: readonly Sample[]): Promise<number> {
    let live = 0;
    for (let at = 0; at < samples.length; at += SAMPLES_TOGETHER) {
      while (this.#work >= STRETCH_WORK) await this.#rest();
      const some = samples.slice(at, at + SAMPLES_TOGETHER);
      const isLive = (sample: Sample): boolean => this.#unlessUnread(() => this.#isLive(sample), true);
      live += await withoutStalls(this.#options.coldReads, () => some.filter(isLive).length);
    }
    return live / Math.max(1, samples.length);
  }

  #isLive(sample: Sample): boolean {
    const { files } = this.#options;
    const now = this.#firstPart(sample);
    const { runs, rawBytes } = this.#remembered(now) ?? this.#measure(now, EXACT_BYTES_MAX.many);
    let offset = sample.fraction * sum(rawBytes);
    let at = 0;
    for (; at < runs.length && offset >= (rawBytes[at] as number); at += 1) offset -= rawBytes[at] as number;
    const run = runs[at];
    if (run === undefined || at === 0) return run !== undefined;
    this.#work += Work.runInIndex * (1 + at);
    const within = common(run, now) as KeyRange;
    const { index } = files.open(run.file, within);
    const [first, end] = index.blocksOf(within);
    if (first === end) return false;
    const block = index.blockAfter(first, end, 'rawBytes', offset);
    // The first block may begin before the part, where other runs count.
    const key = index.firstKey(block) < within.lo ? index.lastKey(block) : index.firstKey(block);
    return !runs.slice(0, at).some((newer) => hides(files, newer, key));
  }

  /** It goes on after an interrupted read, so that the disk is asked for many blocks at once. */
  #unlessUnread<T>(read: () => T, otherwise: T): T {
    try {
      return read();
    } catch (error) {
      if (!hidesKeys(error) && !this.#options.files.isInterruption(error)) throw error;
      this.#unread += 1;
      return otherwise;
    }
  }
}

/** They are evenly spread over the `bytes` of the parts. */
function samplesOf(parts: readonly MeasuredPart[], bytes: number): Sample[] {
  const samples: Sample[] = [];
  const step = bytes / SAMPLES;
  let offset = step / 2;
  for (const { lo, hi, rawBytes } of parts) {
    const own = sum(rawBytes);
    for (; offset < own; offset += step) samples.push({ lo, hi, fraction: offset / own });
    offset -= own;
  }
  return samples;
}

const sought = new KeyBytes();

/** By its filter, which is wrong about one key in a hundred. */
function hides(files: OpenFiles, run: Run, key: ByteKey): boolean {
  const range = { lo: key, hi: `${key}\0` };
  if (!concerns(run, range)) return false;
  const file = files.open(run.file, range);
  return file.index.mayHave(sought.of(key).hashed().hash) || file.deletedIn(run)?.has(key) === true;
}

function sum(amounts: readonly number[]): number {
  return amounts.reduce((total, amount) => total + amount, 0);
}
