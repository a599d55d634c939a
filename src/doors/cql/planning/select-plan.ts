/** SELECT, planned once: at each execution the row reads whose rows, in their order, make the result. */

import { invalidRequest } from '../errors.ts';
import type { Ordering, Select } from '../language/ast.ts';
import type { RowRead } from '../rows/commands.ts';
import { partitionPlace } from '../rows/layout.ts';
import { columnOf } from '../schema/column-of.ts';
import type { Column, Table } from '../schema/model.ts';
import { compareValues } from '../types/compare.ts';
import { Native } from '../types/data-type.ts';
import { tokenToBigInt } from '../types/token.ts';
import type { Evaluable, Evaluation } from '../types/value.ts';
import { limitOf } from './column-values.ts';
import { type Buckets, planGroups } from './group-by.ts';
import { positionItems } from './group-position.ts';
import type { Maskers } from './masking/masker.ts';
import type { PrepareContext } from './prepare-context.ts';
import { Selection } from './selection.ts';
import { VectorSearch } from './vector-search.ts';
import { Where, type WhereValues } from './where/where.ts';
import { isWithin } from './where/where-values.ts';

export const ALL_TOKENS = { first: -(2n ** 63n), last: 2n ** 63n - 1n };
/** More rows than any page has. */
export const NO_LIMIT = 0xffffffff;

export class SelectPlan {
  readonly table: Table;
  readonly selection: Selection;
  readonly where: Where;
  /** Columns by whose values groups are made, in their order; empty without GROUP BY. */
  readonly groupBy: readonly Column[];
  /** Set where the last of them is the argument of a function. */
  readonly buckets: Buckets | undefined;
  /** Rows of several partitions are put in order here. */
  readonly order: readonly { readonly column: Column; readonly isDescending: boolean }[];
  readonly search: VectorSearch | undefined;
  /** The result is one row of a tablet as it is read, or none. */
  readonly isOneRow: boolean;
  readonly #allowsFiltering: boolean;
  readonly #limit: Evaluable | null;
  readonly #partitionLimit: Evaluable | null;
  readonly #reversed: boolean;
  readonly #distinct: boolean;

