/** The entries of a flush. Whoever iterates them sorts them; the store thread takes a copy of the tables instead. */

import { type StoreChange, storeChange } from '../ordered-store.ts';
import type { Generation } from './generation.ts';

type Part = Pick<Generation, 'table' | 'order' | 'ranges'>;

export class TableChanges implements Iterable<StoreChange> {
  readonly parts: readonly Part[];

  constructor(parts: readonly Part[]) {
    this.parts = parts;
  }

  /** Ascending within each part. Tombstones that its ranges say already are left out. */
  *[Symbol.iterator](): Generator<StoreChange> {
    for (const { table, order, ranges } of this.parts) {
      for (const cell of order.ascending()) {
        const key = table.key(cell);
        const value = table.value(cell);
        if (value !== null || ranges?.has(key) !== true) yield storeChange(key, value);
      }
    }
  }
}
