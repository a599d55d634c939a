/** Clients of the PostgreSQL door that write through all nodes, and remember what they were told. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster, ClusterNode, ClusterStatus } from 'folkmoot/testing';
import pg from 'pg';
import { NumberedRows, type RowDriver } from './numbered-rows.ts';

export type PostgresPicture = NonNullable<ClusterStatus['postgres']>;

const CONNECT_TIMEOUT_MS = 15_000;
const QUERY_TIMEOUT_MS = 15_000;

/** As the superuser of local clusters. */
export async function connectPostgres(node: ClusterNode): Promise<pg.Client> {
  const client = new pg.Client({
    host: node.host,
    port: node.ports.postgres,
    user: 'postgres',
    password: 'postgres',
    database: 'postgres',
    connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
    // A node that stands still answers nothing: its clients go elsewhere.
    query_timeout: QUERY_TIMEOUT_MS,
  });
  // A connection that breaks is told to whoever waits for an answer.
  client.on('error', () => undefined);
  await client.connect();
  return client;
}

/** Runs one statement on a connection of its own. */
export async function runSql(node: ClusterNode, sql: string): Promise<Record<string, unknown>[]> {
  const client = await connectPostgres(node);
  try {
    return (await client.query(sql)).rows;
  } finally {
    await client.end();
  }
}

/** The first value of the answer, straight from a node's server. */
export async function askServer(node: ClusterNode, sql: string): Promise<unknown> {
  const lock = readFileSync(join(node.dataFolder, 'postgres', 'data', 'postmaster.pid'), 'utf8').split('\n');
  const client = new pg.Client({ host: lock[4] ?? '', user: 'postgres' });
  // A server that stops tells its clients so, also between two requests.
  client.on('error', () => undefined);
  await client.connect();
  const { rows } = await client.query({ text: sql, rowMode: 'array' }).finally(() => client.end());
  return rows[0]?.[0];
}

/** The group as a node sees it. */
export async function groupOf(cluster: Cluster, node?: ClusterNode): Promise<PostgresPicture> {
  const { postgres } = await cluster.status(node);
  if (postgres === undefined) throw new Error('the cluster has no PostgreSQL servers');
  return postgres;
}

/** Waits until the group is as wanted; resolves with the node of the primary. */
export async function untilGroup(
  cluster: Cluster,
  what: string,
  is: (group: PostgresPicture) => boolean,
  timeout_ms = 90_000,
): Promise<ClusterNode> {
  const status = await cluster.waitFor(({ postgres }) => postgres !== undefined && is(postgres), { what, timeout_ms });
  const node = cluster.nodes.find(({ id }) => id === status.postgres?.primary);
  return node ?? (cluster.nodes[0] as ClusterNode);
}

/** Serving, with every server of the group in its place. */
export function isWhole(group: PostgresPicture): boolean {
  const standbys = group.servers.filter(({ role }) => role === 'standby').length;
  return group.availability === 'serving' && standbys === group.servers.length - 1;
}

const DRIVER: RowDriver<pg.Client> = {
  pause_ms: 20,
  connect: connectPostgres,
  insert: (client, id) => client.query('INSERT INTO ledger VALUES ($1)', [id]),
  allIds: async (node) => (await runSql(node, 'SELECT id FROM ledger')).map(({ id }) => id),
  end: (client) => client.end(),
  nameOf: codeOf,
};

/** Its errors are named by SQLSTATE, or else by their text. */
export class PostgresWriters extends NumberedRows<pg.Client> {
  static async start(cluster: Cluster, clients = 3): Promise<PostgresWriters> {
    const [node] = cluster.nodes.filter(({ running }) => running);
    if (node === undefined) throw new Error('no node runs');
    await runSql(node, 'CREATE TABLE IF NOT EXISTS ledger (id int PRIMARY KEY)');
    return new PostgresWriters(cluster, clients, DRIVER);
  }
}

function codeOf(error: unknown): string {
  if (error instanceof pg.DatabaseError) return error.code ?? error.message;
  return error instanceof Error ? error.message : String(error);
}
