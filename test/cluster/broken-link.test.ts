/** Changes of schemas and users while a node does not reach the leader of the metadata group. */
import cassandra from 'cassandra-driver';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { slotOfString } from '../../src/doors/redis/protocol/slot.ts';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const POLL = { timeout: DEADLINE_MS, interval: 100 };
const ROWS = 30;
const ids = Array.from({ length: ROWS }, (_, id) => id);

let cluster: Cluster;
afterEach(() => cluster.close());

/** Its founder, the first node, leads the metadata group. */
async function start(nodes: number): Promise<[ClusterNode, ClusterNode, ClusterNode, ...ClusterNode[]]> {
  cluster = await createCalmCluster({
    nodes,
    tablets: 2 * nodes,
    options: { postgres: 'off', 'request-timeout-ms': 2_000 },
  });
  return [...cluster.nodes] as [ClusterNode, ClusterNode, ClusterNode];
}

/** Sends everything to this node, once. */
async function cqlAt({ host, ports }: ClusterNode): Promise<cassandra.Client> {
  const { loadBalancing, retry } = cassandra.policies;
  const address = `${host}:${ports.cql}`;
  const client = new cassandra.Client({
    contactPoints: [address],
    credentials: { username: 'cassandra', password: 'cassandra' },
    policies: {
      loadBalancing: new loadBalancing.AllowListPolicy(new loadBalancing.RoundRobinPolicy(), [address]),
      retry: new retry.FallthroughRetryPolicy(),
    },
    socketOptions: { readTimeout: DEADLINE_MS },
  });
  onTestFinished(() => client.shutdown());
  await client.connect();
  return client;
}

function redisAt({ host, ports }: ClusterNode): (...command: [string, ...string[]]) => Promise<string> {
  const client = connectRedis({ host, port: ports.redisSingle }, DEADLINE_MS);
  onTestFinished(() => client.close());
  return (...command) =>
    client.send(...command).then((reply) => (reply as { text?: string } | null)?.text ?? String(reply), String);
}

test('after a TRUNCATE no node has the old rows, and no acknowledged row is lost', async () => {
  const [first, second, third] = await start(3);
  const [atFirst, atSecond, atThird] = await Promise.all([cqlAt(first), cqlAt(second), cqlAt(third)]);
  await atFirst.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
  await atFirst.execute('CREATE TABLE k.t (id int PRIMARY KEY)');
  for (const id of ids) await atFirst.execute(`INSERT INTO k.t (id) VALUES (${id})`);

  await cluster.disconnect([first, second]);
  await atFirst.execute('TRUNCATE k.t');
  const attempts = (statement: (id: number) => string) =>
    Promise.all(ids.map((id) => atSecond.execute(statement(id)).catch(() => undefined)));
  const [reads, writes] = await Promise.all([
    attempts((id) => `SELECT id FROM k.t WHERE id = ${id}`),
    attempts((id) => `INSERT INTO k.t (id) VALUES (${ROWS + id})`),
  ]);
  expect(reads.flatMap((result) => result?.rows ?? [])).toEqual([]);
  const acknowledged = ids.filter((id) => writes[id] !== undefined).map((id) => ROWS + id);
  // The node that reaches both serves every tablet.
  for (const id of ids) await atThird.execute(`INSERT INTO k.t (id) VALUES (${2 * ROWS + id})`);

  await cluster.heal();
  const healed = await (async () => {
    await expect.poll(() => redisAt(second)('GET', 'x'), POLL).toBe('null');
    return cqlAt(second);
  })();
  const found = (await healed.execute('SELECT id FROM k.t')).rows.map((row) => row['id']);
  expect(found).toEqual(expect.arrayContaining([...acknowledged, ...ids.map((id) => 2 * ROWS + id)]));
  expect(found.filter((id) => id < ROWS)).toEqual([]);
});

test('a removed user is served by no node: no log-in, no command, no message', async () => {
  const [first, second, third] = await start(3);
  const admin = redisAt(first);
  expect(await admin('ACL', 'SETUSER', 'anna', 'on', '>secret', '~*', '&*', '+@all')).toBe('OK');
  const session = redisAt(second);
  expect(await session('AUTH', 'anna', 'secret')).toBe('OK');
  expect(await session('READONLY')).toBe('OK');
  const subscriber = new Redis({
    host: second.host,
    port: second.ports.redisSingle,
    username: 'anna',
    password: 'secret',
    retryStrategy: () => null,
  });
  onTestFinished(() => subscriber.disconnect());
  const messages: string[] = [];
  subscriber.on('message', (_channel, message) => messages.push(message));
  await subscriber.subscribe('news');

  await cluster.disconnect([first, second]);
  expect(await admin('ACL', 'DELUSER', 'anna')).toBe('1');
  const keys = ids.map((id) => `key:${id}`);
  const [, ...replies] = await Promise.all([
    redisAt(third)('PUBLISH', 'news', 'not for her'),
    redisAt(second)('AUTH', 'anna', 'secret'),
    ...keys.flatMap((key) => [session('SET', key, 'hers'), session('GET', key)]),
  ]);
  expect(replies.filter((reply) => reply === 'OK' || reply === 'null' || reply === 'hers')).toEqual([]);
  await expect.poll(() => subscriber.status, POLL).toBe('end');
  expect(messages).toEqual([]);
  await cluster.heal();
  await expect.poll(() => redisAt(second)('AUTH', 'anna', 'secret'), POLL).toMatch(/WRONGPASS/);
  for (const key of keys) expect(await redisAt(third)('GET', key)).toBe('null');
});

test('a minority serves its own tablets without the metadata group, so the majority changes no user', async () => {
  const nodes = await start(5);
  const { tablets } = await cluster.status();
  const minority = nodes.slice(3) as [ClusterNode, ClusterNode];
  const own = tablets.find(({ replicas }) => minority.every(({ id }) => replicas.includes(id)));
  const key = Array.from({ length: 200 }, (_, n) => `key:${n}`).find((name) => {
    const slot = slotOfString(name);
    return own !== undefined && slot >= own.slots[0] && slot <= own.slots[1];
  }) as string;
  const [atMajority, atMinority] = [redisAt(nodes[0]), redisAt(minority[0])];
  expect(await atMajority('ACL', 'SETUSER', 'anna', 'on', '>secret', '~*', '+@all')).toBe('OK');

  await cluster.partition(nodes.slice(0, 3), minority);
  await cluster.waitFor((status) => status.nodes.some(({ alive }) => !alive));
  // Longer than any lease from before the partition.
  expect(await atMajority('ACL', 'DELUSER', 'anna')).toMatch(/nothing was changed.*cannot be reached/);
  await expect.poll(() => atMinority('SET', key, 'served'), POLL).toBe('OK');
  await cluster.heal();
  await expect.poll(() => atMajority('ACL', 'DELUSER', 'anna'), POLL).toBe('1');
});
