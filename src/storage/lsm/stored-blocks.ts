/** Hands out the blocks of runs as they are stored, for slices. It checks them, and decodes none. */
import { type BlockSource, type ByteKey, common, type KeyRange, type RunBlocks, type Step } from '../ordered-store.ts';
import { gapsOf, type RangeSet } from '../overlay/range-set.ts';
import { COMPRESSED_BYTES_MAX, TRAILER_BYTES } from './block.ts';
import type { FileIndex } from './file-index.ts';
import { clipped, firstAfter, hullOf } from './key-ranges.ts';
import { concerns, type Stripe, weightOf } from './layout.ts';
import type { OpenFiles } from './open-files.ts';

/** A larger value is stored as it is, so its block would save nothing, and each of its old versions would travel too. */
const BLOCK_BYTES_MAX = COMPRESSED_BYTES_MAX + TRAILER_BYTES;

/** The blocks first <= block < end of a file. */
interface Span {
  readonly index: FileIndex;
  readonly first: number;
  readonly end: number;
}

export class StoredBlocks implements BlockSource {
  readonly #state: { readonly stripes: readonly Stripe[] };
  readonly #files: OpenFiles;

  constructor(state: { readonly stripes: readonly Stripe[] }, files: OpenFiles) {
    this.#state = state;
    this.#files = files;
  }

  /** Each run gets a share of `bytes` by its size, and the first that has used it up ends the step. */
  stepOf(range: KeyRange, bytes: number): Step | null {
    const stripe = this.#stripeOf(range);
    if (stripe === undefined) return null;
    const within = common(stripe, range) as KeyRange;
    const spans = this.#spansOf(stripe, within);
    const all = sizeOf(spans);
    let end = within.hi;
    for (const span of spans) {
      const own = endOf(span, Math.min(1, bytes / all.bytes));
      if (own !== null && own < end) end = own;
    }
    if (end <= within.lo) return null;
    return { end, ...(end === within.hi ? all : sizeOf(this.#spansOf(stripe, { lo: within.lo, hi: end }))) };
  }

  read(ranges: readonly KeyRange[]): RunBlocks[] {
    const range = hullOf(ranges);
    if (range === null) return [];
    const files = this.#files;
    const runs: RunBlocks[] = [];
    const hidden: RangeSet[] = [];
    let interruption: unknown;
    for (const run of (this.#stripeOf(range) as Stripe).runs) {
      if (!concerns(run, range)) continue;
      const within = common(run, range) as KeyRange;
      const shown = clipped(ranges, within).flatMap(({ lo, hi }) => [...gapsOf(hidden, lo, hi)]);
      try {
        const file = files.open(run.file, within);
        const deleted = file.deletedIn(run);
        if (deleted !== null) hidden.push(deleted);
        const blocks = file.storedBlocks(shown);
        if (blocks.blocks.length > 0) runs.push(blocks);
      } catch (error) {
        // The disk is asked for the blocks of all runs at once. The caller goes on after damage, so that must not replace an interruption.
        if (!files.isInterruption(error)) throw interruption ?? error;
        interruption = error;
      }
    }
    if (interruption !== undefined) throw interruption;
    return runs.reverse();
  }

  #stripeOf({ lo }: KeyRange): Stripe | undefined {
    const { stripes } = this.#state;
    return stripes[firstAfter(stripes, lo)];
  }

  #spansOf({ runs }: Stripe, range: KeyRange): Span[] {
    return runs.flatMap((run) => {
      if (!concerns(run, range)) return [];
      const within = common(run, range) as KeyRange;
      const { index } = this.#files.open(run.file, within);
      const [first, end] = index.blocksOf(within);
      return first < end ? [{ index, first, end }] : [];
    });
  }
}

function sizeOf(spans: readonly Span[]): Omit<Step, 'end'> {
  const size = { bytes: 0, rawBytes: 0 };
  for (const { index, first, end } of spans) {
    const totals = index.totalsOf(first, end);
    size.bytes += weightOf(totals);
    size.rawBytes += totals.rawBytes;
  }
  return size;
}

/** Where a share of the span ends, or its first huge block begins; null when all of it may be taken. */
function endOf({ index, first, end }: Span, share: number): ByteKey | null {
  const { bytes, rawBytes } = index.totalsOf(first, end);
  if (share === 1 && bytes <= BLOCK_BYTES_MAX) return null;
  const last = Math.min(
    index.blockAfter(first, end, 'bytes', Math.min(share * bytes, BLOCK_BYTES_MAX)),
    index.blockAfter(first, end, 'rawBytes', share * rawBytes),
  );
  const isHuge = index.endOf(last) - index.positionOf(last) > BLOCK_BYTES_MAX;
  return isHuge ? index.firstKey(last) : `${index.lastKey(last)}\0`;
}
