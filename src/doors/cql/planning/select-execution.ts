/**
 * One execution of a SELECT: pages of rows, made into the rows of the result. What it holds is counted (common/gathering.ts). Where the
 * node has no room for that, it is given up, and another execution of the same statement takes its place later.
 */

import type { Clock } from '../../../base/clock.ts';
import { bytesText } from '../../../base/count.ts';
import { threshold } from '../../../base/thresholds.ts';
import { answerShare, LastingGathering, LONG_BYTES } from '../../common/gathering.ts';
import { answerLimit } from '../answer-limit.ts';
import { type CqlError, clientGone } from '../errors.ts';
import type { PagePosition } from '../routing/paged-read.ts';
import type { RowRead } from '../rows/commands.ts';
import { NearestRows } from '../rows/nearest-rows.ts';
import type { ResultSink } from '../session/engine.ts';
import type { Cell } from '../types/composite.ts';
import type { Evaluation } from '../types/value.ts';
import { Grouping } from './grouping.ts';
import { MergedPartitions } from './merged-partitions.ts';
import type { PageOfRows, PageOwner, PageSource } from './page-source.ts';
import {
  checkPosition,
  decodeMergedState,
  decodePagingState,
  encodeMergedState,
  encodePagingState,
} from './paging-state.ts';
import { encodeRow, ResultRows } from './result-rows.ts';
import { RowCursor } from './row-cells.ts';
import type { SelectPlan } from './select-plan.ts';
import type { RowEvaluation } from './selection.ts';
import { SortedRows } from './sorted-rows.ts';

/** Rows that are read at once where all of them have to be looked at. */
const GATHERED_ROWS = threshold('cql.select.gatheredRows', 10_000);
/** For a statement with functions of users, in one turn of the event loop. */
const SLICE_MS = 10;
/** Sorting takes fewer reads than merging, and is given up for that when it holds so much. */
const SORTED_BYTES_MAX = threshold('cql.select.sortedBytes', 8 * 1_024 * 1_024);
/** A page also ends when it takes this part of the memory of an answer, with what a merge has read ahead. */
const FULL_PART = 3 / 4;

/** Nothing is read there any more. */
const BEHIND_ALL: PagePosition = { read: 0xffffffff, after: null };
const NO_ROWS: readonly Buffer[] = [];

export interface SelectOptions {
  /** 0: all rows at once. */
  readonly pageSize: number;
  readonly pagingState: Buffer | null;
  /** Seals paging states. */
  readonly key: string;
  /** All nodes can go on from a page of merged partitions. */
  readonly pagesMerged: boolean;
  readonly clock: Pick<Clock, 'endOfTurn' | 'monotonic_ms'>;
  /** What the client is told of an exception. */
  readonly errorOf: (error: unknown) => CqlError;
  /** The statement calls functions of users. */
  readonly callsFunctions: boolean;
}

/** What an execution leaves to the one that takes its place. */
interface Carried {
  readonly gathering: LastingGathering;
  /** It has had its turn among the long pages of its connection. */
  isLong: boolean;
  isMerged: boolean;
}

export class SelectExecution implements PageOwner {
  readonly #source: PageSource;
  readonly #plan: SelectPlan;
  readonly #at: RowEvaluation;
  readonly #options: SelectOptions;
  readonly #sink: ResultSink;
  readonly #carried: Carried;
  readonly #reads: readonly RowRead[];
  #left: number;
  readonly #rows: ResultRows;
  #grouping: Grouping | null = null;
  #sorted: SortedRows | undefined;
  #merged: MergedPartitions | undefined;
  readonly #nearest: NearestRows | undefined;
  /** Where the page before has ended. */
  #from: PagePosition | null = null;
  /** How many rows the last read for groups has asked for. */
  #gathered = 0;
  #aheadBytes = 0;
  /** It has kept little of its pieces, as a long aggregate does. That is not given up for what it reads ahead, and needs no lead. */
  #isLight = false;
  /** It has been answered, or given up. */
  #isOver = false;

