/** Rows for one piece of the background's work. Keys are counted, not only rows: these may have thousands of elements. */
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Budget } from '../../common/budget.ts';
import { isElementValue } from '../rows/row-value.ts';

/** Keys that a sweep takes at a time, since nothing can be written during a scan. */
export const KEYS_AT_A_TIME = threshold('cql.sweep.keys', 64);
/** A piece may write its rows once more, as those of a view, and all of that is one log entry. */
const BYTES_MAX = threshold('cql.walk.bytes', 2 * 1024 * 1024, 64);

/** `visit` gets what each row's keys begin with. Returns where the next piece begins; undefined when this was the last one. */
export function walkRows(
  transaction: Transaction,
  start: ByteKey,
  end: ByteKey,
  budget: Pick<Budget, 'spend'>,
  visit: (row: ByteKey) => void,
): ByteKey | undefined {
  let bytes = 0;
  let from = start;
  while (bytes < BYTES_MAX.value) {
    const found: [key: ByteKey, isRow: boolean][] = [];
    transaction.scan(from, end, false, (key, value) => {
      bytes += key.length + value.length;
      return found.push([key, !isElementValue(value)]) < KEYS_AT_A_TIME.value && bytes < BYTES_MAX.value;
    });
    if (found.length === 0) return undefined;
    for (const [key, isRow] of found) {
      if (isRow) visit(key.slice(0, -1));
      from = `${key}\x00`;
      if (!budget.spend()) return from;
    }
  }
  return from;
}

/** How far the building of an index or view has got. */
export interface BuildPlace {
  readonly from: ByteKey;
  /** The row before `from`, if its elements from this key on are still to come. */
  readonly rest?: { readonly row: ByteKey; readonly from: ByteKey } | undefined;
}

/** As `walkRows`, where `build` may take only a piece of a row's elements, and returns where the next piece begins. */
export function buildRows(
  transaction: Transaction,
  start: BuildPlace,
  end: ByteKey,
  budget: Pick<Budget, 'spend'>,
  build: (row: ByteKey, from?: ByteKey) => ByteKey | undefined,
): BuildPlace | undefined {
  let { rest } = start;
  const visit = (row: ByteKey, from?: ByteKey): void => {
    const next = build(row, from);
    rest = next === undefined ? undefined : { row, from: next };
  };
  if (rest !== undefined) {
    visit(rest.row, rest.from);
    return { from: start.from, rest };
  }
  const from = walkRows(transaction, start.from, end, { spend: () => budget.spend() && rest === undefined }, visit);
  return from === undefined ? undefined : { from, rest };
}
