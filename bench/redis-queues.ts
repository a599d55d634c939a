/**
 * Streams, blocking queues, pub/sub, scripts and BullMQ beside redis-server: `npm run bench:redis-queues`.
 * Both sides have three servers that sync each write. Clients talk to the leader, and on Redis a round of writes is
 * followed by WAIT 1 in the same pipeline. BullMQ cannot do that, so there Redis does not wait for a replica.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import type { Endpoint } from './load/client.ts';
import { makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import type { Deployment } from './servers/deployment.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';
import { ReplicatedRedis } from './servers/redis.ts';
import { askOnce, type Reply, RespClient } from './servers/resp-client.ts';
import { spreadOf } from './statistics.ts';

const flags = Flags.parse('Measures queues, pub/sub and scripts beside the redis-server of this machine.', {
  rounds: { default: '3', help: 'rounds of each row, after one to warm up' },
  seconds: { default: '3', help: 'how long a round lasts' },
});
const CLIENTS = 50;
const VALUE = 'v'.repeat(64);
const SCRIPT = "redis.call('incr', KEYS[1]) redis.call('expire', KEYS[1], 100) return redis.call('get', KEYS[1])";

interface Target {
  readonly leader: Endpoint;
  readonly servers: readonly Endpoint[];
  /** A new connection: sends lines in one pipeline, and resolves with their replies when they are replicated. */
  connect(): (...lines: string[]) => Promise<Reply[]>;
  readonly closers: (() => unknown)[];
}

/** Sets a row up. Each function that it returns is called in a loop of its own, and counts once a call. */
type Row = (target: Target) => Promise<(() => Promise<unknown>)[]>;

const clientsOf = (target: Target) => Array.from({ length: CLIENTS }, () => target.connect());
const repeating =
  (...lines: string[]): Row =>
  async (target) =>
    clientsOf(target).map((send) => () => send(...lines));

const consuming: Row = async (target) => {
  await target.connect()('XGROUP CREATE {q}events g $ MKSTREAM');
  return clientsOf(target).map((send, index) => async () => {
    const [, read] = await send(
      `XADD {q}events * f ${VALUE}`,
      `XREADGROUP GROUP g c${index} COUNT 1 STREAMS {q}events >`,
    );
    await send(`XACK {q}events g ${(read as [[string, [[string]]]])[0][1][0][0]}`);
  });
};

const handingOver: Row = async (target) => {
  const [take, give] = [target.connect(), target.connect()];
  return [() => Promise.all([take('BRPOPLPUSH {q}from {q}to 0'), give(`LPUSH {q}from ${VALUE}`)])];
};

const publishing =
  (listeners: number): Row =>
  async ({ leader, servers, closers }) => {
    let missing = 0;
    let heardByAll = (): void => undefined;
    const open = (endpoint: Endpoint): Redis => {
      const client = new Redis({ ...endpoint, enableReadyCheck: false });
      closers.push(() => client.disconnect());
      return client;
    };
    for (let index = 0; index < listeners; index += 1) {
      const listener = open(servers[(servers.indexOf(leader) + 1 + index) % servers.length] as Endpoint);
      await listener.subscribe('news');
      listener.on('message', () => {
        missing -= 1;
        if (missing === 0) heardByAll();
      });
    }
    const publisher = open(leader);
    const heard = () =>
      new Promise<void>((resolve) => {
        missing = listeners;
        heardByAll = resolve;
      });
    return [() => Promise.all([heard(), publisher.publish('news', VALUE)])];
  };

const scripting: Row = async (target) =>
  repeating(`EVALSHA ${await askOnce(target.leader, 'SCRIPT', 'LOAD', SCRIPT)} 1 {q}n`)(target);

const bullMq: Row = async ({ leader, closers }) => {
  const options = { connection: leader, prefix: '{q}' };
  const queue = new Queue<number>('jobs', options);
  const worker = new Worker<number>('jobs', async () => undefined, { ...options, concurrency: CLIENTS });
  const waiting = new Map<number, () => void>();
  worker.on('completed', ({ data }) => waiting.get(data)?.());
  closers.push(() => Promise.all([worker.close(), queue.close()]));
  return Array.from(
    { length: CLIENTS },
    (_, index) => () =>
      Promise.all([
        new Promise<void>((resolve) => waiting.set(index, resolve)),
        queue.add('job', index, { removeOnComplete: true }),
      ]),
  );
};

