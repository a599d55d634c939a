/** Carries the queues of the tablets that this node leads to their receivers, one delivery at a time for each queue. */

import type { Job } from '../../../../base/scheduler.ts';
import { SLOT_COUNT } from '../../../../cluster/view.ts';
import type { ByteKey } from '../../../../storage/ordered-store.ts';
import { Outcome, type TabletOperation, type Transaction } from '../../../../tablet/operation.ts';
import type { Parcel } from '../../rows/commands.ts';
import type { ViewBacklog } from '../../schema/system/context.ts';
import { Ending, type RowContext, type ViewWaiter, Woken } from '../row-context.ts';
import { RowOperation, type RowOwner } from '../row-operation.ts';
import { oldestParcels, type Queued, type QueueName, queuedAt_ms, sharesOf } from './queue.ts';
import { Waiters } from './waiters.ts';

/** A write is answered when its views have it, or after this long. */
const WAIT_MS = 1_000;
/** Operations are answered before that, if they ever are. */
const PATIENCE_MS = 60_000;
const TICK_MS = 100;

export class ViewCourier {
  readonly #services: RowContext;
  readonly #lanes = new Map<number, Lane>();
  /** Writes whose deletions are deferred, by the first slot of their section. */
  readonly #deleters = new Map<number, Waiters>();
  readonly #ticks: Job = { name: 'cql_views', run: () => this.tick() };
  #isStopped = false;

  constructor(services: RowContext) {
    this.#services = services;
  }

  /** `queued` is committed. `waiter` is told once for each of them. */
  carry(queued: readonly Queued[], waiter: ViewWaiter): void {
    for (const each of queued) this.#laneOf(each).carry(each.id, waiter);
    this.#planTick();
  }

