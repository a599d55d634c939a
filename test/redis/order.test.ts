/** The order of one connection's commands and of messages, on three real nodes. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { tagIn, untilBalanced } from '../support/load.ts';

const WAIT = { timeout: DEADLINE_MS };
let cluster: Cluster;
let nodes: [ClusterNode, ClusterNode, ClusterNode];
/** Hash tags of different tablets. */
let tags: string[];

beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3 });
  await untilBalanced(cluster);
  nodes = [...cluster.nodes] as typeof nodes;
  tags = (await cluster.status()).tablets.filter(({ id }) => id > 1).map((tablet) => `{${tagIn(tablet)}}`);
});
afterAll(() => cluster.close());

async function connect({ host, ports }: ClusterNode, port = ports.redisSingle): Promise<Redis> {
  const redis = new Redis({ host, port, lazyConnect: true, retryStrategy: () => null });
  onTestFinished(() => redis.disconnect());
  await redis.connect();
  return redis;
}

async function subscribe(node: ClusterNode, channel: string): Promise<{ redis: Redis; messages: string[] }> {
  const redis = await connect(node);
  const messages: string[] = [];
  redis.on('message', (_, message) => messages.push(message));
  await redis.subscribe(channel);
  return { redis, messages };
}

const numbers = (count: number): string[] => Array.from({ length: count }, (_, index) => String(index));
const overtaken = (values: readonly number[]): number =>
  values.filter((value, index) => value < (values[index - 1] ?? 0)).length;

async function whileLeaderMoves(key: string, sendMore: () => void): Promise<void> {
  const timer = setInterval(sendMore, 1);
  try {
    for (const node of [...nodes, ...nodes]) await cluster.transfer(key, node);
  } finally {
    clearInterval(timer);
  }
}

test('pipelined writes and reads keep their order, and all succeed, while the leader moves', async () => {
  const tag = tags[0] as string;
  const clients = await Promise.all(nodes.map((node) => connect(node)));
  const replies = clients.map((): Promise<number>[] => []);
  await whileLeaderMoves(tag, () => {
    for (const [index, redis] of clients.entries()) {
      replies[index]?.push(redis.rpush(`${tag}${index}`, 'x'), redis.llen(`${tag}${index}`));
    }
  });
  for (const pending of replies) {
    const lengths = await Promise.all(pending);
    expect(lengths.filter((length, index) => length !== (index >> 1) + 1)).toEqual([]);
  }
});

test('on the cluster port those that are not redirected keep their order', async () => {
  const key = `${tags[0]}redirected`;
  const redis = await connect(nodes[0], nodes[0].ports.redis);
  const replies: Promise<number[]>[] = [];
  await whileLeaderMoves(key, () => {
    const moved = (error: Error): number[] => (error.message.startsWith('MOVED') ? [] : [-1]);
    replies.push(redis.incr(key).then((count) => [count], moved));
  });
  const counts = (await Promise.all(replies)).flat();
  expect(counts.map((count) => String(count - 1))).toEqual(numbers(counts.length));
});

test('pipelines of more commands than a node may have open at another keep their order', async () => {
  const tag = tags[1] as string;
  const leader = await cluster.leaderOf(tag);
  const origin = nodes.find((node) => node !== leader) as ClusterNode;
  const clients = await Promise.all(numbers(5).map(() => connect(origin)));
  const counts = await Promise.all(
    clients.map(async (redis, index) => {
      const replies = await redis.pipeline(numbers(12_000).map(() => ['incr', `${tag}count${index}`])).exec();
      expect(replies?.find(([error]) => error !== null)).toBeUndefined();
      return (replies ?? []).map(([, count]) => count as number);
    }),
  );
  expect(counts.map(overtaken)).toEqual([0, 0, 0, 0, 0]);
});

test('a consumer never gets the name of a job that is not there yet', async () => {
  const [jobs, queue] = [tags[2] as string, `${tags[3]}queue`];
  const [producer, consumer] = [await connect(nodes[0]), await connect(nodes[1])];
  const sent: Promise<unknown>[] = [];
  const missing: string[] = [];
  const consuming = (async () => {
    for (;;) {
      const [, name = ''] = (await consumer.blpop(queue, 0)) ?? [];
      if (name === 'end') return;
      const names = [name, ...((await consumer.lpop(queue, 1_000)) ?? [])];
      const last = names.findLast((each) => each !== 'end') as string;
      if ((await consumer.exists(last)) === 0) missing.push(last);
      if (names.includes('end')) return;
    }
  })();
  await whileLeaderMoves(jobs, () => {
    const name = `${jobs}job:${sent.length}`;
    sent.push(producer.set(name, 'work'), producer.rpush(queue, name));
  });
  await Promise.all([...sent, producer.rpush(queue, 'end'), consuming]);
  expect(missing).toEqual([]);
});

