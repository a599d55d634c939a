/** Rows for one piece of the background's work. Keys are counted, not only rows: these may have thousands of elements. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { isElementValue } from '../rows/row-value.ts';

const ROWS_MAX = 200;
const KEYS_MAX = 2_000;
/** A piece may write its rows once more, as those of a view, and all of that is one log entry. */
const BYTES_MAX = 2 * 1024 * 1024;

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
    if (rows.length < ROWS_MAX && looked < KEYS_MAX && bytes < BYTES_MAX) return true;
    next = `${key}\x00`;
    return false;
  });
  return { rows, next };
}
