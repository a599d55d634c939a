/** Carries out the deletions that statements have deferred (rows/deferred-deletions.ts). */
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { DeferredDeletions } from '../rows/deferred-deletions.ts';
import { completeFirstRows } from '../rows/delete.ts';
import { slotOfKey, spaceBytes, spaceOfKey } from '../rows/layout.ts';
import type { TablesBySpace } from './tables.ts';

export class DeletionSweep implements Sweep {
  readonly freesSpace = true;
  readonly #tables: TablesBySpace;
  readonly #section: TabletRange;
  #hasMore = false;

  constructor(tables: TablesBySpace, section: TabletRange) {
    this.#tables = tables;
    this.#section = section;
  }

  run(transaction: Transaction, budget: Pick<Budget, 'spend'>): void {
    const { slotFirst, slotLast } = this.#section;
    const deferred = new DeferredDeletions(transaction, slotFirst);
    this.#hasMore = true;
    for (let piece = deferred.pieceFrom(''); piece !== undefined;) {
      const space = spaceOfKey(piece.lo);
      const table = this.#tables.tableOfSpace(space);
      // Its table is being restored, or is removed by drop-sweep.ts; or a division has left it for sections/tidy.ts.
      if (table === undefined || slotOfKey(piece.lo) > slotLast) piece = deferred.pieceFrom(spaceBytes(space + 1));
      else if (budget.spend(completeFirstRows(deferred, piece, table, slotFirst))) piece = deferred.pieceFrom(piece.lo);
      else return;
    }
    this.#hasMore = false;
  }

  settle(done: boolean): boolean {
    return done && this.#hasMore;
  }
}