test('pipelines over all tablets see each other in order, and all succeed, while leaders move', async () => {
  const keys = tags.map((tag) => `${tag}round`);
  const [writer, ...readers] = (await Promise.all(nodes.map((node) => connect(node)))) as [Redis, Redis, Redis];
  let isMoving = true;
  const writing = (async () => {
    while (isMoving) await Promise.all([...keys, ...keys].map((key) => writer.incr(key)));
  })();
  const wrong: number[][] = [];
  // Each key is counted up behind the one before it, so one that is read later is at least as far.
  const reading = readers.map(async (reader, index) => {
    while (isMoving) {
      const counts: Promise<string | null>[] = [];
      for (const key of keys.toReversed()) {
        counts.push(reader.get(key));
        if (index === 0) await counts.at(-1);
      }
      const read = (await Promise.all(counts)).map(Number);
      if (overtaken(read) > 0) wrong.push(read);
    }
  });
  const moving = (async () => {
    for (const node of nodes) await Promise.all(keys.map((key) => cluster.transfer(key, node)));
  })().finally(() => {
    isMoving = false;
  });
  await Promise.all([writing, ...reading, moving]);
  expect(wrong).toEqual([]);
});

test('a pipeline over all tablets shares its log entries', async () => {
  const { host, ports } = nodes[0];
  const entries = async (): Promise<number> => {
    const metrics = await (await fetch(`http://${host}:${ports.admin}/metrics`)).text();
    return Number(/^folkmoot_raft_entries_total\S* (\d+)/m.exec(metrics)?.[1]);
  };
  const redis = await connect(nodes[0]);
  const before = await entries();
  const replies = await redis.pipeline(numbers(5_000).map((number) => ['set', `bulk:${number}`, 'x'])).exec();
  expect(new Set(replies?.map(([, reply]) => reply))).toEqual(new Set(['OK']));
  expect((await entries()) - before).toBeLessThan(1_000);
});

test('the messages of transactions on all nodes arrive in the order of their writes', async () => {
  const key = `${tags[4]}log`;
  const listeners = await Promise.all(nodes.map((node) => subscribe(node, 'log')));
  await Promise.all(
    nodes.map(async (node) => {
      const redis = await connect(node);
      for (const number of numbers(150)) {
        await redis.multi().rpush(key, `${node.name}.${number}`).publish('log', `${node.name}.${number}`).exec();
      }
    }),
  );
  const written = await (await connect(nodes[0])).lrange(key, 0, -1);
  await expect.poll(() => listeners.map(({ messages }) => messages.length), WAIT).toEqual([450, 450, 450]);
  for (const { messages } of listeners) expect(messages).toEqual(written);
});

test.each([true, false])('scripts and PUBLISH of one client arrive in order (waiting: %s)', async (waits) => {
  const channel = `mixed ${waits}`;
  const listeners = await Promise.all(nodes.map((node) => subscribe(node, channel)));
  const redis = await connect(nodes[0]);
  const script = "redis.call('incr', KEYS[1]) redis.call('publish', ARGV[1], ARGV[2])";
  for (const [index, number] of numbers(450).entries()) {
    const key = `${tags[index % tags.length]}mixed`;
    const reply = index % 3 === 0 ? redis.publish(channel, number) : redis.eval(script, 1, key, channel, number);
    if (waits) await reply;
  }
  await expect.poll(() => listeners.map(({ messages }) => messages.length), WAIT).toEqual([450, 450, 450]);
  for (const { messages } of listeners) expect(messages).toEqual(numbers(450));
});

async function whilePaused(node: ClusterNode, during: () => Promise<unknown>): Promise<void> {
  const redis = await connect(nodes[0], nodes[0].ports.redis);
  cluster.pause(node);
  try {
    await expect.poll(async () => String(await redis.cluster('NODES')), WAIT).toContain('fail');
    await during();
  } finally {
    await cluster.resume(node);
  }
  await expect.poll(async () => String(await redis.cluster('NODES')), WAIT).not.toContain('fail');
}

test('a subscriber whose node was paused gets every message', async () => {
  const { redis, messages } = await subscribe(nodes[2], 'paused');
  const publisher = await connect(nodes[0]);
  await whilePaused(nodes[2], () => Promise.all(numbers(500).map((number) => publisher.publish('paused', number))));
  await publisher.publish('paused', '500');
  await expect.poll(() => messages.at(-1), WAIT).toBe('500');
  expect(messages).toEqual(numbers(501));
  expect(redis.status).toBe('ready');
});

test('and is disconnected when they were too many to keep', async () => {
  const { redis } = await subscribe(nodes[2], 'flood');
  const publisher = await connect(nodes[0]);
  const message = Buffer.alloc(1_048_576);
  await whilePaused(nodes[2], () => Promise.all(numbers(34).map(() => publisher.publish('flood', message))));
  await expect.poll(() => redis.status, { timeout: 10_000 }).toBe('end');
});