  /** `waiter` is told once, when the views have what the transaction `id` has deferred. */
  awaitDeletion(source: number, id: ByteKey, waiter: ViewWaiter): void {
    const waiters = this.#deleters.get(source) ?? new Waiters();
    this.#deleters.set(source, waiters);
    waiters.add(id, waiter, this.#services.clock.monotonic_ms());
    // It may have finished already.
    this.#services.wake(source, Woken.deletions);
    this.#planTick();
  }

  /** The views have all that was deferred before the transaction `id`. */
  deleted(source: number, id: ByteKey): void {
    this.#deleters.get(source)?.release(id);
  }

  /** Whether a parcel has been on its way for longer than writes wait. */
  isLate(queue: QueueName): boolean {
    const { oldest_ms } = this.#laneOf(queue);
    return oldest_ms !== null && this.#services.clock.wall_ms() - oldest_ms > WAIT_MS;
  }

  stop(): void {
    this.#isStopped = true;
    this.#services.router.scheduler.cancel(this.#ticks);
  }

  /** What has arrived in one history of the data says nothing about another. Receivers ignore what comes twice. */
  forget(): void {
    const lanes = [...this.#lanes.values()];
    this.#lanes.clear();
    for (const { waiters } of lanes) waiters.release('', Number.POSITIVE_INFINITY);
  }

  /** Goes on with a queue, whoever has filled it. */
  resume(queue: QueueName): void {
    this.#laneOf(queue).start();
    this.#planTick();
  }

  /** The id of the last parcel that is known here to have arrived. */
  delivered(queue: QueueName): ByteKey {
    return this.#laneOf(queue).delivered;
  }

  /** Lets those go who have waited too long, and gives up what was never answered. */
  tick(): void {
    const now_ms = this.#services.clock.monotonic_ms();
    for (const [name, lane] of this.#lanes) {
      const isStuck = lane.isStuck(now_ms);
      if (isStuck) this.#lanes.delete(name);
      lane.waiters.release(lane.delivered, isStuck ? now_ms : now_ms - WAIT_MS);
      if (!lane.waiters.isEmpty) this.#planTick();
    }
    for (const waiters of this.#deleters.values()) {
      waiters.release('', now_ms - WAIT_MS);
      if (!waiters.isEmpty) this.#planTick();
    }
  }

  #planTick(): void {
    if (!this.#isStopped) this.#services.router.scheduler.plan(this.#ticks, TICK_MS);
  }

  *backlog(): Iterable<ViewBacklog> {
    const { slots, clock, router } = this.#services;
    const led = new Set(router.ledTablets());
    for (const [, { queue, oldest_ms }] of [...this.#lanes].sort(([a], [b]) => a - b)) {
      const source = slots.sectionOf(queue.source)?.id;
      const target = slots.sectionOf(queue.target)?.id;
      if (oldest_ms === null || source === undefined || target === undefined || !led.has(source)) continue;
      yield { source, target, behind_ms: Math.max(0, Math.floor(clock.wall_ms() - oldest_ms)) };
    }
  }

  /** The tablet's other queues are empty: another leader may have carried them. */
  keepOnly(source: number, filled: readonly QueueName[]): void {
    if (this.#lanes.size === 0) return;
    for (const { root } of this.#services.slots.sections) {
      const lane = this.#lanes.get(source * SLOT_COUNT + root);
      if (lane?.oldest_ms && !filled.some(({ target }) => target === root)) lane.oldest_ms = null;
    }
  }

  #laneOf({ source, target }: QueueName): Lane {
    const name = source * SLOT_COUNT + target;
    const lane = this.#lanes.get(name) ?? new Lane(this.#services, { source, target });
    this.#lanes.set(name, lane);
    return lane;
  }
}

/** One queue: reads its oldest parcels, sends them, and so on until it is empty. After a failure the background starts it again. */
class Lane implements TabletOperation, RowOwner {
  readonly queue: QueueName;
  readonly waiters = new Waiters();
  delivered: ByteKey = '';
  /** When the oldest parcel that has not arrived was queued. */
  oldest_ms: number | null = null;
  readonly #services: RowContext;
  #parcels: readonly Parcel[] = [];
  /** Shares of the delivery that are not answered yet, and the worst ending of the others. */
  #left = 0;
  #ending: Ending = Ending.done;
  #busySince_ms: number | null = null;
  /** Something may have been queued since the queue was read. */
  #isAskedAgain = false;

  constructor(services: RowContext, queue: QueueName) {
    this.#services = services;
    this.queue = queue;
  }

  carry(id: ByteKey, waiter: ViewWaiter): void {
    if (id <= this.delivered) {
      waiter.viewsCarried();
      return;
    }
    this.waiters.add(id, waiter, this.#services.clock.monotonic_ms());
    this.start();
  }

  start(): void {
    this.#isAskedAgain = this.#busySince_ms !== null;
    const { slots, router, clock } = this.#services;
    const tablet = slots.sectionOf(this.queue.source);
    if (this.#isAskedAgain || tablet === undefined) return;
    this.#busySince_ms = clock.monotonic_ms();
    router.submitToTablet(tablet.id, this);
  }

  isStuck(now_ms: number): boolean {
    return this.#busySince_ms !== null && now_ms - this.#busySince_ms > PATIENCE_MS;
  }

  execute(transaction: Transaction): void {
    const isCurrent = this.#services.isSchemaCurrent(transaction, this.queue.source);
    this.#parcels = isCurrent ? oldestParcels(transaction, this.queue, this.delivered) : [];
  }

  complete(outcome: Outcome): void {
    const parcels = this.#parcels;
    const [first] = parcels;
    if (outcome !== Outcome.done || first === undefined) {
      this.#end(outcome === Outcome.done && this.#isAskedAgain);
      return;
    }
    this.oldest_ms = queuedAt_ms(first);
    const { source, target } = this.queue;
    const { slots, tables } = this.#services;
    const { version } = tables;
    const isOne = slots.sectionOf(target)?.isUndivided !== false;
    const shares = isOne ? new Map([[target, parcels]]) : sharesOf(parcels, (slot) => slots.firstSlot(slot));
    this.#left = shares.size;
    this.#ending = Ending.done;
    for (const [slot, share] of shares) {
      new RowOperation(this.#services, { kind: 'views', source, version, parcels: share }, slot, this).submit();
    }
  }

  rowsDone(operation: RowOperation): void {
    if (this.#ending === Ending.done) this.#ending = operation.ending;
    this.#left -= 1;
    if (this.#left > 0) return;
    const ending = this.#ending;
    if (ending === Ending.done) {
      this.delivered = (this.#parcels.at(-1) as Parcel).id;
      this.oldest_ms = null;
    }
    this.#end(ending === Ending.done || ending === Ending.regroup);
    this.waiters.release(this.delivered);
  }

  #end(goesOn: boolean): void {
    this.#parcels = [];
    this.#busySince_ms = null;
    if (goesOn) this.start();
  }
}
