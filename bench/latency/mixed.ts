/** Latency under reads and writes at a fixed rate of arrival, beside Redis Cluster. */

import { join } from 'node:path';
import { shortInSmoke } from '../all/record.ts';
import { DOCUMENT, KEY } from '../load/requests.ts';
import { type LoadResult, type LoadTimes, runLoad } from '../load/run.ts';
import { fillWith, POINTS, type Point, planFor } from '../measure/points.ts';
import { type Subject, startRedis, startTree } from '../speed/subjects.ts';
import type { Figures, LatencyRow } from './row.ts';

const point = (name: string): Point => POINTS.find((each) => each.name === name) as Point;
const KEYS = 200_000;
/** They follow each other without a rest, so that together they include the flushes. */
const WINDOWS = 3;
const WINDOW_MS = 60_000;
/** Redis puts off no work. A shorter window meets fewer rare stalls, so it can only favour Redis. */
const REDIS_WINDOW_MS_MAX = 6_000;
const WARMUP_MS = shortInSmoke(4_000);
/** Each window has new clients. */
const CLIENTS_WARMUP_MS = shortInSmoke(1_000);
const TOP_RATE_MS = shortInSmoke(8_000);
const STEADY_KEYS = 1_000_000;
const STEADY_RATE = 8_000;
const STEADY_WINDOW_MS = 100_000;

async function run(subject: Subject, times: LoadTimes, rate?: number): Promise<LoadResult> {
  const writes = await planFor(subject, point('set-50'), KEYS);
  const reads = await planFor(subject, point('get-50'), KEYS);
  return checked(subject, await runLoad({ ...writes, otherShape: reads.shape, rate }, times));
}

function checked(subject: Subject, result: LoadResult): LoadResult {
  if (result.errors + result.misses + result.waitShort > 0)
    throw new Error(`${subject.name} gave errors or misses: ${result.errorSamples}`);
  return result;
}

export const MIXED: LatencyRow = {
  name: 'mixed',
  method:
    'A pool of 50 clients sends as many GETs as SETs of 200,000 keys, for three rounds of a minute, at half of the top rate that Folkmoot reaches ' +
    'with that mix. The Redis Cluster of the speed benchmark gets the same rate for 6 s a round, with WAIT 1 after each SET.',
  measure: (setup) =>
    withBoth(setup, point('set-50-p16'), KEYS, async (tree, inTurns) => {
      const rate = (await run(tree, { warmup_ms: WARMUP_MS, window_ms: TOP_RATE_MS })).opsPerSecond / 2;
      return inTurns(rate, async (subject) => {
        const window_ms = Math.min(WINDOW_MS * setup.scale, subject.kind === 'redis' ? REDIS_WINDOW_MS_MAX : WINDOW_MS);
        const results: LoadResult[] = [];
        for (let at = 0; at < WINDOWS; at++)
          results.push(await run(subject, { warmup_ms: at === 0 ? WARMUP_MS : CLIENTS_WARMUP_MS, window_ms }, rate));
        return results;
      });
    }),
};

export const STEADY: LatencyRow = {
  name: 'steady',
  method:
    'Two pools of 50 clients send 4,000 GETs and 4,000 SETs a second of a million keys with values of 200 bytes, for 100 s. The figures ' +
    'are those of SET. The Redis Cluster of the speed benchmark gets the same, with WAIT 1 after each SET.',
  measure(setup) {
    const keys = Math.ceil(STEADY_KEYS * setup.scale);
    const times = { warmup_ms: WARMUP_MS, window_ms: STEADY_WINDOW_MS * setup.scale };
    const set = { ...point('set-50'), shape: { command: ['SET', KEY, DOCUMENT], expects: '+', members: 1 } } as const;
    const paced = async (subject: Subject, each: Point): Promise<LoadResult> =>
      checked(subject, await runLoad({ ...(await planFor(subject, each, keys)), rate: STEADY_RATE / 2 }, times));
    const both = async (subject: Subject) =>
      (await Promise.all([paced(subject, set), paced(subject, point('get-50'))])).slice(0, 1);
    return withBoth(setup, { ...set, pipeline: 64 }, keys, (_tree, inTurns) => inTurns(STEADY_RATE, both));
  },
};

type InTurns = (rate: number, load: (subject: Subject) => Promise<LoadResult[]>) => Promise<Figures[]>;

/** Starts and fills Folkmoot and Redis Cluster. */
async function withBoth(
  { root, folder, round }: Parameters<LatencyRow['measure']>[0],
  fill: Point,
  keys: number,
  measure: (tree: Subject, inTurns: InTurns) => Promise<Figures[]>,
): Promise<Figures[]> {
  const both = await Promise.all([startTree(root, join(folder, 'tree'), ''), startRedis(join(folder, 'redis'))]);
  const quiet = () => Promise.all(both.map((subject) => subject.untilQuiet()));
  const inTurns: InTurns = async (rate, load) => {
    const results = new Map<Subject, LoadResult[]>();
    for (const subject of round % 2 === 0 ? both : both.toReversed()) {
      await quiet();
      results.set(subject, await load(subject));
    }
    const [ours, redis] = both.map((subject) => results.get(subject)) as [LoadResult[], LoadResult[]];
    return ours.map((result, at) => figuresOf(rate, result, redis[at] as LoadResult));
  };
  try {
    for (const subject of both) await fillWith(subject, fill, keys);
    await quiet();
    return await measure(both[0], inTurns);
  } finally {
    await Promise.all(both.map((subject) => subject.kill()));
  }
}

function figuresOf(rate: number, ours: LoadResult, redis: LoadResult): Figures {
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
}
