/** Loads a file as cqlsh's COPY FROM does. It is read twice, so that a file with a wrong value changes nothing. */

import { count } from '../../base/count.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { RawStatement } from '../cassandra/raw-connection.ts';
import type { CqlServer } from '../cassandra/server.ts';
import { type CsvTable, identifier, withTable } from './csv-table.ts';
import { isKey, type Kinds, type Row, rowsOf } from './file-rows.ts';
import { importOptions } from './import-options.ts';

const ROWS_IN_FLIGHT = 128;

export function importCsv(path: string, server: CqlServer, print: (line: string) => void): Promise<void> {
  return withTable(server, async (table) => {
    const options = importOptions(server.parameters);
    const kinds = await kindsOf(server);
    const destination = { columns: table.columns, kinds, options };
    let rows = 0;
    for await (const _ of rowsOf(path, destination)) rows += 1;
    const isCounting = table.columns.some(({ type }) => type.kind === 'native' && type.name === 'counter');
    const group = new Map<string, RawStatement>();
    const flush = async (): Promise<void> => {
      const results = await Promise.allSettled([...group.values()].map((each) => send(server, each, isCounting)));
      for (const result of results) if (result.status === 'rejected') throw result.reason;
      group.clear();
    };
    for await (const row of rowsOf(path, destination)) {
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
