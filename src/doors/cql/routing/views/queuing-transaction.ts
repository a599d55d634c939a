/** A transaction that takes keys of any tablet: those of its own are written, and the others, which are rows of views, are queued. */

import type { ByteKey } from '../../../../storage/ordered-store.ts';
import type { Transaction } from '../../../../tablet/operation.ts';
import { slotOfKey } from '../../rows/layout.ts';
import { TransactionWrapper } from '../../rows/transaction-wrapper.ts';
import type { RowContext } from '../row-context.ts';
import { enqueue, type KeyChange, type Queued, rangeUpTo } from './queue.ts';

interface QueuingContext extends Pick<RowContext, 'requireSchema' | 'viewsTakeRanges'> {
  readonly slots: Pick<RowContext['slots'], 'firstSlot' | 'rootOf'>;
}

export class QueuingTransaction extends TransactionWrapper {
  readonly #services: QueuingContext;
  readonly #slotFirst: number;
  readonly #byTarget = new Map<number, KeyChange[]>();
  #hasWritten = false;

  constructor(inner: Transaction, services: QueuingContext, slotFirst: number) {
    super(inner);
    this.#services = services;
    this.#slotFirst = slotFirst;
  }

  override put(key: ByteKey, value: Buffer): void {
    if (!this.#holdsBack(key, value)) this.inner.put(key, value);
  }

  override delete(key: ByteKey): void {
    if (!this.#holdsBack(key, null)) this.inner.delete(key);
  }

  /** The range lies in one partition, or in this section. */
  override deleteRange(lo: ByteKey, hi: ByteKey): void {
    if (!this.#holdsBack(lo, rangeUpTo(hi))) this.inner.deleteRange(lo, hi);
  }

  override get viewsTakeRanges(): boolean {
    return this.#services.viewsTakeRanges;
  }

  /** Queues what has been held back so far. */
  finish(): Queued[] {
    // A later leader that had not heard of a view would change the base and leave the view's row behind.
    if (this.#hasWritten) this.#services.requireSchema(this.inner, this.#slotFirst);
    const queued = Array.from(this.#byTarget, ([target, changes]) =>
      enqueue(this.inner, { source: this.#slotFirst, target }, changes),
    );
    this.#byTarget.clear();
    return queued;
  }

  #holdsBack(key: ByteKey, value: Buffer | null): boolean {
    this.#hasWritten = true;
    const { slots } = this.#services;
    if (slots.firstSlot(slotOfKey(key)) === this.#slotFirst) return false;
    const target = slots.rootOf(slotOfKey(key));
    const changes = this.#byTarget.get(target);
    if (changes === undefined) this.#byTarget.set(target, [[key, value]]);
    else changes.push([key, value]);
    return true;
  }
}
