/**
 * Runs the store's large flushes, merges and ingestions on a thread of their own (store-worker.ts), and decides between their steps when the
 * next may begin. The thread starts with the first large job, and ends when it has had none for a while.
 */
import { Worker } from 'node:worker_threads';
import { threshold } from '../base/thresholds.ts';
import { DamagedError, StoreDamagedError, StoreReadError } from '../storage/errors.ts';
import { sizeOf } from '../storage/lsm/changes.ts';
import type { FlushJob, JobRunner, MergeJob } from '../storage/lsm/jobs.ts';
import type { Amount, StoredFile } from '../storage/lsm/layout.ts';
import type { MayRest, StoreChange } from '../storage/ordered-store.ts';
import { TableChanges } from '../storage/overlay/table-changes.ts';
import { Rests } from '../storage/thread/rests.ts';
import type { StoreThreadCode } from '../storage/thread/thread-code.ts';

/** Smaller jobs take less time than it takes to hand them over. */
const LARGE_CHANGES = threshold('storage.flush-thread-changes', 1_000, 4);
const LARGE_MERGE_BYTES = threshold('storage.merge-thread-bytes', 128 * 1024, 64);
/** Their code runs too seldom on the serving thread to be optimized: a flush of 700 changes took 8 ms in one stretch. */
const SMALL_STEPS = { stepEntries: 128 };
/** More is made of large values, which cost as much to hand over as to write. */
const COPY_BYTES_MAX = 128 * 1024 * 1024;
/**
 * An answer takes a turn of the serving thread, so a merge that asked after each step would be slowest when it is needed most. A flush
 * always asks, since the read caches are corrected between its steps.
 */
const HURRIED_STEPS = 64;
/** V8 copies into shared memory byte by byte, unless source and target lie alike within a word. */
const WORD_BYTES = 8;
const UNUSED_MS = 30_000;
const YOUNG_GENERATION_MIB = 12;

/** Where the tables of a flush, or the slices of an ingestion, are in shared memory. */
export interface SharedTables {
  readonly memory: SharedArrayBuffer;
  readonly places: readonly { readonly at: number; readonly end: number }[];
}

export type Order =
  | { readonly flush: FlushJob; readonly tables: SharedTables }
  | { readonly merge: MergeJob }
  | { readonly ingest: FlushJob; readonly slices: SharedTables };

/** Jobs are told apart by their numbers. After its first step, a job waits to hear how many `steps` it may take; 0 ends it. */
export type ToWorker = { readonly job: number } & (Order | { readonly steps: number });

export interface JobFailure {
  readonly message: string;
  readonly code?: unknown;
  readonly damage?: Pick<StoreDamagedError, 'path' | 'lo' | 'hi'>;
}

type Answer = { readonly entries: number } | { readonly files: StoredFile[] } | { readonly failure: JobFailure };
/** Job 0 says that the thread has started. */
export type FromWorker = { readonly job: number } & Answer;

export class StoreThread implements JobRunner {
  readonly #code: StoreThreadCode;
  readonly #local: JobRunner;
  /** Null within when it cannot start. */
  #running: Promise<RunningThread | null> | null = null;
  #jobs = 0;
  #timer: NodeJS.Timeout | undefined;
  /** Used again, since the garbage collector does not count shared memory. There is one flush or ingestion at a time. */
  #memory = new SharedArrayBuffer(0);

  /** `local` gets the small jobs, and all when no thread can start. */
  constructor(code: StoreThreadCode, local: JobRunner) {
    this.#code = code;
    this.#local = local;
  }