  /** With `maskers` the selection sees masked values. Rows are found, grouped and ordered by their clear ones. */
  constructor(statement: Select, context: PrepareContext, maskers?: Maskers) {
    const table = context.table(statement.table);
    this.table = table;
    this.where = new Where(table, statement.where, context, {
      kind: 'select',
      allowFiltering: statement.allowFiltering,
    });
    const groups = planGroups(statement.groupBy, this.where, context);
    this.groupBy = groups.columns;
    this.buckets = groups.buckets;
    this.search = VectorSearch.of(statement, table, context);
    this.#allowsFiltering = statement.allowFiltering;
    const { reversed, order } = this.#ordering(this.search === undefined ? statement.orderBy : []);
    this.#reversed = reversed;
    this.order = order;
    this.#distinct = statement.isDistinct;

    const compared = [...order, ...(this.search === undefined ? [] : [this.search])];
    const extra = [
      ...(this.groupBy.length > 0 || order.length > 0 ? positionItems(table) : []),
      ...compared.map(({ column }) => ({ column, what: 'value' as const })),
    ];
    this.selection = new Selection(table, statement.selectors, statement.isJson, extra, context, maskers);
    if (this.#distinct) checkDistinct(this.selection.selected, table, this.where, this.groupBy);
    this.#limit =
      statement.limit === undefined ? null : context.valueFor(statement.limit, table, '[limit]', Native.int);
    this.#partitionLimit =
      statement.perPartitionLimit === undefined
        ? null
        : context.valueFor(statement.perPartitionLimit, table, '[per_partition_limit]', Native.int);
    if (this.#partitionLimit !== null && this.#distinct)
      throw invalidRequest('PER PARTITION LIMIT is not allowed with SELECT DISTINCT queries');
    if (this.#partitionLimit !== null && this.selection.isAggregate && this.groupBy.length === 0)
      throw invalidRequest('PER PARTITION LIMIT is not allowed with aggregate queries.');
    if (this.search !== undefined && (this.isGathered || this.#distinct || this.#partitionLimit !== null))
      throw invalidRequest('ANN ordering is not supported with aggregates, GROUP BY, DISTINCT or PER PARTITION LIMIT');
    const isPassedOn = this.selection.isPlain && !this.isGathered && this.search === undefined;
    // A leader of 0.6 that has yet to hear of the end of a migration reads even one row in pieces.
    this.isOneRow = this.where.isOneRow && isPassedOn && !table.isSystem && table.unmigrated === undefined;
  }

  /** Each row of the result is made of a group of rows, or of all. */
  get isGathered(): boolean {
    return this.selection.isAggregate || this.groupBy.length > 0;
  }

  /** Its partitions give their rows in the order of the result (merged-partitions.ts). Decimal keys do not until they are migrated. */
  get isMergeable(): boolean {
    return this.order.length > 0 && !this.isGathered && !this.table.isSystem && this.table.unmigrated === undefined;
  }

  /** Clients are told of reads that grow with the table. */
  get warning(): string | undefined {
    if ((this.table.view?.unbuilt.length ?? 0) > 0) return 'The view is still being built, and may lack rows';
    if (this.where.filtersAllRows && !this.#allowsFiltering && this.search === undefined)
      return 'The query reads the whole table: an index finds rows only by =, ranges, CONTAINS and CONTAINS KEY';
    if (!this.isGathered) return undefined;
    if (!this.where.looksAtPartitionKey) return 'Aggregation query used without partition key';
    if (this.where.hasPartitionIn) return 'Aggregation query used on multiple partition keys (IN restriction)';
    return undefined;
  }

  /** A limit of groups where there are some, else of rows. */
  partitionLimit(at: Evaluation): number {
    return limitOf(this.#partitionLimit, at) ?? NO_LIMIT;
  }

  limit(at: Evaluation): number {
    return limitOf(this.#limit, at) ?? NO_LIMIT;
  }

  /** Reads of the rows of the table; those of groups are limited when they are made. */
  reads(at: Evaluation): RowRead[] {
    const { table, where } = this;
    const values = where.evaluate(at);
    const { partitions, tokens } = values;
    const { first, last } = tokens ?? ALL_TOKENS;
    const { index } = where;
    const predicate = where.indexPredicate(at);
    const rowsPerPartition = this.#rowsPerPartition(at);
    const picks = this.selection.picks(at);
    const sourceOf = (partition: string | null): RowRead['source'] => {
      if (predicate !== null && index !== null) return { kind: 'index', index, predicate, partition, first, last };
      return partition === null ? { kind: 'tokens', first, last } : { kind: 'partition', partition };
    };
    if (partitions === null) return [this.#read(sourceOf(null), values, NO_LIMIT, rowsPerPartition, picks)];
    return sortedPartitions(table, partitions)
      .map((key) => partitionPlace(table, key))
      .filter(({ token }) => tokens === null || isWithin(tokens, tokenToBigInt(token)))
      .map(({ prefix }) => this.#read(sourceOf(prefix), values, NO_LIMIT, rowsPerPartition, picks));
  }

  /** The read of a plan with `isOneRow`. */
  rowRead(at: Evaluation): { read: RowRead; slot: number } {
    const limit = this.limit(at);
    const values = this.where.evaluate(at);
    const rowsPerPartition = this.#rowsPerPartition(at);
    const { prefix, slot } = partitionPlace(this.table, values.partitions?.[0] as readonly Buffer[]);
    return { read: this.#read({ kind: 'partition', partition: prefix }, values, limit, rowsPerPartition), slot };
  }

  #read(
    source: RowRead['source'],
    { slices, filter }: WhereValues,
    limit: number,
    perPartitionLimit: number,
    picks?: RowRead['picks'],
  ): RowRead {
    return {
      kind: 'read',
      table: this.table,
      source,
      slices,
      filter,
      projection: this.selection.projection,
      reversed: this.#reversed,
      staticOnly: this.where.isOfPartitions,
      limit,
      perPartitionLimit,
      after: null,
      picks,
    };
  }

  #rowsPerPartition(at: Evaluation): number {
    if (this.#distinct) return 1;
    if (this.isGathered) return NO_LIMIT;
    // Partitions are read in the order asked for, so the first rows of all are among the first of each.
    return Math.min(this.partitionLimit(at), this.order.length > 0 ? this.limit(at) : NO_LIMIT);
  }

  #ordering(orderings: readonly Ordering[]): { reversed: boolean; order: SelectPlan['order'] } {
    const { table, where } = this;
    if (orderings.length === 0) return { reversed: false, order: [] };
    if (where.index !== null)
      throw invalidRequest('ORDER BY with 2ndary indexes is not supported, except for ANN queries.');
    if (!where.hasPartition)
      throw invalidRequest('ORDER BY is only supported when the partition key is restricted by an EQ or an IN.');
    const columns = orderings.map(({ column, isDescending }) => ({ column: columnOf(table, column), isDescending }));
    let reversed: boolean | undefined;
    let place = 0;
    for (const { column, isDescending } of columns) {
      if (column.kind !== 'clustering')
        throw invalidRequest(
          `Order by is currently only supported on the clustered columns of the PRIMARY KEY, got ${column.name}`,
        );
      const isReversed = isDescending !== column.isDescending;
      if (reversed !== undefined && reversed !== isReversed) throw invalidRequest('Unsupported order by relation');
      reversed = isReversed;
      // Columns that are given before it need not be named.
      while (place !== column.position) {
        const before = table.clustering[place];
        if (before === undefined || !where.isGiven(before)) {
          throw invalidRequest(
            'Order by currently only supports the ordering of columns following their declared order in the PRIMARY KEY',
          );
        }
        place += 1;
      }
      place += 1;
    }
    return { reversed: reversed ?? false, order: where.hasPartitionIn ? columns : [] };
  }
}

/** In order of the values of their keys, as Cassandra has it, and each once. */
function sortedPartitions(table: Table, partitions: readonly (readonly Buffer[])[]): (readonly Buffer[])[] {
  if (partitions.length === 1) return [...partitions];
  return [...partitions].sort((a, b) => {
    for (const [i, column] of table.partitionKey.entries()) {
      const order = compareValues(column.type, a[i] as Buffer, b[i] as Buffer);
      if (order !== 0) return column.isDescending ? -order : order;
    }
    return 0;
  });
}

function checkDistinct(selected: readonly Column[], table: Table, where: Where, groupBy: readonly Column[]): void {
  if (!where.isOfPartitions) {
    throw invalidRequest(
      'SELECT DISTINCT with WHERE clause only supports restriction by partition key and/or static columns.',
    );
  }

  if (groupBy.some(({ kind }) => kind === 'clustering'))
    throw invalidRequest('Grouping on clustering columns is not allowed for SELECT DISTINCT queries');
  for (const column of selected) {
    if (column.kind !== 'partition_key' && column.kind !== 'static') {
      throw invalidRequest(
        `SELECT DISTINCT queries must only request partition key columns and/or static columns (not ${column.name})`,
      );
    }
  }
  // Who names the partitions need not be told them.
  if (where.hasPartition) return;
  for (const { name } of table.partitionKey) {
    if (!selected.some((column) => column.name === name))
      throw invalidRequest(`SELECT DISTINCT queries must request all the partition key columns (missing ${name})`);
  }
}
