/** Copies of data folders, as disk snapshots make them: started beside the original, in its place, and as a clone. */
import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { untilReplicated } from '../support/load.ts';
import { StartedNodes } from '../support/started-nodes.ts';

const POLL = { timeout: DEADLINE_MS, interval: 100 };
const KEYS = 60;

let cluster: Cluster;
let nodes: [ClusterNode, ClusterNode, ClusterNode];
let copies: string;

beforeEach(async () => {
  cluster = await createCalmCluster({ nodes: 3, tablets: 3, options: { postgres: 'off' } });
  nodes = [...cluster.nodes] as typeof nodes;
  copies = await mkdtemp(join(tmpdir(), 'folkmoot-copies-'));
  await write(nodes[0], 'before');
});

afterEach(async () => {
  await cluster.close();
  await rm(copies, { recursive: true, force: true });
});

async function onEveryKey({ host, ports }: NodeAddress, command: string, ...rest: string[]): Promise<Set<string>> {
  const client = connectRedis({ host, port: ports.redisSingle }, DEADLINE_MS);
  const replies = Array.from({ length: KEYS }, (_, key) => client.send(command, `key:${key}`, ...rest));
  return new Set((await Promise.all(replies).finally(() => client.close())).map(String));
}

async function write(node: NodeAddress, value: string): Promise<void> {
  await expect.poll(() => onEveryKey(node, 'SET', value), POLL).toEqual(new Set(['OK']));
}

/** Paused, so that the copy is of one moment. */
async function snapshot(node: ClusterNode, to = join(copies, node.name)): Promise<void> {
  cluster.pause(node);
  await cp(node.dataFolder, to, { recursive: true, filter: (path) => !path.endsWith('process.lock') });
  await cluster.resume(node);
}

async function putBack(node: ClusterNode): Promise<void> {
  await rm(node.dataFolder, { recursive: true });
  await cp(join(copies, node.name), node.dataFolder, { recursive: true });
}

test('copies that are started beside their cluster end, and form a separate one once they are cloned', async () => {
  const staging = await StartedNodes.make('--postgres=off');
  onTestFinished(() => staging.close());
  const addresses = (await freeAddresses(3)).slice(0, 3);
  await snapshot(nodes[0], staging.dataOf(0));
  await snapshot(nodes[1], staging.dataOf(1));
  await write(nodes[2], 'in the last copy only');
  await untilReplicated(cluster);
  await snapshot(nodes[2], staging.dataOf(2));
  const { clusterId } = await cluster.status();

  const started = addresses.map((address, node) => staging.start(node, address, addresses));
  for (const command of started) await command.printed(/this data folder is a copy.*folkmoot clone/s, 20_000);
  await Promise.all(started.map(({ ended }) => ended));
  await write(nodes[0], 'production');

  expect((await folkmoot('clone', 'staging', `--data=${nodes[0].dataFolder}`)).stderr).toMatch(/process|in use/);
  expect((await folkmoot('clone', 'staging', `--data=${copies}`)).stderr).toContain('not the data folder');
  for (const node of [0, 1, 2, 2]) {
    expect((await folkmoot('clone', 'staging', `--data=${staging.dataOf(node)}`)).code).toBe(0);
  }
  // The two older copies are a majority, and have all the time to elect a leader.
  const early = [0, 1].map((node) => staging.start(node, addresses[node] as NodeAddress, addresses));
  const { host, ports } = addresses[0] as NodeAddress;
  const admin = new AdminClient({ host, port: ports.admin }, DEADLINE_MS);
  await early[0]?.printed(/liveness of a node changed/, DEADLINE_MS);
  await expect.poll(async () => (await admin.status()).nodes[0]?.uptime_s, POLL).toBeGreaterThan(3);
  await staging.start(2, addresses[2] as NodeAddress, addresses).ready(DEADLINE_MS);
  await Promise.all(early.map((command) => command.ready(DEADLINE_MS)));
  expect((await admin.status()).clusterId).not.toBe(clusterId);
  expect(await onEveryKey({ host, ports }, 'GET')).toEqual(new Set(['in the last copy only']));
  await write({ host, ports }, 'staging');
  expect(await onEveryKey(nodes[1], 'GET')).toEqual(new Set(['production']));
  expect(nodes.flatMap(({ crashes }) => crashes)).toEqual([]);
});

test.each([
  ['of its last run', false],
  ['from before its last restart', true],
])('a node that is put back to a copy %s is rebuilt', async (_age, isRestarted) => {
  const [first, second, third] = nodes;
  await snapshot(third);
  if (isRestarted) await cluster.restart(third);
  await write(first, 'after');
  await untilReplicated(cluster);
  await cluster.kill(third);
  await putBack(third);
  await cluster.start(third);
  expect(third.logTail(500)).toContain('older copy');
  await untilReplicated(cluster);
  await cluster.kill(first);
  await expect.poll(() => onEveryKey(second, 'GET'), POLL).toEqual(new Set(['after']));
  expect(third.crashes).toEqual([]);
});

test('a node that was put back does not help a lagging one to win', async () => {
  const [first, second, third] = nodes;
  await snapshot(third);
  await cluster.kill(second);
  await write(first, 'after');
  await cluster.stop(third);
  await putBack(third);
  await cluster.start(third, { ready: false });
  await expect.poll(() => third.logTail(500), POLL).toContain('older copy');
  await cluster.kill(first);
  await cluster.start(second, { ready: false });
  await expect.poll(async () => (await cluster.status(second)).nodes[1]?.uptime_s, POLL).toBeGreaterThan(3);
  await cluster.start(first);
  await expect.poll(() => onEveryKey(first, 'GET'), POLL).toEqual(new Set(['after']));
});

test('the only node that has writes which the others went on without keeps them, and says so', async () => {
  const [first, second, third] = nodes;
  await snapshot(third);
  await cluster.kill(second);
  await write(first, 'after');
  await Promise.all([cluster.stop(first), cluster.stop(third)]);
  await putBack(third);
  await Promise.all([cluster.start(second), cluster.start(third)]);
  await expect(cluster.start(first)).rejects.toThrow(/node 3 was put back.*only in this folder/s);
  await write(second, 'later');
  // Also when only the node that went on with the rolled-back one is there to tell.
  await cluster.stop(third);
  await expect(cluster.start(first, { ready: false })).rejects.toThrow(/node 3 was put back.*only in this folder/s);
});
