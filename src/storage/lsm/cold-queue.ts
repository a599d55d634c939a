/**
 * Tells who waits for blocks when the kernel has read them (docs/internals/cold-reads.md). The kernel began all these reads when they were
 * missed, so one thread of the pool waits for the oldest, and the others are only looked at then. The rest of the pool stays free for the log.
 */
import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { threshold } from '../../base/thresholds.ts';
import { COLD_WAITS_MAX, type ColdReads } from '../cold-reads.ts';
import type { CutScan, Miss, OpenFiles } from './open-files.ts';
import { bytesOfParts, type StoreReader } from './store-reader.ts';

/** More is waited for in turns with the others. */
const PIECE_BYTES = threshold('storage.cold-piece-bytes', 512 * 1024, 1_024);
/** While a read hangs, those behind it try again at this interval: their tablets may have other leaders by then. */
const RETRY_MS = 1_000;
/** Further prefetches end at their first page, since clients wait in the same queue. */
const PREFETCHING_MAX = 256;
/** After so many prefetches without a miss, the data counts as being in memory again. */
const WARM_PREFETCHES = 10_000;

/** A scan that has passed so much waits for a multiple of it, over all files, since it begins again. Shorter ones have the kernel's readahead. */
const LONG_SCAN_BYTES = threshold('storage.long-scan-bytes', 128 * 1024, 256);
const AHEAD_FACTOR = 7;
/** What is read ahead has to stay in the kernel's cache of a small machine. */
const AHEAD_BYTES_MAX = 64 * 1024 * 1024;

/** `isRead` is false for a read that is overdue. */
type Resume = (isRead: boolean) => void;

interface Waiting extends Miss {
  from: number;
  readonly resume: Resume;
}

export class ColdQueue implements ColdReads {
  waits = 0;
  readonly #files: OpenFiles;
  readonly #reader: StoreReader;
  readonly #clock: Pick<Clock, 'after'>;
  /** The first is being read. */
  readonly #queue: Waiting[] = [];
  #isReading = false;
  #isClosed = false;
  #timer: Timer | undefined;
  #missesSeen = 0;
  #prefetchesLeft = 0;
  /** The keys whose prefetch waits for a page. */
  readonly #prefetching = new Set<string>();

  constructor(files: OpenFiles, reader: StoreReader, clock: Pick<Clock, 'after'>) {
    this.#files = files;
    this.#reader = reader;
    this.#clock = clock;
  }

  get misses(): number {
    return this.#files.misses;
  }

  get stalls(): number {
    return this.#files.stalls;
  }

  get areLikely(): boolean {
    if (this.#missesSeen !== this.#files.misses) this.#prefetchesLeft = WARM_PREFETCHES;
    this.#missesSeen = this.#files.misses;
    return this.#prefetchesLeft > 0;
  }

  interruptWith(error: Error | null): Error | null {
    return this.#files.interruptWith(this.#isClosed ? null : error);
  }

  prefetch(key: string | null): boolean {
    if (this.#prefetchesLeft > 0) this.#prefetchesLeft -= 1;
    return key === null || this.#prefetch(key, 0);
  }

  /** In a large store, pages of filters and indexes are cold too. It goes on behind each, so that the block is read ahead all the same. */
  #prefetch(key: string, waits: number): boolean {
    const missing = this.#isClosed ? 'nothing' : this.#reader.prefetch(key);
    const mayWait = waits < COLD_WAITS_MAX.value && this.#prefetching.size < PREFETCHING_MAX;
    if (missing === 'index' && mayWait && !this.#prefetching.has(key)) {
      this.#prefetching.add(key);
      this.#enqueue(this.#files.lastMiss as Miss, () => {
        this.#prefetching.delete(key);
        this.#prefetch(key, waits + 1);
      });
    }
    return missing === 'nothing';
  }

  whenRead(resume: () => void): Timer {
    this.waits += 1;
    const { lastMiss, cutScan } = this.#files;
    let isCancelled = false;
    const end = (): void => {
      if (!isCancelled) resume();
    };
    this.#after(lastMiss as Miss, end, cutScan === undefined ? end : () => this.#readAhead(cutScan, 0, end));
    return {
      cancel: () => {
        isCancelled = true;
      },
    };
  }

  /** Finding the parts takes pages of indexes, each of which may be a wait. */
  #readAhead(scan: CutScan, waits: number, end: () => void): void {
    const passed = bytesOfParts(this.#reader.partsOf(scan.passed, scan.reverse, AHEAD_BYTES_MAX).parts);
    const bytes = passed < LONG_SCAN_BYTES.value ? 0 : Math.min(AHEAD_FACTOR * passed, AHEAD_BYTES_MAX);
    const { parts, needsIndex } = this.#reader.partsOf(scan.rest, scan.reverse, bytes);
    if (needsIndex && waits < COLD_WAITS_MAX.value)
      this.#after(this.#files.lastMiss as Miss, end, () => this.#readAhead(scan, waits + 1, end));
    else this.#readParts(parts, end);
  }

  #readParts(parts: Miss[], end: () => void): void {
    let part = parts.shift();
    while (part !== undefined && this.#files.isCached(part)) part = parts.shift();
    if (part === undefined) end();
    else this.#after(part, end, () => this.#readParts(parts, end));
  }

  /** Calls `next` when the part has been read, and `end` when that is overdue. */
  #after(part: Miss, end: () => void, next: () => void): void {
    this.#enqueue(part, (isRead) => (isRead && !this.#isClosed ? next() : end()));
  }

  #enqueue({ file, from, to }: Miss, resume: Resume): void {
    this.#queue.push({ file, from, to, resume });
    this.#timer ??= this.#clock.after(RETRY_MS, this.#retryAll);
    if (!this.#isReading) this.#readFirst();
  }

  /** Those who wait go on now, and find out for themselves. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#retryAll();
  }

  #readFirst(): void {
    assert(!this.#isReading, 'cold reads take one thread of the pool');
    const first = this.#queue[0] as Waiting;
    const end = Math.min(first.to, first.from + PIECE_BYTES.value);
    this.#isReading = true;
    void this.#files.readInBackground({ file: first.file, from: first.from, to: end }).then(() => {
      const queue = this.#queue;
      first.from = end;
      if (end < first.to && queue[0] === first) queue.push(queue.shift() as Waiting);
      const missing = queue.findIndex((waiting) => waiting.from < waiting.to && !this.#files.isCached(waiting));
      const done = queue.splice(0, missing < 0 ? queue.length : missing);
      this.#isReading = false;
      this.#timer?.cancel();
      this.#timer = queue.length === 0 ? undefined : this.#clock.after(RETRY_MS, this.#retryAll);
      if (queue.length > 0) this.#readFirst();
      for (const { resume } of done) resume(true);
    });
  }

  readonly #retryAll = (): void => {
    this.#timer = undefined;
    for (const { resume } of this.#queue.splice(0)) resume(false);
  };
}
