/**
 * How many keys of database 0 a tablet has, and each of its slots. Its leader reads the counts when it is first asked, and follows
 * their changes from then on. They belong to a `Transaction.lineage`, so they are forgotten with a term or a dropped write.
 */
import type { Transaction } from '../../../tablet/operation.ts';
import { isDatabaseSlot, type SlotRange } from './databases.ts';
import { countKey } from './key-layout.ts';

export interface Total extends SlotRange {
  keys: number;
  /** From the first slot on. */
  readonly bySlot: Float64Array;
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

export function totalOfKeys(transaction: Transaction, { first, last }: SlotRange, addUp: () => Total): Readonly<Total> {
  const kept = keptOf(transaction);
  if (kept.total?.first !== first || kept.total.last !== last) kept.total = addUp();
  // Writes commit in their order, so an answer that has read the last one waits for all that it counts.
  if (kept.changedSlot !== undefined) transaction.get(countKey(kept.changedSlot));
  return kept.total;
}

/** After the count was written. */
export function countChanged(transaction: Transaction, slot: number, by: number): void {
  if (isDatabaseSlot(slot)) return;
  const kept = keptOf(transaction);
  const { total } = kept;
  kept.changedSlot = slot;
  if (total === undefined || slot < total.first || slot > total.last) return;
  total.keys += by;
  (total.bySlot[slot - total.first] as number) += by;
}

/** After the counts of some slots from `first` on were deleted. */
export function countsDeleted(transaction: Transaction, first: number): void {
  if (isDatabaseSlot(first)) return;
  const kept = keptOf(transaction);
  kept.changedSlot = first;
  kept.total = undefined;
}
