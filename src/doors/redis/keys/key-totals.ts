/**
 * How many keys of database 0 a tablet has. Its leader adds up the counts of the slots when it is first asked, and follows
 * their changes from then on. A total belongs to a `Transaction.lineage`, so it is forgotten with a term or a dropped write.
 */
import type { Transaction } from '../../../tablet/operation.ts';
import { isDatabaseSlot, type SlotRange } from './databases.ts';
import { countKey } from './key-layout.ts';

interface Total extends SlotRange {
  keys: number;
}

interface Kept {
  total: Total | undefined;
  /** The slot of database 0 whose count was written last. */
  changedSlot: number | undefined;
}

const byLineage = new WeakMap<object, Kept>();

function keptOf({ lineage }: Transaction): Kept {
  let kept = lineage && byLineage.get(lineage);
  if (kept === undefined) {
    kept = { total: undefined, changedSlot: undefined };
    if (lineage !== undefined) byLineage.set(lineage, kept);
  }
  return kept;
}

export function totalOfKeys(transaction: Transaction, { first, last }: SlotRange, addUp: () => number): number {
  const kept = keptOf(transaction);
  if (kept.total?.first !== first || kept.total.last !== last) kept.total = { first, last, keys: addUp() };
  // Writes commit in their order, so an answer that has read the last one waits for all that it counts.
  if (kept.changedSlot !== undefined) transaction.get(countKey(kept.changedSlot));
  return kept.total.keys;
}

/** After the count was written. */
export function countChanged(transaction: Transaction, slot: number, by: number): void {
  if (isDatabaseSlot(slot)) return;
  const kept = keptOf(transaction);
  const { total } = kept;
  kept.changedSlot = slot;
  if (total !== undefined && total.first <= slot && slot <= total.last) total.keys += by;
}

/** After the counts of some slots from `first` on were deleted. */
export function countsDeleted(transaction: Transaction, first: number): void {
  if (isDatabaseSlot(first)) return;
  const kept = keptOf(transaction);
  kept.changedSlot = first;
  kept.total = undefined;
}