const ROWS: Readonly<Record<string, Row>> = {
  [`XADD, ${CLIENTS} clients`]: repeating(`XADD {q}log * f ${VALUE}`),
  [`XADD, XREADGROUP and XACK, ${CLIENTS} clients`]: consuming,
  'LPUSH to BRPOPLPUSH, one at a time': handingOver,
  'PUBLISH until 1 listener has it': publishing(1),
  'PUBLISH until 100 listeners have it': publishing(100),
  'PUBLISH until 1,000 listeners have it': publishing(1_000),
  [`EVALSHA with three calls, ${CLIENTS} clients`]: scripting,
  'the same three in MULTI': repeating('MULTI', 'INCR {q}n', 'EXPIRE {q}n 100', 'GET {q}n', 'EXEC'),
  [`BullMQ jobs, ${CLIENTS} at a time (Redis without WAIT)`]: bullMq,
};

async function perSecond(loops: readonly (() => Promise<unknown>)[]): Promise<number> {
  const start_ms = performance.now();
  const end_ms = start_ms + flags.number('seconds') * 1_000;
  let count = 0;
  await Promise.all(
    loops.map(async (once) => {
      for (; performance.now() < end_ms; count += 1) await once();
    }),
  );
  return (count * 1_000) / (performance.now() - start_ms);
}

/** The median of each row. */
async function measure(deployment: Deployment, servers: readonly Endpoint[], leader: Endpoint): Promise<number[]> {
  const wait = deployment.waitReplicas > 0 ? [`WAIT ${deployment.waitReplicas} 0`] : [];
  const closers: Target['closers'] = [];
  const connect: Target['connect'] = () => {
    const client = new RespClient(leader, 60_000);
    closers.push(() => client.close());
    return (...lines) => Promise.all([...lines, ...wait].map((line) => client.ask(...line.split(' '))));
  };
  const medians: number[] = [];
  for (const row of Object.values(ROWS)) {
    const loops = await row({ leader, servers, connect, closers });
    const rates: number[] = [];
    while (rates.length <= flags.number('rounds')) rates.push(await perSecond(loops));
    medians.push(spreadOf(rates.slice(1)).median);
    await Promise.all(closers.splice(0).map((close) => close()));
  }
  await deployment.stop();
  return medians;
}

async function measureFolkmoot(cluster: FolkmootCluster): Promise<number[]> {
  const singleEndpoints = cluster.nodes.map(({ host, port }) => ({ host, port: port + 1 }));
  const slot = Number(await askOnce(cluster.nodes[0] as Endpoint, 'CLUSTER', 'KEYSLOT', '{q}'));
  const range = (await cluster.slots()).find(({ first, last }) => first <= slot && slot <= last);
  return measure(cluster, singleEndpoints, singleEndpoints[range?.node ?? 0] as Endpoint);
}

function measureRedis(redis: ReplicatedRedis): Promise<number[]> {
  const { host, port } = redis.nodes[0] as Endpoint;
  const servers = redis.folders.map((_, index) => ({ host, port: port + index }));
  return measure(redis, servers, servers[0] as Endpoint);
}

const root = fileURLToPath(new URL('../..', import.meta.url));
const folder = makeWorkFolder(root, undefined);
endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true }));
const ours = await measureFolkmoot(
  await FolkmootCluster.create({ root, folder: join(folder, 'folkmoot'), nodeCount: 3 }),
);
const theirs = await measureRedis(await ReplicatedRedis.create(join(folder, 'redis')));
process.stdout.write('| per second | Folkmoot | Redis | ratio |\n|---|---|---|---|\n');
for (const [index, name] of Object.keys(ROWS).entries()) {
  const [a, b] = [ours[index], theirs[index]] as [number, number];
  process.stdout.write(`| ${name} | ${Math.round(a)} | ${Math.round(b)} | ${(a / b).toFixed(2)} |\n`);
}
