/**
 * Tells where cells may be newer than a deletion, so that the rest of a large range need not be read. Storing each slot's greatest stamp
 * would cost every INSERT a second key; it is put together from three bounds instead:
 *
 *   1. What this node has written, kept in memory (written-stamps.ts).
 *   2. What was there when it began to lead. A section stores a high-water mark for each table, a little ahead of its writes. The first
 *      write creates it, and every leader keeps it up. Restored rows, and those of old releases, may have none.
 *      Without it, stamps are at most
 *      `STAMP_AHEAD_MS_MAX` and a margin ahead of the last change of leader or schema (a restore changes the schema).
 *   3. Stamps further ahead, which the tablet notes when they are written (upsert.ts).
 */
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Table } from '../schema/model.ts';
import type { Stamp } from './commands.ts';
import { firstKey } from './first-key.ts';
import { slotOfKey } from './layout.ts';
import { readStampBytes, stampBytes } from './stamp-bytes.ts';
import { aheadOfTimeKey, highWaterKey, tabletHead } from './tablet-keys.ts';
import { latestNow_ms, STAMP_AHEAD_MS_MAX } from './write-rules.ts';
import { WrittenStamps } from './written-stamps.ts';

/** Ranges of up to as many rows are read in any case, and so depend on no clock. */
export const ROWS_ALWAYS_READ = threshold('cql.delete.rowsAlwaysRead', 5_000);
const CLOCK_MARGIN_MS = 60_000;
/** A mark is written about once in this time. A new leader is in doubt for as long after the last write. */
const MARK_AHEAD_US = 500_000;
const UNKNOWN = Number.POSITIVE_INFINITY;

interface CeilingContext {
  readonly tables: { readonly version: number; tableOfSpace(space: number): Table | undefined };
  readonly slots: { sectionOf(slot: number): { readonly slotLast: number } | undefined };
}

interface TablePlace {
  readonly table: Table;
  readonly slotFirst: number;
}

interface Mark {
  readonly lineage: object | undefined;
  /** Before this node's writes in the lineage. */
  inherited: number;
  stored: number;
}

export class StampCeilings {
  readonly #context: CeilingContext;
  readonly #written = new WrittenStamps();
  /** By the first slot of the section. */
  readonly #assumed = new Map<number, { readonly term: number; readonly ceiling: number }>();
  /** By the table's space, then by the first slot of the section. */
  readonly #marks = new Map<number, Map<number, Mark>>();
  #version = 0;

  constructor(context: CeilingContext) {
    this.#context = context;
  }

  /** Before the row is put. */
  writes(transaction: Transaction, place: TablePlace, row: ByteKey, stamp: Stamp): void {
    const { now_ms } = transaction;
    if (place.table.clustering.length === 0 || stamp > (now_ms + STAMP_AHEAD_MS_MAX) * 1_000) return;
    const mark = this.#markOf(transaction, place);
    this.#written.add(row, Number(stamp));
    if (mark.stored === UNKNOWN) {
      mark.inherited = this.#isEmpty(transaction, place) ? 0 : latestUnnoted(transaction);
    } else if (stamp <= mark.stored) return;
    const raised = Math.ceil(Math.max(mark.inherited, Number(stamp), now_ms * 1_000)) + MARK_AHEAD_US;
    // A put that is refused throws, and may leave the lineage as it is.
    transaction.put(highWaterKey(place.slotFirst, place.table.space), stampBytes(raised));
    mark.stored = raised;
  }

  /** The second bound without a mark. The sooner it is first asked for in a term, the lower it is. */
  assumed(transaction: Transaction, slotFirst: number): number {
    this.#followSchema();
    const { term } = transaction;
    const known = this.#assumed.get(slotFirst);
    if (known?.term === term) return known.ceiling;
    const ceiling = latestUnnoted(transaction);
    this.#assumed.set(slotFirst, { term, ceiling });
    return ceiling;
  }

  /** The part of a partition's range outside of which no cell is later than `stamp`; null when none is at all. */
  newerPart(transaction: Transaction, place: TablePlace, range: KeyRange, stamp: Stamp): KeyRange | null {
    const inherited = Math.min(this.assumed(transaction, place.slotFirst), this.#markOf(transaction, place).inherited);
    const noted = transaction.get(aheadOfTimeKey(slotOfKey(range.lo), place.table.space));
    if (inherited > stamp || (noted !== undefined && readStampBytes(noted) > stamp)) return range;
    return this.#written.newerPart(range, stamp);
  }

  #markOf(transaction: Transaction, { table: { space }, slotFirst }: TablePlace): Mark {
    this.#followSchema();
    const { lineage } = transaction;
    const marks = this.#marks.get(space) ?? new Map<number, Mark>();
    const known = marks.get(slotFirst);
    if (lineage !== undefined && known?.lineage === lineage) return known;
    const value = transaction.get(highWaterKey(slotFirst, space));
    const stored = value === undefined ? UNKNOWN : Number(readStampBytes(value));
    const mark = { lineage, inherited: stored, stored };
    this.#marks.set(space, marks.set(slotFirst, mark));
    return mark;
  }

  #isEmpty(transaction: Transaction, { table: { space }, slotFirst }: TablePlace): boolean {
    const section = this.#context.slots.sectionOf(slotFirst);
    if (section === undefined) return false;
    return firstKey(transaction, tabletHead(space, slotFirst), tabletHead(space, section.slotLast + 1)) === undefined;
  }

  #followSchema(): void {
    const { tables } = this.#context;
    if (tables.version === this.#version) return;
    this.#version = tables.version;
    this.#assumed.clear();
    // A migration gives rows other keys.
    this.#written.forgetRows();
    for (const space of this.#marks.keys()) if (tables.tableOfSpace(space) === undefined) this.#marks.delete(space);
  }
}

function latestUnnoted(transaction: Transaction): number {
  return (latestNow_ms(transaction) + STAMP_AHEAD_MS_MAX + CLOCK_MARGIN_MS) * 1_000;
}
