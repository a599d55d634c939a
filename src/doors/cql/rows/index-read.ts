/**
 * One piece of a read that indexes help with (docs/internals/cql.md#indexes).
 *
 *   1. Indexes only say which rows to look at. Every condition is checked on the row itself, since entries may be stale.
 *   2. Rows are visited in the order of their keys, and a position is such a key. So each piece, and each step within it, may choose
 *      other indexes or a scan, and no row is missed or given twice.
 */
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import { COLD_READ, type Transaction } from '../../../tablet/operation.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { Predicate, RowRead } from './commands.ts';
import { firstKey } from './first-key.ts';
import { hasEntriesInRowOrder, type IndexConditions, indexConditions, spanOf } from './index-conditions.ts';
import { Intersection } from './index-intersection.ts';
import { IndexRange } from './index-range.ts';
import { partitionEnd, ROW_VALUE, rowKey } from './layout.ts';
import type { RowView } from './row-view.ts';

/** The keys that are looked at before ranges are first considered. Each further step doubles them. */
const FIRST_STEP_KEYS = threshold('cql.read.firstStepKeys', 8);
/** The keys that `leavesAtMost` may spend for each row that it is asked about. */
const COUNTING_KEYS_PER_ROW = 32;

/** What fills the page (read.ts). */
export interface StepReader {
  /** The work of the piece so far, in keys of a scan. */
  looked: number;
  /** The row that this step goes on from. */
  readonly afterKey: ByteKey | null;
  /** This step has a position of its own. */
  readonly hasAdvanced: boolean;
  /** This step has stopped before the end of the rows. */
  readonly hasMore: boolean;
  /** The piece has room and time for another step. */
  readonly mayGoOn: boolean;
  readonly rowsWanted: number;
  /** The step stops when `looked` is beyond `keysMax`. */
  beginStep(keysMax: number): void;
  endPiece(): void;
  scan(): void;
  /** False when the row was not loaded. */
  visitRow(row: ByteKey): boolean;
  /** Reads its rows if the partition passes `predicates`. */
  visitPartition(partition: ByteKey, predicates: readonly Predicate[]): void;
}

export class IndexRead {
  /** The conditions that `admits` does not check. */
  readonly filter: readonly Predicate[];
  readonly #transaction: Transaction;
  readonly #read: RowRead;
  readonly #intersection: Intersection;
  readonly #ranges: readonly IndexRange[];
  /** The ranges that may yet join the intersection. */
  #undecided: readonly IndexRange[];

  /** Undefined when no index is of use. */
  static of(transaction: Transaction, read: RowRead, slotFirst: number): IndexRead | undefined {
    const conditions = indexConditions(read);
    return conditions && new IndexRead(transaction, read, slotFirst, conditions);
  }

  private constructor(transaction: Transaction, read: RowRead, slotFirst: number, conditions: IndexConditions) {
    const { source, filter, table, after } = read;
    const { equalities, ranges } = conditions;
    this.#transaction = transaction;
    this.#read = read;
    this.#intersection = new Intersection(transaction, table, spanOf(read));
    for (const equality of equalities) this.#intersection.addEquality(equality, slotFirst);
    this.#ranges = ranges.map((range) => new IndexRange(range, slotFirst, after !== null));
    this.#undecided = this.#ranges;
    const others = filter.filter((predicate) => !ranges.some(({ predicates }) => predicates.includes(predicate)));
    this.filter = source.kind === 'index' ? [source.predicate, ...others] : others;
  }

  /** Whether the row is within all ranges. Each is asked, since it learns from the rows that it refuses. */
  admits(view: RowView): boolean {
    let isWithin = true;
    for (const range of this.#ranges) if (!range.admits(view)) isWithin = false;
    return isWithin;
  }

  /**
   * True if the indexes show that at most `count` rows match, wherever the read has got to. It reads no row, and gives up after work
   * in proportion to `count`. Conditions that find only partitions show nothing.
   */
  leavesAtMost(count: number): boolean {
    const intersection = this.#intersection;
    this.#collectRange(count);
    if (!intersection.hasConditions || intersection.findsPartitions) return false;
    let [rows, keys] = [0, 0];
    for (let from: ByteKey | undefined = ''; from !== undefined;) {
      if (keys > count * COUNTING_KEYS_PER_ROW) return false;
      const { found, next, cost } = intersection.batch(from);
      rows += found.length;
      if (rows > count) return false;
      keys += cost;
      from = next;
    }
    return true;
  }

  run(reader: StepReader): void {
    do {
      this.#collectRange();
      const isDecided = this.#undecided.length === 0;
      const keysMax = isDecided ? Number.POSITIVE_INFINITY : 2 * reader.looked + FIRST_STEP_KEYS.value;
      reader.beginStep(keysMax);
      if (this.#intersection.hasConditions) this.#walkWhileWarm(reader, keysMax);
      else reader.scan();
    } while (reader.hasMore && reader.mayGoOn);
  }

  /** The first range that is complete is about the narrowest, so the others stay filters. */
  #collectRange(allowance?: number): void {
    this.#undecided = this.#undecided.filter(({ isWide }) => !isWide);
    for (const range of this.#undecided) {
      const rows = range.collect(this.#transaction, this.#read.table, allowance ?? range.allowance);
      if (rows === undefined) continue;
      this.#intersection.addRows(range.condition, rows);
      this.#undecided = [];
      return;
    }
  }

  /** Rather than begin anew for each block that it needs from the disk, the piece ends with what it has. */
  #walkWhileWarm(reader: StepReader, keysMax: number): void {
    try {
      this.#walk(reader, keysMax);
    } catch (error) {
      if (error !== COLD_READ || !reader.hasAdvanced) throw error;
      reader.endPiece();
    }
  }

  #walk(reader: StepReader, keysMax: number): void {
    const { findsPartitions, predicates } = this.#intersection;
    for (let from: ByteKey | undefined = this.#start(reader); from !== undefined;) {
      const { found, missed, next, cost } = this.#intersection.batch(from, keysMax);
      const keys = missed === undefined ? found : [...found, missed];
      this.#fetch(keys, reader.rowsWanted);
      let gone: ByteKey | undefined;
      for (const key of keys) {
        if (findsPartitions) reader.visitPartition(key, predicates);
        else gone = reader.visitRow(key) ? undefined : key;
        if (reader.hasMore) return;
      }
      reader.looked += cost;
      from = gone === undefined || next === undefined ? next : this.#behind(gone, next);
    }
  }

  #start({ afterKey }: StepReader): ByteKey {
    if (afterKey === null) return '';
    if (!this.#intersection.findsPartitions) return `${afterKey}\x00`;
    return afterKey.slice(0, partitionEnd(this.#read.table, afterKey));
  }

  /** Has the first `count` rows read from the disk at once. */
  #fetch(keys: readonly ByteKey[], count: number): void {
    const { disk } = this.#transaction;
    if (disk?.isLikely !== true) return;
    const { findsPartitions } = this.#intersection;
    disk.fetch(keys.slice(0, count).map((key) => (findsPartitions ? rowKey(key, null) : key) + ROW_VALUE));
  }

  /** Where to go on after a row that is gone. The entries of a deleted range stay for a while, and are skipped with it. */
  #behind(row: ByteKey, next: ByteKey): ByteKey {
    const { table } = this.#read;
    if (!hasEntriesInRowOrder(table)) return next;
    const end = afterPrefix(row.slice(0, partitionEnd(table, row)));
    const stored = firstKey(this.#transaction, row, end)?.slice(0, -1) ?? end;
    return stored > next ? stored : next;
  }
}
