/**
 * The three kinds of work that make files: a flush, a merge, and the ingestion of slices. They know nothing of the store's state, and so
 * run on any thread. Their files count only once the manifest names them.
 */
import type { Disk } from '../../base/disk.ts';
import { viewOf } from '../../base/view-of.ts';
import { hidesKeys } from '../errors.ts';
import { type ByteKey, common, type KeyRange, type MayRest, type StoreChange } from '../ordered-store.ts';
import { decodeSlice } from '../slices/slice.ts';
import { type LayerVisitor, layerCount, visitLayer } from '../slices/slice-entries.ts';
import { COMPRESSED_BYTES_MAX, plainBytesOf } from './block.ts';
import { BufferedFile } from './buffered-file.ts';
import { FileBuilder } from './file-builder.ts';
import { clipped, setOf } from './key-ranges.ts';
import { type MergeInput, RECORDS_FIRST, type StoredFile, weightOf } from './layout.ts';
import { MergedRuns } from './merged-runs.ts';
import { OpenFiles } from './open-files.ts';
import type { WholeBlock } from './run-cursor.ts';

/** About a millisecond or two. */
const STEP_BYTES = 512 * 1024;
/** An entry costs about as much as so many bytes of its value. */
const ENTRY_COST_BYTES = 256;
/** One for each run of a stripe that writers wait for. */
const MERGE_DESCRIPTORS_MAX = 32;

export interface Job {
  readonly folder: string;
  /** Its files are named after it. */
  readonly number: number;
  readonly blockBytes: number;
  readonly fileBytes: number;
  /** A step also ends after so many entries. */
  readonly stepEntries?: number;
}

export interface FlushJob extends Job {
  /** They ascend. */
  readonly deleted: readonly KeyRange[];
}

export interface MergeJob extends Job {
  /** They ascend. Small ones share a file. */
  readonly inputs: readonly MergeInput[];
}

/** Called between the steps of a job, with the entries so far. The job ends when it rejects. */
export type Pause = (entries: number) => Promise<void>;

/** Runs jobs here or on the store thread. A job ends early when its `mayRest` throws. */
export interface JobRunner {
  flush(job: FlushJob, changes: Iterable<StoreChange>, mayRest: MayRest): Promise<StoredFile[]>;
  merge(job: MergeJob, mayRest: MayRest): Promise<StoredFile[]>;
  ingest(job: FlushJob, slices: readonly Buffer[]): Promise<StoredFile[]>;
  close(): Promise<void>;
}

export function isFileOf(job: number, name: string): boolean {
  return name.startsWith(`${job}-`);
}

/** `changes` ascend. */
export async function runFlush(
  disk: Disk,
  job: FlushJob,
  changes: Iterable<StoreChange>,
  pause: Pause,
): Promise<StoredFile[]> {
  const output = new Output(disk, job, pause);
  output.delete(job.deleted);
  for (const { key, source, from, to } of changes) {
    if (output.isFull) await output.endFile(key);
    if (output.add(key, source === null ? null : partOf(source, from, to))) await output.pause();
  }
  await output.endFile(RECORDS_FIRST);
  return output.files;
}

function partOf(source: Uint8Array, from: number, to: number): Buffer {
  if (to - from === source.length && Buffer.isBuffer(source)) return source;
  return viewOf(source.buffer, source.byteOffset + from, to - from);
}

/** Makes a file of each layer, oldest first. Only their indexes and filters are new. Rejects with `DamagedError`. */
export async function runIngest(
  disk: Disk,
  job: FlushJob,
  encoded: readonly Buffer[],
  pause: Pause,
): Promise<StoredFile[]> {
  const slices = encoded.map(decodeSlice);
  const depths = slices.reduce((most, slice) => Math.max(most, layerCount(slice)), 0);
  // They come about a file at a time, and a small rest would become a run of its own.
  const output = new Output(disk, { ...job, fileBytes: 2 * job.fileBytes }, pause);
  output.delete(job.deleted);
  for (let depth = 0; depth < depths; depth += 1) {
    const visitor: LayerVisitor = {
      entry: (key, value) => (value === null && depth === 0 ? output.pass(0) : output.add(key, value)),
      takeBlock: (block, count) => output.takeBlock(block, count),
      takeValue: (key, stored) => output.takeValue(key, stored),
    };
    for (const slice of slices) {
      const [first] = slice.ranges;
      if (first !== undefined && output.isFull) await output.endFile(first.lo);
      for (const _ of visitLayer(slice, depth, visitor)) if (output.isPauseDue) await output.pause();
    }
    await output.endLayer();
  }
  return output.files;
}

/** Rejects with `StoreDamagedError` when an input is damaged where nothing hides it, and with `StoreReadError`. */
export async function runMerge(disk: Disk, job: MergeJob, pause: Pause): Promise<StoredFile[]> {
  const { folder, inputs } = job;
  const files = new OpenFiles({
    disk: { openToRead: (path) => new BufferedFile(disk.openToRead(path)) },
    folder,
    indexBytesMax: job.fileBytes,
    descriptorsMax: MERGE_DESCRIPTORS_MAX,
  });
  const output = new Output(disk, job, pause);
  try {
    for (const input of inputs) await mergeInput(files, input, output, job.fileBytes);
    await output.endFile(RECORDS_FIRST);
    return output.files;
  } finally {
    files.close();
  }
}

