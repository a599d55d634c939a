/** What the background does for materialized views. */

import type { ByteKey } from '../../../../storage/ordered-store.ts';
import type { Transaction } from '../../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../../common/background.ts';
import type { Budget } from '../../../common/budget.ts';
import { IndexKeeper } from '../../rows/index-keeper.ts';
import { tabletHead } from '../../rows/tablet-keys.ts';
import { touchesSlots } from '../../schema/slot-ranges.ts';
import { afterPrefix } from '../../types/key-format.ts';
import type { RowServices } from '../row-services.ts';
import { walkRows } from '../row-walk.ts';
import type { News } from '../schema-news.ts';
import { filledQueues, type Queued, type QueueName, queueHead, trim } from './queue.ts';
import { QueuingTransaction } from './queuing-transaction.ts';

abstract class TabletSweep {
  protected readonly services: RowServices;
  protected readonly tablet: TabletRange;

  constructor(services: RowServices, tablet: TabletRange) {
    this.services = services;
    this.tablet = tablet;
  }
}

/** Removes the parcels that have arrived, and has the others carried. */
export class QueueSweep extends TabletSweep implements Sweep {
  #filled: readonly QueueName[] = [];

  run(transaction: Transaction): void {
    this.#filled = filledQueues(transaction, this.tablet.slotFirst);
    for (const queue of this.#filled) trim(transaction, { ...queue, id: this.services.views.delivered(queue) });
  }

  settle(done: boolean): boolean {
    if (!done) return false;
    this.services.views.keepOnly(this.tablet.slotFirst, this.#filled);
    for (const queue of this.#filled) this.services.views.resume(queue);
    return false;
  }
}

/** A sweep that changes rows: it waits for the schema that they are kept by, and their views follow. */
export class WithViews extends TabletSweep implements Sweep {
  readonly #sweep: Sweep;
  #hasRun = false;

  constructor(services: RowServices, tablet: TabletRange, sweep: Sweep) {
    super(services, tablet);
    this.#sweep = sweep;
  }

  run(transaction: Transaction, budget: Budget): void {
    this.#hasRun = this.services.isSchemaCurrent(transaction, this.tablet.slotFirst);
    if (!this.#hasRun) return;
    const queuing = this.services.tables.hasViews
      ? new QueuingTransaction(transaction, this.services, this.tablet.slotFirst)
      : null;
    this.#sweep.run(queuing ?? transaction, budget);
    queuing?.finish();
  }

  settle(done: boolean): boolean {
    return this.#sweep.settle(done && this.#hasRun);
  }
}

interface Progress {
  readonly space: number;
  /** Undefined when all rows have been walked through. */
  readonly from: ByteKey | undefined;
  /** What the last piece has queued. The next one waits for it, so that writes of clients find short queues. */
  readonly queued: readonly Queued[];
  readonly isBuilt: boolean;
}

/** Adds the rows that were there before a view. They are put twice without harm, so a new leader begins again. */
export class BuildSweep extends TabletSweep implements Sweep {
  readonly #news: News;
  readonly #keeper = new IndexKeeper();
  readonly #told = new Set<number>();
  #progress: Progress | undefined;
  #next: Progress | undefined;

  constructor(services: RowServices, tablet: TabletRange, news: News) {
    super(services, tablet);
    this.#news = news;
  }

  run(transaction: Transaction): void {
    const { services } = this;
    const { slotFirst, slotLast } = this.tablet;
    this.#next = undefined;
    const { unbuiltViews } = services.tables;
    if (unbuiltViews.length === 0) this.#told.clear();
    const work = unbuiltViews.find(
      ({ view }) => touchesSlots(view.view.unbuilt, slotFirst, slotLast) && !this.#told.has(view.space),
    );
    if (work === undefined || !services.isSchemaCurrent(transaction, slotFirst)) return;
    services.requireSchema(transaction, slotFirst);
    const { table } = work;
    const { space } = work.view;
    const { from, queued } =
      this.#progress?.space === space ? this.#progress : { from: tabletHead(table.space, slotFirst), queued: [] };
    if (queued.some((last) => transaction.get(queueHead(last) + last.id) !== undefined)) return;
    if (from === undefined) {
      this.#next = { space, from, queued, isBuilt: true };
      return;
    }
    const queuing = new QueuingTransaction(transaction, services, slotFirst);
    const { rows, next } = walkRows(transaction, from, afterPrefix(tabletHead(table.space, slotLast)));
    for (const key of rows) this.#keeper.build(queuing, { key, table, slotFirst }, space);
    this.#next = { space, from: next, queued: queuing.finish(), isBuilt: false };
  }

  settle(done: boolean): boolean {
    if (!done || this.#next === undefined) return false;
    this.#progress = this.#next;
    const { space, queued, isBuilt } = this.#next;
    for (const queue of queued) this.services.views.resume(queue);
    if (isBuilt) {
      this.#told.add(space);
      this.#news.add([space], this.tablet, () => this.#told.delete(space));
    }
    return queued.length === 0;
  }
}
