/** Loads a file as cqlsh's COPY FROM does. It is read twice, so that a file with a wrong value changes nothing. */

import { counted } from '../../base/count.ts';
import { FolkmootError } from '../../base/errors.ts';
import { type RawStatement, Refusal } from '../cassandra/raw-connection.ts';
import type { CqlServer } from '../cassandra/server.ts';
import { type InputFile, withInputFile } from '../input-file.ts';
import { fileError } from '../whole-file.ts';
import { type CsvTable, identifier, withTable } from './csv-table.ts';
import { type Destination, isKey, type Kinds } from './destination.ts';
import { type FileRow, type Row, rowsOf } from './file-rows.ts';
import { importOptions } from './import-options.ts';
import { RepeatedKeys } from './repeated-keys.ts';

const ROWS_IN_FLIGHT = 128;

export function importCsv(path: string, server: CqlServer, print: (line: string) => void): Promise<void> {
  return withTable(server, async (table) => {
    const options = importOptions(server.parameters);
    const to = { columns: table.columns, kinds: await kindsOf(server), options };
    const written = await withInputFile(path, async (file) => {
      const { rows, warnings } = await check(file, to);
      for (const warning of warnings) print(`warning: ${path}: ${warning}`);
      return load(file, rows, server, table, to);
    }).catch((error: unknown) => {
      throw fileError(error, path);
    });
    print(`${server.path.join('.')}: ${counted(written, 'row')} imported`);
  });
}

async function check(file: InputFile, to: Destination): Promise<{ rows: number; warnings: string[] }> {
  // Rows of counters with one key are added up.
  const keys = hasCounters(to) ? undefined : new RepeatedKeys();
  const warnings: string[] = [];
  let rows = 0;
  for await (const { line, row } of rowsOf(file, to, { warn: (warning) => warnings.push(warning) })) {
    keys?.add(keyOf(row, to.kinds), line);
    rows += 1;
  }
  return { rows, warnings: rows === 0 ? ['the file has no rows'] : [...warnings, ...(keys?.findings() ?? [])] };
}

/** Resolves with the number of rows that the server has acknowledged. */
async function load(file: InputFile, checked: number, server: CqlServer, table: CsvTable, to: Destination) {
  const isCounting = hasCounters(to);
  const insert = inserter(table);
  const group = new Map<string, FileRow>();
  let written = 0;
  const stopped = (text: string, cause?: unknown): FolkmootError => {
    const again = isCounting ? 'TRUNCATE the table and import again' : 'run the command again';
    const cure = `${counted(written, 'row')} had been written. Remove the cause, then ${again}.`;
    return new FolkmootError('BAD_REQUEST', text, cure, { cause });
  };
  const write = async ({ row }: FileRow): Promise<void> => {
    await send(server, isCounting ? increment(table, row, to.kinds) : insert(row), isCounting);
    written += 1;
  };
  const flush = async (): Promise<void> => {
    const rows = [...group.values()];
    group.clear();
    for (const [at, result] of (await Promise.allSettled(rows.map(write))).entries()) {
      if (result.status === 'fulfilled') continue;
      if (!(result.reason instanceof Refusal)) throw result.reason;
      throw stopped(`${file.name}, line ${rows[at]?.line}: ${result.reason.message}`, result.reason);
    }
  };
  const changed = (cause?: unknown) => stopped(`${file.name} has changed since it was checked`, cause);
  for await (const each of rowsOf(file, to, { errorOf: changed })) {
    const key = keyOf(each.row, to.kinds);
    // Of two rows with one key the later one counts.
    if (group.has(key) || group.size === ROWS_IN_FLIGHT) await flush();
    group.set(key, each);
  }
  await flush();
  if (written !== checked) throw changed();
  return written;
}

function hasCounters({ columns }: Destination): boolean {
  return columns.some(({ type }) => type.kind === 'native' && type.name === 'counter');
}

function keyOf(row: Row, kinds: Kinds): string {
  let key = '';
  for (const [name, cell] of row) if (isKey(kinds, name)) key += `${cell?.toString('hex')},`;
  return key;
}

async function kindsOf(server: CqlServer): Promise<Kinds> {
  const [keyspace, table] = server.path.map((name) => `'${name.replaceAll("'", "''")}'`);
  const columns = await server.json<{ column_name: string; kind: string }>(
    `column_name, kind FROM system_schema.columns WHERE keyspace_name = ${keyspace} AND table_name = ${table}`,
  );
  return new Map(columns.map(({ column_name, kind }) => [column_name, kind]));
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

/** For the rows of one file. Each has all of the file's columns, or those of its partition, so their number tells the statement. */
function inserter({ name }: CsvTable): (row: Row) => RawStatement {
  const texts: string[] = [];
  const textOf = (names: readonly string[]): string =>
    `INSERT INTO ${name} (${names.map(identifier)}) VALUES (${names.map(() => '?')})`;
  return (row) => {
    const text = texts[row.size] ?? textOf([...row.keys()]);
    texts[row.size] = text;
    return { text, values: [...row.values()] };
  };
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
