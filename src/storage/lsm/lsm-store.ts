/**
 * The ordered store as a log-structured merge tree: a write adds immutable sorted files, and merges in the background make them fewer
 * (docs/internals/store-format.md). Its invariants stand with the layout (layout.ts) and with its commits (store-state.ts).
 */
import { AssertionError, assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { Disk } from '../../base/disk.ts';
import { DamagedError, hidesKeys, isDiskFull, StorageVersionError, StoreFullError, StoreOpenError } from '../errors.ts';
import { READ_PATIENCE_MS } from '../failed-reads.ts';
import {
  type BlockSource,
  type ByteKey,
  type KeyRange,
  type KeyWalker,
  type MayRest,
  type OrderedStore,
  type RangesIn,
  rangeOfKey,
  type ScrubbedPart,
  type StoreChange,
  storeChange,
  type Visitor,
} from '../ordered-store.ts';
import { TableChanges } from '../overlay/table-changes.ts';
import { sizeOf } from './changes.ts';
import { ColdQueue } from './cold-queue.ts';
import { FlushedFile } from './flushed-file.ts';
import type { JobRunner } from './jobs.ts';
import { clipped, firstAfter, hullOf, setOf } from './key-ranges.ts';
import {
  EMPTY_STRIPES,
  RECORDS_FIRST,
  type Run,
  runOf,
  type StoredFile,
  type Stripe,
  withFlushed,
  withoutCovered,
  worthDeleting,
} from './layout.ts';
import type { Contents } from './manifest-edits.ts';
import { Merger, STRIPE_PART_MIN, type StoreSizes } from './merger.ts';
import { flushedRun } from './new-runs.ts';
import { OpenFiles } from './open-files.ts';
import { ReadBackError, readBack } from './read-back.ts';
import { replacedBy, withEmptied } from './replaced-ranges.ts';
import { Reserve } from './reserve.ts';
import { type Retry, retryWith } from './retry.ts';
import { Scrub } from './scrub.ts';
import { StoreReader } from './store-reader.ts';
import { StoreSize } from './store-size.ts';
import { StoreState } from './store-state.ts';
import { StoredBlocks } from './stored-blocks.ts';

export const STORE_SIZES: StoreSizes = {
  blockBytes: 2 * 1024,
  fileBytes: 16 * 1024 * 1024,
  runsMax: 5,
  quiet_ms: 30_000,
};
/** On a full disk, a write's deletions take at most this part of the room that is left, so that merges and removals of ranges keep some. */
const DELETIONS_PART = 1 / 8;
const DELETION_HEADER_BYTES = 4;
/** So many deletions are looked up in a turn of the event loop. */
const LOOKUPS_A_TURN = 500;
const CHECK_PART_BYTES = 1024 * 1024;
const CHECK_RETRY_MS = 200;
const NO_INDEX = Buffer.from('The keys of this file were damaged before it was written.\n');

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
  /** No scrub follows, so the check waits for reads that fail, and in the end takes them for damage. */
  readonly isCheckFinal?: boolean;
  /** Nothing on the disk changes: there is no merge, what a crash has left stays, and nobody may write. */
  readonly isReadOnly?: boolean;
}

/** What one write does. The files of each list of changes lie above those of the list before. */
interface Write {
  readonly deleted: readonly KeyRange[];
  readonly layers: readonly (TableChanges | readonly StoreChange[])[];
  /** Their files lie below all others, and the runs within `emptied` go. */
  readonly ingested?: { readonly slices: readonly Buffer[]; readonly emptied: readonly KeyRange[] };
  readonly records: readonly StoreChange[];
  /** Sees the new files before they count. When it rejects, they never do. */
  readonly check?: (made: readonly StoredFile[]) => Promise<void>;
}

type Trailer = Parameters<OrderedStore['write']>[2];

