/** One execution of a SELECT: pages of rows, made into the rows of the result. */

import type { Clock } from '../../../base/clock.ts';
import { bytesText } from '../../../base/count.ts';
import { threshold } from '../../../base/thresholds.ts';
import { type CqlError, clientGone } from '../errors.ts';
import type { PagePosition } from '../routing/paged-read.ts';
import type { RowPage, RowRead } from '../rows/commands.ts';
import { NearestRows } from '../rows/nearest-rows.ts';
import type { ResultSink } from '../session/engine.ts';
import { compareValues } from '../types/compare.ts';
import type { Cell } from '../types/composite.ts';
import type { Evaluation } from '../types/value.ts';
import { Grouping } from './grouping.ts';
import { decodePagingState, encodePagingState } from './paging-state.ts';
import { ResultWriter } from './result-writer.ts';
import { RowCursor } from './row-cells.ts';
import type { SelectPlan } from './select-plan.ts';
import type { RowEvaluation } from './selection.ts';

/** Rows that are read at once where all of them have to be looked at. */
const GATHERED_ROWS = threshold('cql.select.gatheredRows', 10_000);
/** For a statement with functions of users, in one turn of the event loop. */
const SLICE_MS = 10;

/**
 * A page that has reached this ends, though it is not full. That allows 6 KB a row at the drivers' usual page size, and is far below
 * the largest frame. A page is copied and framed in one turn of the event loop, which is why it is not more.
 */
export const RESULT_PAGE_BYTES_MAX = 32 * 1_024 * 1_024;
const SHORT_PAGE = `This page ends at ${bytesText(RESULT_PAGE_BYTES_MAX)}, before it is full. The other rows are on the next pages.`;

/** Nothing is read there any more. */
const BEHIND_ALL: PagePosition = { read: 0xffffffff, after: null };

export interface SelectOptions {
  /** 0: all rows at once. */
  readonly pageSize: number;
  readonly pagingState: Buffer | null;
  /** Seals paging states. */
  readonly key: string;
  readonly clock: Pick<Clock, 'endOfTurn' | 'monotonic_ms'>;
  /** What the client is told of an exception. */
  readonly errorOf: (error: unknown) => CqlError;
  /** The statement calls functions of users. */
  readonly callsFunctions: boolean;
}

/** What one page of the reads has given. */
export interface PageOfRows {
  readonly error: CqlError | null;
  readonly rowCount: number;
  readonly pages: readonly Pick<RowPage, 'rowCount' | 'bytes'>[];
  /** Null after the last page. */
  readonly next: PagePosition | null;
}

/** Gives the next page of at most `limit` rows to `owner.pageDone`, now or later. */
export type PageSource = (
  reads: readonly RowRead[],
  from: PagePosition | null,
  limit: number,
  owner: { readonly isAbandoned: boolean; pageDone(page: PageOfRows): void },
) => void;

export class SelectExecution {
  readonly #source: PageSource;
  readonly #plan: SelectPlan;
  readonly #at: RowEvaluation;
  readonly #options: SelectOptions;
  readonly #sink: ResultSink;
  readonly #reads: readonly RowRead[];
  #left: number;
  readonly #writer = new ResultWriter();
  #grouping: Grouping | null = null;
  /** Where the page before has ended. */
  #from: PagePosition | null = null;
  /** How many rows the last read for groups has asked for. */
  #gathered = 0;
  // Keys and values of rows that are put in order.
  readonly #sorted: { readonly keys: readonly Cell[]; readonly values: readonly Cell[] }[] = [];
  readonly #nearest: NearestRows | undefined;
  #plain: Buffer[] = [];
  #plainBytes = 0;
  /** Of this page so far, where rows are neither grouped nor put in order. */
  #pageRows = 0;
  #isLong = false;

