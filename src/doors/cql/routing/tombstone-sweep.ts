/**
 * Removes tombstones (rows/tombstones.ts) that are older than their table's `gc_grace_seconds`. It walks over them a few times within that
 * period: an index by time would double their keys, and be wrong after ALTER TABLE.
 */

import type { Clock } from '../../../base/clock.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep } from '../../common/background.ts';
import { spaceBytes, spaceOfKey } from '../rows/layout.ts';
import { tombstoneHead } from '../rows/tablet-keys.ts';
import { deletedAt_ms } from '../rows/tombstone-record.ts';
import type { Table } from '../schema/model.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { TablesBySpace } from './tables.ts';

const KEYS_MAX = threshold('cql.tombstoneSweep.keys', 200);
const WALKS_PER_GRACE = 4;
/** Between two looks at which tables are due. */
const REST_MS = 5_000;

export class TombstoneSweep implements Sweep {
  readonly freesSpace = true;
  readonly #clock: Clock;
  readonly #tables: TablesBySpace;
  readonly #head: ByteKey;
  /** By space, when the table's tombstones were last walked to their end. */
  readonly #walked_ms = new Map<number, number>();
  #due_ms = 0;
  #from: ByteKey;
  /** Of the piece under way: where the next one begins, and the table that it has finished. */
  #next: ByteKey;
  #finished: number | undefined;
  #hasRemoved = false;

  constructor(clock: Clock, tables: TablesBySpace, slotFirst: number) {
    this.#clock = clock;
    this.#tables = tables;
    this.#head = tombstoneHead(slotFirst);
    this.#from = this.#head;
    this.#next = this.#head;
  }

  run(transaction: Transaction): void {
    this.#next = this.#from;
    this.#finished = undefined;
    this.#hasRemoved = false;
    if (this.#clock.monotonic_ms() < this.#due_ms) return;
    const table = this.#nextDueTable(transaction);
    if (table !== undefined) this.#walk(transaction, table);
    else {
      this.#next = this.#head;
      this.#due_ms = this.#clock.monotonic_ms() + REST_MS;
    }
  }

  settle(done: boolean): boolean {
    if (!done) return false;
    this.#from = this.#next;
    if (this.#finished !== undefined) this.#walked_ms.set(this.#finished, this.#clock.monotonic_ms());
    return this.#hasRemoved;
  }

  /** Those of a table that is gone are removed with its rows (drop-sweep.ts). */
  #nextDueTable(transaction: Transaction): Table | undefined {
    for (;;) {
      let space: number | undefined;
      transaction.scan(this.#next, afterPrefix(this.#head), false, (key) => {
        space = spaceOfKey(key.slice(this.#head.length));
        return false;
      });
      if (space === undefined) return undefined;
      const table = this.#tables.tableOfSpace(space);
      const since_ms = this.#clock.monotonic_ms() - (this.#walked_ms.get(space) ?? Number.NEGATIVE_INFINITY);
      if (table !== undefined && since_ms >= (table.gcGrace_s * 1_000) / WALKS_PER_GRACE) return table;
      this.#next = this.#head + spaceBytes(space + 1);
    }
  }

  #walk(transaction: Transaction, { space, gcGrace_s }: Table): void {
    const end = this.#head + spaceBytes(space + 1);
    const old: ByteKey[] = [];
    let looked = 0;
    transaction.scan(this.#next, end, false, (key, value) => {
      if (deletedAt_ms(value) + gcGrace_s * 1_000 < transaction.now_ms) old.push(key);
      this.#next = `${key}\x00`;
      looked += 1;
      return looked < KEYS_MAX.value;
    });
    for (const key of old) transaction.delete(key);
    this.#hasRemoved = old.length > 0;
    if (looked === KEYS_MAX.value) return;
    this.#next = end;
    this.#finished = space;
  }
}
