/** Runs jobs on the caller's thread, in steps between which its event loop turns. */
import type { Disk } from '../../base/disk.ts';
import type { MayRest, StoreChange } from '../ordered-store.ts';
import { ascending } from './changes.ts';
import { type FlushJob, type JobRunner, type MergeJob, type Pause, runFlush, runIngest, runMerge } from './jobs.ts';
import type { StoredFile } from './layout.ts';

export class LocalRunner implements JobRunner {
  readonly #disk: Disk;
  readonly #nextTurn: () => Promise<unknown>;

  constructor(disk: Disk, nextTurn: () => Promise<unknown>) {
    this.#disk = disk;
    this.#nextTurn = nextTurn;
  }

  flush(job: FlushJob, changes: Iterable<StoreChange>, mayRest: MayRest): Promise<StoredFile[]> {
    return runFlush(this.#disk, job, ascending(changes), this.#pauseOf(mayRest));
  }

  merge(job: MergeJob, mayRest: MayRest): Promise<StoredFile[]> {
    return runMerge(this.#disk, job, this.#pauseOf(mayRest));
  }

  ingest(job: FlushJob, slices: readonly Buffer[]): Promise<StoredFile[]> {
    return runIngest(
      this.#disk,
      job,
      slices,
      this.#pauseOf(() => false),
    );
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  #pauseOf(mayRest: MayRest): Pause {
    return async (entries) => {
      mayRest(entries);
      await this.#nextTurn();
    };
  }
}
