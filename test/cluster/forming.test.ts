/** Forming a cluster once, and growing it to the replication factor that was asked for. */
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { StartedNodes } from '../support/started-nodes.ts';

const POLL = { timeout: DEADLINE_MS, interval: 100 };

async function waitingNodes(...started: number[]) {
  const nodes = await StartedNodes.make('--postgres=off', '--tablets=2');
  nodes.autoInit = false;
  onTestFinished(() => nodes.close());
  const members = (await freeAddresses(3)).slice(0, 3);
  const admins = members.map(({ host, ports }) => new AdminClient({ host, port: ports.admin }, DEADLINE_MS));
  const start = async (node: number) => {
    const command = nodes.start(node, members[node] as NodeAddress, members);
    await command.printed(/folkmoot init/, DEADLINE_MS);
    return command;
  };
  const commands = await Promise.all(started.map(start));
  const init = (node: number) => (admins[node] as AdminClient).init({ auth: 'off' }).catch((error) => error);
  const clusterIds = async () => new Set(await Promise.all(admins.map(async (a) => (await a.status()).clusterId)));
  return { admins, commands, start, init, clusterIds };
}

test('init on several machines at once forms one cluster', async () => {
  const { commands, init, clusterIds } = await waitingNodes(0, 1, 2);
  // Both wait for the third, so neither is done before the other has begun.
  commands[2]?.signal('SIGSTOP');
  const answers = await Promise.all([0, 1].map(init));
  commands[2]?.signal('SIGCONT');
  const formed = answers.filter((answer) => !(answer instanceof Error));
  expect(formed).toHaveLength(1);
  expect(answers.filter(({ code }) => code === 'ALREADY_FORMED')).toHaveLength(1);
  await expect.poll(clusterIds, POLL).toEqual(new Set([formed[0].clusterId]));
});

test('init forms nothing without a majority of --join, and can then be run on another node', async () => {
  const { admins, start, init, clusterIds } = await waitingNodes(0);
  expect(await init(0)).toMatchObject({ code: 'UNAVAILABLE', message: expect.stringContaining('majority') });
  await start(1);
  const { clusterId } = await init(1);
  await expect
    .poll(() => admins[1]?.problemsOf('node'), POLL)
    .toEqual(['the new cluster waits for all nodes of --join, and has 2 of 3']);
  await start(2);
  await expect.poll(clusterIds, POLL).toEqual(new Set([clusterId]));
});

test('a cluster that began with one node reaches its replication factor, which can be changed', async () => {
  const cluster = await createCalmCluster({
    nodes: 1,
    tablets: 4,
    options: { 'replication-factor': 3, postgres: 'off' },
  });
  onTestFinished(() => cluster.close());
  const first = cluster.nodes[0] as ClusterNode;
  const at = [`--host=${first.host}`, `--admin-port=${first.ports.admin}`];
  const haveReplicas = (count: number) =>
    cluster.waitFor(
      ({ tablets, underReplicated }) => underReplicated === 0 && tablets.every((t) => t.replicas.length === count),
      { what: `${count} replicas` },
    );
  const keys = Array.from({ length: 40 }, (_, key) => `key:${key}`);
  const writer = connectRedis({ host: first.host, port: first.ports.redisSingle }, DEADLINE_MS);
  for (const key of keys) expect(await writer.send('SET', key, key)).toBe('OK');
  writer.close();
  await cluster.addNode();
  const third = await cluster.addNode();
  await haveReplicas(3);
  expect((await folkmoot('status', ...at)).stdout).toContain('replication factor 3\n');

  expect((await folkmoot('replication-factor', '9', ...at)).stderr).toContain('from 1 to 7');
  expect((await folkmoot('replication-factor', '1', ...at)).stdout).toContain('DO NOT SURVIVE');
  await haveReplicas(1);
  expect((await folkmoot('replication-factor', '5', ...at)).stdout).toContain('when 2 more nodes join');
  await haveReplicas(3);

  await cluster.kill(first);
  const reader = connectRedis({ host: third.host, port: third.ports.redisSingle }, DEADLINE_MS);
  onTestFinished(() => reader.close());
  for (const key of keys) expect(String(await reader.send('GET', key))).toBe(key);
  const lowered = await folkmoot(
    'replication-factor',
    '1',
    `--host=${third.host}`,
    `--admin-port=${third.ports.admin}`,
  );
  expect(lowered.stderr).toContain('cannot be lowered');
});
