/**
 * Replaces a replica's state by the content of a snapshot. Steps, each durable before the next, so that a crash in between
 * leaves a replica that knows that it is not whole:
 *   1. the replica is marked as installing, and emptied (replica-sweeper.ts);
 *   2. write the chunks, which have keys or slices;
 *   3. write the new applied index and members, without the mark.
 *
 * Chunks that find no room end the snapshot.
 */

import { assert } from '../../base/assert.ts';
import type { Logger } from '../../base/log.ts';
import { threshold } from '../../base/thresholds.ts';
import { isNoRoom, StoreWriteError } from '../../storage/errors.ts';
import type { ByteKey, OrderedStore } from '../../storage/ordered-store.ts';
import { Generation } from '../../storage/overlay/generation.ts';
import { TableChanges } from '../../storage/overlay/table-changes.ts';
import { SnapshotReceiver } from '../../storage/snapshot.ts';
import type { StoreQueue } from '../flush/store-queue.ts';
import type { SnapshotSink } from '../peers/peer-link.ts';

/** Each write to sorted files makes a run and a manifest, so chunks are gathered up to this size. */
const GATHERED_BYTES = threshold('tablet.snapshot-write-bytes', 16 * 1024 * 1024, 256);
/** The store wants room for a write as it is before compression, and several snapshots arrive at once. */
const ROOM_PART = 1 / 8;

export type InstallEnding = 'complete' | 'broken' | 'noRoom';

export interface SnapshotInstallerOptions {
  readonly store: OrderedStore;
  readonly queue: StoreQueue;
  /** Step 1. */
  readonly emptied: Promise<void>;
  /** What finds no room otherwise is written into the store's reserve. */
  readonly usesReserve: boolean;
  readonly roomBytes: () => number;
  readonly metaKey: ByteKey;
  /** `consistentIndex`: the newest state that a chunk shows. */
  readonly metaWhenInstalled: (consistentIndex: number) => Uint8Array;
  /** Called once. */
  readonly done: (ending: InstallEnding, consistentIndex: number) => void;
  /** The store is of no more use, as after a flush that has failed. */
  readonly failed: (error: Error) => void;
  readonly logger: Logger;
}

export class SnapshotInstaller implements SnapshotSink {
  readonly #options: SnapshotInstallerOptions;
  readonly #receiver = new SnapshotReceiver();
  #consistentIndex = 0;
  #over = false;
  #gathered = new Generation();
  #slices: Buffer[] = [];
  #slicesBytes = 0;
  /** The write under way. The next chunks are gathered meanwhile. */
  #writing: Promise<void> = Promise.resolve();

  constructor(options: SnapshotInstallerOptions) {
    this.#options = options;
    options.emptied.catch((error: unknown) => this.#fail(error));
  }

  chunk(chunk: Buffer, taken: (error?: Error) => void): void {
    if (this.#over) {
      taken(new Error('the snapshot is not installed any more'));
      return;
    }
    this.#write(chunk).then(
      () => taken(),
      (error: unknown) => {
        this.#fail(error);
        taken(error instanceof Error ? error : new Error(String(error)));
      },
    );
  }

  end(finished: (complete: boolean) => void): void {
    if (this.#over) {
      finished(false);
      return;
    }
    if (!this.#receiver.done) {
      this.abort();
      finished(false);
      return;
    }
    assert(
      this.#gathered.table.size + this.#slices.length === 0,
      'the last chunk takes all others with it into the store',
    );
    const { queue, store, metaKey, metaWhenInstalled } = this.#options;
    queue
      .run(() => store.write([], [], [[metaKey, metaWhenInstalled(this.#consistentIndex)]]))
      .then(
        () => {
          this.#finish('complete');
          finished(true);
        },
        (error: unknown) => {
          this.#fail(error);
          finished(false);
        },
      );
  }

  abort(): void {
    this.#finish('broken');
  }

  async #write(chunk: Buffer): Promise<void> {
    await this.#options.emptied;
    if (this.#over) return;
    const decoded = this.#receiver.accept(chunk);
    this.#consistentIndex = Math.max(this.#consistentIndex, decoded.appliedIndex);
    for (const [key, value] of decoded.entries) this.#gathered.put(key, value);
    if (decoded.slice !== null) this.#slices.push(decoded.slice);
    this.#slicesBytes += decoded.slice?.length ?? 0;
    const bytes = decoded.slice === null ? this.#gathered.table.copyBytes : this.#slicesBytes;
    if (!decoded.last && bytes < Math.min(GATHERED_BYTES.value, ROOM_PART * this.#options.roomBytes())) return;
    await this.#writing;
    this.#writing = this.#writeGathered();
    if (decoded.last) await this.#writing;
    else this.#writing.catch((error: unknown) => this.#fail(error));
  }

  #writeGathered(): Promise<void> {
    const { queue, store } = this.#options;
    const [gathered, slices] = [this.#gathered, this.#slices];
    [this.#gathered, this.#slices, this.#slicesBytes] = [new Generation(), [], 0];
    assert(gathered.table.size === 0 || slices.length === 0, 'a snapshot has keys or slices');
    return queue.run(async () => {
      // Another snapshot may have begun while this waited for its turn: what is over writes nothing into its successor's state.
      if (this.#over) return;
      await (slices.length > 0 ? store.ingest(slices, []) : this.#store(new TableChanges([gathered])));
    });
  }

  async #store(changes: TableChanges): Promise<void> {
    const { store, usesReserve } = this.#options;
    try {
      await store.write([], changes, [], true);
    } catch (error) {
      if (!usesReserve || !isNoRoom(error)) throw error;
      const entries = Array.from(changes, ({ key, source }) => [key, source] as const);
      await store.write([], [], entries);
    }
  }

  #fail(error: unknown): void {
    if (error instanceof StoreWriteError) this.#options.failed(error);
    if (this.#over) return;
    this.#options.logger.warn({ error: String(error) }, 'a snapshot could not be installed');
    this.#finish(isNoRoom(error) ? 'noRoom' : 'broken');
  }

  #finish(ending: InstallEnding): void {
    if (this.#over) return;
    this.#over = true;
    this.#options.done(ending, this.#consistentIndex);
  }
}
