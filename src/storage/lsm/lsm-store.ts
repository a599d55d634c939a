/**
 * The ordered store as a log-structured merge tree: a write adds immutable sorted files, and merges in the background make them fewer
 * (docs/internals/store-format.md). Its invariants stand with the layout (layout.ts) and with its commits (store-state.ts).
 */
import { AssertionError, assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { Disk } from '../../base/disk.ts';
import { isDiskFull, StorageVersionError, StoreFullError, StoreOpenError } from '../errors.ts';
import {
  type ByteKey,
  type KeyRange,
  type MayRest,
  type OrderedStore,
  rangeOfKey,
  type ScrubbedPart,
  type StoreChange,
  storeChange,
  type Visitor,
} from '../ordered-store.ts';
import { TableChanges } from '../overlay/table-changes.ts';
import { sizeOf } from './changes.ts';
import type { JobRunner } from './jobs.ts';
import { clipped, setOf } from './key-ranges.ts';
import { RECORDS_FIRST, type StoredFile, type Stripe, withFlushed, withoutCovered, worthDeleting } from './layout.ts';
import { Merger, type StoreSizes } from './merger.ts';
import { flushedRun } from './new-runs.ts';
import { OpenFiles } from './open-files.ts';
import { Scrub } from './scrub.ts';
import { StoreReader } from './store-reader.ts';
import { estimateBytes } from './store-size.ts';
import { StoreState } from './store-state.ts';

export const STORE_SIZES: StoreSizes = {
  blockBytes: 2 * 1024,
  fileBytes: 16 * 1024 * 1024,
  runsMax: 5,
  quiet_ms: 30_000,
};
/** Puts leave room for so many files, since only a merge gives back what is deleted. */
const RESERVED_FILES = 2;
const CHECK_PART_BYTES = 1024 * 1024;

export interface LsmStoreOptions {
  readonly disk: Disk;
  /** It holds nothing else. */
  readonly folder: string;
  readonly clock: Pick<Clock, 'monotonic_ms' | 'after'>;
  readonly runner: JobRunner;
  readonly sizes: StoreSizes;
  /** What the disk has left. */
  readonly freeBytes: () => Promise<number>;
  /** Memory for the indexes and filters of files. */
  readonly indexBytesMax: number;
  readonly descriptorsMax: number;
  /** A larger store is not checked when it is opened. */
  readonly checkedBytesMax: number;
  /** Nothing on the disk changes: there is no merge, what a crash has left stays, and nobody may write. */
  readonly isReadOnly?: boolean;
}

/** What one write does. The files of each list of changes lie above those of the list before. */
interface Write {
  readonly deleted: readonly KeyRange[];
  readonly layers: readonly (TableChanges | readonly StoreChange[])[];
  readonly records: readonly StoreChange[];
}

export class LsmStore implements OrderedStore {
  damaged: readonly KeyRange[] = [];
  readonly isUnchecked: boolean;
  readonly deletesRanges = true;
  readonly #options: LsmStoreOptions;
  readonly #state: StoreState;
  readonly #files: OpenFiles;
  readonly #reader: StoreReader;
  readonly #merger: Merger;
  readonly #scrub: Scrub;
  #writing: Promise<void> | null = null;
  #isClosed = false;

  private constructor(options: LsmStoreOptions, state: StoreState, files: OpenFiles) {
    this.#options = options;
    this.#state = state;
    this.#files = files;
    this.#merger = new Merger({ ...options, state, files });
    this.#reader = new StoreReader(state, files, (stripe) => this.#merger.wantClean(stripe));
    this.#scrub = new Scrub(options.disk, options.folder, state);
    this.isUnchecked = state.bytes > options.checkedBytesMax;
  }

  /** Rejects with `StoreOpenError`, whose cause is a `DamagedError` when the manifest is not what was written. */
  static async open(options: LsmStoreOptions): Promise<LsmStore> {
    const { disk, folder, clock } = options;
    const files = new OpenFiles(options);
    try {
      if (!options.isReadOnly) await StoreState.prepare(disk, folder);
      const state = await StoreState.read(disk, folder, files, clock.monotonic_ms());
      const store = new LsmStore(options, state, files);
      await (options.isReadOnly ? store.#merger.stop() : state.removeLeftovers());
      if (!store.isUnchecked) await store.#check();
      void store.#merger.wake();
      return store;
    } catch (error) {
      throw error instanceof StorageVersionError || error instanceof AssertionError
        ? error
        : new StoreOpenError(folder, error);
    }
  }

  async #check(): Promise<void> {
    for (let from: ByteKey | null = ''; from !== null; ) {
      const { next, damaged }: ScrubbedPart = await this.scrub(from, CHECK_PART_BYTES);
      this.damaged = this.damaged.concat(damaged);
      from = next;
    }
  }

  /** How many merges have ended since it was opened. */
  get merges(): number {
    return this.#merger.merges;
  }

  get stripes(): readonly Stripe[] {
    return this.#state.stripes;
  }

  get(key: ByteKey): Buffer | undefined {
    return this.#open().get(key);
  }

  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    this.#open().walk(lo, hi, reverse, (key, entry) => visit(key, entry.value(true)));
  }

  firstKey(lo: ByteKey, hi: ByteKey): ByteKey | undefined {
    return this.#open().firstKey(lo, hi);
  }

  count(lo: ByteKey, hi: ByteKey): number {
    return this.#open().count(lo, hi);
  }

  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined {
    return this.#open().keyAt(lo, hi, index);
  }

  #open(): StoreReader {
    assert(!this.#isClosed, 'a closed store is not read');
    return this.#reader;
  }

  /** All or nothing, but that `inSteps` stores the deletions of a write whose puts find no room. */
  async write(
    ranges: readonly KeyRange[],
    entries: Iterable<StoreChange>,
    trailer: readonly (readonly [ByteKey, Uint8Array | null])[],
    inSteps = false,
    mayRest: MayRest = () => false,
  ): Promise<void> {
    assert(!this.#isClosed && this.#writing === null, 'one write at a time, on an open store');
    assert(!this.#options.isReadOnly, 'a store that was opened for reading is not written');
    const changes = entries instanceof TableChanges ? entries : [...entries];
    const last = trailer.map(([key, value]) => storeChange(key, value));
    const isRecord = ({ key }: StoreChange): boolean => key >= RECORDS_FIRST;
    const inFiles = (list: readonly StoreChange[]): StoreChange[] => list.filter((change) => !isRecord(change));
    const write: Write = {
      deleted: setOf(ranges).toArray(),
      layers: [changes instanceof TableChanges ? changes : inFiles(changes), inFiles(last)],
      records: [...(changes instanceof TableChanges ? [] : changes), ...last].filter(isRecord),
    };
    this.#writing = this.#write(write, inSteps, mayRest);
    try {
      await this.#writing;
    } catch (error) {
      if (error instanceof AssertionError || error instanceof StoreFullError) throw error;
      if (isDiskFull(error)) throw new StoreFullError(this.#options.folder, sizeOf(changes).bytes, error);
      throw this.#state.fail(error);
    } finally {
      this.#writing = null;
      void this.#merger.wake();
    }
  }

  async #write(write: Write, inSteps: boolean, mayRest: MayRest): Promise<void> {
    if (this.#state.failure !== null) throw this.#state.failure;
    const [changes = []] = write.layers;
    const { count, bytes } = sizeOf(changes);
    if (count > 0) await this.#merger.untilCaughtUp();
    if (count === 0 || bytes <= (await this.freeBytes())) return this.#commit(write, mayRest);
    const deletions: StoreChange[] = [];
    let puts = 0;
    for (const change of changes) {
      if (change.source === null) deletions.push(change);
      else puts += 1;
    }
    if (puts === 0) return this.#commit(write, mayRest);
    if (inSteps) {
      // The caller tries again and again. Storing the same deletions each time would make merge after merge.
      const hasKeys = ({ lo, hi }: KeyRange): boolean => this.#reader.firstKey(lo, hi) !== undefined;
      const layers = [deletions.filter(({ key }) => hasKeys(rangeOfKey(key)))];
      await this.#commit({ deleted: write.deleted.filter(hasKeys), layers, records: [] }, mayRest);
    }
    throw new StoreFullError(this.#options.folder, bytes);
  }

  async #commit({ deleted, layers, records }: Write, mayRest: MayRest): Promise<void> {
    const { folder, sizes, runner, clock } = this.#options;
    const state = this.#state;
    const stored = worthDeleting(state.stripes, clipped(deleted, { lo: '', hi: RECORDS_FIRST }));
    const flush = async (job: () => number): Promise<StoredFile[]> => {
      const made: StoredFile[] = [];
      for (const [at, changes] of layers.entries()) {
        const own = at === 0 ? stored : [];
        if (own.length + sizeOf(changes).count === 0) continue;
        made.push(...(await runner.flush({ ...sizes, folder, number: job(), deleted: own }, changes, mayRest)));
      }
      return made;
    };
    if (
      stored.length + records.length === 0 &&
      layers.every((changes) => sizeOf(changes).count === 0) &&
      (deleted.at(-1)?.hi ?? '') <= RECORDS_FIRST
    )
      return;
    await state.update(flush, (made) => ({
      stripes: made.reduce(
        (stripes, file) =>
          withFlushed(stripes, file, (stripe) => flushedRun(this.#files, file, stripe), clock.monotonic_ms()),
        withoutCovered(state.stripes, stored),
      ),
      records: changedRecords(state.records, deleted, records),
    }));
  }

  /** What puts may take. */
  async freeBytes(): Promise<number> {
    const { freeBytes, sizes } = this.#options;
    return Math.max(0, (await freeBytes()) - Math.min(RESERVED_FILES * sizes.fileBytes, this.#state.bytes));
  }

  scrub(from: ByteKey, bytes: number): Promise<ScrubbedPart> {
    return this.#scrub.part(from, bytes);
  }

  compact(): Promise<void> {
    return this.#merger.compact();
  }

  estimateBytes(ranges: readonly KeyRange[]): Promise<number> {
    return Promise.resolve(this.#isClosed ? 0 : estimateBytes(this.#state.stripes, this.#files, this.#reader, ranges));
  }

  sizeBytes(): number {
    return this.#state.bytes;
  }

  async close(): Promise<void> {
    await this.#writing?.catch(() => undefined);
    this.#isClosed = true;
    await this.#merger.stop();
    await this.#options.runner.close();
    this.#files.close();
  }
}

function changedRecords(
  before: ReadonlyMap<ByteKey, Buffer>,
  deleted: readonly KeyRange[],
  changes: readonly StoreChange[],
): Map<ByteKey, Buffer> {
  const hidden = setOf(deleted);
  const records = new Map([...before].filter(([key]) => !hidden.has(key)));
  for (const { key, source, from, to } of changes) {
    if (source === null) records.delete(key);
    else records.set(key, Buffer.from(source.subarray(from, to)));
  }
  return records;
}