  flush(job: FlushJob, changes: Iterable<StoreChange>, mayRest: MayRest): Promise<StoredFile[]> {
    const locally = (): Promise<StoredFile[]> => this.#local.flush(job, changes, mayRest);
    if (!(changes instanceof TableChanges)) return locally();
    const { count, bytes } = sizeOf(changes);
    if (count < LARGE_CHANGES.value) return this.#local.flush({ ...job, ...SMALL_STEPS }, changes, mayRest);
    if (bytes > COPY_BYTES_MAX || !this.#reserve(bytes)) return locally();
    return this.#onThread(locally, async (thread) => {
      const rests = new Rests(mayRest);
      return thread.run(job.number, { flush: job, tables: await this.#share(changes, rests) }, rests);
    });
  }

  merge(job: MergeJob, mayRest: MayRest): Promise<StoredFile[]> {
    if (!isLargeMerge(job.inputs.flatMap(({ runs }) => runs)))
      return this.#local.merge({ ...job, ...SMALL_STEPS }, mayRest);
    const locally = (): Promise<StoredFile[]> => this.#local.merge(job, mayRest);
    return this.#onThread(locally, (thread) => thread.run(job.number, { merge: job }, new Rests(mayRest)));
  }

  ingest(job: FlushJob, slices: readonly Buffer[]): Promise<StoredFile[]> {
    const locally = (): Promise<StoredFile[]> => this.#local.ingest(job, slices);
    const bytes = slices.reduce((sum, { length }) => sum + length, 0);
    if (bytes < LARGE_MERGE_BYTES.value || bytes > COPY_BYTES_MAX || !this.#reserve(bytes + WORD_BYTES * slices.length))
      return locally();
    return this.#onThread(locally, async (thread) => {
      const rests = new Rests(undefined);
      return thread.run(job.number, { ingest: job, slices: await this.#shareSlices(slices, rests) }, rests);
    });
  }

  /** Not during a job. */
  async close(): Promise<void> {
    clearTimeout(this.#timer);
    const running = this.#running;
    this.#running = null;
    this.#memory = new SharedArrayBuffer(0);
    await (await running)?.stop();
  }

  async #onThread<T>(locally: () => Promise<T>, work: (thread: RunningThread) => Promise<T>): Promise<T> {
    clearTimeout(this.#timer);
    this.#jobs += 1;
    this.#running ??= this.#start();
    try {
      const thread = await this.#running;
      return await (thread === null ? locally() : work(thread));
    } finally {
      this.#jobs -= 1;
      if (this.#jobs === 0) this.#timer = setTimeout(() => void this.close(), UNUSED_MS).unref();
    }
  }

  async #start(): Promise<RunningThread | null> {
    try {
      if (this.#code.isReplaced) throw new Error('the package was changed after the node had started');
      const thread = new RunningThread(this.#code.file);
      await thread.answerOf(0);
      return thread;
    } catch (error) {
      this.#code.failedToStart(error);
      return null;
    }
  }

  #reserve(bytes: number): boolean {
    try {
      if (bytes > this.#memory.byteLength) this.#memory = new SharedArrayBuffer(2 ** Math.ceil(Math.log2(bytes)));
      return true;
    } catch {
      return false;
    }
  }

  async #share({ parts }: TableChanges, rests: Rests): Promise<SharedTables> {
    const memory = this.#memory;
    const places = [];
    let at = 0;
    for (const { table } of parts) {
      for (const _ of table.copyTo(memory, at)) await rests.afterCopying();
      places.push({ at, end: table.end });
      at += table.copyBytes;
    }
    await rests.afterCopying();
    return { memory, places };
  }

  async #shareSlices(slices: readonly Buffer[], rests: Rests): Promise<SharedTables> {
    const memory = this.#memory;
    const places = [];
    let at = 0;
    for (const slice of slices) {
      at += (slice.byteOffset - at) & (WORD_BYTES - 1);
      new Uint8Array(memory).set(slice, at);
      places.push({ at, end: at + slice.length });
      at += slice.length;
      await rests.afterCopying();
    }
    return { memory, places };
  }
}

/** The stored bytes alone say little about the work: a block may hold a hundred entries, or a megabyte. */
export function isLargeMerge(runs: readonly Amount[]): boolean {
  const total = (amount: keyof Amount): number => runs.reduce((sum, run) => sum + run[amount], 0);
  return (
    total('entries') >= LARGE_CHANGES.value || Math.max(total('bytes'), total('rawBytes')) >= LARGE_MERGE_BYTES.value
  );
}

class RunningThread {
  readonly #worker: Worker;
  readonly #waiting = new Map<number, { resolve(answer: Answer): void; reject(error: Error): void }>();
  /** Set once it has ended. */
  #failure: Error | undefined;

  constructor(file: URL) {
    const resourceLimits = { maxYoungGenerationSizeMb: YOUNG_GENERATION_MIB };
    this.#worker = new Worker(file, { name: 'store', execArgv: [], resourceLimits });
    let cause: Error | undefined;
    this.#worker.on('message', (answer: FromWorker) => {
      this.#waiting.get(answer.job)?.resolve(answer);
      this.#waiting.delete(answer.job);
    });
    this.#worker.on('error', (error: Error) => {
      cause = error;
    });
    this.#worker.on('exit', (code) => {
      this.#failure = new Error(`the store thread has ended: ${cause?.message ?? `exit code ${code}`}`, { cause });
      for (const { reject } of this.#waiting.values()) reject(this.#failure);
    });
  }

  /** Settles only when the thread has done with the job, or is gone. */
  async run(job: number, order: Order, rests: Rests): Promise<StoredFile[]> {
    let done = 0;
    let answer = await this.answerOf(job, order);
    while ('entries' in answer) {
      const mayRest = await rests.afterWriting(answer.entries - done).catch(async (error: unknown) => {
        await this.answerOf(job, { steps: 0 });
        throw error;
      });
      done = answer.entries;
      answer = await this.answerOf(job, { steps: 'flush' in order || mayRest ? 1 : HURRIED_STEPS });
    }
    if ('files' in answer) return answer.files;
    const { message, code, damage } = answer.failure;
    if (damage !== undefined && code === 'STORE_READ_FAILED')
      throw new StoreReadError(damage.path, damage.lo, damage.hi, 'a merge could not read it');
    if (damage !== undefined) throw new StoreDamagedError(damage.path, damage.lo, damage.hi, 'found by a merge');
    throw code === 'STORAGE_DAMAGED' ? new DamagedError(message) : Object.assign(new Error(message), { code });
  }

  answerOf(job: number, message?: Order | { readonly steps: number }): Promise<Answer> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure);
      this.#waiting.set(job, { resolve, reject });
      if (message !== undefined) this.#worker.postMessage({ job, ...message } satisfies ToWorker);
    });
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}
