/**
 * Copies keyspaces from a running Cassandra or ScyllaDB, page by page. Where each table goes on is noted in a table of the target's keyspace
 * until everything is done, so that the note and the rows cannot be lost apart.
 */

import { counted } from '../../base/count.ts';
import { FolkmootError } from '../../base/errors.ts';
import { quoteName, quoteString } from '../../doors/cql/language/print-expression.ts';
import { Consistency } from '../../doors/cql/protocol/messages.ts';
import { requireClearValues } from './clear-values.ts';
import { type ImportParameters, importParameters } from './import-parameters.ts';
import { type RawStatement, Refusal } from './raw-connection.ts';
import { type ReadTarget, RowCopier } from './row-copier.ts';
import type { CqlServer } from './server.ts';
import { readMasks } from './source-masks.ts';
import { readKeyspace, type SourceColumn, type SourceKeyspace, type SourceTable } from './source-schema.ts';

export interface CassandraImport {
  readonly source: CqlServer;
  readonly target: CqlServer;
  print(line: string): void;
}

interface Progress {
  /** The paging state as a literal; null at the beginning and at the end. */
  next: string | null;
  copied: number;
  refused: number;
  done: boolean;
}

const PROGRESS_TABLE = 'folkmoot_import';
const OWN_KEYSPACES =
  /^(system(_(auth|schema|distributed|traces|views|virtual|replicated|cluster|accord|metrics)\w*)?|dse_\w+)$/;
const ROWS_AT_ONCE = 128;
const BATCH_STATEMENTS_MAX = 10_000;
const REFUSALS_SHOWN = 5;
const REPORT_INTERVAL_MS = 2_000;
const UNKNOWN_TTL = 'those with only a key, or with collections before Cassandra 5.0';

/** False when something was left out, which has been printed. Closes both servers. */
export async function importCassandra(parts: CassandraImport): Promise<boolean> {
  try {
    return await new Importer(parts).run();
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    throw new FolkmootError(
      'BAD_REQUEST',
      `A statement was refused: ${error.message}`,
      'The source must be Cassandra 3.0 or newer, or ScyllaDB, and its schema must not change during the import.',
    );
  } finally {
    parts.source.close();
    parts.target.close();
  }
}

class Importer {
  readonly #source: CqlServer;
  readonly #target: CqlServer;
  readonly #print: (line: string) => void;
  readonly #parameters: ImportParameters;
  #isWhole = true;

  constructor({ source, target, print }: CassandraImport) {
    this.#source = source;
    this.#target = target;
    this.#print = print;
    this.#parameters = importParameters(source.parameters);
  }

  async run(): Promise<boolean> {
    const keyspaces = await this.#keyspaces();
    // In Cassandra the same statements would delete counters for good.
    if (!(await this.#target.isFolkmoot()) || this.#source.name === this.#target.name) {
      throw new FolkmootError(
        'BAD_REQUEST',
        `${this.#target.name} is the source itself, or no node of Folkmoot.`,
        'Give the CQL port of the cluster to copy into as --to.',
      );
    }
    for (const keyspace of keyspaces) await this.#copyKeyspace(keyspace);
    if (this.#source.path.length < 2) for (const keyspace of keyspaces) await this.#nameRoutines(keyspace);
    for (const keyspace of keyspaces)
      await this.#target.change(`DROP TABLE IF EXISTS ${quoteName(keyspace)}.${PROGRESS_TABLE}`);
    return this.#isWhole;
  }

  /** Bodies in Java do not run here, and those in the JavaScript of older releases may call it. */
  async #nameRoutines(keyspace: string): Promise<void> {
    for (const kind of ['function', 'aggregate']) {
      const rows = await this.#source.json<{ name: string; argument_types: string[] | null }>(
        `${kind}_name AS name, argument_types FROM system_schema.${kind}s WHERE keyspace_name = ${quoteString(keyspace)}`,
      );
      for (const { name, argument_types } of rows) {
        this.#isWhole = false;
        const signature = `${quoteName(keyspace)}.${quoteName(name)}(${argument_types?.join(', ') ?? ''})`;
        this.#print(`left out: ${kind} ${signature}`);
        this.#print('  Create it again; functions need LANGUAGE javascript.');
      }
    }
  }

