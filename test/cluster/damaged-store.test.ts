import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RespError } from '../../src/clients/redis/resp-connection.ts';
import { freeListsOf, overwriteFreeLists } from '../../src/storage/store/free-lists.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import {
  cut,
  dataFilesOf,
  findableValue,
  flipBit,
  flipIn,
  flipInMetadata,
  flipInStore,
  lmdbFileOf,
  manifestOf,
  readBytes,
  sizeOf,
} from '../support/damage.ts';
import { untilKnown, untilReplicated, type Write } from '../support/load.ts';
import { untilMigrated } from '../support/migration.ts';
import { checkMajorities, checkReplicas, count, rebuild, untilRebuilt, written } from '../support/rebuild.ts';

let cluster: Cluster;

// One for all tests: each ends with a cluster that is whole again, and has looked for what it wrote. A test damages another
// node than the one before it, and writes meanwhile, which takes the vote of the node that was rebuilt last. It begins
// with LMDB, and is migrated to sorted files in the middle.
beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3, tablets: 6, options: { 'hold-cluster-version': 4 } });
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

function testDamagedValues(): void {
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
}

test('a node whose store lists pages as free that do not exist keeps its replicas, and says so', SLOW, async () => {
  const [, , third] = nodes();
  const writes = await written(cluster);
  await cluster.stop(third);
  overwriteFreeLists(lmdbFileOf(third), freeListsOf(lmdbFileOf(third)), [1, 2 ** 60]);
  expect(await rebuild(cluster, third, writes, /wrong lists of free pages in the store were emptied/)).toBe(0);
});

describe('with LMDB, a node is rebuilt, and nothing is lost, when', () => {
  testDamagedValues();

  test('the metadata in its store is damaged', SLOW, async () => {
    const [first] = nodes();
    const writes = await written(cluster);
    const { clusterId } = await cluster.status();
    await cluster.stop(first);
    expect(flipIn(lmdbFileOf(first), clusterId)).toBeGreaterThan(0);
    expect(await rebuild(cluster, first, writes)).toBe(TABLETS + METADATA);
  });

  test('its store has lost a page, or its end', SLOW, async () => {
    const [, second] = nodes();
    const writes = await written(cluster);
    await cluster.stop(second);
    const image = readBytes(lmdbFileOf(second), 0, sizeOf(lmdbFileOf(second)));
    // The heads of all pages that hold the value, since some of them may be free: their number, their kind, their bounds.
    const { value } = writes[200] as Write;
    const pages = new Set<number>();
    for (let at = image.indexOf(value); at >= 0; at = image.indexOf(value, at + 1)) pages.add(at & ~4_095);
    expect(pages.size).toBeGreaterThan(0);
    for (const page of pages) for (let byte = 0; byte < 24; byte += 3) flipBit(lmdbFileOf(second), page + byte);
    expect(await rebuild(cluster, second, writes, /the store .*data\.mdb is damaged/)).toBe(TABLETS + METADATA);
    await expect.poll(() => existsSync(join(second.dataFolder, 'store.damaged'))).toBe(false);

    await cluster.stop(second);
    // Nearly all of it: the file ends in room that no page uses yet.
    cut(lmdbFileOf(second), sizeOf(lmdbFileOf(second)) - 4 * 4_096);
    expect(await rebuild(cluster, second, writes)).toBe(TABLETS + METADATA);
  });
});

describe('the cluster goes on to sorted files', () => {
  const command = (...words: string[]) => folkmoot(...words, `--host=${nodes()[0].host}:${nodes()[0].ports.admin}`);

  test('not while it is held, even on a node that was rebuilt or compacted', SLOW, async () => {
    expect(await command('compact')).toMatchObject({ code: 0 });
    expect(nodes().map(dataFilesOf)).toEqual(nodes().map((node) => [lmdbFileOf(node)]));
    expect(nodes().map(manifestOf).filter(existsSync)).toEqual([]);
  });

  test('not while a node lacks the room, which status and doctor say', SLOW, async () => {
    const [, , third] = nodes();
    const why = `too little free disk space to migrate the stores (${third.name} needs`;
    await cluster.setDiskFull(third, true);
    await expect.poll(() => cluster.status()).toMatchObject({ upgradeLacksRoom: [{ name: third.name }] });
    const [status, doctor, finish] = await Promise.all([
      command('status'),
      command('doctor'),
      command('upgrade', 'finish'),
    ]);
    for (const text of [status.stdout, doctor.stdout, finish.stderr])
      expect(text.replaceAll(/\s+/g, ' ')).toContain(why);
    expect(await cluster.status()).toMatchObject({ clusterVersion: 4 });
    await cluster.setDiskFull(third, false);
  });

  test('with a damaged value in an old file, whose tablet is rebuilt', SLOW, async () => {
    const [, , third] = nodes();
    const { writes, value } = await writtenWithValue();
    await cluster.restart(third);
    await untilReplicated(cluster);
    expect(flipInStore(third, value)).toBeGreaterThan(0);
    expect(await command('upgrade', 'finish')).toMatchObject({ code: 0 });
    await untilMigrated(...nodes().map(({ dataFolder }) => dataFolder));
    await expect.poll(() => count(third, 'rebuilt')).toBe(1);
    await untilRebuilt(cluster);
    for (const node of nodes()) await checkReplicas(node, writes);
  });
});

describe('with sorted files, a node is rebuilt, and nothing is lost, when', () => {
  testDamagedValues();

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
    expect(existsSync(lmdbFileOf(second))).toBe(false);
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
