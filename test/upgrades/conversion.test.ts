/** What operators meet around the conversion of a store from LMDB. */
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { readIdentity, saveIdentity } from '../../src/cluster/membership/identity.ts';
import { writeLmdbFolder } from '../../src/migrations/lmdb/lmdb.test-support.ts';
import { RealDisk } from '../../src/node/system/real-disk.ts';
import { SPACE_LEFT_BYTES } from '../../src/storage/free-space.ts';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { findableValue, flipIn } from '../support/damage.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { LoneNode } from '../support/lone-node.ts';
import { rebuild, written } from '../support/rebuild.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { digestsOf, entriesOf, isConverted, withFaults } from '../support/store-files.ts';

const POLL = { timeout: DEADLINE_MS, interval: 100 };
const STUCK = { env: withFaults({ UNREADABLE_LMDB: '\\.run$' }) };
const onLinux = test.runIf(process.platform === 'linux');

const refusal = (text: RegExp) => ({ code: 1, stderr: expect.stringMatching(text) });

/** Gives the folder of a stopped node the store and the version of release 0.4. The samples are too small for these tests. */
async function rewriteInLmdb(data: string): Promise<void> {
  const [disk, store] = [new RealDisk(), join(data, 'store')];
  const entries = await entriesOf(store);
  rmSync(store, { recursive: true });
  await writeLmdbFolder(store, entries);
  await saveIdentity(disk, data, { ...(await readIdentity(disk, data)), clusterVersion: 4 });
}

/** Stopped, with `count` values of 50 KB. */
async function nodeInLmdb(count = 40) {
  const node = await LoneNode.make();
  await node.serve({}, () => node.write(0, count, 50_000));
  await rewriteInLmdb(node.data);
  return { node, store: join(node.data, 'store') };
}

onLinux(
  'a node tells its probes and its log how far it is, waits for reads that fail, and goes on after a stop',
  async () => {
    const { node } = await nodeInLmdb(500);
    await node.start(STUCK).printed(/converting the store to sorted files.*percent=0/);
    const probe = async (path: string) => {
      const reply = await fetch(`http://${node.address.host}:${node.address.ports.admin}${path}`);
      return `${reply.status} ${await reply.text()}`;
    };
    await expect.poll(() => probe('/healthz'), POLL).toMatch(/^200 .*converting its store: [1-9]\d % done/s);
    for (const path of ['/readyz', '/readyz/node']) expect(await probe(path)).toMatch(/^503 .*converting its store/s);
    await node.stop();
    expect((await node.serve()).stderr).toMatch(/converting the store to sorted files.*percent=[1-9]\d/);
    expect(isConverted(node.data)).toBe(true);
  },
);

test('a folder without room is refused, and stays as it was', async () => {
  const { node, store } = await nodeInLmdb();
  const env = withFaults({ FREE_BYTES: SPACE_LEFT_BYTES + 1024 * 1024 });
  const before = digestsOf(store);
  expect(await node.start({ env }).ended).toMatchObject(
    refusal(/needs [\d.]+ MB of free disk space, and [\d.]+ MB of that is missing/),
  );
  expect(digestsOf(store)).toEqual(before);
  expect(JSON.parse(readFileSync(join(node.data, 'node.json'), 'utf8'))).toMatchObject({ version: 4 });
});

test('a folder is recovered and cloned as it is, and converted only at the start', async () => {
  const { node, store } = await nodeInLmdb();
  const before = digestsOf(store);
  expect(await node.offline(['recover', '1', '--force', '--yes'])).toMatchObject({ code: 0 });
  expect([digestsOf(store), readdirSync(node.data).includes('store.survey')]).toEqual([before, false]);
  await node.serve();
  await rewriteInLmdb(node.data);
  expect(await node.offline(['clone', 'copy'])).toMatchObject({ code: 0 });
  await node.serve();
});

test.skipIf(!hasRelease)(
  `a damaged value that no other node has keeps the LMDB file, which 0.6 can give back to its release${needsRelease}`,
  async () => {
    const { node, store } = await nodeInLmdb();
    const file = join(store, 'data.mdb');
    expect(flipIn(file, node.expected.get('key:0') as string)).toBeGreaterThan(0);
    const before = readFileSync(file);
    expect(await node.start().ended).toMatchObject(
      refusal(/key [0-9a-f]+ is damaged.*"folkmoot downgrade" of release 0\.6/s),
    );
    const versionOfFile = () => JSON.parse(readFileSync(join(node.data, 'node.json'), 'utf8')).version;
    expect(versionOfFile()).toBe(6);
    expect(await node.offline(['downgrade'], { script: await buildRelease() })).toMatchObject({ code: 0 });
    expect([versionOfFile(), readFileSync(file).equals(before)]).toEqual([4, true]);

    expect(await node.offline(['recover', '1', '--force', '--yes'])).toMatchObject({ code: 0 });
    node.expected.clear();
    await node.serve();
    expect(isConverted(node.data)).toBe(true);
  },
);

test('a damaged value of a cluster without a second replica leaves the LMDB file in place', async () => {
  const cluster = await createCalmCluster({ nodes: 3, tablets: 3, options: { 'replication-factor': 1 } });
  onTestFinished(() => cluster.close());
  const [first] = cluster.nodes as [ClusterNode];
  const client = connectRedis({ host: first.host, port: first.ports.redisSingle }, DEADLINE_MS);
  onTestFinished(() => client.close());
  const value = findableValue();
  for (const key of ['a', 'b', 'c']) await client.send('SET', key, value);
  await cluster.stop(first);
  await rewriteInLmdb(first.dataFolder);
  const file = join(first.dataFolder, 'store', 'data.mdb');
  expect(flipIn(file, value)).toBeGreaterThan(0);
  const before = readFileSync(file);
  await expect(cluster.start(first)).rejects.toThrow(/is damaged/);
  expect(readFileSync(file).equals(before)).toBe(true);
});

test('a value that is damaged in LMDB costs one replica', async () => {
  const cluster = await createCalmCluster({ nodes: 3, tablets: 3 });
  onTestFinished(() => cluster.close());
  const [first, second] = cluster.nodes as [ClusterNode, ClusterNode];
  const client = connectRedis({ host: second.host, port: second.ports.redisSingle }, DEADLINE_MS);
  onTestFinished(() => client.close());
  const value = findableValue();
  await client.send('SET', 'findable', value);
  const writes = await written(cluster);
  await cluster.stop(first);
  await rewriteInLmdb(first.dataFolder);
  expect(flipIn(join(first.dataFolder, 'store', 'data.mdb'), value)).toBe(1);
  expect(await rebuild(cluster, first, writes, /a stored value is damaged|the value of key [0-9a-f]+ is damaged/)).toBe(
    1,
  );
});
