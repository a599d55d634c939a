/**
 * A range of an indexed column, for one transaction. Its entries are in the order of values, so they are of use only when all have been
 * collected. None is kept for a later transaction, in which a row could have moved from the unread entries to the read ones.
 *
 * The range begins as a filter, and earns the right to collect entries by refusing rows. One that many rows pass collects nothing.
 */

import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { DoorCache } from '../../common/door-cache.ts';
import type { Index, Table } from '../schema/model.ts';
import type { IndexCondition } from './index-conditions.ts';
import { entriesWithin, rowOfEntry } from './index-entries.ts';
import { passes } from './predicates.ts';
import type { RowView } from './row-view.ts';

/** A range with more entries in a section stays a filter. */
const ENTRIES_MAX = threshold('cql.read.rangeEntries', 10_000, 4);
/** Entries that may be collected for each key that was read in vain. */
const ENTRIES_PER_KEY = 4;
/** Finding a row by its entry takes about as long as scanning so many more keys. */
const LOOKUP_COST = threshold('cql.read.lookupCost', 6);
const WIDTHS_MAX = 256;

type Width = 'narrow' | 'wide';

/** What recent pieces have found out, which spares the next ones the trial. A wrong width costs time, and changes no result. */
const widthsByIndex = new WeakMap<Index, DoorCache<string, Width>>();

export class IndexRange {
  readonly condition: IndexCondition;
  readonly #widths: DoorCache<string, Width>;
  readonly #name: string;
  readonly #rows: ByteKey[] = [];
  /** The entries that have not been collected. */
  #lo: ByteKey;
  readonly #hi: ByteKey;
  /** The keys that its index would have saved so far. */
  #saving = 0;

  /** `isResumed`: an earlier piece of the read has been in this section. */
  constructor(condition: IndexCondition, slotFirst: number, isResumed: boolean) {
    this.condition = condition;
    [this.#lo, this.#hi] = entriesWithin(condition.index, condition.predicates, slotFirst);
    this.#name = this.#lo + this.#hi;
    this.#widths = widthsByIndex.get(condition.index) ?? new DoorCache({ entries_max: WIDTHS_MAX });
    widthsByIndex.set(condition.index, this.#widths);
    if (!isResumed) this.#widths.delete(this.#name);
  }

  get isWide(): boolean {
    return this.#widths.get(this.#name) === 'wide';
  }

  /** How many entries it is worth collecting by now. */
  get allowance(): number {
    return this.#widths.get(this.#name) === 'narrow' ? Number.POSITIVE_INFINITY : this.#saving * ENTRIES_PER_KEY;
  }

  admits(view: RowView): boolean {
    const isWithin = passes(view, this.condition.predicates);
    this.#saving += isWithin ? -LOOKUP_COST.value : 1 + view.elements.readCount;
    return isWithin;
  }

  /** The rows of all its entries, unless they are more than `allowance`. Another call goes on where this one has stopped. */
  collect(transaction: Transaction, table: Table, allowance: number): readonly ByteKey[] | undefined {
    const rows = this.#rows;
    if (this.#lo >= this.#hi) return rows;
    const count = Math.min(allowance, ENTRIES_MAX.value);
    if (rows.length >= count) return undefined;
    let rest = this.#hi;
    transaction.scan(this.#lo, this.#hi, false, (entry, value) => {
      if (rows.length < count) return rows.push(rowOfEntry(table, entry, value)) > 0;
      rest = entry;
      return false;
    });
    this.#lo = rest;
    const isWhole = rest === this.#hi;
    if (isWhole || count === ENTRIES_MAX.value) this.#widths.set(this.#name, isWhole ? 'narrow' : 'wide', 0);
    return isWhole ? rows : undefined;
  }
}
