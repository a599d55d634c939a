/** What an operator is told of splits and merges, and where a large tablet is cut, with real nodes. */
import { randomBytes } from 'node:crypto';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, killCommands, RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const PATIENT = { timeout: 120_000 };
const WAIT = { timeout: DEADLINE_MS, interval: 100 };
const OPTIONS = { postgres: 'off', 'request-timeout-ms': 30_000, 'balance-after-ms': 500, 'split-bytes': '1mb' };
/** Of the key `foo`. */
const LARGE_SLOT = 12_182;

let cluster: Cluster;

const node = (index: number): ClusterNode => cluster.nodes[index] as ClusterNode;
const at = ({ host, ports } = node(0)): string => `--host=${host}:${ports.admin}`;
const tablets = async () => (await cluster.status(node(0))).tablets;

async function total(counter: 'splits' | 'reshapes_aborted'): Promise<number> {
  const pattern = new RegExp(`^folkmoot_tablet_${counter}_total\\S* (\\d+)`, 'm');
  const counts = cluster.nodes.map(async ({ host, ports }) =>
    Number(pattern.exec(await (await fetch(`http://${host}:${ports.admin}/metrics`)).text())?.[1]),
  );
  return (await Promise.all(counts)).reduce((sum, count) => sum + count);
}

beforeAll(async () => {
  cluster = await createCalmCluster({ tablets: 3, options: OPTIONS });
}, PATIENT.timeout);

afterAll(async () => {
  await killCommands();
  await cluster.close();
});

test('a large slot is cut out by two splits, also while a node is drained', PATIENT, async () => {
  expect(await folkmoot('drain', node(2).name, at())).toMatchObject({ code: 0 });
  onTestFinished(async () => void (await folkmoot('drain', node(2).name, '--undo', at())));
  const redis = new Redis({ host: node(0).host, port: node(0).ports.redisSingle });
  onTestFinished(() => redis.disconnect());
  await Promise.all(Array.from({ length: 300 }, (_, i) => redis.set(`small:${i}`, randomBytes(200))));
  await Promise.all(Array.from({ length: 3_000 }, (_, i) => redis.set(`{foo}${i}`, randomBytes(1_000))));
  await vi.waitFor(async () => {
    expect((await tablets()).map(({ slots }) => slots)).toContainEqual([LARGE_SLOT, LARGE_SLOT]);
  }, WAIT);
  expect([await total('splits'), (await tablets()).length]).toEqual([2, 5]);
});

test('a tablet that is gone is neither split nor merged', PATIENT, async () => {
  const admin = new AdminClient({ host: node(0).host, port: node(0).ports.admin }, 60_000);
  const merged = await cluster.merge(2);
  await expect(admin.reshape(2, 'split')).rejects.toThrow(`there is no tablet 2: it was merged into tablet ${merged}`);
  await expect(admin.reshape(3, 'merge')).rejects.toThrow('there is no tablet 3');
  const halves = await cluster.split(merged, 100);
  await expect(admin.reshape(merged, 'merge')).rejects.toThrow(`it was split into tablets ${halves.join(' and ')}`);
  await expect(admin.reshape(merged, 'split', 200)).rejects.toThrow('there is no tablet');
  // The admin port cannot tell this from a request that is repeated, but the command can.
  expect(await cluster.split(merged, 100)).toEqual(halves);
  const again = await folkmoot('tablets', 'split', String(merged), '100', at());
  expect([again.code !== 0, again.stderr]).toEqual([true, expect.stringContaining(`there is no tablet ${merged}`)]);
});

test('a split by hand names a slow follower, and tries until that has recovered', PATIENT, async () => {
  const slow = node(2);
  expect(await folkmoot('drain', slow.name, at())).toMatchObject({ code: 0 });
  const before = await total('reshapes_aborted');
  await cluster.slowDisk(slow, 800);
  const command = new RunningCommand(['tablets', 'split', String((await tablets())[1]?.id), at()]);
  await vi.waitUntil(async () => (await total('reshapes_aborted')) >= before + 3, WAIT);
  expect(command.stdout).toContain(`waiting: ${slow.name} is too slow`);
  await cluster.slowDisk(slow, 0);
  expect(await command.ended).toMatchObject({ code: 0, stdout: expect.stringMatching(/into tablets \d+ and \d+\n$/) });
});
