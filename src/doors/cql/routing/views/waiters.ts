/** Those who wait until something has happened up to an id (`nextId` of batch-log.ts). */
import type { ByteKey } from '../../../../storage/ordered-store.ts';
import type { ViewWaiter } from '../row-context.ts';

export class Waiters {
  /** In the order in which they came. */
  readonly #waiting: { readonly id: ByteKey; readonly since_ms: number; readonly waiter: ViewWaiter }[] = [];

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(id: ByteKey, waiter: ViewWaiter, since_ms: number): void {
    this.#waiting.push({ id, waiter, since_ms });
  }

  /** Tells those up to `reached`, and those who began to wait before `before_ms`. */
  release(reached: ByteKey, before_ms = Number.NEGATIVE_INFINITY): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    const staying = waiting.findIndex(({ id, since_ms }) => id > reached && since_ms > before_ms);
    for (const { waiter } of waiting.splice(0, staying < 0 ? waiting.length : staying)) waiter.viewsCarried();
  }
}
