/** The second order of a large sorted set, by the keys `score | member` (element-keys.ts). */
import type { ElementVisitor } from './element-space.ts';
import type { Entry } from './entry-page.ts';

export interface ScoreOrder {
  has(key: string): boolean;
  /** The number of entries below `key`, which need not be there. */
  rankOf(key: string): number;
  /** Visits the entries from the one of this rank on, or down with `reverse`. There is one. */
  visitFrom(rank: number, reverse: boolean, visit: ElementVisitor): void;
  /** An entry that is not there. */
  insert(entry: Entry): void;
  /** An entry that is there. */
  remove(key: string): void;
  /** An entry that is there becomes this one, which may have the same key. */
  replace(key: string, entry: Entry): void;
  /** Removes from <= rank < to without visiting them. */
  deleteRanks(from: number, to: number): void;
  /** Makes these, which are ascending, the entries of an order that has none. */
  fill(entries: readonly Entry[]): void;
}

/** Of a rank that is there. */
export function entryOfRank(order: ScoreOrder, rank: number): Entry {
  let found: Entry | undefined;
  order.visitFrom(rank, false, (key, data) => {
    found = { key, data };
    return false;
  });
  return found as unknown as Entry;
}
