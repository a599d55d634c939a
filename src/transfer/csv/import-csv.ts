/** Loads a file as cqlsh's COPY FROM does. It is read twice, so that a file with a wrong value changes nothing. */

import { createReadStream } from 'node:fs';
import { count } from '../../base/count.ts';
import { errnoOf, FolkmootError } from '../../base/errors.ts';
import { type Cell, MarshalError } from '../../doors/cql/types/composite.ts';
import type { RawColumn, RawStatement } from '../cassandra/raw-connection.ts';
import type { CqlServer } from '../cassandra/server.ts';
import { fileError } from '../whole-file.ts';
import { type CsvTable, identifier, withTable } from './csv-table.ts';
import { cellOf } from './fields.ts';
import {
  delimiterOf,
  type ImportOptions,
  importOptions,
  withoutDayNumber,
  withoutDecimalComma,
} from './import-options.ts';
import { type Field, RecordReader } from './records.ts';

const ROWS_IN_FLIGHT = 128;
const ENCODING_BY_MARK: Readonly<Record<string, string>> = { fffe: 'utf-16le', feff: 'utf-16be' };

type Row = ReadonlyMap<string, Cell>;
/** Of each column: partition_key, clustering, static or regular. */
type Kinds = ReadonlyMap<string, string>;

export function importCsv(path: string, server: CqlServer, print: (line: string) => void): Promise<void> {
  return withTable(server, async (table) => {
    const options = importOptions(server.parameters);
    const kinds = await kindsOf(server);
    let rows = 0;
    for await (const _ of rowsOf(path, table, kinds, options)) rows += 1;
    const isCounting = table.columns.some(({ type }) => type.kind === 'native' && type.name === 'counter');
    const group = new Map<string, RawStatement>();
    const flush = async (): Promise<void> => {
      const results = await Promise.allSettled([...group.values()].map((each) => send(server, each, isCounting)));
      for (const result of results) if (result.status === 'rejected') throw result.reason;
      group.clear();
    };
    for await (const row of rowsOf(path, table, kinds, options)) {
      const key = [...row].map(([name, cell]) => (isKey(kinds, name) ? cell?.toString('hex') : '')).join();
      // Of two rows with one key the later one counts.
      if (group.has(key) || group.size === ROWS_IN_FLIGHT) await flush();
      group.set(key, isCounting ? increment(table, row, kinds) : insert(table, row));
    }
    await flush();
    print(`${server.path.join('.')}: ${count(rows)} rows imported`);
  });
}

async function kindsOf(server: CqlServer): Promise<Kinds> {
  const [keyspace, table] = server.path.map((name) => `'${name.replaceAll("'", "''")}'`);
  const columns = await server.json<{ column_name: string; kind: string }>(
    `column_name, kind FROM system_schema.columns WHERE keyspace_name = ${keyspace} AND table_name = ${table}`,
  );
  return new Map(columns.map(({ column_name, kind }) => [column_name, kind]));
}

function isKey(kinds: Kinds, name: string): boolean {
  return kinds.get(name) === 'partition_key' || kinds.get(name) === 'clustering';
}

function send(server: CqlServer, statement: RawStatement, isCounting: boolean): Promise<void> {
  let wasSent = false;
  return server.run((connection) => {
    if (wasSent && isCounting) {
      const text = 'a counter may or may not have been added to';
      throw new FolkmootError('OUTCOME_UNKNOWN', text, 'TRUNCATE the table and import again.');
    }
    wasSent = true;
    return connection.batch(isCounting ? 'counter' : 'unlogged', [statement]);
  });
}

function insert({ name }: CsvTable, row: Row): RawStatement {
  const names = [...row.keys()].map(identifier);
  return { text: `INSERT INTO ${name} (${names}) VALUES (${names.map(() => '?')})`, values: [...row.values()] };
}

function increment({ name }: CsvTable, row: Row, kinds: Kinds): RawStatement {
  const keys = [...row.keys()].filter((column) => isKey(kinds, column));
  const counters = [...row.keys()].filter((column) => !isKey(kinds, column));
  const changes = counters.map(identifier).map((column) => `${column} = ${column} + ?`);
  return {
    text: `UPDATE ${name} SET ${changes} WHERE ${keys.map((column) => `${identifier(column)} = ?`).join(' AND ')}`,
    values: [...counters, ...keys].map((column) => row.get(column) ?? undefined),
  };
}

