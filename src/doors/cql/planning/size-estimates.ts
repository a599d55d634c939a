/**
 * Sizes of tables, by which Spark's connector and others split a scan. They are sampled when somebody asks: tokens are
 * spread evenly, so how far into the ring the first partitions reach tells how many there are.
 */

import { PagedRead } from '../routing/paged-read.ts';
import type { RowServices } from '../routing/row-services.ts';
import type { RowRead } from '../rows/commands.ts';
import { clusteringKey, partitionValues } from '../rows/layout.ts';
import { Projection } from '../rows/projection.ts';
import type { Column, Schema, Table } from '../schema/model.ts';
import type { TableSize } from '../schema/system/context.ts';
import { keyspacesOf } from '../schema/system/schema-tables.ts';
import { afterPrefix } from '../types/key-format.ts';
import { partitionKeyBytes, tokenOf, tokenToBigInt } from '../types/token.ts';
import { eachRow } from './row-cells.ts';
import { ALL_TOKENS, NO_LIMIT } from './select-plan.ts';

const SAMPLED_PARTITIONS = 500;
const SAMPLED_ROWS = 10_000;
const FRESH_MS = 60_000;

export class SizeEstimates {
  readonly #rows: RowServices;
  readonly #sizes = new WeakMap<Table, TableSize>();
  readonly #samplings = new WeakMap<Table, { readonly begun_ms: number; readonly done: Promise<void> }>();

  constructor(rows: RowServices) {
    this.#rows = rows;
  }

  sizeOf(table: Table): TableSize | undefined {
    return this.#sizes.get(table);
  }

  /** Samples the tables that these reads of `size_estimates` or `table_estimates` are about, one at a time. */
  async refresh(reads: readonly RowRead[], schema: Schema): Promise<void> {
    for (const table of reads.flatMap((read) => tablesAskedFor(read, schema))) {
      const now_ms = this.#rows.clock.monotonic_ms();
      const begun_ms = this.#samplings.get(table)?.begun_ms ?? Number.NEGATIVE_INFINITY;
      if (now_ms - begun_ms > FRESH_MS) this.#samplings.set(table, { begun_ms: now_ms, done: this.#sample(table) });
      await this.#samplings.get(table)?.done;
    }
  }

  /** A table that cannot be read now keeps the estimate that it had. */
  async #sample(table: Table): Promise<void> {
    const keys = await this.#firstRows(table, table.partitionKey, 1, SAMPLED_PARTITIONS);
    if (keys.error !== null) return;
    const rows = await this.#firstRows(table, table.columns, NO_LIMIT, SAMPLED_ROWS);
    if (rows.error !== null) return;
    const last = tokensIn(keys, table, table.partitionKey.length).at(-1) ?? 0n;
    const share = keys.next === null ? 1 : Math.max(Number(last) / 2 ** 64 + 0.5, 2 ** -40);
    const sampled = new Set(tokensIn(rows, table, table.columns.length)).size;
    this.#sizes.set(table, {
      partitions: keys.rowCount / share,
      partitionBytes: Math.ceil(rows.bytes().length / Math.max(1, sampled)),
    });
  }

  #firstRows(table: Table, columns: readonly Column[], perPartitionLimit: number, limit: number): Promise<PagedRead> {
    const read: RowRead = {
      kind: 'read',
      table,
      source: { kind: 'tokens', ...ALL_TOKENS },
      slices: null,
      filter: [],
      projection: Projection.ofColumns(columns),
      reversed: false,
      staticOnly: true,
      limit,
      perPartitionLimit,
      after: null,
    };
    return new Promise((pageDone) =>
      this.#rows.clock.endOfTurn(() => new PagedRead(this.#rows, [read], null, limit, { pageDone }).start()),
    );
  }
}

function tablesAskedFor({ table, source, slices }: RowRead, schema: Schema): Table[] {
  const keyspace = source.kind === 'partition' ? partitionValues(table, source.partition)[0]?.toString() : undefined;
  return [...keyspacesOf(schema, false, keyspace)]
    .flatMap(({ tables }) => [...tables.values()])
    .filter(({ name, isSystem }) => {
      const key = clusteringKey(table, [Buffer.from(name)]);
      return !isSystem && (slices?.some(({ lo, hi }) => lo < afterPrefix(key) && (hi === null || key < hi)) ?? true);
    });
}

/** The token of each row; its `width` cells begin with the partition key. */
function tokensIn(read: PagedRead, { partitionKey }: Table, width: number): bigint[] {
  const tokens: bigint[] = [];
  eachRow(read.bytes(), read.rowCount, width, (cells) => {
    tokens.push(tokenToBigInt(tokenOf(partitionKeyBytes(cells.slice(0, partitionKey.length) as Buffer[]))));
  });
  return tokens;
}
