/** A transaction that is another one, but for what a subclass overrides. */
import type { ByteKey, Visitor } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';

export class TransactionWrapper implements Transaction {
  readonly now_ms: number;
  readonly doubt_ms: number;
  readonly term: number;
  readonly sequence: number;
  readonly lineage: object | undefined;
  protected readonly inner: Transaction;

  constructor(inner: Transaction) {
    this.now_ms = inner.now_ms;
    this.doubt_ms = inner.doubt_ms ?? 0;
    this.term = inner.term;
    this.sequence = inner.sequence;
    this.lineage = inner.lineage;
    this.inner = inner;
  }

  get derived(): Transaction['derived'] {
    return this.inner.derived;
  }

  get disk(): Transaction['disk'] {
    return this.inner.disk;
  }

  get isOnReserve(): boolean {
    return this.inner.isOnReserve === true;
  }

  get viewsTakeRanges(): boolean {
    return viewsTakeRanges(this.inner);
  }

  get(key: ByteKey): Buffer | undefined {
    return this.inner.get(key);
  }

  put(key: ByteKey, value: Buffer): void {
    this.inner.put(key, value);
  }

  delete(key: ByteKey): void {
    this.inner.delete(key);
  }

  deleteRange(lo: ByteKey, hi: ByteKey): void {
    this.inner.deleteRange(lo, hi);
  }

  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    this.inner.scan(lo, hi, reverse, visit);
  }

  count(lo: ByteKey, hi: ByteKey): number {
    return this.inner.count(lo, hi);
  }

  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined {
    return this.inner.keyAt(lo, hi, index);
  }
}

/** Whether `deleteRange` reaches the rows of views on other tablets. Below cluster version 7 it does not (routing/views/queue.ts). */
export function viewsTakeRanges(transaction: Transaction): boolean {
  return !(transaction instanceof TransactionWrapper) || transaction.viewsTakeRanges;
}
