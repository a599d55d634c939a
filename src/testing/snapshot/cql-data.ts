/** The schema and the rows of all CQL keyspaces. Rows come back with their write times, and with the time to live that they had left. */
import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { Consistency } from '../../doors/cql/protocol/messages.ts';
import type { Cell } from '../../doors/cql/types/composite.ts';
import type { RawPage } from '../../transfer/cassandra/raw-connection.ts';
import { RowCopier } from '../../transfer/cassandra/row-copier.ts';
import { CqlServer } from '../../transfer/cassandra/server.ts';
import { readKeyspace, type SourceTable } from '../../transfer/cassandra/source-schema.ts';
import { urlsOf } from '../urls.ts';
import { allEnded, type DoorData, type Visit } from './door-data.ts';

/** A row of DESCRIBE SCHEMA, whose names have quotes where they need them. */
interface SchemaItem {
  readonly keyspace: string;
  readonly type: string;
  readonly name: string;
  readonly create: string;
}

interface SavedTable {
  readonly table: SourceTable;
  readonly copier: RowCopier;
  readonly rows: readonly (readonly Cell[])[];
}

const PAGE_ROWS = 1_000;
const ROWS_AT_ONCE = 128;
/** What can be dropped by its name alone. */
const DROPPED_AS: Readonly<Record<string, string>> = {
  table: 'TABLE',
  index: 'INDEX',
  materialized_view: 'MATERIALIZED VIEW',
  type: 'TYPE',
};

export async function readCql(visit: Visit): Promise<DoorData> {
  const source = connect(visit);
  const schema = await schemaOf(source);
  const tables: SavedTable[] = [];
  for (const keyspace of keyspacesOf(schema)) {
    // The name of a keyspace has no quote of its own.
    for (const table of (await readKeyspace(source, keyspace.replaceAll('"', ''))).tables) {
      const copier = new RowCopier(table, true, table.defaultTtl_s);
      tables.push({ table, copier, rows: await rowsOf(source, copier) });
    }
  }
  return {
    async prepare(later) {
      const server = connect(later);
      const changes = schemaChanges(schema, await schemaOf(server));
      return async () => {
        for (const statement of changes) await server.change(statement);
        await allEnded(tables.map((table) => refill(server, table)));
      };
    },
  };
}

/** The statements that turn the schema `now` into `saved`. A keyspace that has more than gained objects is made anew. */
function schemaChanges(saved: readonly SchemaItem[], now: readonly SchemaItem[]): string[] {
  return keyspacesOf([...saved, ...now]).flatMap((keyspace) => {
    const onlyIn = (one: readonly SchemaItem[], other: readonly SchemaItem[]): SchemaItem[] =>
      one.filter((item) => item.keyspace === keyspace && !other.some(({ create }) => create === item.create));
    const added = onlyIn(now, saved).reverse();
    if (onlyIn(saved, now).length === 0 && added.every(({ type }) => type in DROPPED_AS))
      return added.map(({ type, name }) => `DROP ${DROPPED_AS[type]} IF EXISTS ${keyspace}.${name}`);
    return [`DROP KEYSPACE IF EXISTS ${keyspace}`, ...onlyIn(saved, []).map(({ create }) => create)];
  });
}

async function refill(server: CqlServer, { table, copier, rows }: SavedTable): Promise<void> {
  const found = await rowsOf(server, copier, rows.length + 1);
  if (isDeepStrictEqual(found, rows)) return;
  await server.change(`TRUNCATE ${table.qualified}`);
  const write = async (row: readonly Cell[], before: readonly Cell[] | undefined): Promise<void> => {
    const statements = await copier.statements(row, before, null);
    if (statements.length > 0)
      await server.run((connection) => connection.batch(table.isCounter ? 'counter' : 'unlogged', statements));
  };
  for (let first = 0; first < rows.length; first += ROWS_AT_ONCE)
    await allEnded(rows.slice(first, first + ROWS_AT_ONCE).map((row, at) => write(row, rows[first + at - 1])));
}

/** Reads no further page once it has `enough`. */
async function rowsOf(server: CqlServer, { select }: RowCopier, enough = Infinity): Promise<(readonly Cell[])[]> {
  const rows: (readonly Cell[])[] = [];
  let from: Cell = null;
  do {
    const page: RawPage = await server.run((connection) =>
      connection.page(select, Consistency.QUORUM, PAGE_ROWS, from),
    );
    rows.push(...page.rows);
    from = page.next;
  } while (from !== null && rows.length < enough);
  return rows;
}

/** Each item after those that it needs. */
async function schemaOf(server: CqlServer): Promise<SchemaItem[]> {
  const rows = await server.run((connection) => connection.rowsOf('DESCRIBE SCHEMA'));
  return rows.map((row) => {
    const [keyspace = '', type = '', name = '', create = ''] = row.map(String);
    return { keyspace, type, name, create };
  });
}

function keyspacesOf(schema: readonly SchemaItem[]): string[] {
  return [...new Set(schema.map(({ keyspace }) => keyspace))];
}

function connect({ address, ca, closeLater }: Visit): CqlServer {
  return closeLater(new CqlServer(urlsOf(address, ca).cql, undefined, ca === undefined ? undefined : readFileSync(ca)));
}