  async #keyspaces(): Promise<string[]> {
    const rows = await this.#source.json<{ keyspace_name: string }>('keyspace_name FROM system_schema.keyspaces');
    return this.#chosen(
      'keyspace',
      rows.map((row) => row.keyspace_name).filter((name) => !OWN_KEYSPACES.test(name)),
      this.#source.path[0],
    );
  }

  #chosen(what: string, names: string[], wanted: string | undefined): string[] {
    if (wanted === undefined) return names;
    if (names.includes(wanted)) return [wanted];
    throw new FolkmootError(
      'NOT_FOUND',
      `${this.#source.name} has no ${what} ${wanted}.`,
      `It has: ${names.join(', ') || 'none'}.`,
    );
  }

  async #copyKeyspace(keyspace: string): Promise<void> {
    const { create, types, tables } = await readKeyspace(this.#source, keyspace);
    const names = this.#chosen(
      'table',
      tables.map(({ name }) => name).filter((name) => name !== PROGRESS_TABLE),
      this.#source.path[1],
    );
    const notes = `${quoteName(keyspace)}.${PROGRESS_TABLE}`;
    await requireClearValues(this.#source, keyspace, names, this.#print);
    await this.#checkTypes(keyspace, types);
    for (const text of create) await this.#make(text);
    await this.#target.change(
      `CREATE TABLE IF NOT EXISTS ${notes} (job text PRIMARY KEY, next blob, copied bigint, refused bigint, done boolean)`,
    );
    for (const table of tables.filter(({ name }) => names.includes(name))) {
      if (!(await this.#make(table.create))) continue;
      const name = `${keyspace}.${table.name}`;
      const id = await this.#checkedId(keyspace, table);
      if (!(await this.#copyMasks(keyspace, table))) continue;
      await this.#copyTable(table, name, notes, id);
      for (const text of table.dependents) await this.#make(text);
    }
  }

  /** False when a column would be left in the clear. */
  async #copyMasks(keyspace: string, { qualified, columns, name: table }: SourceTable): Promise<boolean> {
    const name = `${keyspace}.${table}`;
    const masked = columns.filter(({ mask }) => mask !== undefined);
    for (const column of masked) {
      const alter = `ALTER TABLE ${qualified} ALTER ${column.name} MASKED WITH`;
      if (await this.#make(`${alter} ${column.mask}`)) continue;
      const masks = await readMasks(this.#target, keyspace);
      const hasMask = masks.some((each) => each.table === table && quoteName(each.column) === column.name);
      if (hasMask || (await this.#make(`${alter} DEFAULT`))) continue;
      this.#print(`${name}: its rows are not copied, since ${column.name} cannot be masked`);
      return false;
    }
    return true;
  }

  /** Fields are copied by their position, so a type that is there already must have the same ones in the same order. */
  async #checkTypes(keyspace: string, types: SourceKeyspace['types']): Promise<void> {
    const shapeOf = (type: (typeof types)[number]): string => withoutFrozen(`${type.field_names} ${type.field_types}`);
    for (const found of (await readKeyspace(this.#target, keyspace)).types) {
      const wanted = types.find(({ type_name }) => type_name === found.type_name);
      if (wanted === undefined || shapeOf(wanted) === shapeOf(found)) continue;
      throw new FolkmootError(
        'CONFLICT',
        `${this.#target.name} has a type ${keyspace}.${found.type_name} with other fields.`,
        'Drop or alter it, and run the command again.',
      );
    }
  }

  /** The id of the target's table. One that was there before may have other types, which would read the same bytes as other values. */
  async #checkedId(keyspace: string, { name, columns }: SourceTable): Promise<string> {
    const shapeOf = (all: readonly SourceColumn[] = []): string =>
      all
        .map((column) => withoutFrozen(`${column.name} ${column.type} ${column.kind}`))
        .sort()
        .join();
    const { tables } = await readKeyspace(this.#target, keyspace);
    if (shapeOf(tables.find((table) => table.name === name)?.columns) !== shapeOf(columns)) {
      throw new FolkmootError(
        'CONFLICT',
        `${this.#target.name} has a table ${keyspace}.${name} with other columns.`,
        'Drop or alter it, and run the command again.',
      );
    }
    const [row] = await this.#target.json<{ id: string }>(
      `id FROM system_schema.tables WHERE keyspace_name = ${quoteString(keyspace)} AND table_name = ${quoteString(name)}`,
    );
    return row?.id ?? '';
  }

  async #make(text: string): Promise<boolean> {
    const refusal = await refusalOf(this.#target.change(text));
    if (refusal === null) return true;
    this.#isWhole = false;
    this.#print(`left out: ${text}`);
    this.#print(`  ${refusal}`);
    return false;
  }

  async #copierOf(table: SourceTable, name: string, unknownTtl_s: number): Promise<RowCopier> {
    const exact = new RowCopier(table, true, unknownTtl_s);
    if ((await refusalOf(this.#source.run((connection) => connection.prepare(exact.select)))) === null) return exact;
    this.#print(`${name}: the source tells no times of collections; they get the time of the import`);
    return new RowCopier(table, false, unknownTtl_s);
  }

  async #copyTable(table: SourceTable, name: string, notes: string, id: string): Promise<void> {
    const { consistency, pageSize, unknownTtl } = this.#parameters;
    const unknownTtl_s = unknownTtl === 'default' ? table.defaultTtl_s : (unknownTtl ?? 0);
    const copier = await this.#copierOf(table, name, unknownTtl_s);
    const job = `${this.#source.name} ${id}`;
    const [noted] = await this.#target.json<Progress>(
      `next, copied, refused, done FROM ${notes} WHERE job = ${quoteString(job)}`,
    );
    const progress = noted ?? { next: null, copied: 0, refused: 0, done: false };
    if (progress.next !== null) this.#print(`${name}: going on after ${progress.copied} rows`);
    const read = await this.#readerOf(table);
    let reported_ms = Number.NEGATIVE_INFINITY;
    let ofUnknownTtl = 0;
    while (!progress.done) {
      const from = progress.next === null ? null : Buffer.from(progress.next.slice(2), 'hex');
      const { rows, next } = await this.#source.run((connection) =>
        connection.page(copier.select, consistency, pageSize, from),
      );
      ofUnknownTtl += rows.filter((row) => copier.hasUnknownTtl(row)).length;
      if (ofUnknownTtl > 0 && table.defaultTtl_s > 0 && unknownTtl === undefined) throw ttlNeeded(name, table);
      const refusals = await this.#write(
        table,
        rows.map((row, at) => () => copier.statements(row, rows[at - 1], read)),
      );
      for (const refusal of refusals)
        if (progress.refused++ < REFUSALS_SHOWN) this.#print(`${name}: a row is left out: ${refusal}`);
      progress.copied += rows.length - refusals.length;
      progress.next = next === null ? null : `0x${next.toString('hex')}`;
      progress.done = next === null;
      await this.#target.change(`INSERT INTO ${notes} JSON ${quoteString(JSON.stringify({ job, ...progress }))}`);
      if (progress.done || performance.now() - reported_ms < REPORT_INTERVAL_MS) continue;
      reported_ms = performance.now();
      this.#print(`${name}: ${progress.copied} rows so far`);
    }
    if (progress.refused > 0) this.#isWhole = false;
    if (ofUnknownTtl > 0) {
      const fate = unknownTtl_s === 0 ? 'never expire' : `expire in ${unknownTtl_s} s`;
      const rows = `${counted(ofUnknownTtl, 'row')}${noted === undefined ? '' : ' of this run'}`;
      this.#print(`warning: ${name}: the source does not tell the TTL of ${rows} (${UNKNOWN_TTL}); here they ${fate}`);
    }
    this.#print(
      `${name}: ${progress.copied} ${progress.copied === 1 ? 'row' : 'rows'} copied${progress.refused > 0 ? `, ${progress.refused} left out` : ''}`,
    );
  }

  /** Null while the table is empty. */
  async #readerOf({ qualified }: SourceTable): Promise<ReadTarget | null> {
    const read: ReadTarget = async (text, values) =>
      (await this.#target.run((connection) => connection.page(text, Consistency.QUORUM, 2, null, values))).rows[0];
    return (await read(`SELECT * FROM ${qualified} LIMIT 1`, [])) === undefined ? null : read;
  }

  /** Resolves with the reasons of those that were refused. */
  async #write({ isCounter }: SourceTable, rows: readonly (() => Promise<RawStatement[]>)[]): Promise<string[]> {
    const refusals: string[] = [];
    const left = rows.values();
    const send = (statements: readonly RawStatement[]): Promise<void> =>
      this.#target.run(async (connection) => {
        for (let at = 0; at < statements.length; at += BATCH_STATEMENTS_MAX)
          await connection.batch(isCounter ? 'counter' : 'unlogged', statements.slice(at, at + BATCH_STATEMENTS_MAX));
      });
    const work = async (): Promise<void> => {
      for (const statementsOf of left) {
        const refusal = await refusalOf(statementsOf().then(send));
        if (refusal !== null) refusals.push(refusal);
      }
    };
    // None may still be at work when the servers are closed.
    for (const result of await Promise.allSettled(Array.from({ length: ROWS_AT_ONCE }, work))) {
      if (result.status === 'rejected') throw result.reason;
    }
    return refusals;
  }
}

/** Either guess could be wrong: the default would end a permanent row, and none would keep a ban for ever. */
function ttlNeeded(name: string, { defaultTtl_s }: SourceTable): FolkmootError {
  return new FolkmootError(
    'OPTION_INVALID',
    `${name} has a default TTL, and the source does not tell the TTL of some rows (${UNKNOWN_TTL}).`,
    `Add ?unknown-ttl=none to the source's URL to keep them for ever, ?unknown-ttl=default for ${defaultTtl_s} s from now, or a number of seconds. The import goes on from here.`,
  );
}

/** Servers differ in where they show it. */
function withoutFrozen(types: string): string {
  return types.replaceAll(/frozen<|>/g, '');
}

async function refusalOf(request: Promise<unknown>): Promise<string | null> {
  try {
    await request;
    return null;
  } catch (error) {
    if (error instanceof Refusal) return error.message;
    throw error;
  }
}
