/** The table that a URL names, as export and import of CSV see it. */
import { FolkmootError } from '../../base/errors.ts';
import { type RawColumn, Refusal } from '../cassandra/raw-connection.ts';
import type { CqlServer } from '../cassandra/server.ts';

export interface CsvTable {
  /** With its keyspace, for statements. */
  readonly name: string;
  /** In the order of `SELECT *`, which is COPY's. */
  readonly columns: readonly RawColumn[];
  readonly hasHeader: boolean;
}

export function identifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** Closes the server afterwards. */
export async function withTable(server: CqlServer, work: (table: CsvTable) => Promise<void>): Promise<void> {
  if (server.path.length !== 2) {
    const cure = 'Name it in the URL: cassandra://HOST/KEYSPACE/TABLE.';
    throw new FolkmootError('OPTION_INVALID', 'A CSV file holds one table.', cure);
  }
  try {
    const name = server.path.map(identifier).join('.');
    const columns = await server.run((connection) => connection.columnsOf(name));
    await work({ name, columns, hasHeader: server.parameters.get('header') === 'true' });
  } catch (cause) {
    if (!(cause instanceof Refusal)) throw cause;
    throw new FolkmootError('BAD_REQUEST', `${server.name}: ${cause.message}`, 'Check the table.', { cause });
  } finally {
    server.close();
  }
}
