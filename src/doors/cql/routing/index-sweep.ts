/**
 * Builds indexes over rows that were there before them, and looks for entries that stand for nothing any more after deletions that were
 * too large to take them along, and could not be deferred. The entries of a collection that is larger than a piece are left
 * alone: to tell which are stale, it would have to be read again for every few of them.
 *
 * Building: first the tablet's leaders are bound to the schema that has the index, so that every later write keeps it; then the rows are
 * walked through, and entries put for what is stored. Entries are put twice without harm, so a new leader begins again.
 */

import { threshold } from '../../../base/thresholds.ts';
import { TABLE_SPACE_FIRST } from '../../../cluster/routing/key-spaces.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import type { Budget } from '../../common/budget.ts';
import { CHECK_BEGUN } from '../rows/expiry.ts';
import { Holding } from '../rows/holding.ts';
import { rowOfEntry } from '../rows/index-entries.ts';
import { IndexKeeper } from '../rows/index-keeper.ts';
import { slotOfKey } from '../rows/layout.ts';
import { indexWorkHead, indexWorkKey, tabletHead } from '../rows/tablet-keys.ts';
import type { Index, Table } from '../schema/model.ts';
import { touchesSlots } from '../schema/slot-ranges.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { RowServices } from './row-services.ts';
import { type BuildPlace, buildRows, KEYS_AT_A_TIME } from './row-walk.ts';

const AFTER_WRITE_MS = 1_000;
const CHECKS_MAX = threshold('cql.indexSweep.checks', 16);

interface Work {
  readonly kind: 'build' | 'check';
  readonly table: Table;
  readonly index: Index;
  /** Where the next piece begins. */
  at: BuildPlace;
}

export class IndexSweep implements Sweep {
  readonly #services: RowServices;
  readonly #tablet: TabletRange;
  readonly #built: (spaces: readonly number[], tablet: TabletRange) => void;
  readonly #told = new Set<number>();
  readonly #keeper = new IndexKeeper();
  readonly #holding = new Holding('left');
  /** The rows that the check under way has found too large. */
  readonly #large = new Set<ByteKey>();
  #work: Work | undefined;
  #next: BuildPlace | undefined;
  #isEnded = false;

  constructor(
    services: RowServices,
    tablet: TabletRange,
    built: (spaces: readonly number[], tablet: TabletRange) => void,
  ) {
    this.#services = services;
    this.#tablet = tablet;
    this.#built = built;
  }

  get afterWrite_ms(): number | undefined {
    return this.#services.tables.hasIndexes ? AFTER_WRITE_MS : undefined;
  }

  run(transaction: Transaction, budget: Budget): void {
    this.#next = undefined;
    this.#isEnded = false;
    this.#work = this.#current(transaction);
    const work = this.#work;
    if (work === undefined) return;
    if (work.kind === 'build') this.#build(transaction, work, budget);
    else {
      do this.#check(transaction, { ...work, at: this.#next ?? work.at }, budget);
      while (!this.#isEnded && !budget.isSpent);
    }
  }

  settle(done: boolean): boolean {
    const work = this.#work;
    if (work === undefined) return false;
    if (!done) {
      // Whatever became of the piece, it is done again.
      return false;
    }
    if (this.#next !== undefined) {
      work.at = this.#next;
      return true;
    }
    if (this.#isEnded && work.kind === 'build') {
      this.#told.add(work.index.space);
      this.#built([work.index.space], this.#tablet);
    }
    this.#work = undefined;
    return this.#isEnded;
  }

  /** The schema has not taken it in. */
  forget(spaces: readonly number[]): void {
    for (const space of spaces) this.#told.delete(space);
  }

  /** What is under way, if it still is to be done, or what is to be done next. */
  #current(transaction: Transaction): Work | undefined {
    const { slotFirst, slotLast } = this.#tablet;
    for (const { table, index } of this.#services.tables.unbuilt) {
      if (touchesSlots(index.unbuilt, slotFirst, slotLast) && !this.#told.has(index.space)) {
        return this.#begin('build', table, index, tabletHead(table.space, slotFirst));
      }
    }
    if (this.#services.tables.unbuilt.length === 0) this.#told.clear();
    return this.#toCheck(transaction);
  }

  #toCheck(transaction: Transaction): Work | undefined {
    const { slotFirst } = this.#tablet;
    const asked: ByteKey[] = [];
    const head = indexWorkHead(slotFirst);
    transaction.scan(
      indexWorkKey(slotFirst, TABLE_SPACE_FIRST),
      afterPrefix(head),
      false,
      (key) => asked.push(key) < CHECKS_MAX.value,
    );
    for (const key of asked) {
      const space = Buffer.from(key.slice(head.length), 'latin1').readUInt32BE(0);
      const found = this.#services.tables.indexOfSpace(space);
      if (found !== undefined) return this.#begin('check', found.table, found.index, tabletHead(space, slotFirst));
      // The index was dropped: its entries go with it.
      transaction.delete(key);
    }
    return undefined;
  }

  #begin(kind: Work['kind'], table: Table, index: Index, from: ByteKey): Work {
    const known = this.#work;
    if (
      known !== undefined &&
      known.kind === kind &&
      known.index.space === index.space &&
      known.table.space === table.space
    ) {
      return { kind, table, index, at: known.at };
    }
    return { kind, table, index, at: { from } };
  }

  #build(transaction: Transaction, { table, index, at }: Work, budget: Budget): void {
    const { slotFirst, slotLast } = this.#tablet;
    this.#services.requireSchema(transaction, slotFirst);
    const next = buildRows(transaction, at, afterPrefix(tabletHead(table.space, slotLast)), budget, (key, rest) =>
      this.#keeper.build(transaction, { key, table, slotFirst, holding: this.#holding }, index.space, rest),
    );
    this.#endPiece(next);
  }

  #check(transaction: Transaction, { table, index, at: { from } }: Work, budget: Budget): void {
    const { slotFirst, slotLast } = this.#tablet;
    const head = tabletHead(index.space, slotFirst);
    const request = indexWorkKey(slotFirst, index.space);
    if (from === head) {
      this.#large.clear();
      transaction.put(request, CHECK_BEGUN);
    }
    const entries: { key: ByteKey; row: ByteKey }[] = [];
    transaction.scan(from, afterPrefix(head), false, (key, value) => {
      entries.push({ key, row: rowOfEntry(table, key, value) });
      return entries.length < KEYS_AT_A_TIME.value;
    });
    for (const [row, own] of Map.groupBy(entries, (entry) => entry.row)) {
      // Left by a division, and removed with the rest of that (sections/tidy.ts).
      if (slotOfKey(row) > slotLast || this.#large.has(row)) continue;
      const there = this.#keeper.pieceOf(
        transaction,
        { key: row, table, slotFirst, holding: this.#holding },
        index.space,
      );
      if (there.next !== undefined) this.#large.add(row);
      else for (const { key } of own) if (!there.entries.has(key)) transaction.delete(key);
    }
    budget.spend(entries.length);
    const last = entries[KEYS_AT_A_TIME.value - 1];
    this.#endPiece(last && { from: `${last.key}\x00` });
    // A request that has come meanwhile may be about entries that were passed.
    if (this.#isEnded && transaction.get(request)?.equals(CHECK_BEGUN) === true) transaction.delete(request);
  }

  #endPiece(next: BuildPlace | undefined): void {
    this.#next = next;
    this.#isEnded = next === undefined;
  }
}
