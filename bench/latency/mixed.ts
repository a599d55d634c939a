/** Latency under reads and writes at a fixed rate of arrival, beside Redis Cluster. */
import { join } from 'node:path';
import { type LoadResult, type LoadTimes, runLoad } from '../load/run.ts';
import { fillWith, POINTS, type Point, planFor } from '../measure/points.ts';
import { type Subject, startRedis, startTree } from '../speed/subjects.ts';
import type { LatencyRow } from './row.ts';

const point = (name: string): Point => POINTS.find((each) => each.name === name) as Point;
const KEYS = 200_000;
const WINDOW_MS = 180_000;
const WARMUP_MS = 4_000;
const TOP_RATE_MS = 8_000;

async function run(subject: Subject, times: LoadTimes, rate?: number): Promise<LoadResult> {
  const writes = await planFor(subject, point('set-50'), KEYS);
  const reads = await planFor(subject, point('get-50'), KEYS);
  const result = await runLoad({ ...writes, otherShape: reads.shape, rate }, times);
  if (result.errors + result.misses + result.waitShort > 0)
    throw new Error(`${subject.name} gave errors or misses: ${result.errorSamples}`);
  return result;
}

export const MIXED: LatencyRow = {
  name: 'mixed',
  method:
    'A pool of 50 clients sends as many GETs as SETs of 200,000 keys, for three minutes, at half of the top rate that Folkmoot reaches ' +
    'with that mix. The Redis Cluster of the speed benchmark gets the same rate, with WAIT 1 after each SET.',
  async measure({ root, folder, scale, round }) {
    const both = await Promise.all([startTree(root, join(folder, 'tree'), ''), startRedis(join(folder, 'redis'))]);
    const quiet = () => Promise.all(both.map((subject) => subject.untilQuiet()));
    try {
      for (const subject of both) await fillWith(subject, point('set-50-p16'), KEYS);
      await quiet();
      const rate = (await run(both[0], { warmup_ms: WARMUP_MS, window_ms: TOP_RATE_MS })).opsPerSecond / 2;
      const results = new Map<Subject, LoadResult>();
      for (const subject of round % 2 === 0 ? both : both.toReversed()) {
        await quiet();
        results.set(subject, await run(subject, { warmup_ms: WARMUP_MS, window_ms: WINDOW_MS * scale }, rate));
      }
      const [ours, redis] = both.map((subject) => results.get(subject)) as [LoadResult, LoadResult];
      return {
        '99th percentile / that of Redis Cluster': ours.p99_us / redis.p99_us,
        'requests a second': rate,
        'median, ms': ours.p50_us / 1_000,
        'median of Redis, ms': redis.p50_us / 1_000,
        '99th percentile, ms': ours.p99_us / 1_000,
        '99th percentile of Redis, ms': redis.p99_us / 1_000,
        'longest, ms': ours.max_us / 1_000,
        'longest of Redis, ms': redis.max_us / 1_000,
      };
    } finally {
      await Promise.all(both.map((subject) => subject.kill()));
    }
  },
};
