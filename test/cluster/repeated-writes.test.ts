/**
 * Counts the increments that unmodified clients repeat while the cluster is disturbed, and compares with docs/retries.md.
 * `REPEAT_ROUNDS=6` disturbs it that often in each way, and prints the counts.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { CLIENTS, cqlClient, hasCurrentRedisPy, plainRedisPy, python } from '../support/incrementing-clients.ts';
import { untilReplicated } from '../support/load.ts';
import { needs } from '../support/programs.ts';

const ROUNDS = Number(process.env['REPEAT_ROUNDS'] ?? 1);
const PATIENTLY = { timeout: DEADLINE_MS, interval: 100 };
let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3, options: { postgres: 'off' } });
  const cql = cqlClient(cluster);
  await vi.waitFor(async () => {
    await cql.execute(
      "CREATE KEYSPACE IF NOT EXISTS repeats WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    );
    await cql.execute('CREATE TABLE IF NOT EXISTS repeats.counters (name text PRIMARY KEY, n counter)');
  }, PATIENTLY);
  await cql.shutdown();
}, 2 * DEADLINE_MS);
afterAll(() => cluster.close());

async function moveLeaders(to: ClusterNode): Promise<void> {
  // A transfer may meet the leader on its way back to the preferred node.
  for (const key of ['a', 'b', 'c', 'd']) await vi.waitFor(() => cluster.transfer(key, to), PATIENTLY);
}

async function killAndCutOff(victim: ClusterNode): Promise<void> {
  await cluster.kill(victim);
  await untilLedWithout(victim);
  await cluster.start(victim);
  const [next, ...others] = [...cluster.nodes.filter((node) => node !== victim), victim];
  await cluster.partition([next], others);
  await untilLedWithout(next);
  await cluster.heal();
}

async function untilLedWithout(gone: ClusterNode): Promise<void> {
  await vi.waitFor(async () => {
    const { tablets } = await cluster.status(cluster.nodes.find((node) => node !== gone));
    expect(tablets.filter(({ leader }) => leader === 0 || leader === gone.id)).toEqual([]);
  }, PATIENTLY);
}

/** The counters of both doors, also those whose calls have failed. */
async function readCounters(): Promise<Map<string, number>> {
  const { host, ports } = cluster.nodes[0] as ClusterNode;
  const [redis, cql] = [new Redis({ host, port: ports.redisSingle }), cqlClient(cluster)];
  const counters = new Map<string, number>();
  try {
    for await (const keys of redis.scanStream({ count: 2_000 }) as AsyncIterable<string[]>) {
      const values = keys.length === 0 ? [] : await redis.mget(keys);
      for (const [index, key] of keys.entries()) counters.set(key, Number(values[index]));
    }
    for await (const row of await cql.execute('SELECT name, n FROM repeats.counters'))
      counters.set(row['name'], Number(row['n']));
    return counters;
  } finally {
    redis.disconnect();
    await cql.shutdown();
  }
}

/** An address of the single-endpoint port that closes the connection in the place of the first reply to a command with `key`. */
async function losingReplyTo(key: string): Promise<string> {
  const { host, ports } = cluster.nodes[0] as ClusterNode;
  let hasLost = false;
  const server = createServer((client) => {
    const node = connect(ports.redisSingle, host);
    let isDoomed = false;
    client.on('data', (bytes) => {
      if (!hasLost && bytes.includes(`${key}\r\n`)) [hasLost, isDoomed] = [true, true];
      node.write(bytes);
    });
    node.on('data', (bytes) => (isDoomed ? client.destroy() : client.write(bytes)));
    client.on('error', () => undefined).on('close', () => node.destroy());
    node.on('error', () => undefined).on('close', () => client.destroy());
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test.skipIf(!hasCurrentRedisPy).each([
  { settings: 'default', count: 2 },
  { settings: 'once', count: 1 },
] as const)(
  `today's redis-py repeats a write whose reply was lost, unless it has the manual's setting: $settings${needs(hasCurrentRedisPy, 'what .ci/run installs')}`,
  async ({ settings, count }) => {
    const prefix = `lost-reply/${settings}`;
    const address = await losingReplyTo(`${prefix}:0`);
    const load = await plainRedisPy(settings, prefix, address);
    try {
      await vi.waitUntil(() => load.hasEnded(0), PATIENTLY);
    } finally {
      await load.stop();
    }
    expect((await readCounters()).get(`${prefix}:0`)).toBe(count);
    expect(readFileSync(new URL('../../docs/retries.md', import.meta.url), 'utf8')).toContain(
      '`retry=Retry(NoBackoff(), 0)`',
    );
  },
);

test.skipIf(python === undefined).each([
  { what: 'handovers', disturb: moveLeaders, losesConnections: false },
  { what: 'failures', disturb: killAndCutOff, losesConnections: true },
])(
  `during $what clients repeat no write but those that the manual names${needs(python !== undefined, 'python3-redis and python3-cassandra')}`,
  { timeout: 300_000 * ROUNDS },
  async ({ what, disturb, losesConnections }) => {
    const tallies = CLIENTS.map((client) => ({ client, prefix: `${what}/${client.name}/`, done: new Set<string>() }));
    for (let round = 0; round < ROUNDS; round += 1) {
      await untilReplicated(cluster, DEADLINE_MS);
      const running = await Promise.all(
        tallies.map(async (tally) => ({ ...tally, load: await tally.client.start(cluster, tally.prefix + round) })),
      );
      try {
        await vi.waitUntil(() => running.every(({ load }) => load.done().length >= 20), PATIENTLY);
        // redis-py 4.3 does not get over the death of the first node that it was given.
        await disturb(cluster.nodes[1 + (round % 2)] as ClusterNode);
      } finally {
        await Promise.all(running.map(({ load }) => load.stop()));
      }
      for (const { load, prefix, done } of running)
        for (const number of load.done()) done.add(`${prefix}${round}:${number}`);
    }
    const counters = await vi.waitFor(readCounters, PATIENTLY);
    for (const { client, prefix, done } of tallies) {
      const repeated = [...counters].filter(([name, value]) => name.startsWith(prefix) && value > 1);
      if (ROUNDS > 1)
        process.stdout.write(`${what}, ${client.name}: ${repeated.length} repeated, ${done.size} acknowledged\n`);
      expect
        .soft(
          [...done].filter((name) => !counters.has(name)),
          'lost',
        )
        .toEqual([]);
      if (!losesConnections || !client.repeatsAfterLostConnection) expect.soft(repeated).toEqual([]);
    }
  },
);
