/**
 * Writes slices into the store of one replica, past its log. Whoever asks has to bring them to every replica, or through the log after
 * all (cluster/standby/base-loading.ts).
 */
import type { Logger } from '../../base/log.ts';
import { isNoRoom, isStateFault, StoreWriteError } from '../../storage/errors.ts';
import type { OrderedStore } from '../../storage/ordered-store.ts';
import type { StoreQueue } from '../flush/store-queue.ts';
import type { Transaction } from '../operation.ts';
import type { Tablet } from '../tablet.ts';

/** The store writes new files before it lets go of any, and may pack them less tightly. */
const ROOM_FACTOR = 2;

export interface FileIntakeOptions {
  readonly store: OrderedStore;
  readonly queue: StoreQueue;
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly flush: (tablet: number) => Promise<void>;
  readonly roomBytes: () => number;
  readonly failed: (error: Error) => void;
  readonly logger: Logger;
}

export class FileIntake {
  readonly #options: FileIntakeOptions;
  #isStopped = false;

  constructor(options: FileIntakeOptions) {
    this.#options = options;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /**
   * True when the slices are durable. `isWanted` sees what the replica has applied, in the store's turn: so no flush of a later entry
   * comes before them, however late the request is.
   */
  async take(tablet: Tablet, slices: readonly Buffer[], isWanted: (state: Transaction) => boolean): Promise<boolean> {
    const { store, queue, tablets, flush, roomBytes, failed, logger } = this.#options;
    const { id, overlay } = tablet;
    const { appliedIndex } = overlay;
    if (roomBytes() < ROOM_FACTOR * slices.reduce((sum, { length }) => sum + length, 0)) return false;
    // A deleted range that is still in the overlay, or that a restart would replay, would take the new keys with it.
    await flush(id);
    const ingest = async (): Promise<boolean> => {
      if (this.#isStopped || tablets.get(id) !== tablet || overlay.flushedIndex < appliedIndex) return false;
      let wants = false;
      const isRead = tablet.readLocal((state) => {
        wants = isWanted(state);
      });
      if (!isRead || !wants) return false;
      await store.ingest(slices, []);
      overlay.forgetReads();
      return true;
    };
    return queue.run(ingest).catch((error: unknown) => {
      if (error instanceof StoreWriteError) failed(error);
      else if (!isNoRoom(error) && !isStateFault(error)) throw error;
      logger.warn({ tablet: id, error: String(error) }, 'a part of a backup could not be taken in as files');
      return false;
    });
  }
}
