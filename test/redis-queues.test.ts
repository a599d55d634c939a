/** Job queues, unmodified, while the leader of their keys is killed. */
import { fileURLToPath } from 'node:url';
import { Queue, QueueEvents, Worker } from 'bullmq';
import { type Cluster, createCluster } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { homeSlot, slotOfDatabase } from '../src/doors/redis/databases.ts';
import { tagIn, untilBalanced } from './support/load.ts';
import { needs, Program, run, works } from './support/programs.ts';

const PYTHON = '/usr/bin/python3';
const JOBS = fileURLToPath(new URL('support/queues/jobs.py', import.meta.url));
const PATIENCE = { timeout: 90_000 };
const hasPython = works(PYTHON, '-c', 'import celery, rq');

let cluster: Cluster;
/** It leads database 1, and the keys with `tag` in database 0. */
let victim: Cluster['nodes'][number];
let tag: string;
let survivor: { host: string; port: number };

beforeEach(async () => {
  cluster = await createCluster({ nodes: 3 });
  await untilBalanced(cluster);
  const home = homeSlot(slotOfDatabase(1));
  const { tablets } = await cluster.status();
  tag = `{${tagIn(tablets.find(({ slots }) => slots[0] <= home && home <= slots[1]) as (typeof tablets)[number])}}`;
  victim = await cluster.leaderOf(tag);
  const { host, ports } = cluster.nodes.find((node) => node !== victim) as typeof victim;
  survivor = { host, port: ports.redisSingle };
}, 120_000);
afterEach(() => cluster.close());

test('BullMQ finishes every job, and repeats only jobs that were in hand', { timeout: 240_000 }, async () => {
  const [count, concurrency] = [120, 4];
  const options = { connection: survivor, prefix: tag };
  const queue = new Queue('jobs', options);
  const events = new QueueEvents('jobs', { ...options, lastEventId: '0' });
  const completed = new Set<string>();
  events.on('completed', ({ jobId }) => completed.add(jobId));
  const opts = (index: number) => ({
    jobId: `job${index}`,
    attempts: 5,
    delay: index % 10 === 0 ? 200 : 0,
    priority: index % 3,
  });
  // With ids it is safe to add them again after an unknown outcome.
  const add = (index: number) => vi.waitFor(() => queue.add('job', {}, opts(index)), PATIENCE);
  for (let index = 0; index < count; index += 1) await add(index);

  let runs = 0;
  let killed: Promise<unknown> | undefined;
  const work = async (): Promise<void> => {
    runs += 1;
    if (runs === count / 4) killed = cluster.kill(victim);
  };
  const recovery = { lockDuration: 5_000, stalledInterval: 1_000, maxStalledCount: 10, runRetryDelay: 200 };
  const worker = new Worker('jobs', work, { ...options, ...recovery, concurrency });
  // A write that was under way is reported as one of unknown outcome.
  worker.on('error', () => undefined);
  events.on('error', () => undefined);
  try {
    await expect.poll(() => completed.size, PATIENCE).toBe(count);
    await killed;
    expect(cluster.nodes.filter(({ running }) => running)).toHaveLength(2);
    await expect.poll(() => queue.getCompletedCount(), PATIENCE).toBe(count);
    expect(runs).toBeLessThanOrEqual(count + 3 * concurrency);
  } finally {
    await Promise.all([worker.close(true), events.close(), queue.close()]);
  }
});

test.skipIf(!hasPython)(
  `waiting workers of Celery and RQ go on with the new leader${needs(hasPython, 'python3-celery and python3-rq')}`,
  { timeout: 240_000 },
  async () => {
    const url = `redis://${survivor.host}:${survivor.port}/1`;
    const redis = new Redis(url).on('error', () => undefined);
    onTestFinished(() => redis.disconnect());
    const workers = ['celery', 'rq'].map((library) => ({
      library,
      worker: new Program(PYTHON, [JOBS, library, url, 'work']),
    }));
    for (const { worker } of workers) onTestFinished(() => void worker.process.kill('SIGKILL'));
    const doJobs = (first: number, last: number) =>
      Promise.all(
        workers.map(async ({ library, worker }) => {
          const { code, stderr } = await run(PYTHON, [JOBS, library, url, String(first), String(last)]);
          expect(code, stderr + worker.stderr).toBe(0);
          const done = async () => new Set(await redis.lrange(`done:${library}`, 0, -1)).size;
          await expect.poll(done, { ...PATIENCE, message: worker.stderr }).toBe(last);
        }),
      );
    await doJobs(1, 10);
    await expect.poll(() => redis.info('clients'), PATIENCE).toContain('blocked_clients:2');
    // A write that is under way when its leader dies gets an error, at which these workers may exit. So Celery's polling
    // is paused, and a read and a write make sure that what it has sent is committed and answered.
    await redis.call('CLIENT', 'PAUSE', 200_000, 'WRITE');
    await redis.get('served');
    const direct = new Redis({ host: victim.host, port: victim.ports.redisSingle, db: 1 });
    await direct.set('served', 'before').finally(() => direct.disconnect());
    await redis.get('served');
    await cluster.kill(victim);
    await expect.poll(() => redis.get('served'), PATIENCE).toBe('before');
    await redis.call('CLIENT', 'UNPAUSE');
    await doJobs(11, 20);
  },
);
