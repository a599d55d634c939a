/**
 * A read that is more than one row operation: several partitions (IN), all tablets in the order of tokens (a scan, an index), or one
 * partition in pieces. Its parts are read ahead of each other when one alone does not fill the page, and given out in their order.
 *
 * A page ends at the limit, or at about a megabyte. One that is not the last has rows. A client's page is made of
 * as many of them as fill it (planning/select-execution.ts).
 */

import { threshold } from '../../../base/thresholds.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import { type CqlError, clientGone } from '../errors.ts';
import type { IndexSource, Position, RowPage, RowRead, TokenSource } from '../rows/commands.ts';
import { slotOfKey } from '../rows/layout.ts';
import { PAGE_BYTES_MAX } from '../rows/read.ts';
import { firstTokenOf, slotOfToken, tokenFromBigInt } from '../types/token.ts';
import { Ending } from './row-context.ts';
import { RowOperation, type RowOwner } from './row-operation.ts';
import type { RowServices } from './row-services.ts';

/** Where a page has ended: in which of the reads that the pages are made of, and after which row (null: before its first). */
export interface PagePosition {
  readonly read: number;
  readonly after: Position | null;
}

export interface PagedReadOwner {
  /** Nobody waits for the rows any more: the read fails after its next piece. */
  readonly isAbandoned?: boolean;
  /** The read is not done, and holds so many bytes meanwhile. */
  readsAhead?(bytes: number): void;
  /** `error`, or `rowCount`, `pages` and `next`, are set. Called once. */
  pageDone(read: PagedRead): void;
}

/** Parts under way at once, at most. */
const AHEAD_MAX = threshold('cql.read.partsAhead', 16);
/** Parts that are begun in one turn of the event loop: those that this node leads are read at once. */
const PARTS_A_TURN = threshold('cql.read.partsPerTurn', 100);
/** A vector search needs all its parts, and those that were read ahead are lost when a page ends. */
const PAGES_OF_SEARCH = 8;

/** One part: a row read of one tablet, or what has come of it. */
class Part implements RowOwner {
  readonly #whole: PagedRead;
  readonly read: RowRead;
  /** Which of the reads that were asked for. */
  readonly index: number;
  readonly slot: number;
  readonly pages: RowPage[] = [];
  rowCount = 0;
  bytes = 0;
  isDone = false;
  /** Where it began, and where it goes on or would. */
  readonly start: Position | null;
  after: Position | null;
  more = false;
  /** The room that the page had when it began; 0 before. Parts before it may take that room meanwhile: then it is read again. */
  limit = 0;

  constructor(whole: PagedRead, read: RowRead, index: number, slot: number, after: Position | null) {
    this.#whole = whole;
    this.read = read;
    this.index = index;
    this.slot = slot;
    this.start = after;
    this.after = after;
  }

  get isAbandoned(): boolean {
    return this.#whole.isAbandoned;
  }

  rowsDone(operation: RowOperation): void {
    this.#whole.partRead(this, operation);
  }
}

export class PagedRead {
  error: CqlError | null = null;
  rowCount = 0;
  /** The rows of each, one page after the other. */
  readonly pages: RowPage[] = [];
  /** Null after the last page. */
  next: PagePosition | null = null;
  readonly #services: RowServices;
  readonly #reads: readonly RowRead[];
  readonly #limit: number;
  readonly #owner: PagedReadOwner;
  readonly #staleRead: boolean;
  #parts: Part[] = [];
  /** The first part whose rows are not given out, and the first that has not begun. */
  #head = 0;
  #begun = 0;
  readonly #ahead_min: number;
  readonly #partsPerTurn: number;
  readonly #bytes_max: number;
  #bytes = 0;
  /** Also of the parts that are not given out. */
  #readBytes = 0;
  #isOver = false;
  #isAdvancing = false;

  /**
   * `reads`: in the order in which their rows come. One of tokens or of an index is of all tablets that it touches. `limit`: of rows in
   * this page, at least 1; where reads begin and what limits they have themselves does not matter.
   */
  constructor(
    services: RowServices,
    reads: readonly RowRead[],
    from: PagePosition | null,
    limit: number,
    owner: PagedReadOwner,
    staleRead = false,
  ) {
    this.#services = services;
    this.#reads = reads;
    this.#limit = limit;
    this.#owner = owner;
    this.#staleRead = staleRead;
    const first = from?.read ?? 0;
    for (let i = first; i < reads.length; i += 1) this.#addParts(i, i === first ? (from?.after ?? null) : null);
    const isSearch = reads[0]?.nearest !== undefined;
    this.#partsPerTurn = isSearch ? 1 : PARTS_A_TURN.value;
    this.#bytes_max = (isSearch ? PAGES_OF_SEARCH : 1) * PAGE_BYTES_MAX.value;
    // Several partitions have a row or two each as a rule, unless they have filled a page. Of tablets the first may fill it.
    this.#ahead_min = (isSearch || reads.length > 1) && from === null ? AHEAD_MAX.value : 1;
  }

  get isAbandoned(): boolean {
    return this.#owner.isAbandoned === true;
  }

  start(): void {
    this.#advance();
  }

  /** The rows of all pages. */
  bytes(): Buffer {
    if (this.pages.length === 1) return (this.pages[0] as RowPage).bytes;
    return Buffer.concat(this.pages.map((page) => page.bytes));
  }

