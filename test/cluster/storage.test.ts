/** What a node does with more data than its memory keeps: catching up, starting, and giving space back. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, until } from '../support/command.ts';
import { untilKnown, untilReplicated } from '../support/load.ts';

const TIMEOUT_MS = 180_000;
const POLL = { timeout: TIMEOUT_MS, interval: 250 };
const KEYS = 200;
/** It does not compress. */
const NOISE = randomBytes(500_000 + KEYS);
const largeValue = (i: number): Buffer => NOISE.subarray(i, i + 500_000);

let cluster: Cluster;
let redis: Redis;
let first: ClusterNode;
let third: ClusterNode;

beforeAll(async () => {
  cluster = await createCalmCluster({ tablets: 3, options: { postgres: 'off', 'flush-interval-ms': 200 } });
  [first, , third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  redis = new Redis({ host: first.host, port: first.ports.redisSingle });
  redis.on('error', () => undefined);
}, TIMEOUT_MS);

afterAll(async () => {
  redis.disconnect();
  await cluster.close();
});

async function metric({ host, ports }: ClusterNode, name: string): Promise<number> {
  const text = await (await fetch(`http://${host}:${ports.admin}/metrics`)).text();
  return Number(new RegExp(`^folkmoot_${name}\\S* (\\S+)$`, 'm').exec(text)?.[1]);
}

test('a node that has missed more than memory holds gets the log, and no snapshot', {
  timeout: TIMEOUT_MS,
}, async () => {
  await cluster.stop(third);
  for (let i = 0; i < KEYS; i++) await untilKnown(() => redis.set(`key${i}`, largeValue(i)));
  await until('the log is on disk', () => existsSync(join(first.dataFolder, 'backlog')), TIMEOUT_MS);
  await cluster.start(third);
  await untilReplicated(cluster, TIMEOUT_MS);
  await expect.poll(() => metric(third, 'store_size_bytes'), POLL).toBeGreaterThan(KEYS * 500_000);
  expect(await metric(third, 'snapshots_installed_total')).toBe(0);
});

test('a large store is checked after the start', { timeout: TIMEOUT_MS }, async () => {
  await cluster.restart(third);
  await expect.poll(() => metric(third, 'store_scrubbed_bytes_total'), POLL).toBeGreaterThan(0);
  expect(await metric(third, 'store_damaged_values_total')).toBe(0);
});

test('folkmoot compact shrinks the stores while clients write', { timeout: TIMEOUT_MS }, async () => {
  for (let i = 10; i < KEYS; i++) await untilKnown(() => redis.del(`key${i}`));
  // A node that stops stores the deletions.
  await untilReplicated(cluster, TIMEOUT_MS);
  await cluster.restart(third);
  await untilReplicated(cluster, TIMEOUT_MS);
  let written = 0;
  let isDone = false;
  const compaction = folkmoot('compact', `--host=${first.host}:${first.ports.admin}`).finally(() => {
    isDone = true;
  });
  for (; !isDone; written++) await untilKnown(() => redis.set(`meanwhile${written}`, written));
  expect(await compaction).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^(node-\d: [\d.]+ MB -> [\d.]+ MB\n){3}$/),
  });
  for (const node of cluster.nodes) await expect.poll(() => metric(node, 'store_size_bytes'), POLL).toBeLessThan(20e6);

  for (const node of cluster.nodes) await cluster.kill(node);
  await Promise.all(cluster.nodes.map((node) => cluster.start(node)));
  expect(await untilKnown(() => redis.dbsize())).toBe(10 + written);
  expect((await redis.getBuffer('key9'))?.equals(largeValue(9))).toBe(true);
  expect(await metric(first, 'replicas_lost_total')).toBe(0);
});
