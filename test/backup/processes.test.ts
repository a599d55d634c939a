/** Backups, a whole restore and a standby on machines with several processes (`--processes`), through the real command. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const POLL = { timeout: DEADLINE_MS, interval: 200 };
const KEYS = Array.from({ length: 200 }, (_, at) => `key:${at}`);
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-backup-processes-'));
const continuous = join(folder, 'continuous');
let primary: Cluster;

const start = (nodes: number, more: object = {}) =>
  createCalmCluster({ nodes, options: { processes: 2, postgres: 'off', 'seal-every-ms': 500, ...more } });

async function succeeds({ nodes }: Cluster, ...words: string[]): Promise<void> {
  const [{ host, ports }] = nodes as [ClusterNode];
  const { code, stderr } = await folkmoot(...words, `--host=${host}:${ports.admin}`);
  // A promotion does not wait for the trial of a target, whose process starts slowly on a busy machine.
  expect([code, stderr.replaceAll(/^.* warning: .* no usable answer within .*\n/gm, '')]).toEqual([0, '']);
}

/** The distinct replies to one command for each key. */
async function onAllKeys({ nodes }: Cluster, command: string, ...rest: string[]): Promise<unknown[]> {
  const [{ host, ports }] = nodes as [ClusterNode];
  const redis = new Redis({ host, port: ports.redisSingle, protocol: 2 }).on('error', () => undefined);
  const replies = await Promise.all(KEYS.map((key) => redis.call(command, key, ...rest).catch(String)));
  redis.disconnect();
  return [...new Set(replies)];
}

async function expectSpread(cluster: Cluster): Promise<void> {
  const { nodes, tablets } = await cluster.status();
  const hostsOf = (ids: readonly number[]) => ids.map((node) => nodes.find(({ id }) => id === node)?.host).sort();
  for (const { replicas } of tablets) expect(hostsOf(replicas)).toEqual(cluster.nodes.map(({ host }) => host).sort());
  expect(new Set(tablets.flatMap(({ replicas }) => replicas)).size).toBe(2 * cluster.nodes.length);
}

beforeAll(async () => {
  primary = await start(1, { 'backup-to': continuous });
});

afterAll(async () => {
  await primary?.close();
  rmSync(folder, { recursive: true, force: true });
});

test('the backup of one machine is restored on all processes of two', async () => {
  expect(await onAllKeys(primary, 'SET', 'saved')).toEqual(['OK']);
  await succeeds(primary, 'backup', join(folder, 'once'), '--max-pause-ms=1000');
  const restored = await start(2);
  onTestFinished(() => restored.close());
  await succeeds(restored, 'restore', join(folder, 'once'));
  expect(await onAllKeys(restored, 'GETSET', 'written')).toEqual(['saved']);
  await expectSpread(restored);
});

test('a standby follows with both processes, and is promoted', async () => {
  expect(await onAllKeys(primary, 'SET', 'first')).toEqual(['OK']);
  const standby = await start(1, { 'standby-of': continuous, 'backup-to': join(folder, 'standby') });
  onTestFinished(() => standby.close());
  await expect.poll(() => onAllKeys(standby, 'GET'), POLL).toEqual(['first']);
  await onAllKeys(primary, 'SET', 'second');
  await expect.poll(() => onAllKeys(standby, 'GET'), POLL).toEqual(['second']);
  expect(await onAllKeys(standby, 'SET', 'refused')).toEqual([expect.stringContaining('READONLY')]);
  await succeeds(standby, 'standby', 'promote', '--yes');
  expect(await onAllKeys(standby, 'GETSET', 'promoted')).toEqual(['second']);
  await expectSpread(standby);
});
