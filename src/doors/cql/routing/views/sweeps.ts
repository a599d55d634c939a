/** What the background does for materialized views. */

import type { ByteKey } from '../../../../storage/ordered-store.ts';
import type { Transaction } from '../../../../tablet/operation.ts';
import type { NamedSweep, Sweep, TabletRange } from '../../../common/background.ts';
import type { Budget } from '../../../common/budget.ts';
import { DeferredDeletions } from '../../rows/deferred-deletions.ts';
import { completeRow } from '../../rows/delete.ts';
import { Holding } from '../../rows/holding.ts';
import { IndexKeeper } from '../../rows/index-keeper.ts';
import { tabletHead } from '../../rows/tablet-keys.ts';
import { touchesSlots } from '../../schema/slot-ranges.ts';
import { afterPrefix } from '../../types/key-format.ts';
import { nextId } from '../batch-log.ts';
import { Woken } from '../row-context.ts';
import type { RowServices } from '../row-services.ts';
import { type BuildPlace, buildRows } from '../row-walk.ts';
import type { News } from '../schema-news.ts';
import { filledQueues, type Queued, type QueueName, queueHead, trim } from './queue.ts';
import { QueuingTransaction } from './queuing-transaction.ts';

/** So many pieces of a sweep share their deliveries. Then it waits for these, so that writes of clients find short queues. */
const PIECES_A_DELIVERY = 16;
/** Writes have their parcels carried themselves, unless their outcome is unknown. */
const AFTER_WRITE_MS = 500;

abstract class TabletSweep {
  protected readonly services: RowServices;
  protected readonly tablet: TabletRange;

  constructor(services: RowServices, tablet: TabletRange) {
    this.services = services;
    this.tablet = tablet;
  }

  /** Calls `carried` when the last of these has arrived, or is waited for no longer. */
  protected carry(queued: readonly Queued[], carried: () => void): void {
    let left = queued.length;
    this.services.views.carry(queued, {
      viewsCarried: () => {
        left -= 1;
        if (left === 0) carried();
      },
    });
  }
}

/** Removes the parcels that have arrived, and has the others carried. */
export class QueueSweep extends TabletSweep implements Sweep {
  #filled: readonly QueueName[] = [];

  get afterWrite_ms(): number | undefined {
    return this.services.tables.hasViews ? AFTER_WRITE_MS : undefined;
  }

  get due_ms(): number | undefined {
    return this.#filled.length > 0 ? 0 : undefined;
  }

  get isHeldUp(): boolean {
    return this.#filled.some((queue) => this.services.views.isLate(queue));
  }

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

/** A sweep that changes rows, and whose views follow. */
export class WithViews extends TabletSweep implements Sweep {
  readonly freesSpace: boolean | undefined;
  isHeldUp = false;
  readonly #name: string;
  readonly #sweep: Sweep;
  readonly #caughtUp: ((id: ByteKey) => void) | undefined;
  #queued: readonly Queued[] = [];
  #id = '';
  /** Since the last delivery: the pieces that have queued something, and the last parcel for each target. */
  #pieces = 0;
  readonly #unsent = new Map<number, Queued>();
  #deliveries = 0;

  /** `caughtUp`: the sweep had nothing left in the transaction of this id, and the views have what it did. */
  constructor(services: RowServices, tablet: TabletRange, [name, sweep]: NamedSweep, caughtUp?: (id: ByteKey) => void) {
    super(services, tablet);
    this.freesSpace = sweep.freesSpace;
    this.#name = name;
    this.#sweep = sweep;
    this.#caughtUp = caughtUp;
  }

  get afterWrite_ms(): number | undefined {
    return this.#sweep.afterWrite_ms;
  }

  get due_ms(): number | undefined {
    return this.#sweep.due_ms;
  }

  nextKeys(transaction: Transaction, budgetKeys: number): ByteKey[] {
    return this.#sweep.nextKeys?.(transaction, budgetKeys) ?? [];
  }

  run(transaction: Transaction, budget: Budget): void {
    const queuing = this.services.tables.hasViews
      ? new QueuingTransaction(transaction, this.services, this.tablet.slotFirst)
      : null;
    this.#sweep.run(queuing ?? transaction, budget);
    this.#queued = queuing?.finish() ?? [];
    this.#id = nextId(transaction);
  }

