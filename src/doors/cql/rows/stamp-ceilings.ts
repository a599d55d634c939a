/**
 * For each slot a stamp that none of its cells exceeds, so that a deletion with a later one need not read a large range. Storing it would
 * cost every INSERT a second key; it is put together from three bounds instead:
 *
 *   1. What this node has written, kept in memory.
 *   2. What was there when it began to lead, or when the schema changed, as it does when tables are restored: that is at most
 *      `STAMP_AHEAD_MS_MAX` ahead of that moment, plus a margin for the clocks.
 *   3. Stamps further ahead, which the tablet notes when they are written (upsert.ts).
 */
import { threshold } from '../../../base/thresholds.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Table } from '../schema/model.ts';
import type { Stamp } from './commands.ts';
import { readStampBytes } from './stamp-bytes.ts';
import { aheadOfTimeKey } from './tablet-keys.ts';
import { later } from './tombstone-record.ts';
import { latestNow_ms, STAMP_AHEAD_MS_MAX } from './write-rules.ts';

/** Ranges of up to as many rows are read in any case, and so depend on no clock. */
export const ROWS_ALWAYS_READ = threshold('cql.delete.rowsAlwaysRead', 5_000);
const CLOCK_MARGIN_MS = 60_000;

interface Inherited {
  readonly term: number;
  readonly version: number;
  readonly ceiling: number;
}

export class StampCeilings {
  readonly #schema: { readonly version: number };
  readonly #written = new Float64Array(SLOT_COUNT);
  /** By the first slot of the tablet. */
  readonly #inherited = new Map<number, Inherited>();

  constructor(schema: { readonly version: number }) {
    this.#schema = schema;
  }

  wrote(transaction: Transaction, slot: number, stamp: Stamp): void {
    const isNoted = stamp > (transaction.now_ms + STAMP_AHEAD_MS_MAX) * 1_000;
    if (!isNoted && stamp > (this.#written[slot] as number)) this.#written[slot] = Number(stamp);
  }

  /** The second bound. The sooner it is first asked for in a term, the lower it is. */
  inherited(transaction: Transaction, slotFirst: number): number {
    const { term } = transaction;
    const { version } = this.#schema;
    const known = this.#inherited.get(slotFirst);
    if (known?.term === term && known.version === version) return known.ceiling;
    const ceiling = (latestNow_ms(transaction) + STAMP_AHEAD_MS_MAX + CLOCK_MARGIN_MS) * 1_000;
    this.#inherited.set(slotFirst, { term, version, ceiling });
    return ceiling;
  }

  of(transaction: Transaction, slotFirst: number, table: Table, slot: number): Stamp {
    const ceiling = Math.max(this.inherited(transaction, slotFirst), this.#written[slot] as number);
    const noted = transaction.get(aheadOfTimeKey(slot, table.space));
    return noted === undefined ? ceiling : later(ceiling, readStampBytes(noted));
  }
}