async function mergeInput(files: OpenFiles, input: MergeInput, output: Output, fileBytes: number): Promise<void> {
  const merged = new MergedRuns(files, input.runs, input, false);
  // Out of order, each range would move all those after it.
  const deleted = setOf(merged.deleted.flatMap((set) => set.toArray()).sort((a, b) => (a.lo < b.lo ? -1 : 1)));
  if (!input.isFull) output.delete(deleted.toArray());
  // Such a value gets a stripe of its own, so that the changes of its neighbours do not rewrite it.
  const largeBytes = input.isFull ? Math.max(fileBytes / 2, COMPRESSED_BYTES_MAX) : Number.POSITIVE_INFINITY;
  let mayCut = input.isFull;
  for (let entry = merged.next(); entry !== null; entry = merged.next()) {
    const key = entry.key as ByteKey;
    if (entry.isDeleted && (input.isFull || deleted.has(key))) {
      if (output.pass(0)) await output.pause();
      continue;
    }
    const value = entry.isDeleted ? null : entry.value(false);
    const isLarge = value !== null && value.length > largeBytes;
    // A small rest would become a stripe of its own.
    if (mayCut && output.isFull) mayCut = weightLeft(files, input, key) >= fileBytes / 3;
    if (isLarge || (mayCut && output.isFull)) await output.endFile(key);
    const isPauseDue = entry.beginsBlock ? output.addBlock(merged, key, value) : output.add(key, value);
    if (isPauseDue) await output.pause();
    if (isLarge) await output.endFile(`${key}\0`);
  }
  if (output.isFull) await output.endFile(input.hi);
}

function weightLeft(files: OpenFiles, { runs, hi }: MergeInput, lo: ByteKey): number {
  let bytes = 0;
  for (const run of runs) {
    const left = common(run, { lo, hi });
    const index = files.loaded(run.file)?.index;
    try {
      if (left !== null) bytes += weightOf(index?.totalsOf(...index.blocksOf(left)) ?? run);
    } catch (error) {
      // The merge may never need that page of the index.
      if (!hidesKeys(error)) throw error;
    }
  }
  return bytes;
}

/** The files of a job. Each has the entries and the deleted ranges between two keys. */
class Output {
  readonly files: StoredFile[] = [];
  readonly #disk: Disk;
  readonly #job: Job;
  readonly #pause: Pause;
  readonly #deleted: KeyRange[] = [];
  #builder: FileBuilder | null = null;
  #from: ByteKey = '';
  #entries = 0;
  #entriesAtPause = 0;
  #cost = 0;

  constructor(disk: Disk, job: Job, pause: Pause) {
    this.#disk = disk;
    this.#job = job;
    this.#pause = pause;
  }

  get isFull(): boolean {
    return this.#builder !== null && this.#builder.weight >= this.#job.fileBytes;
  }

  delete(ranges: readonly KeyRange[]): void {
    for (const range of ranges) this.#deleted.push(range);
  }

  /** True when a pause is due. */
  add(key: ByteKey, value: Buffer | null): boolean {
    this.#builder ??= this.#newFile();
    this.#builder.add(key, value);
    return this.pass(value?.length ?? 0);
  }

  /** As `add`, for the first entry of a block. Where it can, it copies the whole block. */
  addBlock(merged: MergedRuns, key: ByteKey, value: Buffer | null): boolean {
    this.#builder ??= this.#newFile();
    const block = merged.takeBlock(this.#builder.blockWish);
    return block === null ? this.add(key, value) : this.pass(0, this.#builder.copyBlock(block));
  }

  /** Copies a block of `count` values, unless it is so small that it should join its neighbours. */
  takeBlock(block: WholeBlock, count: number): boolean {
    this.#builder ??= this.#newFile();
    const wish = this.#builder.blockWish;
    if (count < 2 || (plainBytesOf(block.stored) < wish.bytes && count < wish.entries)) return false;
    this.pass(0, this.#builder.copyBlock(block));
    return true;
  }

  /** As `takeBlock`, of a block that is one value. */
  takeValue(key: ByteKey, stored: Buffer): boolean {
    this.#builder ??= this.#newFile();
    if (plainBytesOf(stored) < this.#builder.blockWish.bytes) return false;
    this.#builder.copyValue(key, stored);
    this.pass(stored.length);
    return true;
  }

  pass(bytes: number, entries = 1): boolean {
    this.#entries += entries;
    this.#cost += entries * ENTRY_COST_BYTES + bytes;
    return this.isPauseDue;
  }

  get isPauseDue(): boolean {
    const { stepEntries = Number.POSITIVE_INFINITY } = this.#job;
    return this.#cost >= STEP_BYTES || this.#entries - this.#entriesAtPause >= stepEntries;
  }

  pause(): Promise<void> {
    this.#cost = 0;
    this.#entriesAtPause = this.#entries;
    return this.#pause(this.#entries);
  }

  /** Writes what lies before `end`. */
  async endFile(end: ByteKey): Promise<void> {
    const deleted = clipped(this.#deleted, { lo: this.#from, hi: end });
    this.#from = end;
    if (this.#builder === null && deleted.length === 0) return;
    const { file, pieces } = (this.#builder ?? this.#newFile()).finish(deleted);
    this.#builder = null;
    await this.#disk.writeFile(`${this.#job.folder}/${file.name}`, pieces);
    this.files.push(file);
  }

  /** The next files lie above those so far, and begin again at the first key. */
  async endLayer(): Promise<void> {
    await this.endFile(RECORDS_FIRST);
    this.#from = '';
    this.#deleted.length = 0;
  }

  #newFile(): FileBuilder {
    return new FileBuilder(`${this.#job.number}-${this.files.length}.run`, this.#job.blockBytes);
  }
}
