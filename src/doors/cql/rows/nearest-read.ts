/**
 * One piece of ORDER BY ... ANN OF, by the vector search of both doors. Its quantized vectors are made from the rows themselves. A position
 * is a row, as in any read, so the next piece may scan or use an index instead.
 */
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { type Metric, QuantizedQuery } from '../../common/vectors/quantization.ts';
import { breakEvenMatches, shortlist } from '../../common/vectors/shortlist.ts';
import type { VectorSource } from '../../common/vectors/vector-cache.ts';
import { isApproximate } from '../schema/index-kinds.ts';
import type { Cell } from '../types/composite.ts';
import { elementsOf, type Similarity, similarityTo } from '../types/similarity.ts';
import type { Nearest, RowRead } from './commands.ts';
import { hasEntriesInRowOrder, spanOf } from './index-conditions.ts';
import type { IndexRead } from './index-read.ts';
import { ROW_END, spaceBytes } from './layout.ts';
import { isElementValue, StoredRow } from './row-value.ts';

const METRICS: Record<Similarity, Metric> = { cosine: 'COSINE', euclidean: 'L2', dot_product: 'IP' };
/** A section does not know how many rows it has. */
const ASSUMED_ROWS = 10_000;

/** After a piece in which the distances did not help, so many do without them. */
const PLAIN_PIECES = threshold('cql.read.plainPieces', 16);
const PAUSES_MAX = 64;

const row = new StoredRow();
/** By tablet and search: how many plain pieces are left. A position has no room for that, and a wrong number changes no result. */
const pauses = new WeakMap<object, Map<string, number>>();

export interface NearestReader {
  /** Of the section. */
  readonly slotFirst: number;
  readonly afterKey: ByteKey | null;
  /** It has loaded as many rows as one piece may. */
  readonly hasProbedEnough: boolean;
  /** The vector of a row that is there and passes the filter. */
  probe(row: ByteKey): Cell;
}

export interface NearestPiece {
  /** In order. All must be given out. */
  readonly rows: readonly ByteKey[];
  /** The row that the next piece goes on from; undefined at the end. */
  readonly last: ByteKey | undefined;
}

/** Undefined where a scan or the indexes of the filter serve this piece better. */
export function nearestPiece(
  transaction: Transaction,
  read: RowRead,
  indexes: IndexRead | undefined,
  reader: NearestReader,
): NearestPiece | undefined {
  const { nearest, table, source, slices } = read;
  if (nearest?.column.kind !== 'regular' || transaction.derived === undefined || !hasEntriesInRowOrder(table))
    return undefined;
  if (source.kind === 'partition' && slices !== null) return undefined;
  const ofTablet = pauses.get(transaction.derived) ?? new Map<string, number>();
  const name = `${reader.slotFirst} ${nearest.vector.subarray(0, 64).toString('hex')}`;
  const pause = reader.afterKey === null ? 0 : (ofTablet.get(name) ?? 0);
  const isPlain = pause > 0 || indexes?.leavesAtMost(breakEvenMatches(ASSUMED_ROWS, nearest.count)) === true;
  const piece = isPlain ? undefined : rankedPiece(transaction, read, nearest, reader);
  if (ofTablet.size >= PAUSES_MAX) ofTablet.clear();
  if (piece === undefined)
    pauses.set(transaction.derived, ofTablet.set(name, pause > 0 ? pause - 1 : PLAIN_PIECES.value));
  else ofTablet.delete(name);
  return piece;
}

function rankedPiece(
  transaction: Transaction,
  read: RowRead,
  nearest: Nearest,
  reader: NearestReader,
): NearestPiece | undefined {
  const { vector, similarity, count } = nearest;
  const { lo, hi } = spanOf(read);
  const { afterKey } = reader;
  const range = { lo: afterKey !== null && afterKey >= lo ? afterKey + ROW_END : lo, hi };
  const scoreOf = similarityTo(similarity, vector);
  const { keys, next, isRanked } = shortlist(
    transaction,
    sourceOf(read.table.space, reader.slotFirst, nearest),
    range,
    {
      target: new QuantizedQuery(elementsOf(vector), METRICS[similarity], isApproximate(read.table, nearest.column)),
      count,
      bound: Number.POSITIVE_INFINITY,
      isSpent: () => reader.hasProbedEnough,
      readsOf: (key) => [key],
      measure(key) {
        const other = reader.probe(key.slice(0, -1));
        const score = other?.length === vector.length ? scoreOf(other) : Number.NaN;
        if (Number.isNaN(score)) return undefined;
        return similarity === 'euclidean' ? 1 / score - 1 : 2 - 2 * score;
      },
    },
  );
  if (!isRanked || keys.length > read.limit) return undefined;
  const last = next === undefined ? undefined : lastRowIn(transaction, range.lo, next);
  return next !== undefined && last === undefined ? undefined : { rows: keys.map((key) => key.slice(0, -1)), last };
}

function lastRowIn(transaction: Transaction, lo: ByteKey, hi: ByteKey): ByteKey | undefined {
  let last: ByteKey | undefined;
  transaction.scan(lo, hi, true, (key, value) => {
    if (!isElementValue(value)) last = key.slice(0, -1);
    return last === undefined;
  });
  return last;
}

/** Cells that have expired count too: the row is asked before it is given out. */
function sourceOf(
  space: number,
  slotFirst: number,
  { column: { id }, vector: { length }, similarity }: Nearest,
): VectorSource {
  const vectorsOf: VectorSource['vectorsOf'] = (value, room) => {
    if (isElementValue(value)) return [];
    row.parse(value);
    const place = row.places[row.find(id)];
    return place !== undefined && value.readInt32BE(place) === length
      ? [elementsOf(value.subarray(place + 4, place + 4 + length), room())]
      : [];
  };
  return {
    prefix: spaceBytes(space),
    // Only its own section can read a row with a long key.
    name: `${id} ${slotFirst}`,
    dimensions: length / 4,
    metric: METRICS[similarity],
    vectorsOf,
  };
}