async function* rowsOf(path: string, table: CsvTable, kinds: Kinds, options: ImportOptions): AsyncGenerator<Row> {
  let { columns } = table;
  let number = 1;
  try {
    for await (const record of recordsOf(path, options, columns.length)) {
      // Spreadsheets save columns that were once used.
      while (record.length > columns.length && record.at(-1) === null) record.pop();
      if (number === 1 && (options.hasHeader ?? isHeader(record, table, kinds))) columns = headerOf(record, table);
      else yield rowOf(record, columns, kinds, options);
      number += 1;
    }
  } catch (cause) {
    if (errnoOf(cause) === 'ERR_ENCODING_INVALID_ENCODED_DATA') {
      throw new FolkmootError('BAD_REQUEST', `${path} is neither UTF-8 nor UTF-16`, 'Save it as UTF-8.', { cause });
    }
    if (!(cause instanceof SyntaxError || cause instanceof MarshalError)) throw fileError(cause, path);
    const cure = 'Nothing was imported. Correct it; if the first line names the columns, add ?header=true to the URL.';
    throw new FolkmootError('BAD_REQUEST', `${path}, record ${number}: ${cause.message}`, cure, { cause });
  }
}

function rowOf(record: readonly Field[], columns: readonly RawColumn[], kinds: Kinds, options: ImportOptions): Row {
  if (record.length !== columns.length) throw new SyntaxError(`${record.length} fields for ${columns.length} columns`);
  const cells = columns.map(
    ({ name, type }, at) =>
      [
        name,
        cellOf(type, withoutDecimalComma(type, withoutDayNumber(type, record[at] ?? null, options), options)),
      ] as const,
  );
  // A partition without rows still has its static columns.
  const ofPartition = (name: string): boolean => ['partition_key', 'static'].includes(kinds.get(name) ?? '');
  const isStatic =
    cells.some(([name]) => kinds.get(name) === 'static') &&
    cells.every(([name, cell]) => cell === null || ofPartition(name));
  const row = new Map(isStatic ? cells.filter(([name]) => ofPartition(name)) : cells);
  for (const [name, cell] of row)
    if (cell === null && isKey(kinds, name)) throw new SyntaxError(`the key ${name} is empty`);
  return row;
}

/** As in CQL, a name that is not there as it is written is taken in small letters; and then in any case. */
function columnNamed({ columns }: CsvTable, field: Field): RawColumn | undefined {
  const name = field?.trim();
  const alike = columns.filter((column) => column.name.toLowerCase() === name?.toLowerCase());
  const named = (text: string | undefined): RawColumn | undefined => alike.find((column) => column.name === text);
  return named(name) ?? named(name?.toLowerCase()) ?? (alike.length === 1 ? alike[0] : undefined);
}

/** Without `?header=`: a line that names the whole key, and at least one more column than it misspells. */
function isHeader(record: readonly Field[], table: CsvTable, kinds: Kinds): boolean {
  const names = record.flatMap((field) => columnNamed(table, field)?.name ?? []);
  if (![...kinds.keys()].every((name) => !isKey(kinds, name) || names.includes(name))) return false;
  if (2 * names.length > record.length && record.length > 1) return true;
  throw new SyntaxError('this may be a header or a row; add ?header=true or ?header=false to the URL');
}

function headerOf(record: readonly Field[], table: CsvTable): RawColumn[] {
  const columns = record.map((field) => columnNamed(table, field));
  for (const [at, column] of columns.entries()) {
    if (column === undefined) throw new SyntaxError(`the table has no column ${record[at] ?? 'without a name'}`);
    if (columns.indexOf(column) < at) throw new SyntaxError(`the column ${column.name} is named twice`);
  }
  return columns as RawColumn[];
}

async function* recordsOf(path: string, options: ImportOptions, columnCount: number): AsyncGenerator<Field[]> {
  let reader: RecordReader | undefined;
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
    decoder ??= new TextDecoder(ENCODING_BY_MARK[chunk.toString('hex', 0, 2)] ?? 'utf-8', { fatal: true });
    let text = decoder.decode(chunk, { stream: true });
    if (reader === undefined) {
      // Excel's way to name the delimiter.
      const [line = '', named] = /^sep=([,;|\t])\r?\n/.exec(text) ?? [];
      text = text.slice(line.length);
      const delimiter = options.delimiter ?? named ?? delimiterOf(text, columnCount);
      const hasMark = /^(efbbbf|fffe|feff)/.test(chunk.toString('hex', 0, 3));
      const isOfSpreadsheet = hasMark || named !== undefined || delimiter !== ',';
      reader = new RecordReader({ delimiter, escape: options.escape, isOfSpreadsheet });
    }
    yield* reader.read(text);
  }
  if (reader === undefined) return;
  yield* reader.read(decoder?.decode() ?? '');
  yield* reader.end();
}
