/** Job queues in four languages. */

import { fileURLToPath } from 'node:url';
import { Queue, QueueEvents, Worker } from 'bullmq';
import { expect, vi } from 'vitest';
import { jarsOf, pythonWith, rubyWith } from '../probes.ts';
import { PATIENCE, type Scenario } from './scenario.ts';

const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const PYTHON = pythonWith('celery, rq') ?? '';
const RUBY = rubyWith('sidekiq') ?? '';
const JARS = jarsOf('test/support/libraries');
const JOBS = 12;

export const bullMq: Scenario = {
  name: 'BullMQ finishes every job, and repeats only jobs that were in hand',
  async begin(site) {
    const [count, concurrency] = [120, 4];
    const [{ host, ports }] = site.survivors;
    const options = { connection: { host, port: ports.redisSingle }, prefix: site.tag };
    const queue = new Queue('jobs', options);
    const events = new QueueEvents('jobs', { ...options, lastEventId: '0' });
    const completed = new Set<string>();
    events.on('completed', ({ jobId }) => completed.add(jobId)).on('error', () => undefined);
    const jobs = Array.from({ length: count }, (_, index) => ({
      name: 'job',
      data: {},
      opts: { jobId: `job${index}`, attempts: 5, delay: index % 10 === 0 ? 200 : 0, priority: index % 3 },
    }));
    // With ids it is safe to add them again after an unknown outcome.
    await vi.waitFor(() => queue.addBulk(jobs), PATIENCE);

    let runs = 0;
    const recovery = { lockDuration: 5_000, stalledInterval: 1_000, maxStalledCount: 10, runRetryDelay: 200 };
    const worker = new Worker('jobs', async () => runs++, { ...options, ...recovery, concurrency });
    worker.on('error', () => undefined);
    site.onClose(() => Promise.all([worker.close(true), events.close(), queue.close()]));
    await new Promise((resolve) => worker.on('active', () => runs >= count / 4 && resolve(undefined)));
    return async () => {
      await expect.poll(() => completed.size, PATIENCE).toBe(count);
      await expect.poll(() => queue.getCompletedCount(), PATIENCE).toBe(count);
      expect(runs).toBeLessThanOrEqual(count + 3 * concurrency);
    };
  },
};

/**
 * These libraries fetch with a plain pop, and promise nothing for a job whose reply is lost. So the leader dies while
 * the worker is inside a job, with more jobs waiting: that job prints `holding`, and lasts until stdin is closed.
 */
function poppingQueue(name: string, isInstalled: boolean, ...command: [string, ...string[]]): Scenario {
  return {
    name: `${name} runs every job once`,
    isMissing: !isInstalled,
    async begin(site) {
      const producer = site.start(...command, site.url(1), String(JOBS));
      await producer.printed(/queued/);
      const worker = site.start(...command, site.url(0), 'work');
      await worker.printed(/holding/);
      return async () => {
        worker.process.stdin?.end();
        const redis = site.connect();
        const done = async () => (await redis.lrange(`done:${name}`, 0, -1)).map(Number).sort((a, b) => a - b);
        await vi.waitFor(
          async () => expect(await done(), worker.stdout + worker.stderr).toEqual([...Array(JOBS).keys()]),
          PATIENCE,
        );
        producer.process.stdin?.end();
        expect((await producer.ended).code, producer.stderr).toBe(0);
      };
    },
  };
}

const hasPython = PYTHON !== '';
export const celery = poppingQueue('Celery', hasPython, PYTHON, here('jobs.py'), 'Celery');
export const rq = poppingQueue('RQ', hasPython, PYTHON, here('jobs.py'), 'RQ');
export const sidekiq = poppingQueue('Sidekiq', RUBY !== '', RUBY, here('jobs.rb'));

export const lettuce: Scenario = {
  name: "Lettuce's cluster client finds the new leader, and its consumer group gets every entry",
  isMissing: JARS === undefined,
  async begin(site) {
    const [{ host, ports }] = site.survivors;
    const java = ['-XX:TieredStopAtLevel=1', '-cp', `${JARS}/*`, here('StreamJobs.java')];
    const program = site.start('java', ...java, `redis://${host}:${ports.redis}?timeout=10s`, `${site.tag}lettuce`);
    await program.printed(/working/);
    return async () => {
      program.send('finish');
      expect((await program.ended).stdout, program.stderr).toContain('missing 0, pending 0');
    };
  },
};
