/**
 * The serving thread's side of the store thread (lmdb-worker.ts). It copies the tables of a large write into shared memory, and decides
 * after each transaction when the next may begin. The thread starts with the first large write and ends when the node is quiet.
 *
 * Only one of the two threads writes at a time: `write` settles only when the store thread has answered or is gone.
 */

import { Worker } from 'node:worker_threads';
import { threshold } from '../../base/thresholds.ts';
import type { KeyRange, MayRest, StoreChange } from '../ordered-store.ts';
import type { KeyTable } from '../overlay/key-table.ts';
import { TableChanges } from '../overlay/table-changes.ts';
import { Rests } from '../thread/rests.ts';
import type { StoreThreadCode } from '../thread/thread-code.ts';
import { inodesAt, type LmdbDatabase, LOWEST_KEY } from './lmdb-database.ts';

/** A write of so many changes starts the thread. Once it runs, it gets those of a tenth, too. */
const LARGE_CHANGES = threshold('storage.thread-changes', 1_000, 4);
/** More is made of large values, which cost as much to hand over as to write. */
const COPY_BYTES_MAX = 128 * 1024 * 1024;
/** The thread ends after so long without work, if the serving thread has been less busy than this meanwhile. */
const UNUSED_MS = 5_000;
const QUIET_UTILIZATION = 0.05;
const YOUNG_GENERATION_MIB = 12;

export interface StoreWrite {
  readonly path: string;
  readonly ranges: readonly KeyRange[];
  readonly trailer: readonly StoreChange[];
  readonly changes_max: number;
}

export interface StoreJob extends StoreWrite {
  readonly memory: SharedArrayBuffer;
  readonly tables: readonly { readonly at: number; readonly end: number }[];
}

export type ToStoreThread = StoreJob | 'continue' | 'stop';
/** A number is that of the changes in a transaction that has ended. */
export type FromStoreThread = 'ready' | 'done' | 'full' | number;

export class StoreThread {
  readonly #code: StoreThreadCode;
  readonly #database: LmdbDatabase;
  readonly #inodes: string;
  #running: RunningThread | null = null;
  #stopped: Promise<void> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;

  constructor(code: StoreThreadCode, path: string, database: LmdbDatabase) {
    this.#code = code;
    this.#database = database;
    this.#inodes = inodesAt(path);
  }

  /** False when the caller has to write it: it is small, the thread cannot start, or memory or disk are full. Rejects once the thread has died. */
  async write(write: StoreWrite, entries: Iterable<StoreChange>, mayRest?: MayRest): Promise<boolean> {
    if (this.#running?.failure) throw this.#running.failure;
    const tables = tablesOf(entries);
    if (tables === null || !this.#isLarge(write.ranges, tables)) return false;
    clearTimeout(this.#timer);
    this.#running ??= await this.#start(write.path);
    if (this.#running === null) return false;
    try {
      return await this.#running.write(write, tables, new Rests(mayRest));
    } finally {
      // Reads would go on seeing the state before.
      this.#database.resetReadTxn();
      this.#stopWhenQuiet();
    }
  }

  /** Not during a write. */
  close(): Promise<void> {
    clearTimeout(this.#timer);
    if (this.#running !== null) this.#stopped = this.#running.stop();
    this.#running = null;
    return this.#stopped;
  }

  #isLarge(ranges: readonly KeyRange[], tables: readonly KeyTable[]): boolean {
    const changes_min = LARGE_CHANGES.value / (this.#running === null ? 1 : 10);
    let changes = tables.reduce((sum, { size }) => sum + size, ranges.length);
    for (const { lo, hi } of ranges) {
      if (changes >= changes_min) break;
      const limit = Math.ceil(changes_min - changes);
      if (lo < hi) changes += [...this.#database.getKeys({ start: lo || LOWEST_KEY, end: hi, limit })].length;
    }
    return changes >= changes_min;
  }

  async #start(path: string): Promise<RunningThread | null> {
    await this.#stopped;
    try {
      if (this.#code.isReplaced) throw new Error('the package was changed after the node had started');
      if (inodesAt(path) !== this.#inodes) throw new Error(`the files in ${path} are not those that the node has open`);
      const thread = new RunningThread(this.#code.file, path);
      await thread.answer();
      return thread;
    } catch (error) {
      // Also when out of threads, files or memory: slower is better than not at all.
      this.#code.failedToStart(error);
      return null;
    }
  }

  #stopWhenQuiet(): void {
    const since = performance.eventLoopUtilization();
    this.#timer = setTimeout(() => {
      if (this.#running?.failure) return;
      if (performance.eventLoopUtilization(since).utilization < QUIET_UTILIZATION) void this.close();
      else this.#stopWhenQuiet();
    }, UNUSED_MS).unref();
  }
}

/** Null for entries that are not handed over. */
function tablesOf(entries: Iterable<StoreChange>): KeyTable[] | null {
  if (!(entries instanceof TableChanges)) return Array.isArray(entries) && entries.length === 0 ? [] : null;
  const tables = entries.parts.map(({ table }) => table);
  return copyBytesOf(tables) <= COPY_BYTES_MAX ? tables : null;
}

function copyBytesOf(tables: readonly KeyTable[]): number {
  return tables.reduce((sum, { copyBytes }) => sum + copyBytes, 0);
}

class RunningThread {
  /** Set once it has ended. */
  failure: Error | undefined;
  readonly #worker: Worker;
  readonly #ended: Promise<void>;
  #waiting: { resolve(answer: FromStoreThread): void; reject(error: Error): void } | undefined;
  /** Used again, since the garbage collector does not count shared memory. */
  #memory = new SharedArrayBuffer(0);

  constructor(file: URL, path: string) {
    const resourceLimits = { maxYoungGenerationSizeMb: YOUNG_GENERATION_MIB };
    this.#worker = new Worker(file, { workerData: path, name: 'store', execArgv: [], resourceLimits });
    let cause: Error | undefined;
    this.#worker.on('message', (answer: FromStoreThread) => this.#waiting?.resolve(answer));
    this.#worker.on('error', (error: Error) => {
      cause = error;
    });
    this.#ended = new Promise((resolve) => {
      this.#worker.on('exit', (code) => {
        this.failure = new Error(`the store thread has ended: ${cause?.message ?? `exit code ${code}`}`, { cause });
        this.#waiting?.reject(this.failure);
        resolve();
      });
    });
  }

  async write(write: StoreWrite, tables: readonly KeyTable[], rests: Rests): Promise<boolean> {
    const bytes = copyBytesOf(tables);
    try {
      if (bytes > this.#memory.byteLength) this.#memory = new SharedArrayBuffer(2 ** Math.ceil(Math.log2(bytes)));
    } catch {
      return false;
    }
    const places = [];
    let at = 0;
    for (const table of tables) {
      for (const _ of table.copyTo(this.#memory, at)) await rests.afterCopying();
      places.push({ at, end: table.end });
      at += table.copyBytes;
      await rests.afterCopying();
    }
    let answer = await this.answer({ ...write, memory: this.#memory, tables: places });
    for (; typeof answer === 'number'; answer = await this.answer('continue')) await rests.afterWriting(answer);
    return answer === 'done';
  }

  answer(message?: ToStoreThread): Promise<FromStoreThread> {
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject };
      if (this.failure !== undefined) reject(this.failure);
      else if (message !== undefined) this.#worker.postMessage(message);
    });
  }

  stop(): Promise<void> {
    this.#worker.postMessage('stop');
    return this.#ended;
  }
}
