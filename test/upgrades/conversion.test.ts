/** What operators meet around the conversion of a store from LMDB, and on the way back. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterNode } from 'folkmoot/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { MARKS } from '../../src/migrations/lmdb/later-writes.ts';
import { readProgress } from '../../src/migrations/lmdb/progress.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { lookAtStore } from '../../src/node/open-store.ts';
import { SPACE_LEFT_BYTES } from '../../src/storage/free-space.ts';
import { countIn } from '../../src/storage/lsm/store-rig.test-support.ts';
import { adminOf } from '../support/asking.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { findableValue, flipIn, flipInStore } from '../support/damage.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { LoneNode } from '../support/lone-node.ts';
import { rebuild, written } from '../support/rebuild.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { StartedNodes } from '../support/started-nodes.ts';
import { digestsOf, isConverted, withFaults } from '../support/store-files.ts';

const HOLD = '--hold-cluster-version=4';
const HELD = { flags: [HOLD] };
const POLL = { timeout: DEADLINE_MS, interval: 100 };
const onLinux = test.runIf(process.platform === 'linux');

const refusal = (text: RegExp) => ({ code: 1, stderr: expect.stringMatching(text) });

/** Stopped, with `count` values of 50 KB. */
async function nodeOfOldRelease(count = 40) {
  const [node, old] = [await LoneNode.make(), { script: await buildRelease('0.4') }];
  await node.serve(old, () => node.write(0, count, 50_000));
  return { node, old, store: join(node.data, 'store') };
}

