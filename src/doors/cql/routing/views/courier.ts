/** Carries the queues of the tablets that this node leads to their receivers, one delivery at a time for each queue. */

import { SLOT_COUNT } from '../../../../cluster/view.ts';
import type { ByteKey } from '../../../../storage/ordered-store.ts';
import { Outcome, type TabletOperation, type Transaction } from '../../../../tablet/operation.ts';
import type { Parcel } from '../../rows/commands.ts';
import type { ViewBacklog } from '../../schema/system/context.ts';
import { Ending, type RowContext, type ViewWaiter } from '../row-context.ts';
import { RowOperation, type RowOwner } from '../row-operation.ts';
import { oldestParcels, type Queued, type QueueName, queuedAt_ms, sharesOf } from './queue.ts';

/** A write is answered when its views have it, or after this long. */
const WAIT_MS = 1_000;
/** Operations are answered before that, if they ever are. */
const PATIENCE_MS = 60_000;

export class ViewCourier {
  readonly #services: RowContext;
  readonly #lanes = new Map<number, Lane>();

  constructor(services: RowContext) {
    this.#services = services;
  }

  /** `queued` is committed. `waiter` is told once for each of them. */
  carry(queued: readonly Queued[], waiter: ViewWaiter): void {
    for (const each of queued) this.#laneOf(each).carry(each.id, waiter);
  }

  /** Goes on with a queue, whoever has filled it. */
  resume(queue: QueueName): void {
    this.#laneOf(queue).start();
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
      lane.release(isStuck ? now_ms : now_ms - WAIT_MS);
    }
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
  delivered: ByteKey = '';
  /** When the oldest parcel that has not arrived was queued. */
  oldest_ms: number | null = null;
  readonly #services: RowContext;
  /** In the order in which they came. */
  readonly #waiting: { readonly id: ByteKey; readonly since_ms: number; readonly waiter: ViewWaiter }[] = [];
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
    this.#waiting.push({ id, waiter, since_ms: this.#services.clock.monotonic_ms() });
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

  /** Tells those whose parcels have arrived, and those who began to wait before `before_ms`. */
  release(before_ms = Number.NEGATIVE_INFINITY): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    const staying = waiting.findIndex(({ id, since_ms }) => id > this.delivered && since_ms > before_ms);
    for (const { waiter } of waiting.splice(0, staying < 0 ? waiting.length : staying)) waiter.viewsCarried();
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
    this.release();
  }

  #end(goesOn: boolean): void {
    this.#parcels = [];
    this.#busySince_ms = null;
    if (goesOn) this.start();
  }
}
