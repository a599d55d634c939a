/**
 * Removes tombstones (rows/tombstones.ts) that are older than their table's `gc_grace_seconds`. It walks over them a few times within that
 * period, once the oldest is due: an index by time would double their keys, and be wrong after ALTER TABLE.
 */

import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { NEVER } from '../../common/sweep-job.ts';
import { firstKey } from '../rows/first-key.ts';
import { spaceBytes, spaceOfKey } from '../rows/layout.ts';
import { tombstoneHead } from '../rows/tablet-keys.ts';
import { deletedAt_ms } from '../rows/tombstone-record.ts';
import type { Table } from '../schema/model.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { TablesBySpace } from './tables.ts';

const WALKS_PER_GRACE = 4;
const PERIOD_MS_MIN = 5_000;

interface Walk {
  readonly begun_ms: number;
  /** No tombstone that it has left, or that has come behind it, is older. */
  readonly oldest_ms: number;
  /** Undefined when it has ended. */
  readonly from: ByteKey | undefined;
}

export class TombstoneSweep implements Sweep {
  readonly freesSpace = true;
  readonly afterWrite_ms = PERIOD_MS_MIN;
  due_ms = NEVER;
  readonly #tables: TablesBySpace;
  readonly #head: ByteKey;
  /** The last one of each table, by its space. */
  readonly #walks = new Map<number, Walk>();
  #piece: { readonly space: number; readonly walk: Walk; readonly isUrgent: boolean } | undefined;
  /** The table that goes on at once. */
  #urgent: number | undefined;

  constructor(tables: TablesBySpace, slotFirst: number) {
    this.#tables = tables;
    this.#head = tombstoneHead(slotFirst);
  }

  run(transaction: Transaction, budget: Budget): void {
    const urgent = this.#urgent === undefined ? undefined : this.#tables.tableOfSpace(this.#urgent);
    const table = urgent ?? this.#dueTable(transaction);
    this.#piece = undefined;
    if (table !== undefined) this.#walk(transaction, table, budget);
  }

  settle(done: boolean): boolean {
    this.#urgent = undefined;
    if (!done || this.#piece === undefined) return false;
    const { space, walk, isUrgent } = this.#piece;
    this.#walks.set(space, walk);
    if (isUrgent && walk.from !== undefined) this.#urgent = space;
    return isUrgent || walk.from === undefined;
  }

  /** The one whose walk has to end first. Tombstones of a table that is gone are removed with its rows (drop-sweep.ts). */
  #dueTable(transaction: Transaction): Table | undefined {
    const { now_ms } = transaction;
    const head = this.#head;
    let [first, firstEnd_ms]: [Table | undefined, number] = [undefined, NEVER];
    for (const [space, { begun_ms }] of this.#walks)
      if (begun_ms > now_ms || this.#tables.tableOfSpace(space) === undefined) this.#walks.delete(space);
    this.due_ms = NEVER;
    for (let key = firstKey(transaction, head, afterPrefix(head)); key !== undefined;) {
      const space = spaceOfKey(key.slice(head.length));
      key = firstKey(transaction, head + spaceBytes(space + 1), afterPrefix(head));
      const table = this.#tables.tableOfSpace(space);
      if (table === undefined) continue;
      const due_ms = dueOf_ms(table, this.#walks.get(space));
      const end_ms = due_ms + periodOf_ms(table);
      this.due_ms = Math.min(this.due_ms, due_ms);
      if (due_ms <= now_ms && end_ms < firstEnd_ms) [first, firstEnd_ms] = [table, end_ms];
    }
    return first;
  }

  #walk(transaction: Transaction, table: Table, budget: Budget): void {
    const { now_ms } = transaction;
    const { space, gcGrace_s } = table;
    const last = this.#walks.get(space);
    const walk = { begun_ms: now_ms, oldest_ms: now_ms, from: last?.from, ...(last?.from === undefined ? {} : last) };
    const start = walk.from ?? this.#head + spaceBytes(space);
    const old: ByteKey[] = [];
    walk.from = undefined;
    transaction.scan(start, this.#head + spaceBytes(space + 1), false, (key, value) => {
      const isOld = deletedAt_ms(value) + gcGrace_s * 1_000 < now_ms;
      if (isOld) old.push(key);
      else walk.oldest_ms = Math.min(walk.oldest_ms, deletedAt_ms(value));
      if (!budget.spend(isOld ? 1 : 1 / WALKS_PER_GRACE)) walk.from = `${key}\x00`;
      return walk.from === undefined;
    });
    for (const key of old) transaction.delete(key);
    // A walk that finds nothing, as a new leader's does, rests between its pieces for as long as it is in time.
    this.#piece = { space, walk, isUrgent: old.length > 0 || now_ms - walk.begun_ms > periodOf_ms(table) };
  }
}

function periodOf_ms({ gcGrace_s }: Table): number {
  return Math.max(PERIOD_MS_MIN, (gcGrace_s * 1_000) / WALKS_PER_GRACE);
}

function dueOf_ms(table: Table, last: Walk | undefined): number {
  if (last === undefined) return 0;
  if (last.from !== undefined) return last.begun_ms;
  return Math.max(last.begun_ms + periodOf_ms(table), last.oldest_ms + table.gcGrace_s * 1_000 + 1);
}