  settle(done: boolean): boolean {
    const hasMore = this.#sweep.settle(done);
    if (done && this.#queued.length > 0) {
      this.#pieces += 1;
      for (const queued of this.#queued) this.#unsent.set(queued.target, queued);
    }
    if (this.#pieces >= (hasMore ? PIECES_A_DELIVERY : 1)) this.#deliver();
    if (done && !hasMore && this.#deliveries === 0) this.#caughtUp?.(this.#id);
    this.isHeldUp = hasMore && this.#deliveries > 0;
    return hasMore && !this.isHeldUp;
  }

  #deliver(): void {
    const queued = [...this.#unsent.values()];
    this.#unsent.clear();
    this.#pieces = 0;
    this.#deliveries += 1;
    this.carry(queued, () => {
      this.#deliveries -= 1;
      if (this.isHeldUp || this.#caughtUp !== undefined) this.services.wake(this.tablet.slotFirst, this.#name);
    });
  }
}

interface Progress {
  readonly space: number;
  /** Undefined when all rows have been walked through. */
  readonly from: BuildPlace | undefined;
  /** What the last piece has queued. The next one waits for it, so that writes of clients find short queues. */
  readonly queued: readonly Queued[];
  readonly isBuilt: boolean;
}

/** Adds the rows that were there before a view. They are put twice without harm, so a new leader begins again. */
export class BuildSweep extends TabletSweep implements Sweep {
  isHeldUp = false;
  readonly #news: News;
  readonly #keeper = new IndexKeeper();
  readonly #holding = new Holding('left');
  readonly #told = new Set<number>();
  #progress: Progress | undefined;
  #next: Progress | undefined;

  constructor(services: RowServices, tablet: TabletRange, news: News) {
    super(services, tablet);
    this.#news = news;
  }

  get due_ms(): number | undefined {
    return this.isHeldUp ? 0 : undefined;
  }

  run(transaction: Transaction, budget: Budget): void {
    const { services } = this;
    const { slotFirst, slotLast } = this.tablet;
    this.#next = undefined;
    const { unbuiltViews } = services.tables;
    if (unbuiltViews.length === 0) this.#told.clear();
    const work = unbuiltViews.find(
      ({ view }) => touchesSlots(view.view.unbuilt, slotFirst, slotLast) && !this.#told.has(view.space),
    );
    this.isHeldUp = work !== undefined;
    if (work === undefined) return;
    services.requireSchema(transaction, slotFirst);
    const { table } = work;
    const { space } = work.view;
    const { from, queued } =
      this.#progress?.space === space
        ? this.#progress
        : { from: { from: tabletHead(table.space, slotFirst) }, queued: [] };
    const isOnItsWay = (last: Queued): boolean =>
      last.id > services.views.delivered(last) && transaction.get(queueHead(last) + last.id) !== undefined;
    if (queued.some(isOnItsWay)) return;
    if (from === undefined) {
      this.#next = { space, from, queued: [], isBuilt: true };
      return;
    }
    const queuing = new QueuingTransaction(transaction, services, slotFirst);
    const deferred = new DeferredDeletions(queuing, slotFirst);
    const next = buildRows(transaction, from, afterPrefix(tabletHead(table.space, slotLast)), budget, (key, rest) => {
      completeRow(deferred, { key, table, slotFirst, holding: this.#holding.renewed() });
      return this.#keeper.build(queuing, { key, table, slotFirst, holding: this.#holding.renewed() }, space, rest);
    });
    this.#next = { space, from: next, queued: queuing.finish(), isBuilt: false };
  }

  settle(done: boolean): boolean {
    if (!done || this.#next === undefined) return false;
    this.#progress = this.#next;
    const { space, queued, isBuilt } = this.#next;
    this.carry(queued, () => this.services.wake(this.tablet.slotFirst, Woken.viewBuild));
    if (isBuilt) {
      this.#told.add(space);
      this.#news.add([space], this.tablet, () => this.#told.delete(space));
    }
    return queued.length === 0;
  }
}
