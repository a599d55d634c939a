/** A transaction that takes keys of any tablet: those of its own are written, and the others, which are rows of views, are queued. */

import type { ByteKey, Visitor } from '../../../../storage/ordered-store.ts';
import type { Transaction } from '../../../../tablet/operation.ts';
import { slotOfKey } from '../../rows/layout.ts';
import type { RowContext } from '../row-context.ts';
import { enqueue, type KeyChange, type Queued } from './queue.ts';

interface QueuingContext extends Pick<RowContext, 'requireSchema'> {
  readonly slots: Pick<RowContext['slots'], 'firstSlot'>;
}

export class QueuingTransaction implements Transaction {
  readonly now_ms: number;
  readonly doubt_ms: number;
  readonly term: number;
  readonly sequence: number;
  readonly #inner: Transaction;
  readonly #services: QueuingContext;
  readonly #slotFirst: number;
  readonly #byTarget = new Map<number, KeyChange[]>();
  #hasWritten = false;

  constructor(inner: Transaction, services: QueuingContext, slotFirst: number) {
    this.now_ms = inner.now_ms;
    this.doubt_ms = inner.doubt_ms ?? 0;
    this.term = inner.term;
    this.sequence = inner.sequence;
    this.#inner = inner;
    this.#services = services;
    this.#slotFirst = slotFirst;
  }

  put(key: ByteKey, value: Buffer): void {
    if (!this.#holdsBack(key, value)) this.#inner.put(key, value);
  }

  delete(key: ByteKey): void {
    if (!this.#holdsBack(key, null)) this.#inner.delete(key);
  }

  /** Queues what has been held back so far. */
  finish(): Queued[] {
    // A later leader that had not heard of a view would change the base and leave the view's row behind.
    if (this.#hasWritten) this.#services.requireSchema(this.#inner, this.#slotFirst);
    const queued = Array.from(this.#byTarget, ([target, changes]) =>
      enqueue(this.#inner, { source: this.#slotFirst, target }, changes),
    );
    this.#byTarget.clear();
    return queued;
  }

  #holdsBack(key: ByteKey, value: Buffer | null): boolean {
    this.#hasWritten = true;
    const target = this.#services.slots.firstSlot(slotOfKey(key));
    if (target === this.#slotFirst) return false;
    const changes = this.#byTarget.get(target);
    if (changes === undefined) this.#byTarget.set(target, [[key, value]]);
    else changes.push([key, value]);
    return true;
  }

  get(key: ByteKey): Buffer | undefined {
    return this.#inner.get(key);
  }

  deleteRange(lo: ByteKey, hi: ByteKey): void {
    this.#inner.deleteRange(lo, hi);
  }

  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    this.#inner.scan(lo, hi, reverse, visit);
  }

  count(lo: ByteKey, hi: ByteKey): number {
    return this.#inner.count(lo, hi);
  }

  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined {
    return this.#inner.keyAt(lo, hi, index);
  }
}
