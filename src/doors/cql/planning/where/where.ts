/**
 * WHERE: which partitions, which rows of them, and what is left to be looked at row by row. Planned once by the rules that `rules.ts` has;
 * `evaluate` gives the bound values their places.
 */

import type { ByteKey } from '../../../../storage/ordered-store.ts';
import type { Relation } from '../../language/ast.ts';
import type { Predicate, Slice } from '../../rows/commands.ts';
import { clusteringKey } from '../../rows/layout.ts';
import { rowSlice } from '../../rows/slices.ts';
import type { Column, Index, Table } from '../../schema/model.ts';
import type { Evaluable, Evaluation } from '../../types/value.ts';
import { keyValues } from '../column-values.ts';
import type { PrepareContext } from '../prepare-context.ts';
import { restrictionsOf } from './relations.ts';
import type { Restriction, WhereUse } from './restriction.ts';
import { applyRules, hasIndex, isExact, type WhereRules } from './rules.ts';
import {
  namedPartitions,
  namedRows,
  namedSlices,
  namedValues,
  predicateOf,
  type TokenRange,
  tokenRange,
} from './where-values.ts';

/** What WHERE says at one execution. */
export interface WhereValues {
  /** Values of the partition key, one list for each partition; null: all, or those of `tokens`. */
  readonly partitions: readonly (readonly Buffer[])[] | null;
  readonly tokens: TokenRange | null;
  /** Null: whole partitions. */
  readonly slices: readonly Slice[] | null;
  readonly filter: readonly Predicate[];
}

export class Where {
  readonly table: Table;
  /** Every clustering column is given by `=` or IN. */
  readonly isSingleRows: boolean;
  /** Only columns that every row of a partition has the same values of are looked at. */
  readonly isOfPartitions: boolean;
  readonly #rules: WhereRules;
  /** The values of the partition key and of the clustering, where `=` gives all of them. */
  readonly #partition: readonly Evaluable[] | undefined;
  readonly #clustering: readonly Evaluable[] | undefined;

  constructor(table: Table, relations: readonly Relation[], context: PrepareContext, use: WhereUse) {
    this.table = table;
    this.#rules = applyRules(table, restrictionsOf(relations, table, context, use), use);
    this.isSingleRows = table.clustering.every((column) => this.isNamed(column));
    const { partition, clustering, filters, indexed } = this.#rules;
    const looked = indexed === null ? filters : [...filters, indexed];
    this.isOfPartitions =
      this.isWholePartition &&
      looked.every(({ columns }) => columns.every(({ kind }) => kind === 'partition_key' || kind === 'static'));
    this.#partition = equalValues(table.partitionKey, partition);
    this.#clustering = equalValues(table.clustering, clustering);
  }

  /** Null: rows are found by their keys, or by looking at all. */
  get index(): Index | null {
    return this.#rules.index;
  }

  get hasPartition(): boolean {
    return this.#rules.partition.length > 0;
  }

  /** Even if that finds no partition. */
  get looksAtPartitionKey(): boolean {
    const { partition, tokens, filters, indexed } = this.#rules;
    const looked = [...partition, ...tokens, ...filters, ...(indexed === null ? [] : [indexed])];
    return looked.some(({ columns: [first] }) => first?.kind === 'partition_key');
  }

  /** There is more than one partition. */
  get hasPartitionIn(): boolean {
    return this.#rules.partition.some(({ operator }) => operator === 'in');
  }

  get isWholePartition(): boolean {
    return this.#rules.clustering.length === 0;
  }

  /** There may be several rows of a partition. */
  get hasClusteringIn(): boolean {
    return this.#rules.clustering.some(({ operator }) => operator === 'in');
  }

  /** By `=`, not by IN. */
  isGiven(column: Column): boolean {
    return this.#rules.clustering.some(({ columns, operator }) => operator === '=' && columns.includes(column));
  }

  /** By `=` or IN. */
  isNamed(column: Column): boolean {
    return this.#rules.clustering.some((restriction) => isExact(restriction) && restriction.columns.includes(column));
  }

  /** It gives one whole primary key by `=`, and neither tokens nor an index have a say. */
  get isOneRow(): boolean {
    const { tokens, index } = this.#rules;
    return this.#partition !== undefined && this.#clustering !== undefined && tokens.length === 0 && index === null;
  }

  /** For a column of the partition key the value that it is compared to, where `=` does. */
  partitionValue(column: Column): Evaluable | undefined {
    const given = this.#rules.partition.find(({ columns: [first] }) => first === column);
    return given?.operator === '=' ? given.values[0]?.[0] : undefined;
  }

  evaluate(at: Evaluation): WhereValues {
    const { partition, tokens, clustering, filters } = this.#rules;
    return {
      partitions: partition.length > 0 ? this.#partitions(at) : null,
      tokens: tokens.length > 0 ? tokenRange(tokens, at) : null,
      slices: clustering.length > 0 ? this.#slices(at) : null,
      filter: filters.map((restriction) => predicateOf(restriction, at)),
    };
  }

  #partitions(at: Evaluation): Buffer[][] {
    if (this.#partition === undefined) return namedPartitions(this.#rules.partition, at);
    return [keyValues(this.table.partitionKey, this.#partition, at)];
  }

  #slices(at: Evaluation): Slice[] {
    const { table } = this;
    if (this.#clustering === undefined) return namedSlices(table, this.#rules.clustering, at);
    return [rowSlice(table, keyValues(table.clustering, this.#clustering, at))];
  }

  /** The predicate of an index lookup. */
  indexPredicate(at: Evaluation): Predicate | null {
    return this.#rules.indexed === null ? null : predicateOf(this.#rules.indexed, at);
  }

  /** The values of the clustering, by the keys of `rowKeys`. */
  rowValues(at: Evaluation, rest: string): Map<ByteKey, readonly Buffer[]> {
    const rows = namedValues(this.#rules.clustering, at);
    return new Map(rows.map((values) => [clusteringKey(this.table, values) + rest, values]));
  }

  /** Rows are looked at one by one, in the whole table. */
  get filtersAllRows(): boolean {
    const { filters } = this.#rules;
    if (this.hasPartition || this.index !== null || filters.length === 0) return false;
    return !filters.some((filter) => hasIndex(this.table, filter));
  }

  /** The clustering of each row, as part of a key; for those who name rows. `rest`: of columns that are left out. */
  rowKeys(at: Evaluation, rest = ''): ByteKey[] {
    const { table } = this;
    if (this.#clustering !== undefined)
      return [clusteringKey(table, keyValues(table.clustering, this.#clustering, at)) + rest];
    const keys = namedRows(this.#rules.clustering, at);
    return rest === '' ? keys : keys.map((key) => key + rest);
  }
}

/** `restrictions`: in the order of the columns. */
function equalValues(columns: readonly Column[], restrictions: readonly Restriction[]): Evaluable[] | undefined {
  if (restrictions.length !== columns.length || restrictions.some(({ operator }) => operator !== '=')) return undefined;
  return restrictions.map(({ values }) => values[0]?.[0] as Evaluable);
}
