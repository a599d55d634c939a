/** Programs that live by scripts, while the leader of their keys is killed. */
import type { Cluster } from 'folkmoot/testing';
import { Redis, Cluster as RedisCluster } from 'ioredis';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { busiest, tagIn } from '../support/load.ts';

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3 });
});
afterAll(() => cluster.close());

async function leader(): Promise<{ tag: string; node: Cluster['nodes'][number] }> {
  const { node, tablets } = await busiest(cluster);
  const tablet = (await cluster.status()).tablets.find(({ id }) => id === tablets[0]);
  if (tablet === undefined) throw new Error(`${node.name} leads nothing`);
  return { tag: tagIn(tablet), node };
}

test('ioredis: a command of its own goes on, and its script is never unknown', async () => {
  const { tag, node } = await leader();
  const redis = new RedisCluster(
    cluster.nodes.map(({ host, ports }) => ({ host, port: ports.redis })),
    // By default it gives up before a calm cluster has failed over.
    {
      maxRedirections: 1_000,
      scripts: { add: { numberOfKeys: 1, lua: "return redis.call('incrby', KEYS[1], ARGV[1])" } },
    },
  );
  redis.on('error', () => undefined);
  const add = (amount: number): Promise<number> =>
    (redis as unknown as { add(key: string, amount: number): Promise<number> }).add(`{${tag}}:sum`, amount);
  expect(await add(5)).toBe(5);
  const sha = await redis.script('LOAD', "return redis.call('get', KEYS[1])");

  await cluster.kill(node);
  expect(await add(7)).toBe(12);
  expect(await redis.evalsha(String(sha), 1, `{${tag}}:sum`)).toBe('12');
  for (const { host, ports } of cluster.nodes.filter(({ running }) => running)) {
    const single = new Redis({ host, port: ports.redisSingle });
    expect(await single.evalsha(String(sha), 1, `{${tag}}:sum`)).toBe('12');
    single.disconnect();
  }
  await cluster.start(node);
  const restarted = new Redis({ host: node.host, port: node.ports.redisSingle });
  expect(await restarted.evalsha(String(sha), 1, `{${tag}}:sum`)).toBe('12');
  restarted.disconnect();
  redis.disconnect();
});
