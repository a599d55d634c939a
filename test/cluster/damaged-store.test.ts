import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RespError } from '../../src/clients/redis/resp-connection.ts';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { findableValue, flipBit, flipInMetadata, flipInStore, manifestOf } from '../support/damage.ts';
import { untilKnown, untilReplicated, type Write } from '../support/load.ts';
import { checkMajorities, checkReplicas, count, rebuild, untilRebuilt, written } from '../support/rebuild.ts';

let cluster: Cluster;

// One for all tests: each ends with a cluster that is whole again, and has looked for what it wrote. A test damages another
// node than the one before it, and writes meanwhile, which takes the vote of the node that was rebuilt last.
beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3, tablets: 6 });
});

afterAll(() => cluster.close());

function nodes(): [ClusterNode, ClusterNode, ClusterNode] {
  return cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
}

const TABLETS = 6;
const METADATA = 1;
const SLOW = { timeout: 180_000 };

async function withRedis<T>(node: ClusterNode, use: (redis: Redis) => Promise<T>): Promise<T> {
  const redis = new Redis({ host: node.host, port: node.ports.redisSingle });
  return await untilKnown(() => use(redis)).finally(() => redis.disconnect());
}

/** Writes one value that can be found in the files, and then many others. */
async function writtenWithValue(): Promise<{ writes: Write[]; key: string; value: string; tablet: number }> {
  const value = findableValue();
  const key = `findable:${value.slice(0, 8)}`;
  const slot = await withRedis(nodes()[0], async (redis) => {
    await redis.set(key, value);
    return redis.cluster('KEYSLOT', key);
  });
  const tablet = (await cluster.status()).tablets.find(({ slots }) => slot <= slots[1])?.id ?? 0;
  return { writes: await written(cluster), key, value, tablet };
}

describe('a node is rebuilt, and nothing is lost, when', () => {
  test('one value in its store is damaged: only that tablet is rebuilt', SLOW, async () => {
    const [first] = nodes();
    const { writes, key, value } = await writtenWithValue();
    await cluster.stop(first);
    expect(flipInStore(first, value)).toBeGreaterThan(0);
    expect(await rebuild(cluster, first, writes, /the value of key [0-9a-f]+ is damaged/)).toBe(1);
    expect(await withRedis(first, (redis) => redis.get(key))).toBe(value);
  });

  test('a value in its store is damaged while it runs and leads: the reader gets what was written', SLOW, async () => {
    const [, second] = nodes();
    const { writes, ...write } = await writtenWithValue();
    // What it has been told is in its store after a clean stop, and nowhere else in it.
    await cluster.restart(second);
    await untilReplicated(cluster);
    const admin = `http://${second.host}:${second.ports.admin}/api/tablets/${write.tablet}/transfer`;
    const body = JSON.stringify({ node: second.id });
    await fetch(admin, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
    expect(flipInStore(second, write.value)).toBeGreaterThan(0);
    // Leadership may have moved back meanwhile: a read that does not ask for the newest is answered by the node itself.
    const client = connectRedis({ host: second.host, port: second.ports.redis });
    await client.send('READONLY');
    const answer = await client.send('GET', write.key);
    expect(answer === write.value || answer instanceof RespError).toBe(true);
    client.close();
    await cluster.waitFor(async () => (await count(second, 'rebuilt')) === 1, { what: 'rebuilt' });
    await untilRebuilt(cluster);
    await checkMajorities(cluster, second, writes);
  });

  test('the metadata in its store is damaged', SLOW, async () => {
    const [first] = nodes();
    const writes = await written(cluster);
    await cluster.stop(first);
    expect(flipInMetadata(first)).toBeGreaterThan(0);
    expect(await rebuild(cluster, first, writes)).toBe(TABLETS + METADATA);
  });

  test('its manifest is damaged', SLOW, async () => {
    const [, second] = nodes();
    const writes = await written(cluster);
    await cluster.stop(second);
    flipBit(manifestOf(second), 9);
    expect(await rebuild(cluster, second, writes, /the store .* is damaged: its manifest/)).toBe(TABLETS + METADATA);
    await expect.poll(() => existsSync(join(second.dataFolder, 'store.damaged'))).toBe(false);
  });

  test('its store is gone', SLOW, async () => {
    const [first] = nodes();
    const writes = await written(cluster);
    await cluster.kill(first);
    rmSync(join(first.dataFolder, 'store'), { recursive: true });
    expect(await rebuild(cluster, first, writes)).toBe(TABLETS + METADATA);
  });

  test('all that it had is gone but who it is', SLOW, async () => {
    const [, , third] = nodes();
    const writes = await written(cluster);
    await cluster.stop(third);
    for (const name of ['store', 'wal']) rmSync(join(third.dataFolder, name), { recursive: true });
    // Nothing is left that could be given up.
    expect(await rebuild(cluster, third, writes, /works without the lost replica/)).toBe(0);
  });
});

test.skipIf(process.platform !== 'linux')(
  'two seconds of failed reads on all nodes cost no replica and no key',
  SLOW,
  async () => {
    const writes = (await written(cluster)).filter(({ outcome }) => outcome === 'acknowledged');
    const flag = join(nodes()[0].dataFolder, '..', 'reads-fail');
    const launcher = [
      'env',
      `NODE_OPTIONS=--require=${join(import.meta.dirname, 'failing-reads.cjs')}`,
      `FAILING_READS=${flag}`,
    ];
    // After a clean stop the keys are in the files, and in no cache.
    await Promise.all(nodes().map((node) => cluster.stop(node)));
    await Promise.all(nodes().map((node) => cluster.start(node, { launcher })));
    await untilReplicated(cluster);
    const client = connectRedis({ host: nodes()[0].host, port: nodes()[0].ports.redisSingle }, 60_000);
    const some = writes.slice(0, 20);
    writeFileSync(flag, '');
    const answers = Promise.all(some.map(({ key }) => client.send('GET', key)));
    await sleep(2_000);
    rmSync(flag);
    for (const [at, answer] of (await answers).entries()) {
      if (answer instanceof RespError) expect(answer.text).toMatch(/^(TRYAGAIN|CLUSTERDOWN)/);
      else expect(answer).toBe(some[at]?.value);
    }
    client.close();
    expect(await Promise.all(nodes().map((node) => count(node, 'lost')))).toEqual([0, 0, 0]);
    expect(
      nodes()
        .map((node) => node.logTail())
        .join(),
    ).toContain('a replica can be read again');
    for (const node of nodes()) await checkReplicas(node, writes);
  },
);
