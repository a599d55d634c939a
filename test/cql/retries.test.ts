/** A driver whose retries and speculative execution are on, and a node that is paused with the driver's first attempts in its socket. */
import cassandra from 'cassandra-driver';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const KEYS = Array.from({ length: 30 }, (_, k) => k);
const EVENTUALLY = { timeout: DEADLINE_MS, interval: 100 };
const { loadBalancing, speculativeExecution } = cassandra.policies;

let cluster: Cluster;
let client: cassandra.Client;

beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3, options: { postgres: 'off' } });
  client = new cassandra.Client({
    contactPoints: cluster.nodes.map(({ host }) => host),
    protocolOptions: { port: cluster.nodes[0]?.ports.cql ?? 0 },
    credentials: { username: 'cassandra', password: 'cassandra' },
    queryOptions: { prepare: true, isIdempotent: true },
    policies: {
      loadBalancing: new loadBalancing.RoundRobinPolicy(),
      speculativeExecution: new speculativeExecution.ConstantSpeculativeExecutionPolicy(100, 2),
    },
  });
  await client.execute(
    "CREATE KEYSPACE IF NOT EXISTS r WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  );
  await client.execute('CREATE TABLE IF NOT EXISTS r.orders (k int PRIMARY KEY, state text)');
}, 120_000);

afterAll(async () => {
  await client.shutdown();
  await cluster.close();
});

const SET = 'INSERT INTO r.orders (k, state) VALUES (?, ?)';
const DELETE = 'DELETE FROM r.orders WHERE k = ?';
const isPaid = (k: number): boolean => k % 2 === 0;

async function states(): Promise<Record<number, string>> {
  const { rows } = await client.execute('SELECT k, state FROM r.orders');
  return Object.fromEntries(rows.map((row) => [row['k'], row['state']]));
}

async function supersededWrites(): Promise<number> {
  let sum = 0;
  for (const { host, ports } of cluster.nodes) {
    const text = await (await fetch(`http://${host}:${ports.admin}/metrics`)).text();
    sum += Number(/^folkmoot_cql_superseded_writes_total\S* (\d+)$/m.exec(text)?.[1]);
  }
  return sum;
}

test('attempts that the driver has given up undo no later write', { timeout: 180_000 }, async () => {
  // Every node has prepared both statements before one is paused.
  for (const k of KEYS) await client.execute(SET, [k, 'new']);
  for (const k of KEYS) await client.execute(DELETE, [k]);
  const paused = cluster.nodes[2] as ClusterNode;
  const host = client.hosts.values().find(({ address }) => address.startsWith(`${paused.host}:`)) as cassandra.Host;
  const others = client.hosts.values().filter((other) => other !== host);
  cluster.pause(paused);
  await Promise.all(KEYS.map((k) => vi.waitFor(() => client.execute(SET, [k, 'pending']), EVENTUALLY)));
  // Not through the paused node, which would repeat these after the first ones.
  const later = (k: number) => {
    const options = { host: others[k % 2] } as cassandra.QueryOptions;
    return isPaid(k) ? client.execute(SET, [k, 'paid'], options) : client.execute(DELETE, [k], options);
  };
  await Promise.all(KEYS.map((k) => vi.waitFor(() => later(k), EVENTUALLY)));
  const expected = Object.fromEntries(KEYS.filter(isPaid).map((k) => [k, 'paid']));

  await cluster.resume(paused);
  await expect.poll(() => client.getState().getInFlightQueries(host), EVENTUALLY).toBe(0);
  expect(await vi.waitFor(states, EVENTUALLY)).toEqual(expected);
  expect(await supersededWrites()).toBeGreaterThan(0);
});

test('only a superuser switches the order, and every node has it at once', { timeout: 120_000 }, async () => {
  const SWITCH = "UPDATE system_views.settings SET value = ? WHERE name = 'write_order'";
  await client.execute("CREATE ROLE IF NOT EXISTS ann WITH PASSWORD = 'a long secret' AND LOGIN = true");
  await client.execute('GRANT ALL ON ALL KEYSPACES TO ann');
  const ann = new cassandra.Client({
    contactPoints: cluster.nodes.map(({ host }) => host),
    protocolOptions: { port: cluster.nodes[0]?.ports.cql ?? 0 },
    localDataCenter: 'datacenter1',
    credentials: { username: 'ann', password: 'a long secret' },
  });
  await expect(ann.execute(SWITCH, ['arrival']).finally(() => ann.shutdown())).rejects.toThrow('Only superusers');

  await client.execute(SWITCH, ['arrival']);
  for (const [k] of cluster.nodes.entries()) {
    await client.execute(SET, [k, 'arrived last'], { timestamp: 1 });
    expect((await states())[k]).toBe('arrived last');
  }
});