  /** Throws what is wrong with the values. */
  constructor(source: PageSource, plan: SelectPlan, at: Evaluation, options: SelectOptions, sink: ResultSink) {
    this.#source = source;
    this.#plan = plan;
    this.#at = { bound: at.bound, environment: at.environment, cells: [], aggregates: [] };
    this.#options = options;
    this.#sink = sink;
    this.#left = plan.limit(at);
    const nearest = plan.search?.nearest(at, this.#left);
    this.#nearest = nearest && new NearestRows(nearest);
    const reads = plan.reads(at);
    this.#reads = nearest ? reads.map((read) => ({ ...read, nearest })) : reads;
  }

  get isAbandoned(): boolean {
    return this.#sink.isAbandoned === true;
  }

  start(): void {
    const { pagingState, key } = this.#options;

    if (pagingState !== null && !this.#isWhole()) {
      const state = decodePagingState(pagingState, key, this.#plan.table);
      if (state.position.read === BEHIND_ALL.read) {
        this.#sink.rows(this.#plan.selection.columns, 0, Buffer.alloc(0), null);
        return;
      }
      this.#from = state.position;
      this.#left = state.left;
    }
    this.#read(this.#from);
  }

  /** One page: rows that are put in order, aggregates of all rows, and groups whose position cannot be told. */
  #isWhole(): boolean {
    const { order, isGathered, groupBy } = this.#plan;
    return order.length > 0 || this.#nearest !== undefined || (isGathered && groupBy.length === 0);
  }

  /** The most rows that this page of the result may have. */
  #room(): number {
    const { pageSize } = this.#options;
    return pageSize > 0 && !this.#isWhole() ? Math.min(pageSize - this.#pageRows, this.#left) : this.#left;
  }