  #addParts(index: number, after: Position | null): void {
    const read = this.#reads[index];
    if (read === undefined) return;
    const { source } = read;
    if (source.kind === 'partition') {
      this.#parts.push(new Part(this, read, index, slotOfKey(source.partition), after));
    } else if (source.kind === 'index' && source.partition !== null) {
      this.#parts.push(new Part(this, read, index, slotOfKey(source.partition), after));
    } else this.#parts = this.#parts.concat(this.#bySection(read, source, index, after));
  }

  #bySection(read: RowRead, source: TokenSource | IndexSource, index: number, after: Position | null): Part[] {
    const parts: Part[] = [];
    let slot = slotOfToken(tokenFromBigInt(source.first));
    const slotLast = slotOfToken(tokenFromBigInt(source.last));
    if (source.first > source.last) return parts;
    // A position begins with the slot of its row.
    if (after !== null) slot = Math.max(slot, (after.row.charCodeAt(0) << 8) | after.row.charCodeAt(1));
    let place = after;
    while (slot <= slotLast) {
      const tabletLast = this.#services.slots.sectionOf(slot)?.slotLast ?? SLOT_COUNT - 1;
      const first = later(source.first, firstTokenOf(slot));
      const last = earlier(source.last, firstTokenOf(tabletLast + 1) - 1n);
      parts.push(new Part(this, { ...read, source: { ...source, first, last } }, index, slot, place));
      place = null;
      slot = tabletLast + 1;
    }
    return parts;
  }

  /** Its section has been divided: it is read anew, in as many parts. */
  #regroup(part: Part): void {
    const parts = this.#bySection(part.read, part.read.source as TokenSource | IndexSource, part.index, part.start);
    this.#parts.splice(this.#parts.indexOf(part), 1, ...parts);
    this.#begun += parts.length - 1;
    for (const each of parts) this.#submitAgain(each);
  }

  #submit(part: Part): void {
    if (part.limit === 0) part.limit = this.#limit - this.rowCount;
    const limit = part.limit - part.rowCount;
    const operation = new RowOperation(
      this.#services,
      { ...part.read, after: part.after, limit },
      part.slot,
      part,
      this.#staleRead,
    );
    operation.submit();
  }

  /** Called by parts. */
  partRead(part: Part, operation: RowOperation): void {
    if (this.#isOver) return;
    const { page, ending } = operation;
    const error = this.isAbandoned ? clientGone() : operation.error;
    if (ending === Ending.regroup) {
      this.#regroup(part);
      return;
    }
    if (error !== null || page === null) {
      this.error = error;
      this.#end();
      return;
    }
    this.#take(part, page);
    // Reads under a lease are answered within `submit`: others get their turn between two pieces.
    if (!part.isDone) this.#services.clock.endOfTurn(() => this.#submitAgain(part));
    if (part.isDone) this.#advance();
    else if (!this.#isAdvancing) this.#owner.readsAhead?.(this.#readBytes);
  }

  #submitAgain(part: Part): void {
    if (!this.#isOver) this.#submit(part);
  }

  #take(part: Part, page: RowPage): void {
    if (page.rowCount > 0) part.pages.push(page);
    part.rowCount += page.rowCount;
    part.bytes += page.bytes.length;
    this.#readBytes += page.bytes.length;
    if (page.last !== null) part.after = page.last;
    part.more = page.more;
    part.isDone = !page.more || part.rowCount >= this.#limit - this.rowCount || part.bytes >= this.#bytes_max;
  }

  /** Gives out what is done and begins what may be begun. Not recursive: parts that are read here are done within `submit`. */
  #advance(): void {
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    for (let begun = 0; ; begun += 1) {
      this.#giveOut();
      // Each part that has not filled the page lets one more be under way, which doubles them with each round trip.
      const ahead = Math.min(AHEAD_MAX.value, this.#ahead_min + this.#head);
      if (this.#isOver || this.#begun >= this.#parts.length || this.#begun >= this.#head + ahead) break;
      if (begun === this.#partsPerTurn) {
        this.#services.clock.endOfTurn(() => this.#advance());
        break;
      }
      const part = this.#parts[this.#begun] as Part;
      this.#begun += 1;
      this.#submit(part);
    }
    this.#isAdvancing = false;
    if (!this.#isOver) this.#owner.readsAhead?.(this.#readBytes);
  }

  /** Moves the rows of parts that are done, in their order, to the page. */
  #giveOut(): void {
    while (!this.#isOver && this.#head < this.#parts.length) {
      const part = this.#parts[this.#head] as Part;
      if (!part.isDone) return;
      if (this.rowCount + part.rowCount > this.#limit) {
        // Read ahead with a larger limit than is left by now. When this node leads the tablet it is done at once.
        this.#readAgain(part);
        continue;
      }
      for (const page of part.pages) this.pages.push(page);
      this.rowCount += part.rowCount;
      this.#bytes += part.bytes;
      const isWhole = !part.more;
      if (isWhole) this.#head += 1;
      if (this.rowCount >= this.#limit || this.#bytes >= this.#bytes_max || !isWhole) {
        this.next = this.#nextAfter(part, isWhole);
        this.#end();
      }
    }
    if (!this.#isOver && this.#head === this.#parts.length) this.#end();
  }

  #readAgain(part: Part): void {
    const fresh = new Part(this, part.read, part.index, part.slot, part.start);
    this.#parts[this.#head] = fresh;
    this.#submit(fresh);
  }

  #nextAfter(part: Part, isWhole: boolean): PagePosition | null {
    if (!isWhole) return { read: part.index, after: part.after };
    const following = this.#parts[this.#head];
    if (following === undefined) return null;
    // Within a scan of tablets a row's key says where it is.
    if (following.index === part.index) return { read: part.index, after: part.after };
    return { read: following.index, after: null };
  }

  #end(): void {
    this.#isOver = true;
    this.#owner.pageDone(this);
  }
}

function later(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}

function earlier(a: bigint, b: bigint): bigint {
  return a < b ? a : b;
}
