/**
 * The rows that have an entry for each of several conditions, by a leapfrog join: all cursors leap to the furthest row that one of them
 * has found. The work follows the rarest condition, and needs no statistics. Good for one transaction.
 */
import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Table } from '../schema/model.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { Predicate } from './commands.ts';
import { findsPartitions, type IndexCondition, type KeySpan } from './index-conditions.ts';
import { entriesHeads, rowOfEntry } from './index-entries.ts';
import { partitionEnd, SPACE_BYTES } from './layout.ts';

/** Entries of an index taken at a time, since rows cannot be read while it is scanned. */
const ENTRIES_AT_A_TIME = threshold('cql.read.indexEntries', 128);
/** Each seek of a batch may suspend the read, so they stay well below `COLD_WAITS_MAX`. */
const SEEKS_AT_A_TIME = threshold('cql.read.indexSeeks', 8);
/** A cursor reads so many entries for each that it has stopped at: many while it walks, and few while it leaps. */
const ENTRIES_PER_STOP = 8;
/** In keys of a scan. */
const SEEK_COST = 8;

interface Cursor {
  readonly findsPartitions: boolean;
  /** What its entries begin with. A cursor that holds all its rows has none. */
  readonly heads: readonly ByteKey[];
  /** All its rows within `known`, in their order. */
  rows: readonly ByteKey[];
  known: KeySpan;
  /** How many seeks `rows` has answered. */
  stops: number;
}

export interface Batch {
  /** The keys of rows, or of partitions if all conditions find partitions. */
  readonly found: readonly ByteKey[];
  /** The key that was tried last, if it lacks an entry. A read that finds nothing for long takes its position from it. */
  readonly missed: ByteKey | undefined;
  /** Where the next batch begins; undefined after the last. */
  readonly next: ByteKey | undefined;
  /** In keys of a scan. */
  readonly cost: number;
}

export class Intersection {
  /** Those of all conditions that have been added. */
  readonly predicates: Predicate[] = [];
  readonly #transaction: Transaction;
  readonly #table: Table;
  readonly #span: KeySpan;
  /** Those that find rows come first. */
  readonly #cursors: Cursor[] = [];
  #seeks = 0;
  #entries = 0;

  constructor(transaction: Transaction, table: Table, span: KeySpan) {
    this.#transaction = transaction;
    this.#table = table;
    this.#span = span;
  }

  get hasConditions(): boolean {
    return this.#cursors.length > 0;
  }

  get findsPartitions(): boolean {
    return this.#cursors[0]?.findsPartitions === true;
  }

  addEquality(condition: IndexCondition, slotFirst: number): void {
    const heads = entriesHeads(this.#transaction, condition.index, condition.predicates[0] as Predicate, slotFirst);
    this.#add(condition, heads, [], { lo: '', hi: '' });
  }

  /** `rows`: all that have an entry for the condition, in any order. */
  addRows(condition: IndexCondition, rows: readonly ByteKey[]): void {
    const { lo, hi } = this.#span;
    this.#add(condition, [], rows.filter((row) => lo <= row && row < hi).sort(), this.#span);
  }

  #add({ column, predicates }: IndexCondition, heads: ByteKey[], rows: ByteKey[], known: KeySpan): void {
    const cursor = { findsPartitions: findsPartitions(this.#table, column), heads, rows, known, stops: 1 };
    if (cursor.findsPartitions) this.#cursors.push(cursor);
    else this.#cursors.unshift(cursor);
    this.predicates.push(...predicates);
  }

  /** Goes on from `from` for a bounded amount of work, and at least past one key. */
  batch(from: ByteKey, keysMax = Number.POSITIVE_INFINITY): Batch {
    const [first, ...others] = this.#cursors;
    assert(first !== undefined, 'an intersection has a condition');
    this.#seeks = 0;
    this.#entries = 0;
    const { lo, hi } = this.#span;
    const found: ByteKey[] = [];
    let missed: ByteKey | undefined;
    let next = from > lo ? from : lo;
    const triesMax = Math.min(keysMax, ENTRIES_AT_A_TIME.value);
    for (let tried = 0; tried < triesMax && this.#seeks < SEEKS_AT_A_TIME.value; tried += 1) {
      const key = this.#seek(first, next);
      next = this.#leap(others, key);
      missed = next === key || next === hi ? undefined : key;
      if (next === hi) break;
      if (next !== key) continue;
      found.push(key);
      next = first.findsPartitions ? afterPrefix(key) : `${key}\x00`;
    }
    return { found, missed, next: next < hi ? next : undefined, cost: this.#seeks * SEEK_COST + this.#entries };
  }

  /** The key itself if all cursors have it. Otherwise a later one, before which they have none in common. */
  #leap(cursors: readonly Cursor[], key: ByteKey): ByteKey {
    let furthest = key;
    for (const cursor of cursors) {
      if (furthest === this.#span.hi) break;
      const found = this.#seek(cursor, cursor.findsPartitions ? this.#partitionOf(furthest) : furthest);
      if (found > furthest) furthest = found;
    }
    return furthest;
  }

  /** The cursor's first row or partition from `from` on, or else the end of the span. */
  #seek(cursor: Cursor, from: ByteKey): ByteKey {
    const { hi } = this.#span;
    if (from >= hi) return hi;
    if (from < cursor.known.lo || from >= cursor.known.hi) this.#fill(cursor, from);
    cursor.stops += 1;
    const row = firstFrom(cursor.rows, from);
    if (row === undefined) return hi;
    return cursor.findsPartitions ? this.#partitionOf(row) : row;
  }

  #fill(cursor: Cursor, from: ByteKey): void {
    const { heads } = cursor;
    assert(heads.length > 0, 'a cursor that holds all its rows is asked only within the span');
    const count = Math.min(ENTRIES_AT_A_TIME.value, cursor.stops * ENTRIES_PER_STOP);
    const rows: ByteKey[] = [];
    for (const head of heads) {
      const enough = rows.length + count;
      this.#transaction.scan(
        head + from.slice(SPACE_BYTES),
        head + this.#span.hi.slice(SPACE_BYTES),
        false,
        (entry, value) => rows.push(rowOfEntry(this.#table, entry, value)) < enough,
      );
    }
    this.#seeks += heads.length;
    this.#entries += rows.length;
    cursor.rows = heads.length === 1 ? rows : rows.sort().slice(0, count);
    cursor.known = { lo: from, hi: rows.length < count ? this.#span.hi : `${cursor.rows.at(-1)}\x00` };
    cursor.stops = 0;
  }

  #partitionOf(key: ByteKey): ByteKey {
    return key.slice(0, partitionEnd(this.#table, key));
  }
}

function firstFrom(sorted: readonly ByteKey[], from: ByteKey): ByteKey | undefined {
  let low = 0;
  for (let high = sorted.length; low < high;) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] as ByteKey) < from) low = middle + 1;
    else high = middle;
  }
  return sorted[low];
}
