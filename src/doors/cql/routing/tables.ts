/** The tables of the schema by the space of their rows, as this node has applied it. */

import { OldTables } from '../../../migrations/cql/old-tables.ts';
import type { TableSource } from '../rows/command-codec.ts';
import type { Index, Schema, Table, View } from '../schema/model.ts';
import type { SweepRecord } from '../schema/records.ts';

/** What `SchemaRegistry` is to the rows. */
export interface SchemaSource {
  readonly schema: Schema;
  /** Spaces whose rows are to be removed. */
  readonly sweeps: readonly SweepRecord[];
}

export interface TableIndex {
  readonly table: Table;
  readonly index: Index;
}

export interface TableView {
  readonly table: Table;
  readonly view: View;
}

export class TablesBySpace implements TableSource {
  readonly #source: SchemaSource;
  #schema: Schema | undefined;
  readonly #tables = new Map<number, Table>();
  readonly #indexes = new Map<number, TableIndex>();
  #unbuilt: TableIndex[] = [];
  #unbuiltViews: TableView[] = [];
  #old = new OldTables();
  #hasViews = false;

  constructor(source: SchemaSource) {
    this.#source = source;
  }

  get version(): number {
    return this.#source.schema.version;
  }

  /** The version in which the tables were first seen as they are. */
  get changedVersion(): number {
    this.#refresh();
    return this.#schema?.version ?? 0;
  }

  get sweeps(): readonly SweepRecord[] {
    return this.#source.sweeps;
  }

  /** Whether rows may be stored anywhere. */
  get hasRows(): boolean {
    this.#refresh();
    return this.#tables.size > 0 || this.sweeps.length > 0;
  }

  /** Indexes that rows which were there before are still to be added to. */
  get unbuilt(): readonly TableIndex[] {
    this.#refresh();
    return this.#unbuilt;
  }

  get old(): OldTables {
    this.#refresh();
    return this.#old;
  }

  get hasIndexes(): boolean {
    this.#refresh();
    return this.#indexes.size > 0;
  }

  get hasViews(): boolean {
    this.#refresh();
    return this.#hasViews;
  }

  get unbuiltViews(): readonly TableView[] {
    this.#refresh();
    return this.#unbuiltViews;
  }

  /** Of tables, views and indexes, with those that are being removed; ascending. */
  get spaces(): number[] {
    this.#refresh();
    const dropped = this.sweeps.map(({ space }) => space);
    return [...new Set([...this.#tables.keys(), ...this.#indexes.keys(), ...dropped])].sort((a, b) => a - b);
  }

  indexOfSpace(space: number): TableIndex | undefined {
    this.#refresh();
    return this.#indexes.get(space);
  }

  tableOfSpace(space: number): Table | undefined {
    this.#refresh();
    return this.#tables.get(space);
  }

  /** Whether its numbers mean another table or other columns by now, as they may on a standby that has taken another history. */
  isDisplaced(planned: Table): boolean {
    const present = this.tableOfSpace(planned.space);
    if (present === planned || present === undefined) return false;
    // Only the columns of the key can be renamed.
    const cells = planned.columns.filter(({ kind }) => kind === 'regular' || kind === 'static');
    const names = new Map(cells.map(({ id, name }) => [id, name]));
    return present.id !== planned.id || present.columns.some(({ id, name }) => (names.get(id) ?? name) !== name);
  }

  #refresh(): void {
    const { schema } = this.#source;
    if (schema.keyspaces === this.#schema?.keyspaces) return;
    this.#schema = schema;
    this.#tables.clear();
    this.#indexes.clear();
    this.#unbuilt = [];
    this.#unbuiltViews = [];
    this.#old = new OldTables();
    this.#hasViews = false;
    for (const keyspace of schema.keyspaces.values()) {
      if (keyspace.kind !== 'user') continue;
      const hasOldTypes = [...keyspace.types.values()].some(({ mayBeShorter }) => mayBeShorter);
      for (const table of keyspace.tables.values()) this.#add(table, hasOldTypes);
    }
  }

  #add(table: Table, hasOldTypes: boolean): void {
    this.#tables.set(table.space, table);
    if (table.view !== null) {
      this.#hasViews = true;
      return;
    }
    for (const view of table.views) {
      if (view.view.unbuilt.length > 0) this.#unbuiltViews.push({ table, view });
      // The keyspace does not list it.
      if (view.view.replaces !== undefined) this.#tables.set(view.space, view);
    }
    this.#old.add(table, hasOldTypes);
    for (const index of table.indexes) {
      this.#indexes.set(index.space, { table, index });
      if (!index.isReady) this.#unbuilt.push({ table, index });
    }
  }
}
