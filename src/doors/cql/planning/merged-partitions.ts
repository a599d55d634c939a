/**
 * ORDER BY over the partitions of an IN, for a result of several pages. Each partition gives its rows in that order, so they are merged
 * as they are read, and a page ends with a position in each.
 *
 * A partition is asked for one row at first, and for twice as many each time after. So no more is read ahead than one row of each
 * partition, and as much as has been given out.
 */
import { threshold } from '../../../base/thresholds.ts';
import type { Gathering } from '../../common/gathering.ts';
import { type CqlError, clientGone } from '../errors.ts';
import type { PagePosition } from '../routing/paged-read.ts';
import type { Position, RowRead } from '../rows/commands.ts';
import { PAGE_BYTES_MAX } from '../rows/read.ts';
import type { Cell } from '../types/composite.ts';
import { positionBehind } from './group-position.ts';
import type { PageOfRows, PageOwner, PageSource } from './page-source.ts';
import { RowCursor } from './row-cells.ts';
import type { SelectPlan } from './select-plan.ts';
import { compareKeys, orderKeys } from './sorted-rows.ts';

const READS_AT_ONCE = threshold('cql.merge.readsAtOnce', 16);
/** A piece ends after so many, since those that this node leads are done within one turn of the event loop. */
const READS_A_PIECE = threshold('cql.merge.readsPerPiece', 100);
/** What a partition that has been read takes beside its rows. */
const PARTITION_BYTES = 1_024;
/** The merge knows where it is. */
const GOES_ON: PagePosition = { read: 0, after: null };

class Partition {
  readonly index: number;
  /** Behind the rows that have been read. */
  readAfter: Position | null;
  /** Behind those that have been given out, unless `lastGiven` is a later row. */
  givenAfter: Position | null;
  lastGiven: readonly Cell[] | undefined;
  rowsGiven: number;
  hasMore = true;
  rowsAsked = 0;
  /** At the next row to give out. */
  rows: RowCursor | undefined;
  keys: readonly Cell[] = [];
  heldBytes = 0;

  constructor(index: number, after: Position | null) {
    this.index = index;
    this.readAfter = after;
    this.givenAfter = after;
    this.rowsGiven = after?.partitionRows ?? 0;
  }
}

interface Piece {
  readonly owner: PageOwner;
  readonly limit: number;
  readonly rows: Buffer[];
  reads: number;
  /** Read and given out. */
  bytes: number;
}

export class MergedPartitions {
  readonly #source: PageSource;
  readonly #plan: SelectPlan;
  readonly #reads: readonly RowRead[];
  readonly #gathering: Gathering;
  readonly #partitions: readonly Partition[];
  /** Those with a row at hand. The last one comes next. */
  readonly #ready: Partition[] = [];
  /** No row is given out while one of these, or one that is being read, may have an earlier one. */
  readonly #unread: Partition[];
  #reading = 0;
  #piece: Piece | undefined;
  #isAdvancing = false;

  /** `from`: as `positions` gave them. */
  constructor(
    source: PageSource,
    plan: SelectPlan,
    reads: readonly RowRead[],
    from: readonly PagePosition[],
    gathering: Gathering,
  ) {
    this.#source = source;
    this.#plan = plan;
    this.#reads = reads;
    this.#gathering = gathering;
    const afters = new Map(from.map(({ read, after }) => [read, after]));
    this.#partitions = reads.map((_, index) => new Partition(index, afters.get(index) ?? null));
    this.#unread = this.#partitions.toReversed();
  }

