/**
 * Random commands against Redis on collections that outlast what happens to their cluster. They are written in the form of release 0.6,
 * and meet a failover, a split, a backup and its restore while they are converted into tiny pages. DIFFERENTIAL_SEEDS lists other seeds.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import type { Cluster, ClusterNode, ClusterOptions } from 'folkmoot/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { THRESHOLD_SEED_VARIABLE } from '../../src/base/thresholds.ts';
import { largeFamily } from '../../src/doors/redis/differential/bulk.test-support.ts';
import { Compare, type Step } from '../../src/doors/redis/differential/family.test-support.ts';
import { CURRENT, hasCurrent, startServer } from '../../src/doors/redis/differential/redis-server.test-support.ts';
import { compareSequence } from '../../src/doors/redis/differential/sequence.test-support.ts';
import { slotOfString } from '../../src/doors/redis/protocol/slot.ts';
import { RawClient } from '../../src/doors/redis/raw-client.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';

const SEEDS = (process.env['DIFFERENTIAL_SEEDS'] ?? '3').split(',').map(Number);
const SORTED = '{z}1';
const NUMBERS = Array.from({ length: 300 }, (_, at) => String(at));
const PAIRS = NUMBERS.flatMap((number, at) => [String((at * 7) % 300), number]);

const fixed = (line: string, more: readonly string[] = [], compare: Step['compare'] = Compare.exact): Step => ({
  words: [...line.split(' '), ...more],
  compare,
});

/** Random trims may leave little, and a conversion has to last for many writes. */
const FILLING = [1, 2].flatMap((n) => [
  fixed(`ZADD {z}${n}`, PAIRS),
  fixed(`HSET {h}${n}`, PAIRS),
  fixed(`SADD {s}${n}`, NUMBERS),
  fixed(`RPUSH {l}${n}`, NUMBERS),
]);

const CONTENTS = [1, 2]
  .flatMap((n) => [
    fixed(`ZRANGE {z}${n} 0 -1 WITHSCORES`),
    fixed(`ZMSCORE {z}${n}`, NUMBERS),
    fixed(`HGETALL {h}${n}`, [], Compare.pairs),
    fixed(`SMEMBERS {s}${n}`, [], Compare.unordered),
    fixed(`LRANGE {l}${n} 0 -1`),
  ])
  .concat(fixed('XRANGE x - +'), fixed('XPENDING x g'), fixed('DBSIZE'));

async function start(seed: number, nodes: number, options: ClusterOptions['options'] = {}): Promise<Cluster> {
  vi.stubEnv(THRESHOLD_SEED_VARIABLE, String(seed));
  const all = { nodes, tablets: 2, options: { postgres: 'off', ...options } };
  const cluster = await createCalmCluster(all).finally(() => vi.unstubAllEnvs());
  onTestFinished(() => cluster.close());
  return cluster;
}

async function succeeds({ host, ports }: ClusterNode, ...words: string[]): Promise<void> {
  expect(await folkmoot(...words, `--host=${host}:${ports.admin}`)).toMatchObject({ code: 0 });
}

test.skipIf(!hasCurrent).for(SEEDS)(
  'collections of version 6 stay those of Redis, seed %i (skipped without REDIS_8_BIN and VALKEY_9_BIN)',
  async (seed) => {
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-differential-'));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    const redis = await startServer(CURRENT.redis);
    onTestFinished(() => void redis.server.kill('SIGKILL'));
    const drawn = await fc.sample(fc.noBias(largeFamily.steps), { numRuns: 1_000, seed });
    const random = (count: number): Step[] => drawn.splice(0, count).flat();
    const compare = async ({ host, ports }: ClusterNode, ...steps: Step[][]): Promise<void> => {
      const client = await RawClient.connect(ports.redisSingle, host);
      const all = [CONTENTS, ...steps, CONTENTS].flat();
      await compareSequence(largeFamily, all, client, [redis]).finally(() => client.close());
    };

    const cluster = await start(seed, 3, { 'hold-cluster-version': 6 });
    const [first] = cluster.nodes as [ClusterNode];
    await compare(first, [fixed('XGROUP CREATE x g 0 MKSTREAM')], FILLING, random(200), FILLING);
    expect(await cluster.status()).toMatchObject({ clusterVersion: 6 });

    await succeeds(first, 'upgrade', 'finish');
    await cluster.waitFor(({ clusterVersion }) => clusterVersion === 7);
    await compare(first, random(25));

    const slot = slotOfString(SORTED);
    const { tablets } = await cluster.status();
    await cluster.split(tablets.find(({ slots }) => slots[0] <= slot && slot <= slots[1])?.id as number);
    await compare(first, random(25));

    await cluster.kill(await cluster.leaderOf(SORTED));
    const survivor = cluster.nodes.find(({ running }) => running) as ClusterNode;
    await compare(survivor, random(25));

    await succeeds(survivor, 'backup', join(folder, 'backup'), '--max-pause-ms=1000');
    await cluster.close();
    // Its pages have other sizes than those in the backup.
    const [restored] = (await start(seed + 1, 1)).nodes as [ClusterNode];
    await succeeds(restored, 'restore', join(folder, 'backup'));
    await compare(restored, random(drawn.length));
  },
);
