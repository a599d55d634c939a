/** Rows for one piece of the background's work. Keys are counted, not only rows: these may have thousands of elements. */
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { isElementValue } from '../rows/row-value.ts';

const ROWS_MAX = threshold('cql.walk.rows', 200);
const KEYS_MAX = threshold('cql.walk.keys', 2_000);
/** A piece may write its rows once more, as those of a view, and all of that is one log entry. */
const BYTES_MAX = threshold('cql.walk.bytes', 2 * 1024 * 1024, 64);

export interface RowWalk {
  /** What their keys begin with. */
  readonly rows: readonly ByteKey[];
  /** Where the next piece begins; undefined when this was the last one. */
  readonly next: ByteKey | undefined;
}

/** `isWanted`: false for rows that are passed over. */
export function walkRows(
  transaction: Transaction,
  from: ByteKey,
  end: ByteKey,
  isWanted: (row: ByteKey) => boolean = () => true,
): RowWalk {
  const rows: ByteKey[] = [];
  let looked = 0;
  let bytes = 0;
  let next: ByteKey | undefined;
  transaction.scan(from, end, false, (key, value) => {
    looked += 1;
    bytes += key.length + value.length;
    const row = isElementValue(value) ? '' : key.slice(0, -1);
    if (row !== '' && isWanted(row)) rows.push(row);
    if (rows.length < ROWS_MAX.value && looked < KEYS_MAX.value && bytes < BYTES_MAX.value) return true;
    next = `${key}\x00`;
    return false;
  });
  return { rows, next };
}
