/** Checks the files against their checksums, part by part in the order of keys. It reads them anew, and never on the caller's thread. */
import { unreachable } from '../../base/assert.ts';
import type { Disk } from '../../base/disk.ts';
import { type ByteKey, common, type KeyRange, type ScrubbedPart } from '../ordered-store.ts';
import { gapsOf, type RangeSet } from '../overlay/range-set.ts';
import { checkedBody, openBlock, saltOf } from './block.ts';
import { BlockCache, stage } from './block-cache.ts';
import { FileIndex } from './file-index.ts';
import { clipped, firstAfter, setOf } from './key-ranges.ts';
import { bytesOf, extentsOf, filesOf, RECORDS_FIRST, type Run, type StoredFile, type Stripe } from './layout.ts';
import { isUnreadable } from './open-files.ts';
import type { StoreState } from './store-state.ts';

const PAGES_BYTES = 64 * 1024;

export class Scrub {
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #state: StoreState;
  /** Those of the stripe that is being checked; null for one that is damaged. */
  #indexes = new Map<StoredFile, FileIndex | null>();
  #bytes = 0;

  constructor(disk: Disk, folder: string, state: StoreState) {
    this.#disk = disk;
    this.#folder = folder;
    this.#state = state;
  }

  /** One call at a time. What deleted ranges hide is no damage. */
  async part(from: ByteKey, bytes: number): Promise<ScrubbedPart> {
    const stripe = this.#state.stripes[firstAfter(this.#state.stripes, from)] as Stripe;
    this.#bytes = 0;
    const known = from === stripe.lo ? new Map<StoredFile, FileIndex | null>() : this.#indexes;
    this.#indexes = new Map();
    for (const { file } of stripe.runs) this.#indexes.set(file, known.get(file) ?? (await this.#readIndex(file)));
    const range = { lo: from, hi: this.#endOfPart(stripe, from, bytes) };
    const damaged: KeyRange[] = [];
    const hidden: RangeSet[] = [];
    for (const run of stripe.runs) {
      for (const { lo, hi } of await this.#damageOf(run, range))
        for (const gap of gapsOf(hidden, lo, hi)) damaged.push(gap);
      hidden.push(setOf(clipped(this.#indexes.get(run.file)?.deleted ?? [], run)));
    }
    if (damaged.length > 0 && !this.#isCurrent(stripe)) return { next: from, bytes: this.#bytes, damaged: [] };
    const isLast = range.hi === RECORDS_FIRST;
    if (isLast) this.#indexes.clear();
    return { next: isLast ? null : range.hi, bytes: this.#bytes, damaged: setOf(damaged).toArray() };
  }

  /** Meanwhile a file may have been merged and removed, or its keys deleted. */
  #isCurrent(stripe: Stripe): boolean {
    const { stripes } = this.#state;
    const used = filesOf(stripes);
    const now = stripes[firstAfter(stripes, stripe.lo)] as Stripe;
    return stripe.runs.every(({ file }) => used.has(file)) && now.runs[0] === stripe.runs[0];
  }

  #endOfPart({ runs, hi }: Stripe, lo: ByteKey, bytes: number): ByteKey {
    const largest = runs.reduce<Run | undefined>(
      (most, run) => (run.bytes > (most?.bytes ?? 0) ? run : most),
      undefined,
    );
    const index = largest && this.#indexes.get(largest.file);
    if (largest === undefined || !index) return hi;
    const [first, end] = index.blocksOf({ lo, hi });
    const next = index.blockAfter(first, end, 'bytes', (bytes * largest.bytes) / bytesOf(runs)) + 1;
    return next < end ? index.firstKey(next) : hi;
  }

  async #damageOf(run: Run, range: KeyRange): Promise<KeyRange[]> {
    const within = common(run, range);
    const index = this.#indexes.get(run.file);
    if (within === null) return [];
    if (!index) return clipped(extentsOf(run), within);
    const [first, end] = index.blocksOf(within);
    const start = index.positionOf(first);
    const stored = await this.#read(run.file, start, index.positionOf(end));
    const salt = saltOf(run.file.name);
    const damaged: KeyRange[] = [];
    for (let block = first; block < end; block += 1) {
      const [from, to] = [index.positionOf(block), index.endOf(block)];
      // One bad sector fails the read of all blocks.
      const bytes = stored?.subarray(from - start, to - start) ?? (await this.#read(run.file, from, to));
      if (bytes === null || checkedBody(bytes, salt, from) === null)
        damaged.push(common(index.rangeOf(block), within) as KeyRange);
    }
    return damaged;
  }

  async #readIndex(file: StoredFile): Promise<FileIndex | null> {
    const stored = await this.#read(file, file.indexAt, file.bytes);
    return stored && checkedIndex(file, stored);
  }

  async #read({ name }: StoredFile, from: number, to: number): Promise<Buffer | null> {
    this.#bytes += to - from;
    try {
      const file = this.#disk.openToRead(`${this.#folder}/${name}`);
      const bytes = await file.read(from, to - from).finally(() => file.close());
      return bytes.length === to - from ? bytes : null;
    } catch (error) {
      if (isUnreadable(error)) return null;
      throw error;
    }
  }
}

/** `stored` is the file from `indexAt` on. Null when the root or any page is damaged. */
export function checkedIndex({ name, indexAt, rootAt, bytes }: StoredFile, stored: Buffer): FileIndex | null {
  const salt = saltOf(name);
  const between = (from: number, to: number): Buffer => stored.subarray(from - indexAt, to - indexAt);
  const root = openBlock(between(rootAt, bytes), salt, rootAt);
  if (root === null) return null;
  const index = new FileIndex(root, {
    rootAt,
    cache: new BlockCache(PAGES_BYTES),
    load: (cache, from, to) => cache.add(stage(to - from).fill(between(from, to)), salt, from),
    fail: () => unreachable('all pages have been checked'),
  });
  const { pages } = index;
  for (let page = 0; page < pages.count; page += 1) {
    const from = pages.positionOf(page);
    if (checkedBody(between(from, pages.positionOf(page + 1)), salt, from) === null) return null;
  }
  return index;
}
