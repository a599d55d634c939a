/** Clients of the single-endpoint port on living nodes while a leader dies. `FAILOVER_ROUNDS=100` kills so many. */
import { type Cluster, type ClusterNode, createCluster } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { DEADLINE_MS } from '../support/deadline.ts';
import { busiest, print, untilReplicated } from '../support/load.ts';

const ROUNDS = Number(process.env['FAILOVER_ROUNDS'] ?? 3);
const CLIENTS = 50;
const PATIENTLY = { timeout: DEADLINE_MS, interval: 20 };

let cluster: Cluster;
beforeAll(async () => {
  cluster = await createCluster({ nodes: 3, options: { postgres: 'off' } });
});
afterAll(() => cluster.close());

/** Each gives `count` for its `count`th call, if every call before it has had its effect once and got its own reply. */
const WRITES: readonly ((redis: Redis, key: string, count: number) => Promise<unknown>)[] = [
  (redis, key) => redis.incr(key),
  (redis, key) => redis.eval("return redis.call('HINCRBY', KEYS[1], 'n', 1)", 1, key),
  async (redis, key) => (await redis.multi().set(`{${key}}x`, 'y').incr(key).exec())?.[1]?.[1],
  async (redis, key, count) => {
    const length = await redis.rpush(key, count);
    return length === 1 ? Number((await redis.blpop(key, 5))?.[1]) : `a list of ${length}`;
  },
  async (redis, key, count) => ((await redis.setnx(key, count)) === 1 ? Number(await redis.getdel(key)) : 'taken'),
];

function startWriter({ host, ports }: ClusterNode, key: string, write: (typeof WRITES)[number], faults: string[]) {
  const redis = new Redis({ host, port: ports.redisSingle, retryStrategy: () => null });
  const writer = { count: 0, isOver: false, stop: async () => {} };
  const running = (async () => {
    while (!writer.isOver) {
      const reply = await write(redis, key, writer.count + 1).catch(String);
      writer.count += 1;
      if (reply === writer.count) continue;
      faults.push(`${key}, write ${writer.count}: ${reply}`);
      writer.isOver = true;
    }
    redis.disconnect();
  })();
  writer.stop = () => {
    writer.isOver = true;
    return running;
  };
  return writer;
}

async function untilAllHaveWritten(writers: readonly ReturnType<typeof startWriter>[]): Promise<void> {
  const before = writers.map(({ count }) => count);
  const hasWritten = ({ count, isOver }: (typeof writers)[number], at: number) =>
    isOver || count > (before[at] as number) + 2;
  await vi.waitUntil(() => writers.every(hasWritten), PATIENTLY);
}

async function recoveredAt({ host, ports }: ClusterNode): Promise<number> {
  const redis = new Redis({ host, port: ports.redisSingle });
  const info = await redis.info('everything').finally(() => redis.disconnect());
  return Number(/folkmoot_recovered_replies:(\d+)/.exec(info)?.[1]);
}

test(`in ${ROUNDS} deaths of a leader, each write of ${CLIENTS} clients takes effect once and gets its reply`, {
  timeout: DEADLINE_MS * (1 + ROUNDS),
}, async () => {
  const faults: string[] = [];
  let [writes, recovered] = [0, 0];
  for (let round = 0; round < ROUNDS; round += 1) {
    await untilReplicated(cluster, DEADLINE_MS);
    const { node: victim } = await busiest(cluster);
    const living = cluster.nodes.filter((node) => node !== victim);
    for (const node of living) recovered -= await recoveredAt(node);
    const writers = Array.from({ length: CLIENTS }, (_, at) =>
      startWriter(
        living[at % 2] as ClusterNode,
        `${round}:${at}`,
        WRITES[at % WRITES.length] as (typeof WRITES)[number],
        faults,
      ),
    );
    try {
      await untilAllHaveWritten(writers);
      await cluster.kill(victim);
      await untilAllHaveWritten(writers);
      await cluster.start(victim);
      await untilAllHaveWritten(writers);
    } finally {
      await Promise.all(writers.map(({ stop }) => stop()));
    }
    for (const { count } of writers) writes += count;
    for (const node of living) recovered += await recoveredAt(node);
  }
  print(`${ROUNDS} deaths: ${writes} writes, ${recovered} replies recovered from the log, ${faults.length} errors`);
  expect(faults).toEqual([]);
});
