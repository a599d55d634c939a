/** What 1,000 requests that arrive together cost a cluster of three with 12 tablets, in log entries, peer frames and socket writes. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Queue } from 'bullmq';
import cassandra from 'cassandra-driver';
import { Cluster, Redis } from 'ioredis';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { LinkOutput } from '../../src/cluster/transport/output.ts';
import { completeNodeOptions, Node } from '../../src/index.ts';
import { PendingBatch } from '../../src/storage/overlay/pending-batch.ts';
import { RaftFrameWriter } from '../../src/tablet/peers/raft-frame.ts';
import { freePorts } from '../support/ports.ts';

// The thread of the heartbeats runs built code.
vi.mock(
  '../../src/node/worker-liveness.ts',
  () => import(new URL('../../dist/node/worker-liveness.js', import.meta.url).href),
);

const COUNT = 1_000;
const host = '127.0.0.1';
const numbers = Array.from({ length: COUNT }, (_, index) => index);

let folder: string;
let nodes: Node[];
let direct: Cluster;
let single: Redis;
let session: cassandra.Client;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'folkmoot-batching-'));
  const all = [await freePorts(), await freePorts(), await freePorts()] as const;
  const shared = { tablets: 12, join: all.map(({ peer }) => `${host}:${peer}`) };
  nodes = all.map(
    (ports, at) =>
      new Node(completeNodeOptions({ ...shared, name: `n${at}`, dataFolder: join(folder, `${at}`), ports })),
  );
  const started = Promise.all(nodes.map((node) => node.start()));
  await Promise.all(nodes.map((node) => node.whenListening()));
  await vi.waitFor(() => nodes[0]?.init(), 30_000);
  await started;
  const led = (leader: number) => nodes[0]?.status().tablets.filter((tablet) => tablet.leader === leader).length;
  await vi.waitFor(() => expect([1, 2, 3].map(led)).toEqual([4, 4, 4]), 60_000);
  [direct, single] = [new Cluster([{ host, port: all[0].redis }]), new Redis(all[0].redisSingle, host)];
  session = new cassandra.Client({ contactPoints: [`${host}:${all[0].cql}`], localDataCenter: 'datacenter1' });
  await session.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
  await session.execute('CREATE TABLE k.t (id int PRIMARY KEY, v int)');
}, 120_000);

afterAll(async () => {
  for (const client of [direct, single]) client.disconnect();
  await session.shutdown();
  await Promise.all(nodes.map((node) => node.stop()));
  await rm(folder, { recursive: true, force: true });
});

/** One for each request would be 1,000 entries and 4,000 frames. The bounds leave room for a slow machine's shorter turns. */
async function expectShared(work: () => Promise<unknown>): Promise<void> {
  const replyWrites = async () => Number(/total_writes_processed:(\d+)/.exec(await single.info('stats'))?.[1]);
  const before = await replyWrites();
  const spies = [
    vi.spyOn(PendingBatch.prototype, 'seal'),
    vi.spyOn(RaftFrameWriter.prototype, 'bytes'),
    vi.spyOn(LinkOutput.prototype, 'flush'),
  ];
  await work();
  const [entries, frames, peerWrites] = spies.map(({ mock }) => mock.calls.length);
  vi.restoreAllMocks();
  expect(entries).toBeLessThan(200);
  expect(frames).toBeLessThan(400);
  expect(peerWrites).toBeLessThan(600);
  expect((await replyWrites()) - before).toBeLessThan(50);
}

async function send(client: Redis | Cluster, lines: string[]): Promise<void> {
  const calls = lines.map((line) => line.split(' ')).map(([name = '', ...args]) => client.call(name, args));
  expect(await Promise.all(calls)).not.toContain(null);
}

test.each([
  ['set # v', 'get #'],
  ['hset # f v', 'hget # f'],
  ['lpush # v', 'lindex # 0'],
  ['zadd # 1 v', 'zscore # v'],
])('%s and %s, at both ports', async (...lines) => {
  for (const line of lines) {
    const all = numbers.map((index) => line.replace('#', `${lines[0][0]}:${index}`));
    for (const client of [direct, single]) await expectShared(() => send(client, all));
  }
});

test.each(["eval return(redis.call('incr',KEYS[1])) 1 n#", 'publish c #', 'mget n# #n'])('incr with %s', (other) => {
  const lines = numbers.map((index) => (index % 2 === 0 ? 'incr n#' : other).replaceAll('#', `${index}`));
  return expectShared(() => send(single, lines));
});

test('BullMQ jobs', async () => {
  const queue = new Queue('{jobs}', { connection: { host, port: single.options.port as number } });
  await queue.add('first', {});
  await expectShared(() => queue.addBulk(numbers.map((data) => ({ name: 'job', data }))));
  await queue.close();
});

test.each(['INSERT INTO k.t (id, v) VALUES (?, 1)', 'SELECT v FROM k.t WHERE id = ?'])('%s', async (text) => {
  const run = (id: number) => session.execute(text, [id], { prepare: true });
  await run(0);
  await expectShared(() => Promise.all(numbers.map(run)));
});