describe.skipIf(!hasRelease)(`a folder of 0.4${needsRelease}`, () => {
  onLinux(
    'tells its probes and its log how far it is, waits for reads that fail, and goes on after a stop',
    async () => {
      const { node } = await nodeOfOldRelease(500);
      const stuck = node.start({ env: withFaults({ UNREADABLE_LMDB: '\\.run$' }) });
      await stuck.printed(/converting the store to sorted files.*percent=0/);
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

  test('is refused without room in either direction, and stays as it was', async () => {
    const { node, old, store } = await nodeOfOldRelease();
    const env = withFaults({ FREE_BYTES: SPACE_LEFT_BYTES + 1024 * 1024 });
    const lack = refusal(/needs [\d.]+ MB of free disk space, and [\d.]+ MB of that is missing/);
    const inLmdb = digestsOf(store);
    expect(await node.start({ ...HELD, env }).ended).toMatchObject(lack);
    expect(digestsOf(store)).toEqual(inLmdb);
    await node.serve(old);

    await node.serve(HELD);
    const inSortedFiles = digestsOf(node.data);
    expect(await node.offline(['downgrade'], { env })).toMatchObject(lack);
    expect(digestsOf(node.data)).toEqual(inSortedFiles);
  });

  test('that 0.5 has no room to migrate, or is migrating, is named by doctor', async () => {
    const { node } = await nodeOfOldRelease();
    const script = await buildRelease('0.5');
    const findings = async (): Promise<string[]> => {
      const { stdout } = await folkmoot('doctor', '--json', `--host=${node.address.host}:${node.address.ports.admin}`);
      return (JSON.parse(stdout) as DoctorReport).findings.map(({ code }) => code);
    };
    await node.start({ script, env: withFaults({ FREE_BYTES: SPACE_LEFT_BYTES + 1024 * 1024 }) }).ready();
    await expect.poll(findings, POLL).toContain('upgrade-lacks-room');
    await node.stop();
    await node.start({ script, env: withFaults({ NO_SORTED_FILES: 1 }) }).ready();
    await expect.poll(findings, POLL).toContain('store-migrating');
    await node.kill();
    await node.serve();
  });

  test('is converted without the package lmdb, which only the way back asks for', async () => {
    const { node, old } = await nodeOfOldRelease();
    const env = withFaults({ WITHOUT_LMDB: 1 });
    const { stderr } = await node.serve({ ...HELD, env }, () => node.write(30, 60, 10));
    expect(stderr).not.toContain('lmdb was asked for');
    expect(stderr).toContain(`run \`folkmoot downgrade --data=${node.data}\``);
    expect(await node.offline(['downgrade'], { env })).toMatchObject(refusal(/"lmdb" cannot be loaded.*optional/s));
    expect(await node.offline(['downgrade'])).toMatchObject({ code: 0 });
    await node.serve(old);
  });

  test('is recovered and cloned by this build, which converts it only at the start', async () => {
    const { node, old, store } = await nodeOfOldRelease();
    const inLmdb = digestsOf(store);
    expect(await node.offline(['recover', '1', '--force', '--yes'])).toMatchObject({ code: 0 });
    expect([digestsOf(store), readdirSync(node.data).includes('store.survey')]).toEqual([inLmdb, false]);
    await node.serve(HELD);
    expect(await node.offline(['clone', 'copy'])).toMatchObject({ code: 0 });
    expect(await node.start(old).ended).toMatchObject(refusal(/newer Folkmoot/));
    expect(await node.offline(['downgrade'])).toMatchObject({ code: 0 });
    expect(await node.offline(['clone', 'another'])).toMatchObject({ code: 0 });
    await node.serve(old);
  });

  test('keeps its LMDB file when a value is damaged and no other node has it', async () => {
    // So large a store is not checked when 0.4 starts.
    const { node, old, store } = await nodeOfOldRelease(700);
    expect(flipIn(join(store, 'data.mdb'), node.expected.get('key:0') as string)).toBeGreaterThan(0);
    node.expected.delete('key:0');
    const refused = node.start(HELD);
    await expect(refused.ready()).rejects.toThrow();
    expect(await refused.ended).toMatchObject(refusal(/key [0-9a-f]+ is damaged.*older release.*folkmoot downgrade/s));
    expect(await node.offline(['downgrade'])).toMatchObject({ code: 0 });
    await node.serve(old);

    expect(await node.offline(['recover', '1', '--force', '--yes'])).toMatchObject({ code: 0 });
    node.expected.clear();
    await node.serve(HELD);
    expect(isConverted(node.data)).toBe(true);
  });

  onLinux('goes back from an unfinished conversion on a disk without a free byte', async () => {
    const { node, old, store } = await nodeOfOldRelease(400);
    node.start({ ...HELD, env: withFaults({ UNREADABLE_LMDB: '\\.run$' }) });
    await expect.poll(() => readdirSync(store).some((name) => name.endsWith('.reserve')), POLL).toBe(true);
    await node.stop();
    const env = withFaults({ FULL_UNTIL_FREED: 1 });
    expect(await node.offline(['downgrade'], { env })).toMatchObject({ code: 0 });
    await node.serve(old);
  });

  onLinux('that 0.5 has half migrated keeps what was written and deleted meanwhile', async () => {
    const { node, store } = await nodeOfOldRelease(300);
    const stuck = { script: await buildRelease('0.5'), env: withFaults({ UNREADABLE_LMDB: '\\.run$' }) };
    const command = node.start(stuck);
    await command.ready();
    await command.printed(/the migration of the store waits/);
    await node.write(0, 50, 10);
    await node.write(50, 280, null);
    await node.write(300, 320, 10);
    await node.stop();
    const left = await lookAtStore(store, async ({ sorted }) => ({
      progress: readProgress(sorted),
      marks: countIn(sorted, MARKS.lo, MARKS.hi),
    }));
    expect(left?.progress?.passed).toBeGreaterThan(0);
    expect(left?.marks).toBeGreaterThan(0);
    expect(await node.offline(['recover', '1', '--force', '--dry-run'])).toMatchObject({ code: 0 });
    await node.serve({ flags: ['--hold-cluster-version=5'] });
    expect(isConverted(node.data)).toBe(true);
    await node.serve({ script: stuck.script });
  });
});

test.skipIf(!hasRelease)(
  `a new node is closed to older releases at version 4, and lets 0.5 migrate${needsRelease}`,
  async () => {
    const nodes = await StartedNodes.make('--postgres=off', '--tablets=2');
    onTestFinished(() => nodes.close());
    const members = (await freeAddresses(3)) as [NodeAddress, NodeAddress, NodeAddress];
    const start = (node: 0 | 1 | 2, script: string | undefined, ...flags: string[]) => {
      nodes.script = script;
      return nodes.start(node, members[node], members, ...flags);
    };
    const release = await buildRelease('0.5');
    const started = [start(0, release, HOLD), start(1, release, HOLD), start(2, undefined, HOLD)];
    await Promise.all(started.map((command) => command.ready(DEADLINE_MS)));
    await nodes.stop(0, 1, 2);
    expect(await start(2, release, HOLD).ended).toMatchObject(refusal(/newer Folkmoot/));

    nodes.env = withFaults({ FREE_BYTES: SPACE_LEFT_BYTES });
    const full = start(0, release);
    nodes.env = {};
    await Promise.all([start(1, release), start(2, undefined), full].map((command) => command.ready(DEADLINE_MS)));
    const waiting = { clusterVersion: 4, upgradeLacksRoom: [{ name: 'node-1' }] };
    await expect.poll(() => adminOf(members[2]).status(), POLL).toMatchObject(waiting);
    await nodes.stop(0);
    await start(0, release).ready(DEADLINE_MS);
    const storedVersion = () => JSON.parse(readFileSync(join(nodes.dataOf(2), 'node.json'), 'utf8')).version;
    await expect.poll(storedVersion, POLL).toBe(5);
    await nodes.stop(2);
    await start(2, release).ready(DEADLINE_MS);
  },
);

test('a damaged value of a cluster without a second replica leaves the LMDB file in place', async () => {
  const options = { 'hold-cluster-version': 4, 'replication-factor': 1 };
  const cluster = await createCalmCluster({ nodes: 3, tablets: 3, options });
  onTestFinished(() => cluster.close());
  const [first] = cluster.nodes as [ClusterNode];
  const client = connectRedis({ host: first.host, port: first.ports.redisSingle }, DEADLINE_MS);
  onTestFinished(() => client.close());
  const value = findableValue();
  for (const key of ['a', 'b', 'c']) await client.send('SET', key, value);
  const downgrade = () => folkmoot('downgrade', `--data=${first.dataFolder}`);
  await cluster.stop(first);
  expect(await downgrade()).toMatchObject({ code: 0 });
  const file = join(first.dataFolder, 'store', 'data.mdb');
  expect(flipIn(file, value)).toBeGreaterThan(0);
  const before = readFileSync(file);
  await expect(cluster.start(first)).rejects.toThrow(/is damaged/);
  expect(await downgrade()).toMatchObject({ code: 0 });
  expect(readFileSync(file).equals(before)).toBe(true);
});

test('a value that is damaged in LMDB costs one replica, and one in sorted files stops a downgrade', async () => {
  const cluster = await createCalmCluster({ nodes: 3, tablets: 3, options: { 'hold-cluster-version': 4 } });
  onTestFinished(() => cluster.close());
  const [first, second] = cluster.nodes as [ClusterNode, ClusterNode];
  const client = connectRedis({ host: second.host, port: second.ports.redisSingle }, DEADLINE_MS);
  onTestFinished(() => client.close());
  const value = findableValue();
  await client.send('SET', 'findable', value);
  const writes = await written(cluster);
  const downgrade = () => folkmoot('downgrade', `--data=${first.dataFolder}`);
  await cluster.stop(first);
  expect(await downgrade()).toMatchObject({ code: 0 });
  expect(flipIn(join(first.dataFolder, 'store', 'data.mdb'), value)).toBe(1);
  expect(await rebuild(cluster, first, writes, /a stored value is damaged|the value of key [0-9a-f]+ is damaged/)).toBe(
    1,
  );

  await cluster.stop(first);
  expect(flipInStore(first, value)).toBeGreaterThan(0);
  expect(await downgrade()).toMatchObject(refusal(/is damaged.*Start the node with this release/s));
  expect(isConverted(first.dataFolder)).toBe(true);
});
