/** Checks the files against their checksums, part by part in the order of keys. It reads them anew, and never on the caller's thread. */
import { unreachable } from '../../base/assert.ts';
import type { Disk } from '../../base/disk.ts';
import { errnoOf } from '../../base/errors.ts';
import { isFileFault } from '../failed-reads.ts';
import { type ByteKey, common, type KeyRange, type ScrubbedPart } from '../ordered-store.ts';
import { gapsOf, type RangeSet } from '../overlay/range-set.ts';
import { checkedBody, openBlock, saltOf } from './block.ts';
import { BlockCache, stage } from './block-cache.ts';
import { FileIndex } from './file-index.ts';
import { clipped, firstAfter, setOf } from './key-ranges.ts';
import { bytesOf, extentsOf, filesOf, RECORDS_FIRST, type Run, type StoredFile, type Stripe } from './layout.ts';
import { MANIFEST_NAME } from './manifest.ts';
import type { StoreState } from './store-state.ts';

const PAGES_BYTES = 64 * 1024;

/** Why there are no bytes to go by: they are wrong or gone, or their read has failed. */
type Fault = 'damaged' | 'unread';
/** Only the device tells whether it still has the bytes. Its reads also leave the kernel's cache to the clients. */
type Source = 'device' | 'cache';
type Indexes = ReadonlyMap<StoredFile, FileIndex | Fault>;

/** One call of `part`. */
interface Check {
  readonly source: Source;
  readonly indexes: Map<StoredFile, FileIndex | Fault>;
  bytes: number;
}

export class Scrub {
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #state: StoreState;
  readonly #gone: WeakSet<StoredFile>;
  /** Where the last part has ended, and its indexes: the next stripe shares most files. A part that begins elsewhere reads them anew. */
  #last: { readonly end: ByteKey; readonly indexes: Indexes } | null = null;

  constructor(disk: Disk, folder: string, state: StoreState, gone: WeakSet<StoredFile>) {
    this.#gone = gone;
    this.#disk = disk;
    this.#folder = folder;
    this.#state = state;
  }

  /** What deleted ranges hide is no damage. */
  async part(from: ByteKey, bytes: number, source: Source): Promise<ScrubbedPart> {
    const stripe = this.#state.stripes[firstAfter(this.#state.stripes, from)] as Stripe;
    const known = this.#last?.end === from ? this.#last.indexes : undefined;
    const check: Check = { source, indexes: new Map(), bytes: 0 };
    const { indexes } = check;
    for (const { file } of stripe.runs) {
      const index = known?.get(file);
      indexes.set(file, index instanceof FileIndex ? index : await this.#readIndex(check, file));
    }
    const range = { lo: from, hi: endOfPart(stripe, indexes, from, bytes) };
    const found: Record<Fault, KeyRange[]> = { damaged: [], unread: [] };
    const hidden: RangeSet[] = [];
    for (const run of stripe.runs) {
      for (const [fault, { lo, hi }] of await this.#faultsOf(check, run, range))
        for (const gap of gapsOf(hidden, lo, hi)) found[fault].push(gap);
      const index = indexes.get(run.file);
      hidden.push(setOf(clipped(index instanceof FileIndex ? index.deleted : [], run)));
      // It is not known what this run hides of the older ones.
      if (index === 'unread') hidden.push(setOf(clipped(extentsOf(run), run)));
    }
    const [damaged, unread] = [setOf(found.damaged).toArray(), setOf(found.unread).toArray()];
    if (damaged.length + unread.length > 0 && !this.#isCurrent(stripe))
      return { next: from, bytes: check.bytes, damaged: [] };
    const next = range.hi === RECORDS_FIRST ? null : range.hi;
    this.#last = next === null ? null : { end: next, indexes };
    return { next, bytes: check.bytes, damaged, ...(unread.length > 0 && { unread }) };
  }

  /** Meanwhile a file may have been merged and removed, or its keys deleted. */
  #isCurrent(stripe: Stripe): boolean {
    const { stripes } = this.#state;
    const used = filesOf(stripes);
    const now = stripes[firstAfter(stripes, stripe.lo)] as Stripe;
    return stripe.runs.every(({ file }) => used.has(file)) && now.runs[0] === stripe.runs[0];
  }

  async #faultsOf(check: Check, run: Run, range: KeyRange): Promise<[Fault, KeyRange][]> {
    const within = common(run, range);
    const index = check.indexes.get(run.file) as FileIndex | Fault;
    if (within === null) return [];
    if (typeof index === 'string') return clipped(extentsOf(run), within).map((extent) => [index, extent]);
    const [first, end] = index.blocksOf(within);
    const start = index.positionOf(first);
    const stored = await this.#read(check, run.file, start, index.positionOf(end));
    const salt = saltOf(run.file.name);
    const faults: [Fault, KeyRange][] = [];
    for (let block = first; block < end; block += 1) {
      const [from, to] = [index.positionOf(block), index.endOf(block)];
      // One bad sector fails the read of all blocks.
      const bytes =
        typeof stored === 'string'
          ? await this.#read(check, run.file, from, to)
          : stored.subarray(from - start, to - start);
      if (typeof bytes === 'string' || checkedBody(bytes, salt, from) === null)
        faults.push([bytes === 'unread' ? bytes : 'damaged', common(index.rangeOf(block), within) as KeyRange]);
    }
    return faults;
  }

  async #readIndex(check: Check, file: StoredFile): Promise<FileIndex | Fault> {
    const stored = await this.#read(check, file, file.indexAt, file.bytes);
    return typeof stored === 'string' ? stored : (checkedIndex(file, stored) ?? 'damaged');
  }

