import { Overlay } from '../storage/overlay/overlay.ts';
import { SortedStore } from '../storage/sorted-store.test-support.ts';
import type { Transaction } from './operation.ts';
import { LeaderTransaction } from './tablet-transaction.ts';

/** A transaction that a test may keep: each of its calls is run as an operation of its own. */
export function stepwise(run: <T>(execute: (transaction: Transaction) => T) => T): Transaction {
  return {
    ...run(({ now_ms, term, sequence }) => ({ now_ms, term, sequence })),
    get: (key) => run((transaction) => transaction.get(key)),
    put: (key, value) => run((transaction) => transaction.put(key, value)),
    delete: (key) => run((transaction) => transaction.delete(key)),
    deleteRange: (lo, hi) => run((transaction) => transaction.deleteRange(lo, hi)),
    scan: (lo, hi, reverse, visit) => run((transaction) => transaction.scan(lo, hi, reverse, visit)),
    count: (lo, hi) => run((transaction) => transaction.count(lo, hi)),
    keyAt: (lo, hi, index) => run((transaction) => transaction.keyAt(lo, hi, index)),
  };
}

/** One that never ends, over an overlay of its own. */
export function openTransaction(): Transaction {
  const transaction = new LeaderTransaction(new Overlay(new SortedStore()), { wall_ms: () => 0 });
  transaction.beginTerm(1);
  transaction.begin();
  return stepwise((execute) => execute(transaction));
}