  #read(from: PagePosition | null): void {
    this.#source(this.#reads, from, this.#rowsToRead(), this);
  }

  #rowsToRead(): number {
    if (this.#isWhole()) return GATHERED_ROWS.value;
    if (!this.#plan.isGathered) return this.#room();
    // The size of groups is not known: doubling reads at most about twice what the page needs.
    this.#gathered = Math.min(GATHERED_ROWS.value, Math.max(this.#room() + 1, 2 * this.#gathered));
    return this.#gathered;
  }

  /** Pages under a lease are answered within `#read`: others get their turn between two of them. */
  #readOn(next: PagePosition): void {
    this.#options.clock.endOfTurn(() => {
      try {
        this.#read(next);
      } catch (error) {
        this.#fail(error);
      }
    });
  }

  pageDone(read: PageOfRows): void {
    if (read.error !== null) this.#fail(read.error);
    else if (this.#plan.selection.isPlain && !this.#plan.isGathered && !this.#isWhole()) {
      this.#passOn(read);
    } else this.#evaluate(read, new RowCursor(read.pages, this.#plan.selection.projection.wanted.length));
  }

  /** Rows that are those of the result as they come. */
  #passOn(read: PageOfRows): void {
    try {
      for (const { bytes } of read.pages) {
        this.#plain.push(bytes);
        this.#plainBytes += bytes.length;
      }
      this.#givePage(read);
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Goes through the rows of a page. Where functions of users run, others get their turn between two rows. */
  #evaluate(read: PageOfRows, rows: RowCursor): void {
    const { clock, callsFunctions } = this.#options;
    const until_ms = callsFunctions ? clock.monotonic_ms() + SLICE_MS : 0;
    // Functions may fail on what a row has. Pages of other nodes come when nobody is left above who would catch that.
    try {
      const visit = this.#rowVisitor();
      this.#at.cells = rows.cells;
      while (rows.next()) {
        visit();
        if (callsFunctions && clock.monotonic_ms() >= until_ms) {
          if (this.isAbandoned) throw clientGone();
          clock.endOfTurn(() => this.#evaluate(read, rows));
          return;
        }
      }
      if (this.#grouping !== null) this.#endPageOfGroups(read, this.#grouping);
      else if (!this.#isWhole()) this.#givePage(read);
      else if (read.next !== null) this.#readOn(read.next);
      else this.#finish(null);
    } catch (error) {
      this.#fail(error);
    }
  }

  #rowVisitor(): () => void {
    const { isGathered, selection } = this.#plan;
    const at = this.#at;
    const nearest = this.#nearest;
    if (nearest !== undefined) return () => this.#addIfNear(nearest);
    if (!isGathered) {
      if (this.#isWhole()) return () => this.#addToSorted(selection.values(at), at.cells);
      return () => this.#writer.row(selection.values(at));
    }
    // Made only now, when the source has checked the client's position.
    this.#grouping ??= new Grouping(this.#plan, at, this.#from?.after ?? null);
    const grouping = this.#grouping;
    const room = this.#room();
    return () => {
      if (grouping.isAtBoundary) this.#endGroup(grouping);
      if (this.#writer.rowCount < room) grouping.add();
    };
  }

  #fail(error: unknown): void {
    this.#grouping?.abandon();
    this.#sink.error(this.#options.errorOf(error));
  }

  #givePage(read: PageOfRows): void {
    const { selection } = this.#plan;
    this.#left -= read.rowCount;
    this.#pageRows += read.rowCount;
    const next = this.#left > 0 ? (read.next ?? this.#afterFullPage(this.#pageRows)) : null;
    if (next !== null && this.#room() > 0) {
      // A client that wants everything at once gets it, however large it is.
      if (this.#options.pageSize === 0 || this.#plainBytes + this.#writer.bytes < RESULT_PAGE_BYTES_MAX) {
        this.#fillPage(next);
        return;
      }
      this.#sink.warn(SHORT_PAGE);
    }
    const state =
      next === null
        ? null
        : encodePagingState({ position: next, left: this.#left }, this.#options.key, this.#plan.table);
    if (selection.isPlain) {
      const rows = this.#plain.length === 1 ? (this.#plain[0] as Buffer) : Buffer.concat(this.#plain);
      this.#sink.rows(selection.columns, this.#pageRows, rows, state);
    } else this.#sink.rows(selection.columns, this.#writer.rowCount, this.#writer.take(), state);
  }

  #fillPage(next: PagePosition): void {
    if (this.#isLong) this.#readOn(next);
    else this.#sink.whenRoom(() => this.#readOn(next));
    this.#isLong = true;
  }

  /** As in Cassandra a full page has another one behind it, be it empty: there are programs that ask until one is not full. */
  #afterFullPage(rowCount: number): PagePosition | null {
    const { pageSize } = this.#options;
    const { table, where } = this.#plan;
    // Each of these partitions is one row, and it has been given.
    if (table.clustering.length === 0 && where.hasPartition) return null;
    return pageSize > 0 && rowCount >= pageSize ? BEHIND_ALL : null;
  }

  #endPageOfGroups(read: PageOfRows, grouping: Grouping): void {
    const room = this.#room();
    if (this.#writer.rowCount === room) this.#finish(room < this.#left ? grouping.position(this.#reads) : null);
    else if (read.next !== null) this.#readOn(read.next);
    else {
      this.#endGroup(grouping);
      this.#finish(room < this.#left ? this.#afterFullPage(this.#writer.rowCount) : null);
    }
  }

  #endGroup(grouping: Grouping): void {
    const group = grouping.end();
    if (group === null) return;
    // Groups of several partitions are put in order before they are limited, as rows are.
    if (this.#plan.order.length === 0) this.#writer.row(group.values);
    else this.#addToSorted(group.values, group.first);
  }

  #addToSorted(values: readonly Cell[], cells: readonly Cell[]): void {
    const { order, selection } = this.#plan;
    const keys = order.map(({ column }) => copy(cells[selection.placeOf(column)] ?? null));
    this.#sorted.push({ keys, values: values.map(copy) });
  }

  #addIfNear(nearest: NearestRows): void {
    const { selection } = this.#plan;
    const place = nearest.admit(this.#at.cells[selection.placeOf(nearest.column)] ?? null);
    if (place === undefined) return;
    this.#sorted.splice(place, 0, { keys: [], values: selection.values(this.#at).map(copy) });
    if (this.#sorted.length > this.#left) this.#sorted.pop();
  }

  #finish(next: PagePosition | null): void {
    const { selection, order } = this.#plan;
    this.#sorted.sort((a, b) => {
      for (const [i, { column, isDescending }] of order.entries()) {
        const [x, y] = [a.keys[i] ?? null, b.keys[i] ?? null];
        if (x === y) continue;
        // A column that a row leaves out is first in the stored order, whichever way the values go.
        const nulls = (x === null) === column.isDescending ? 1 : -1;
        const by = x === null || y === null ? nulls : compareValues(column.type, x, y);
        if (by !== 0) return isDescending ? -by : by;
      }
      return 0;
    });
    for (const { values } of this.#sorted.slice(0, this.#left)) this.#writer.row(values);
    const { rowCount } = this.#writer;
    const state =
      next === null
        ? null
        : encodePagingState({ position: next, left: this.#left - rowCount }, this.#options.key, this.#plan.table);
    this.#sink.rows(selection.columns, rowCount, this.#writer.take(), state);
  }
}

function copy(cell: Cell): Cell {
  return cell === null ? null : Buffer.from(cell);
}
