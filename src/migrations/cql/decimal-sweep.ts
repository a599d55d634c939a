/**
 * Tables of 0.1 and 0.2 have decimals in their clustering keys as these were spelled. They are migrated in place, and take no command
 * until that is done (old-key-gate.ts):
 *
 *  1. The schema says that the table is keyed by value, and that all its slots are `unmigrated` (schema-steps.ts).
 *  2. The leader of each section moves its rows (renew-keys.ts), and tells the schema.
 *  3. Views with such keys are built anew, and take the place of the old ones (schema-steps.ts).
 *
 * No old key is written after step 1: a command that was planned with such keys is planned again, and a part of a logged batch gets the new
 * ones (older-parts.ts). So a row that is done stays done. A new leader begins at the start of its section, and only reads what was moved
 * before, also by a leader of 0.6, which takes the same steps and lets commands move rows too.
 */

import type { Sweep, TabletRange } from '../../doors/common/background.ts';
import type { Budget } from '../../doors/common/budget.ts';
import type { RowContext } from '../../doors/cql/routing/row-context.ts';
import { walkRows } from '../../doors/cql/routing/row-walk.ts';
import type { News } from '../../doors/cql/routing/schema-news.ts';
import { tabletHead } from '../../doors/cql/rows/tablet-keys.ts';
import { touchesSlots } from '../../doors/cql/schema/slot-ranges.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { brisk } from './brisk-budget.ts';
import { hasOlderKey, renewRow } from './renew-keys.ts';

interface Progress {
  readonly space: number;
  /** Where the next piece begins; undefined after the last one. */
  readonly from: ByteKey | undefined;
}

export class DecimalSweep implements Sweep {
  readonly #context: RowContext;
  readonly #section: TabletRange;
  readonly #news: News;
  readonly #isHeld: () => boolean;
  readonly #told = new Set<number>();
  #committed: Progress | undefined;
  #proposed: Progress | undefined;

  constructor(context: RowContext, section: TabletRange, news: News, isHeld: () => boolean) {
    this.#context = context;
    this.#section = section;
    this.#news = news;
    this.#isHeld = isHeld;
  }

  run(transaction: Transaction, budget: Budget): void {
    const { slotFirst, slotLast } = this.#section;
    this.#proposed = undefined;
    const table = this.#context.tables.old.migrating.find(
      ({ space, unmigrated = [] }) => touchesSlots(unmigrated, slotFirst, slotLast) && !this.#told.has(space),
    );
    if (table === undefined || this.#isHeld()) return;
    // A later leader that had not heard of the migration would write old keys behind the sweep.
    this.#context.requireSchema(transaction, slotFirst);
    const { space } = table;
    const resumed = this.#committed?.space === space ? this.#committed.from : undefined;
    const end = tabletHead(space, slotLast + 1);
    const from = walkRows(transaction, resumed ?? tabletHead(space, slotFirst), end, brisk(budget), (row) => {
      if (hasOlderKey(table, row)) renewRow(transaction, table, row, slotFirst);
    });
    this.#proposed = { space, from };
  }

  settle(done: boolean): boolean {
    if (!done || this.#proposed === undefined) return false;
    const { space, from } = this.#proposed;
    if (from !== undefined) this.#committed = this.#proposed;
    else {
      this.#told.add(space);
      this.#news.add([space], this.#section, () => this.#told.delete(space));
    }
    return true;
  }
}
