/**
 * Tells who waits for blocks when the kernel has read them (docs/internals/cold-reads.md). The kernel began all these reads when they were
 * missed, so one thread of the pool waits for the oldest, and the others are only looked at then. The rest of the pool stays free for the log.
 */
import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { threshold } from '../../base/thresholds.ts';
import type { ColdReads } from '../cold-reads.ts';
import type { Miss, OpenFiles } from './open-files.ts';
import type { StoreReader } from './store-reader.ts';

/** More is waited for in turns with the others. */
const PIECE_BYTES = threshold('storage.cold-piece-bytes', 512 * 1024, 1_024);
/** While a read hangs, those behind it try again at this interval: their tablets may have other leaders by then. */
const RETRY_MS = 1_000;
/** After so many prefetches without a miss, the data counts as being in memory again. */
const WARM_PREFETCHES = 10_000;

interface Waiting extends Miss {
  from: number;
  resume: (() => void) | null;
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
    return key === null || this.#reader.prefetch(key);
  }

  whenRead(resume: () => void): Timer {
    const { file, from, to } = this.#files.lastMiss as Miss;
    this.waits += 1;
    const waiting: Waiting = { file, from, to, resume };
    this.#queue.push(waiting);
    this.#timer ??= this.#clock.after(RETRY_MS, this.#retryAll);
    if (!this.#isReading) this.#readFirst();
    return {
      cancel: () => {
        waiting.resume = null;
      },
    };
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
      done.forEach(resumeOnce);
    });
  }

  readonly #retryAll = (): void => {
    this.#timer = undefined;
    this.#queue.splice(0).forEach(resumeOnce);
  };
}

function resumeOnce(waiting: Waiting): void {
  const { resume } = waiting;
  waiting.resume = null;
  resume?.();
}
