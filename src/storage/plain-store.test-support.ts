/** What the stores in memory for tests have in common: no read is cold, nothing is merged, and no scrub finds damage. */
import type { ColdReads } from './cold-reads.ts';
import type {
  BlockSource,
  ByteKey,
  KeyRange,
  KeyWalker,
  OrderedStore,
  RangesIn,
  ScrubbedPart,
  StoreChange,
} from './ordered-store.ts';
import { rangesOfSlice } from './slices/slice.ts';
import { batchesOfSlice } from './slices/slice-batches.ts';
import { decodeWriteBatch } from './write-batch.ts';

export abstract class PlainStore {
  damaged: readonly KeyRange[] = [];
  readonly isUnchecked = false;
  readonly coldReads: ColdReads = {
    misses: 0,
    stalls: 0,
    waits: 0,
    areLikely: false,
    interruptWith: () => null,
    whenRead: () => ({ cancel: () => undefined }),
    prefetch: () => true,
  };
  readonly keyWalker: KeyWalker = {
    walkKeys: (lo, hi, visit) => {
      const keys = this.keys(lo, hi);
      let at = 0;
      const skip = (most: number, end = hi): number => {
        const first = at;
        while (at - first < most && (keys[at] ?? end) < end) at += 1;
        return at - first;
      };
      while (at < keys.length && visit(keys[at++] as ByteKey, { skip }));
    },
  };

  readonly blocks: BlockSource = { stepOf: () => null, read: () => [] };

  abstract write(...write: Parameters<OrderedStore['write']>): Promise<void>;

  async ingest(...[slices, trailer]: Parameters<OrderedStore['ingest']>): Promise<void> {
    const changes: StoreChange[] = [];
    const put = (key: ByteKey, source: Buffer, from: number, to: number) =>
      void changes.push({ key, source, from, to });
    for (const batch of slices.flatMap(batchesOfSlice))
      decodeWriteBatch(batch, { put, range: () => undefined, delete: () => undefined });
    await this.write(slices.flatMap(rangesOfSlice), changes, trailer);
  }

  protected abstract keys(lo: ByteKey, hi: ByteKey): ByteKey[];

  abstract firstKey(lo: ByteKey, hi: ByteKey): ByteKey | undefined;

  async findRanges(rangesIn: RangesIn): Promise<readonly KeyRange[] | null> {
    return rangesIn(this);
  }

  count(lo: ByteKey, hi: ByteKey): number {
    return this.keys(lo, hi).length;
  }

  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined {
    return this.keys(lo, hi)[index];
  }

  async freeBytes(): Promise<number> {
    return Number.POSITIVE_INFINITY;
  }

  async scrub(): Promise<ScrubbedPart> {
    return { next: null, bytes: 0, damaged: [] };
  }

  wantRoom(): void {}

  setWriteLag(): void {}

  watchDamage(): void {}

  async compact(): Promise<void> {}

  garbageBytes(): number {
    return 0;
  }

  sizeBytes(): number {
    return 0;
  }

  async close(): Promise<void> {}
}