  async #read(check: Check, stored: StoredFile, from: number, to: number): Promise<Buffer | Fault> {
    check.bytes += to - from;
    try {
      const bytes = await this.#readFrom(check.source, `${this.#folder}/${stored.name}`, from, to - from);
      return bytes.length === to - from ? bytes : 'damaged';
    } catch (error) {
      if (!isFileFault(error)) throw error;
      if (errnoOf(error) !== 'ENOENT' || !(await this.#isGone(stored.name))) return 'unread';
      this.#gone.add(stored);
      return 'damaged';
    }
  }

  async #readFrom(source: Source, path: string, position: number, length: number): Promise<Buffer> {
    const direct =
      source === 'device' && this.#disk.readDirect && (await this.#disk.readDirect(path, position, length));
    if (direct) return direct;
    const file = this.#disk.openToRead(path);
    return await file.read(position, length).finally(() => file.close());
  }

  /** By a listing that has succeeded, and is that of a store. */
  async #isGone(name: string): Promise<boolean> {
    const names = await this.#disk.list(this.#folder).catch((): string[] => []);
    return names.includes(MANIFEST_NAME) && !names.includes(name);
  }
}

function endOfPart({ runs, hi }: Stripe, indexes: Indexes, lo: ByteKey, bytes: number): ByteKey {
  const largest = runs.reduce<Run | undefined>((most, run) => (run.bytes > (most?.bytes ?? 0) ? run : most), undefined);
  const index = largest && indexes.get(largest.file);
  if (largest === undefined || !(index instanceof FileIndex)) return hi;
  const [first, end] = index.blocksOf({ lo, hi });
  const next = index.blockAfter(first, end, 'bytes', (bytes * largest.bytes) / bytesOf(runs)) + 1;
  return next < end ? index.firstKey(next) : hi;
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
    isDamage: () => true,
  });
  const { pages } = index;
  for (let page = 0; page < pages.count; page += 1) {
    const from = pages.positionOf(page);
    if (checkedBody(between(from, pages.positionOf(page + 1)), salt, from) === null) return null;
  }
  return index;
}
