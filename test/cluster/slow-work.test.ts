/** Work that keeps a node's main thread for longer than its peers wait for a stuck one. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { RespError, type RespValue } from '../../src/clients/redis/resp-connection.ts';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { busiest, tagIn, untilBalanced } from '../support/load.ts';

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3, tablets: 6, options: { postgres: 'off' } });
  await untilBalanced(cluster);
});
afterAll(() => cluster.close());

async function send({ host, ports }: ClusterNode, ...command: string[]): Promise<RespValue> {
  const client = connectRedis({ host, port: ports.redisSingle }, 60_000);
  return await client.send(...command).finally(() => client.close());
}

/** A key, and a node that has to forward commands for it. */
async function keyLedElsewhere(): Promise<{ key: string; origin: ClusterNode }> {
  const { node, tablets } = await busiest(cluster);
  const tablet = (await cluster.status()).tablets.find(({ id }) => id === tablets[0]);
  const origin = cluster.nodes.find((other) => other !== node);
  if (tablet === undefined || origin === undefined) throw new Error(`${node.name} leads nothing`);
  return { key: `{${tagIn(tablet)}}`, origin };
}

async function limitScripts(limit_ms: number): Promise<void> {
  for (const node of cluster.nodes) await send(node, 'CONFIG', 'SET', 'busy-reply-threshold', String(limit_ms));
}

test('a read-only script runs on one node only, also for longer than a connection may be silent', async () => {
  await limitScripts(7_000);
  const { key, origin } = await keyLedElsewhere();
  const reply = await send(origin, 'EVAL_RO', 'while true do end', '1', key);
  expect(reply instanceof RespError ? reply.text : reply).toContain('the script was ended after 7000 ms');
  const logs = await Promise.all(cluster.nodes.map((node) => send(node, 'SLOWLOG', 'GET')));
  expect(logs.flat(3).filter((word) => String(word) === 'EVAL_RO')).toHaveLength(1);
});

test('a script that writes after three seconds is committed and answered', async () => {
  await limitScripts(60_000);
  const { key, origin } = await keyLedElsewhere();
  const script = "for n = 1, tonumber(ARGV[1]) do end return redis.call('incr', KEYS[1])";
  // Scripts have no clock: the loop grows until it is long enough.
  for (let run = 1, rounds = 1e7, took_ms = 0; took_ms < 3_000; run++, rounds *= Math.min(10, 3_500 / took_ms)) {
    const begin_ms = performance.now();
    expect(await send(origin, 'EVAL', script, '1', key, String(rounds))).toBe(run);
    took_ms = performance.now() - begin_ms;
  }
});

test('a script that publishes without end is refused, and has no effect', async () => {
  await limitScripts(60_000);
  const { key, origin } = await keyLedElsewhere();
  const script = `redis.call('set', KEYS[1], 'x') local text = string.rep('m', 100000)
    for n = 1, 4000 do redis.call('publish', 'c' .. n, text) end return 'all'`;
  const reply = await send(origin, 'EVAL', script, '1', `${key}:published`);
  expect(reply instanceof RespError ? reply.text : reply).toContain('publishes more than');
  expect(await send(origin, 'EXISTS', `${key}:published`)).toBe(0);
});
