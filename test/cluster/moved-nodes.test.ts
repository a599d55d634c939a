import cassandra from 'cassandra-driver';
import { Client } from 'pg';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { hasPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { folkmoot, until } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { StartedNodes } from '../support/started-nodes.ts';

const KEYS = 50;

let nodes: StartedNodes;

beforeAll(async () => {
  nodes = await StartedNodes.make('--tablets=6', `--postgres=${hasPostgres ? 'on' : 'off'}`);
});

afterAll(() => nodes?.close());

async function redis(address: NodeAddress, ...commands: string[][]): Promise<unknown[]> {
  const client = connectRedis({ host: address.host, port: address.ports.redisSingle });
  try {
    return await Promise.all(commands.map((command) => client.send(...command)));
  } finally {
    client.close();
  }
}

async function cql(address: NodeAddress, ...statements: string[]): Promise<unknown[]> {
  const client = new cassandra.Client({
    contactPoints: [address.host],
    localDataCenter: 'datacenter1',
    protocolOptions: { port: address.ports.cql },
  });
  try {
    let rows: unknown[] = [];
    for (const statement of statements) rows = (await client.execute(statement)).rows ?? [];
    return rows.map((row) => ({ ...(row as object) }));
  } finally {
    await client.shutdown();
  }
}

async function sql({ host, ports }: NodeAddress, text: string): Promise<unknown[]> {
  const client = new Client({ host, port: ports.postgres, user: 'postgres', database: 'postgres' });
  await client.connect();
  try {
    return (await client.query(text)).rows as unknown[];
  } finally {
    await client.end();
  }
}

/** Everything that was written is read through every node, and the cluster names the nodes where they are. */
async function expectWhole(members: readonly NodeAddress[]): Promise<void> {
  const keys = Array.from({ length: KEYS }, (_, n) => n);
  for (const address of members) {
    const values = await redis(address, ...keys.map((n) => ['GET', `key:${n}`]));
    expect(values).toEqual(keys.map((n) => `value ${n}`));
    expect(await cql(address, 'SELECT name FROM shop.items WHERE id = 1')).toEqual([{ name: 'lamp' }]);
    const admin = [`--host=${address.host}`, `--admin-port=${address.ports.admin}`];
    const status = JSON.parse((await folkmoot('status', '--json', ...admin)).stdout) as {
      nodes: { host: string; alive: boolean }[];
    };
    expect(status.nodes.map(({ host, alive }) => [host, alive])).toEqual(members.map(({ host }) => [host, true]));
    if (!hasPostgres) continue;
    await until(
      `SQL through ${address.host}`,
      async () => JSON.stringify(await sql(address, 'SELECT * FROM kept').catch(() => [])) === '[{"answer":42}]',
      DEADLINE_MS,
    );
  }
}

test('nodes come back under other addresses: one alone, then all at once', { timeout: 5 * DEADLINE_MS }, async () => {
  const [a, b, c, d, e] = (await freeAddresses(5)) as [NodeAddress, NodeAddress, NodeAddress, NodeAddress, NodeAddress];
  await nodes.startAll([a, b, c], DEADLINE_MS);
  await redis(a, ...Array.from({ length: KEYS }, (_, n) => ['SET', `key:${n}`, `value ${n}`]));
  await cql(
    a,
    "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    'CREATE TABLE shop.items (id int PRIMARY KEY, name text)',
    "INSERT INTO shop.items (id, name) VALUES (1, 'lamp')",
  );
  if (hasPostgres) await sql(a, 'CREATE TABLE kept AS SELECT 42 AS answer');

  expect(await nodes.stop(1)).toEqual([0]);
  // It is told of no address but its own, and finds the others where they were.
  await nodes.start(1, d, [d]).ready(DEADLINE_MS);
  await expectWhole([a, d, c]);

  expect(await nodes.stop(0, 1, 2)).toEqual([0, 0, 0]);
  // Two have the address that another one had, and one has a new one.
  await nodes.startAll([c, e, a], DEADLINE_MS);
  await expectWhole([c, e, a]);
});