export class LsmStore implements OrderedStore {
  damaged: readonly KeyRange[] = [];
  isUnchecked: boolean;
  readonly coldReads: ColdQueue;
  readonly blocks: BlockSource;
  readonly #options: LsmStoreOptions;
  readonly #state: StoreState;
  readonly #files: OpenFiles;
  readonly #reader: StoreReader;
  readonly #merger: Merger;
  readonly #scrub: Scrub;
  readonly #size: StoreSize;
  readonly #reserve: Reserve;
  readonly #retry: Retry;
  #writing: Promise<void> | null = null;
  #isClosed = false;

  private constructor(options: LsmStoreOptions, state: StoreState, files: OpenFiles, retry: Retry) {
    this.#options = options;
    this.#state = state;
    this.#files = files;
    this.#retry = retry;
    this.#reserve = new Reserve({ ...options, fileBytes: options.sizes.fileBytes, state });
    this.#merger = new Merger({ ...options, state, files, reserve: this.#reserve });
    this.#reader = new StoreReader(state, files, (stripe) => this.#merger.wantClean(stripe));
    this.coldReads = new ColdQueue(files, this.#reader, options.clock);
    const stripes = (): readonly Stripe[] => (this.#isClosed ? [] : state.stripes);
    this.#size = new StoreSize({ ...options, stripes, files, reader: this.#reader, coldReads: this.coldReads });
    this.blocks = new StoredBlocks(state, files);
    this.#scrub = new Scrub(options.disk, options.folder, state, files.gone);
    this.isUnchecked = state.bytes > options.checkedBytesMax;
  }

  /** Rejects with `StoreOpenError`, whose cause is a `DamagedError` when the manifest is not what was written. */
  static async open(options: LsmStoreOptions): Promise<LsmStore> {
    const { disk, folder, clock } = options;
    const files = new OpenFiles(options);
    const retry = retryWith(clock, () => files.close());
    try {
      if (!options.isReadOnly) await StoreState.prepare(disk, folder);
      const { manifestBytes } = options.sizes;
      const state = await StoreState.read({ disk, folder, files, retry, manifestBytes }, clock.monotonic_ms());
      const store = new LsmStore(options, state, files, retry);
      await (options.isReadOnly ? store.#merger.stop() : state.removeLeftovers().then(() => store.#reserve.open()));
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
    for (let from: ByteKey | null = ''; from !== null;) {
      const { next, damaged, unread = [] }: ScrubbedPart = await this.#checkPart(from);
      this.damaged = this.damaged.concat(damaged, this.#options.isCheckFinal ? unread : []);
      this.isUnchecked ||= unread.length > 0;
      from = next;
    }
  }

  async #checkPart(from: ByteKey): Promise<ScrubbedPart> {
    const { clock, isCheckFinal } = this.#options;
    const until_ms = clock.monotonic_ms() + (isCheckFinal ? READ_PATIENCE_MS : 0);
    for (;;) {
      const part = await this.#scrub.part(from, CHECK_PART_BYTES, 'cache');
      if (part.unread === undefined || clock.monotonic_ms() >= until_ms) return part;
      await new Promise<void>((resolve) => clock.after(CHECK_RETRY_MS, resolve));
    }
  }

  /** How many merges have ended since it was opened. */
  get merges(): number {
    return this.#merger.merges;
  }

  get dataBytes(): number {
    return this.#state.bytes;
  }

  get stripes(): readonly Stripe[] {
    return this.#state.stripes;
  }

  get keyWalker(): KeyWalker {
    return this.#open();
  }

  get(key: ByteKey): Buffer | undefined {
    return this.#open().get(key);
  }

  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    this.#open().scan(lo, hi, reverse, visit);
  }

  firstKey(lo: ByteKey, hi: ByteKey): ByteKey | undefined {
    return this.#open().firstKey(lo, hi);
  }

  #open(): StoreReader {
    assert(!this.#isClosed, 'a closed store is not read');
    return this.#reader;
  }

  /** All or nothing, but that `inSteps` stores the deletions, or the first of them, of a write that finds no room. */
  async write(
    ranges: readonly KeyRange[],
    entries: Iterable<StoreChange>,
    trailer: Trailer,
    inSteps = false,
    mayRest: MayRest = () => false,
  ): Promise<void> {
    await this.#run(writeOf(ranges, entries, trailer), inSteps, mayRest);
  }

  async ingest(slices: readonly Buffer[], trailer: Trailer): Promise<void> {
    const { large, small } = replacedBy(slices, STRIPE_PART_MIN * this.#options.sizes.fileBytes);
    const write = writeOf(small, [], trailer);
    await this.#run(
      slices.length === 0 ? write : { ...write, ingested: { slices, emptied: large } },
      false,
      () => false,
    );
  }

  /** As `write`, of puts that ascend. Its files are read back before they count; when they differ, it rejects with `ReadBackError`. */
  writeChecked(puts: readonly StoreChange[], trailer: Trailer, nextTurn: () => Promise<unknown>): Promise<void> {
    const { disk, folder, sizes } = this.#options;
    const write = writeOf([], puts, trailer);
    const inFiles = ([] as StoreChange[]).concat(...(write.layers as StoreChange[][]));
    const reading = { disk, folder, indexBytesMax: sizes.fileBytes, descriptorsMax: 1, nextTurn };
    const check: Write['check'] = (made) => readBack(made, inFiles, { ...reading, bounds: this.#state.stripes });
    return this.#run({ ...write, check }, false, () => false);
  }

  /** Makes these keys errors until they are written or deleted, by a file for them that has no index. The ranges ascend. */
  async writeDamage(extents: readonly KeyRange[]): Promise<void> {
    if (extents.length === 0) return;
    const { disk, folder, clock } = this.#options;
    const state = this.#state;
    const bytes = NO_INDEX.length;
    const make = async (job: () => number): Promise<StoredFile[]> => {
      const name = `${job()}-0.run`;
      await disk.writeFile(`${folder}/${name}`, [NO_INDEX]);
      return [{ name, bytes, indexAt: 0, rootAt: 0, largestBytes: 0, extents }];
    };
    const runIn = (file: StoredFile, stripe: Stripe): Run =>
      runOf(hullOf(clipped(extents, stripe)) as KeyRange, file, { bytes, rawBytes: bytes, entries: 1 }, 0);
    await state.update(make, (made) => ({
      stripes: made.reduce(
        (stripes, file) => withFlushed(stripes, extents, (stripe) => runIn(file, stripe), clock.monotonic_ms()),
        state.stripes,
      ),
    }));
  }

  async #run(write: Write, inSteps: boolean, mayRest: MayRest): Promise<void> {
    assert(!this.#isClosed && this.#writing === null, 'one write at a time, on an open store');
    assert(!this.#options.isReadOnly, 'a store that was opened for reading is not written');
    this.#writing = this.#retry(() => this.#write(write, inSteps, mayRest));
    try {
      await this.#writing;
    } catch (error) {
      if (error instanceof AssertionError || error instanceof StoreFullError || error instanceof ReadBackError)
        throw error;
      if (isDiskFull(error)) throw new StoreFullError(this.#options.folder, bytesOfWrite(write), error);
      // The slices are at fault, and not this store.
      if (write.ingested !== undefined && error instanceof DamagedError && !hidesKeys(error)) throw error;
      throw this.#state.fail(error);
    } finally {
      this.#writing = null;
      void this.#merger.wake();
    }
  }

  async #write(write: Write, inSteps: boolean, mayRest: MayRest): Promise<void> {
    if (this.#state.failure !== null) throw this.#state.failure;
    const [changes = []] = write.layers;
    const bytes = bytesOfWrite(write);
    const remove = (removal: Write): Promise<void> => this.#reserve.lend(0, () => this.#commit(removal, mayRest));
    if (sizeOf(changes).count === 0 && write.ingested === undefined) return remove(write);
    await this.#merger.holdBack();
    try {
      if (bytes <= (await this.freeBytes())) return await this.#commit(write, mayRest);
    } catch (error) {
      // A quota, or another program has been quicker.
      if (!isDiskFull(error)) throw error;
    }
    if (write.ingested !== undefined) throw new StoreFullError(this.#options.folder, bytes);
    const { deletions, areAll } = await this.#deletionsOf(changes, inSteps);
    if (areAll) return remove({ ...write, layers: write.layers.with(0, deletions) });
    if (inSteps)
      await remove({
        deleted: write.deleted.filter((range) => this.#hasKeys(range)),
        layers: [deletions],
        records: [],
      });
    throw new StoreFullError(this.#options.folder, bytes);
  }

  /**
   * The first deletions that a full disk has room for. They are neighbours, so few merges give their space back. Those that are stored
   * are left out: the caller tries again and again.
   */
  async #deletionsOf(changes: Iterable<StoreChange>, inSteps: boolean) {
    let left = await this.#roomForDeletions();
    const deletions: StoreChange[] = [];
    let areAll = true;
    let looked = 0;
    let stripe: Stripe | undefined;
    for (const change of changes) {
      if (change.source !== null) {
        areAll = false;
        if (inSteps) continue;
        break;
      }
      if (++looked % LOOKUPS_A_TURN === 0) await new Promise<void>((resolve) => this.#options.clock.after(0, resolve));
      if (!this.#hasKeys(rangeOfKey(change.key))) continue;
      left -= change.key.length + DELETION_HEADER_BYTES;
      if (left < 0) return { deletions, areAll: false };
      deletions.push(change);
      const { stripes, manifest } = this.#state;
      const before = stripe;
      stripe = stripes[firstAfter(stripes, change.key)];
      // Scattered deletions take less than their runs do in the manifest.
      if (stripe !== before && stripe !== undefined) left -= manifest.roomOfRunIn(stripe);
    }
    return { deletions, areAll };
  }

  async #roomForDeletions(): Promise<number> {
    const isShort = async (): Promise<boolean> => (await this.#reserve.room()).spareBytes === 0;
    // For as long as merges give room back, they need what there is.
    if ((await isShort()) && (await this.#merger.wake()) && (await isShort())) return 0;
    const { usableBytes, putBytes } = await this.#reserve.room();
    // There is nothing to spare then, and the disk may take them all the same.
    if (usableBytes === 0) return Number.POSITIVE_INFINITY;
    return Math.max(putBytes, DELETIONS_PART * (usableBytes - this.#state.manifest.headBytes));
  }

  #hasKeys({ lo, hi }: KeyRange): boolean {
    return this.#reader.firstKey(lo, hi) !== undefined;
  }

  async #commit({ deleted, layers, ingested, records, check }: Write, mayRest: MayRest): Promise<void> {
    const { folder, sizes, runner, clock } = this.#options;
    const state = this.#state;
    const stored = worthDeleting(state.stripes, clipped(deleted, { lo: '', hi: RECORDS_FIRST }));
    const flush = async (job: () => number): Promise<StoredFile[]> => {
      const made: StoredFile[] = [];
      if (ingested !== undefined)
        made.push(...(await runner.ingest({ ...sizes, folder, number: job(), deleted: stored }, ingested.slices)));
      for (const [at, changes] of layers.entries()) {
        const own = at === 0 && ingested === undefined ? stored : [];
        if (own.length + sizeOf(changes).count === 0) continue;
        made.push(...(await runner.flush({ ...sizes, folder, number: job(), deleted: own }, changes, mayRest)));
      }
      if (check !== undefined) await check(made);
      return made;
    };
    if (
      ingested === undefined &&
      stored.length + records.length === 0 &&
      layers.every((changes) => sizeOf(changes).count === 0) &&
      (deleted.at(-1)?.hi ?? '') <= RECORDS_FIRST
    )
      return;
    let flushed: FlushedFile[] = [];
    const study = async (made: readonly StoredFile[]): Promise<void> => {
      flushed = await this.#study(made, ingested !== undefined);
    };
    const change = (): Contents => ({
      stripes: flushed.reduce(
        (stripes, file) => file.putOn(stripes, clock.monotonic_ms()),
        (ingested?.emptied ?? []).reduce(
          (stripes, range) => withEmptied(this.#files, stripes, range),
          withoutCovered(state.stripes, stored),
        ),
      ),
      records: changedRecords(state.records, deleted, records),
    });
    await state.update(flush, change, study);
  }

  /** Slices take the place of all that their ranges had, so only their own older layers lie below them. */
  async #study(made: readonly StoredFile[], areSlices: boolean): Promise<FlushedFile[]> {
    const { clock, sizes } = this.#options;
    const [state, files] = [this.#state, this.#files];
    const layers = { stripes: EMPTY_STRIPES };
    const below = areSlices ? layers : state;
    const ground = { state, below, files, coldReads: this.coldReads, clock, blockBytes: sizes.blockBytes };
    const flushed: FlushedFile[] = [];
    for (const file of made) {
      flushed.push(await FlushedFile.study(file, ground));
      if (areSlices)
        layers.stripes = withFlushed(layers.stripes, file.extents, (all) => flushedRun(files, file, all), 0);
    }
    return flushed;
  }

  /** What puts may take. */
  async freeBytes(): Promise<number> {
    const room = await this.#reserve.room();
    // Others fill the disk and empty it, and only this is asked while nothing is written.
    if (this.#reserve.wants(room)) void this.#merger.wake();
    return room.putBytes;
  }

  wantRoom(isWanted: boolean): void {
    this.#merger.wantRoom(isWanted);
  }

  setWriteLag(lag_ms: number): void {
    this.#merger.writeLag_ms = lag_ms;
  }

  watchDamage(listener: (range: KeyRange) => void): void {
    this.#merger.watchDamage(listener);
  }

  async scrub(from: ByteKey, bytes: number): Promise<ScrubbedPart> {
    const { manifest } = this.#state;
    if (from === '') await manifest.checkParts();
    if (from === '' && manifest.isListDue) void this.#merger.wake();
    return await this.#scrub.part(from, bytes, 'device');
  }

  compact(): Promise<void> {
    return this.#merger.compact();
  }

  /** Overwritten values are not known before they are merged. */
  garbageBytes(): number {
    return this.#state.garbageBytes;
  }

  estimateBytes(ranges: Iterable<KeyRange>): Promise<number> {
    return this.#size.estimate(ranges);
  }

  async findRanges(rangesIn: RangesIn): Promise<readonly KeyRange[] | null> {
    const ranges = await this.#size.findRanges(rangesIn);
    return this.#isClosed ? null : ranges;
  }

  sizeBytes(): number {
    return this.#state.bytes + this.#reserve.bytes;
  }

  async close(): Promise<void> {
    await this.#writing?.catch(() => undefined);
    await this.#merger.stop();
    await this.#state.removed();
    assert(this.#writing === null, 'no write begins while a store closes');
    this.coldReads.close();
    this.#isClosed = true;
    await this.#options.runner.close();
    this.#files.close();
  }
}

function writeOf(ranges: readonly KeyRange[], entries: Iterable<StoreChange>, trailer: Trailer): Write {
  const changes = entries instanceof TableChanges ? entries : [...entries];
  const last = trailer.map(([key, value]) => storeChange(key, value));
  const isRecord = ({ key }: StoreChange): boolean => key >= RECORDS_FIRST;
  const inFiles = (list: readonly StoreChange[]): StoreChange[] => list.filter((change) => !isRecord(change));
  return {
    deleted: setOf(ranges).toArray(),
    layers: [changes instanceof TableChanges ? changes : inFiles(changes), inFiles(last)],
    records: [...(changes instanceof TableChanges ? [] : changes), ...last].filter(isRecord),
  };
}

function bytesOfWrite({ layers: [changes = []], ingested }: Write): number {
  return (ingested?.slices ?? []).reduce((sum, { length }) => sum + length, sizeOf(changes).bytes);
}

function changedRecords(
  before: ReadonlyMap<ByteKey, Buffer>,
  deleted: readonly KeyRange[],
  changes: readonly StoreChange[],
): Map<ByteKey, Buffer> {
  const hidden = setOf(deleted.filter(({ hi }) => hi > RECORDS_FIRST));
  const records = new Map([...before].filter(([key]) => !hidden.has(key)));
  for (const { key, source, from, to } of changes) {
    if (source === null) records.delete(key);
    else records.set(key, Buffer.from(source.subarray(from, to)));
  }
  return records;
}