  /** Throws what is wrong with the values. */
  constructor(
    source: PageSource,
    plan: SelectPlan,
    at: Evaluation,
    options: SelectOptions,
    sink: ResultSink,
    carried: Carried = { gathering: new LastingGathering(answerLimit), isLong: false, isMerged: false },
  ) {
    this.#source = source;
    this.#plan = plan;
    this.#at = { bound: at.bound, environment: at.environment, cells: [], aggregates: [] };
    this.#options = options;
    this.#sink = sink;
    this.#carried = carried;
    this.#rows = new ResultRows(carried.gathering);
    this.#left = plan.limit(at);
    const nearest = plan.search?.nearest(at, this.#left);
    this.#nearest = nearest && new NearestRows(nearest);
    const reads = plan.reads(at);
    this.#reads = nearest ? reads.map((read) => ({ ...read, nearest })) : reads;
  }

  get isAbandoned(): boolean {
    return this.#isOver || this.#sink.isAbandoned === true;
  }

  start(): void {
    const { pagingState, key } = this.#options;
    const { table, isMergeable } = this.#plan;
    if (this.#carried.isMerged || (isMergeable && pagingState !== null)) this.#beginMerge();
    else if (pagingState !== null && !this.#isWhole()) {
      const state = decodePagingState(pagingState, key, table);
      if (state.position.read === BEHIND_ALL.read) {
        this.#answer(null);
        return;
      }
      // A system table checks its own positions.
      if (!table.isSystem) checkPosition(this.#reads, state.position);
      this.#from = state.position;
      this.#left = state.left;
    }
    this.#read(this.#from);
  }

  #beginMerge(): void {
    const { pagingState, key } = this.#options;
    const state = pagingState === null ? undefined : decodeMergedState(pagingState, key, this.#plan.table);
    const positions = state?.positions ?? [];
    for (const position of positions) checkPosition(this.#reads, position);
    this.#left = state?.left ?? this.#left;
    this.#merged = new MergedPartitions(this.#source, this.#plan, this.#reads, positions, this.#carried.gathering);
  }

  /** One page: rows that are sorted, aggregates of all rows, and groups whose position cannot be told. */
  #isWhole(): boolean {
    const { order, isGathered, groupBy } = this.#plan;
    if (this.#merged !== undefined) return false;
    return order.length > 0 || this.#nearest !== undefined || (isGathered && groupBy.length === 0);
  }

  /** The most rows that this page of the result may have. Ordered partitions fill a page, however few rows the client asks for. */
  #room(): number {
    const { pageSize } = this.#options;
    const isPaged = pageSize > 0 && !this.#isWhole() && this.#merged === undefined;
    return isPaged ? Math.min(pageSize, this.#left) : this.#left;
  }

  #read(from: PagePosition | null): void {
    if (this.#merged === undefined) this.#source(this.#reads, from, this.#rowsToRead(), this);
    else this.#merged.read(Math.min(this.#rowsToRead(), GATHERED_ROWS.value), this);
  }

  #rowsToRead(): number {
    if (this.#isWhole()) return GATHERED_ROWS.value;
    if (!this.#plan.isGathered) return this.#room() - this.#rows.rowCount;
    // The size of groups is not known: doubling reads at most about twice what the page needs.
    this.#gathered = Math.min(GATHERED_ROWS.value, Math.max(this.#room() + 1, 2 * this.#gathered));
    return this.#gathered;
  }

  // ---- room

  #readOn(next: PagePosition): void {
    const { gathering, isLong } = this.#carried;
    const goOn = (): void => this.#nextTurn(() => this.#read(next));
    this.#isLight = gathering.bytes < LONG_BYTES.value;
    if (gathering.bytes === 0 && answerShare.leads(gathering)) gathering.close();
    if (this.#isLight) goOn();
    else if (!isLong) this.#awaitConnection(goOn);
    else if (this.#hasRoom()) goOn();
  }

  /** A client that does not read its answers must not keep the node's room from others. */
  #awaitConnection(goOn: () => void): void {
    const carried = this.#carried;
    this.#sink.whenRoom(() => {
      carried.isLong = true;
      if (this.#isOver) this.#beginAnew();
      else if (this.#hasRoom()) goOn();
    });
    if (carried.isLong || answerShare.letsRest(carried.gathering)) return;
    this.#letGo();
    carried.gathering.close();
  }

  /** Without room, it is given up. */
  #hasRoom(): boolean {
    const { gathering } = this.#carried;
    if (answerShare.admits(gathering)) return true;
    this.#letGo();
    answerShare.giveWay(gathering, () => this.#beginAnew());
    return false;
  }

  readsAhead(bytes: number): void {
    if (this.#isOver) return;
    this.#countAhead(bytes);
    if (!this.#isLight && this.#carried.gathering.bytes >= LONG_BYTES.value) this.#hasRoom();
  }

  /** What is read ahead has bounds of its own, and is no reason for a refusal. */
  #countAhead(bytes: number): void {
    const { gathering } = this.#carried;
    gathering.release(this.#aheadBytes);
    this.#aheadBytes = Math.min(bytes, answerLimit.bytes_max - gathering.bytes);
    gathering.add(this.#aheadBytes);
  }

  /** What waits for its turn still refers to this execution. */
  #letGo(): void {
    this.#isOver = true;
    this.#grouping?.abandon();
    this.#grouping = null;
    this.#sorted = undefined;
    this.#merged = undefined;
    this.#rows.clear();
  }

  #beginAnew(): void {
    this.#nextTurn(() =>
      new SelectExecution(this.#source, this.#plan, this.#at, this.#options, this.#sink, this.#carried).start(),
    );
  }

  /** Pages under a lease are answered within `#read`: others get their turn between two of them. */
  #nextTurn(step: () => void): void {
    this.#options.clock.endOfTurn(() => {
      try {
        if (this.#sink.isAbandoned === true) throw clientGone();
        step();
      } catch (error) {
        this.#fail(error);
      }
    });
  }

  // ---- rows

  pageDone(read: PageOfRows): void {
    if (this.#isOver) return;
    if (this.#aheadBytes > 0) this.#countAhead(0);
    if (read.error !== null) this.#fail(read.error);
    else if (this.#plan.selection.isPlain && !this.#plan.isGathered && !this.#isWhole()) {
      this.#passOn(read);
    } else this.#evaluate(read, new RowCursor(read.pages, this.#plan.selection.projection.wanted.length));
  }

  /** Rows that are those of the result as they come. */
  #passOn(read: PageOfRows): void {
    try {
      for (const { rowCount, bytes } of read.pages) this.#rows.addEncoded(rowCount, bytes);
      this.#endPieceOfRows(read);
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
      if (this.#grouping !== null) this.#endPieceOfGroups(read, this.#grouping);
      else if (this.#isWhole()) this.#endPieceOfSorted(read);
      else this.#endPieceOfRows(read);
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
      return () => this.#rows.add(selection.values(at));
    }
    // Made only now, when the client's position has been checked.
    this.#grouping ??= new Grouping(this.#plan, at, this.#from?.after ?? null);
    const grouping = this.#grouping;
    return () => {
      if (grouping.isAtBoundary) this.#endGroup(grouping);
      if (this.#takesGroups()) grouping.add();
    };
  }

  #endPieceOfRows(read: PageOfRows): void {
    const { rowCount } = this.#rows;
    const next = rowCount < this.#left ? (read.next ?? this.#afterFullPage()) : null;
    if (next === null || rowCount === this.#room()) this.#answer(next);
    else if (this.#isPageFull()) this.#answerEarly(next);
    else this.#readOn(next);
  }

  /** A client that wants everything at once gets that, or a refusal. */
  #isPageFull(): boolean {
    const { pageSize, pagesMerged } = this.#options;
    const { rowCount, bytes } = this.#rows;
    if (pageSize <= 0 || rowCount === 0 || (this.#merged !== undefined && !pagesMerged)) return false;
    return bytes >= answerLimit.page_bytes || this.#carried.gathering.bytes >= answerLimit.bytes_max * FULL_PART;
  }

  /** As in Cassandra a full page has another one behind it, be it empty: there are programs that ask until one is not full. */
  #afterFullPage(): PagePosition | null {
    const { pageSize } = this.#options;
    const { table, where, order } = this.#plan;
    // Each of these partitions is one row, and it has been given.
    if (table.clustering.length === 0 && where.hasPartition) return null;
    return pageSize > 0 && order.length === 0 && this.#rows.rowCount >= pageSize ? BEHIND_ALL : null;
  }

  // ---- groups

  #takesGroups(): boolean {
    return this.#rows.rowCount < this.#room() && !this.#isPageFull();
  }

  #endPieceOfGroups(read: PageOfRows, grouping: Grouping): void {
    const { rowCount } = this.#rows;
    if (rowCount === this.#room()) this.#answer(rowCount < this.#left ? grouping.position(this.#reads) : null);
    else if (this.#isPageFull()) this.#answerEarly(grouping.position(this.#reads));
    else if (read.next !== null) this.#readOn(read.next);
    else {
      this.#endGroup(grouping);
      this.#answer(this.#room() < this.#left ? this.#afterFullPage() : null);
    }
  }

  #endGroup(grouping: Grouping): void {
    const group = grouping.end();
    if (group === null) return;
    // Groups of several partitions are put in order before they are limited, as rows are.
    if (this.#plan.order.length === 0) this.#rows.add(group.values);
    else this.#addToSorted(group.values, group.first);
  }

  // ---- sorted rows

  get #sortedRows(): SortedRows {
    this.#sorted ??= new SortedRows(this.#plan, this.#left, this.#carried.gathering);
    return this.#sorted;
  }

  #addToSorted(values: readonly Cell[], cells: readonly Cell[]): void {
    this.#sortedRows.add(encodeRow(values, this.#carried.gathering), cells);
  }

  #addIfNear(nearest: NearestRows): void {
    const { selection } = this.#plan;
    const place = nearest.admit(this.#at.cells[selection.placeOf(nearest.column)] ?? null);
    if (place !== undefined)
      this.#sortedRows.insert(place, encodeRow(selection.values(this.#at), this.#carried.gathering));
  }

  #endPieceOfSorted({ next }: PageOfRows): void {
    const carried = this.#carried;
    const sortedBytes_max = Math.min(SORTED_BYTES_MAX.value, answerLimit.page_bytes / 2);
    if (next === null) this.#answer(null);
    else if (!this.#plan.isMergeable || carried.gathering.bytes < sortedBytes_max) this.#readOn(next);
    else {
      this.#letGo();
      carried.gathering.clear();
      carried.isMerged = true;
      this.#beginAnew();
    }
  }

  // ---- the end

  #answerEarly(next: PagePosition): void {
    const bytes = bytesText(answerLimit.page_bytes);
    this.#sink.warn(`This page ends at ${bytes}, before it is full. The other rows are on the next pages.`);
    this.#answer(next);
  }

  #answer(next: PagePosition | null): void {
    for (const row of this.#sorted?.take() ?? NO_ROWS) this.#rows.addEncoded(1, row);
    const { rowCount } = this.#rows;
    const state = next && this.#stateAt(next, this.#left - rowCount);
    const rows = this.#rows.take();
    this.#isOver = true;
    this.#carried.gathering.close();
    this.#sink.rows(this.#plan.selection.columns, rowCount, rows, state);
  }

  #stateAt(position: PagePosition, left: number): Buffer {
    const { key } = this.#options;
    const { table } = this.#plan;
    const positions = this.#merged?.positions();
    return positions
      ? encodeMergedState({ positions, left }, key, table)
      : encodePagingState({ position, left }, key, table);
  }

  #fail(error: unknown): void {
    this.#letGo();
    this.#carried.gathering.close();
    this.#sink.error(this.#options.errorOf(error));
  }
}
