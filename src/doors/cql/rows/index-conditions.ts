/** Which conditions of a read its table's indexes can answer. The leader decides this, so a read names at most one index. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import { indexFor, rangeIndexFor } from '../schema/index-kinds.ts';
import type { Column, Index, Table } from '../schema/model.ts';
import { afterPrefix, mayGoOn } from '../types/key-format.ts';
import type { Predicate, RowRead } from './commands.ts';
import { headOfToken } from './layout.ts';

/** An `=`, CONTAINS or CONTAINS KEY, or the bounds of one column. */
export interface IndexCondition {
  readonly index: Index;
  readonly column: Column;
  readonly predicates: readonly Predicate[];
}

export interface IndexConditions {
  readonly equalities: readonly IndexCondition[];
  readonly ranges: readonly IndexCondition[];
}

/** The keys from `lo` up to `hi`, which is left out. */
export interface KeySpan {
  readonly lo: ByteKey;
  readonly hi: ByteKey;
}

/** Undefined when no index is of use. */
export function indexConditions({ table, source, filter, reversed }: RowRead): IndexConditions | undefined {
  if (source.kind !== 'index' && (table.indexes.length === 0 || filter.length === 0 || reversed)) return undefined;
  const equalities: IndexCondition[] = [];
  const ranges = new Map<Index, IndexCondition>();
  if (source.kind === 'index')
    equalities.push({ index: source.index, column: source.predicate.column, predicates: [source.predicate] });
  // Where the orders differ, a position holds only for the way of reading that has made it.
  for (const predicate of hasEntriesInRowOrder(table) ? filter : []) {
    const { column, operator, element } = predicate;
    const equal = indexFor(table, column, operator, element !== null);
    if (equal !== undefined) equalities.push({ index: equal, column, predicates: [predicate] });
    const index = rangeIndexFor(table, column, operator);
    if (index !== undefined)
      ranges.set(index, { index, column, predicates: [...(ranges.get(index)?.predicates ?? []), predicate] });
  }
  return equalities.length + ranges.size === 0 ? undefined : { equalities, ranges: [...ranges.values()] };
}

/** False where the key of one row may be the beginning of an earlier row's (`compareRows`). */
export function hasEntriesInRowOrder({ hasOlderKeys, clustering }: Table): boolean {
  return !hasOlderKeys && !clustering.some(({ type, isDescending }) => isDescending && mayGoOn(type));
}

/** Whether an entry for this column stands for its whole partition, which may have no rows. */
export function findsPartitions({ statics }: Table, { kind }: Column): boolean {
  return kind === 'static' || (kind === 'partition_key' && statics.length > 0);
}

/** Where the rows of a read are. An index also has entries of others, such as those that a division has left behind. */
export function spanOf({ table, source }: RowRead): KeySpan {
  if (source.kind === 'partition') return { lo: source.partition, hi: afterPrefix(source.partition) };
  const partition = source.kind === 'index' ? source.partition : null;
  return {
    lo: partition ?? headOfToken(table.space, source.first),
    hi: afterPrefix(partition ?? headOfToken(table.space, source.last)),
  };
}