  /** Behind all that has been given out. Partitions that have given nothing are left out. */
  positions(): PagePosition[] {
    for (const partition of this.#partitions) this.#notePosition(partition);
    return this.#partitions.flatMap(({ index, givenAfter: after }) => (after === null ? [] : { read: index, after }));
  }

  /** As a `PageSource` does. A piece that is not the last may have no rows. */
  read(limit: number, owner: PageOwner): void {
    this.#piece = { owner, limit, reads: 0, bytes: 0, rows: [] };
    this.#advance();
  }

  /** Not recursive: a read may be done within `#source`. */
  #advance(): void {
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    for (let piece = this.#piece; piece !== undefined; piece = this.#piece) {
      const isFull = piece.rows.length >= piece.limit || piece.bytes >= PAGE_BYTES_MAX.value;
      const mayRead = !isFull && piece.reads < READS_A_PIECE.value && this.#reading < READS_AT_ONCE.value;
      const unread = mayRead ? this.#unread.pop() : undefined;
      if (unread !== undefined) {
        piece.reads += 1;
        this.#fill(unread, piece);
      } else if (this.#reading > 0) break;
      else if (isFull || this.#unread.length > 0 || this.#ready.length === 0) {
        const next = this.#unread.length + this.#ready.length > 0 ? GOES_ON : null;
        const rowCount = piece.rows.length;
        this.#end({ error: null, rowCount, pages: [{ rowCount, bytes: Buffer.concat(piece.rows) }], next });
      } else {
        const row = this.#giveOut(this.#ready.pop() as Partition);
        piece.rows.push(row);
        piece.bytes += row.length;
      }
    }
    this.#isAdvancing = false;
  }

  #end(page: PageOfRows): void {
    const owner = this.#piece?.owner;
    this.#piece = undefined;
    owner?.pageDone(page);
  }

  #fail(error: CqlError): void {
    this.#end({ error, rowCount: 0, pages: [], next: null });
  }

  #fill(partition: Partition, piece: Piece): void {
    const { owner } = piece;
    this.#reading += 1;
    partition.rowsAsked = Math.min(piece.limit, Math.max(1, 2 * partition.rowsAsked));
    const read = this.#reads[partition.index] as RowRead;
    this.#source([read], { read: 0, after: partition.readAfter }, partition.rowsAsked, {
      get isAbandoned() {
        return owner.isAbandoned;
      },
      pageDone: (page) => {
        this.#reading -= 1;
        // Another read has failed.
        if (this.#piece === undefined) return;
        if (page.error === null && !owner.isAbandoned) this.#take(partition, page, piece);
        else this.#fail(page.error ?? clientGone());
        this.#advance();
      },
    });
  }

  #take(partition: Partition, { pages, next }: PageOfRows, piece: Piece): void {
    partition.hasMore = next !== null;
    partition.readAfter = next?.after ?? partition.readAfter;
    partition.rows = new RowCursor(pages, this.#plan.selection.projection.wanted.length);
    partition.heldBytes = pages.reduce((sum, { bytes }) => sum + bytes.length, PARTITION_BYTES);
    piece.bytes += partition.heldBytes;
    try {
      this.#gathering.add(partition.heldBytes);
    } catch (error) {
      this.#fail(error as CqlError);
      return;
    }
    this.#moveOn(partition);
  }

  #giveOut(partition: Partition): Buffer {
    const { cells, bytes } = partition.rows as RowCursor;
    partition.lastGiven = [...cells];
    partition.rowsGiven += 1;
    this.#moveOn(partition);
    return bytes;
  }

  #notePosition(partition: Partition): void {
    const { lastGiven, rowsGiven } = partition;
    if (lastGiven !== undefined) partition.givenAfter = positionBehind(this.#plan, [], lastGiven, rowsGiven).after;
    partition.lastGiven = undefined;
  }

  #moveOn(partition: Partition): void {
    if (partition.rows?.next() === true) {
      partition.keys = orderKeys(this.#plan, partition.rows.cells);
      this.#ready.splice(this.#placeOf(partition), 0, partition);
      return;
    }
    this.#notePosition(partition);
    this.#gathering.release(partition.heldBytes);
    partition.rows = undefined;
    partition.keys = [];
    if (partition.hasMore) this.#unread.push(partition);
  }

  /** Rows with equal keys come in the order of their partitions. */
  #placeOf({ keys, index }: Partition): number {
    let [low, high] = [0, this.#ready.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = this.#ready[middle] as Partition;
      if ((compareKeys(this.#plan, other.keys, keys) || other.index - index) > 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
