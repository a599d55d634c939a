/** Finds batches in the log that nobody carries to their tablets any more, because the node that did is gone. */
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import { openBatches } from './batch-log.ts';
import type { RowServices } from './row-services.ts';

const BATCHES_MAX = threshold('cql.batchSweep.batches', 100);
/** Within a term a batch is left behind only when the outcome of its beginning or end was lost. */
const LOOK_MS = 1_000;

export class BatchSweep implements Sweep {
  readonly afterWrite_ms = LOOK_MS;
  due_ms: number | undefined;
  isHeldUp = false;
  readonly #services: RowServices;
  readonly #tablet: TabletRange;
  #found: { id: ByteKey; value: Buffer }[] = [];

  constructor(services: RowServices, tablet: TabletRange) {
    this.#services = services;
    this.#tablet = tablet;
  }

  run(transaction: Transaction): void {
    this.#found = openBatches(transaction, this.#tablet.slotFirst, BATCHES_MAX.value);
    this.isHeldUp = this.#found.length === BATCHES_MAX.value;
    this.due_ms = this.#found.length === 0 ? undefined : transaction.now_ms + (this.isHeldUp ? 0 : LOOK_MS);
  }

  settle(done: boolean): boolean {
    const [first] = this.#found;
    // What was read is committed now: a batch that this node logs itself has begun to be carried out before.
    if (done && first !== undefined) {
      for (const { id, value } of this.#found) {
        this.#services.batches.resume({ log: this.#tablet.slotFirst, id, open: first.id }, value);
      }
    }
    this.#found = [];
    return false;
  }
}
