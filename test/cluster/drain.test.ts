import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, type Result } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3, tablets: 6 });
});

afterAll(() => cluster?.close());

function drain(node: ClusterNode, ...flags: string[]): Promise<Result> {
  return folkmoot('drain', node.name, ...flags, `--host=${node.host}`, `--admin-port=${node.ports.admin}`);
}

async function expectAllServe(): Promise<void> {
  for (const { host, ports, name } of cluster.nodes) {
    const client = connectRedis({ host, port: ports.redisSingle });
    for (let n = 0; n < 20; n++) expect(await client.send('SET', `${name}:${n}`, 'x')).toBe('OK');
    client.close();
  }
}

async function leads({ id }: ClusterNode): Promise<number> {
  return (await cluster.status()).tablets.filter(({ leader }) => leader === id).length;
}

test('one node has to lead: the last one is not drained, and the others can come back', async () => {
  const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  expect(await drain(first)).toMatchObject({ code: 0, stdout: 'node-1 leads nothing any more\n' });
  expect(await drain(second)).toMatchObject({ code: 0, stdout: 'node-2 leads nothing any more\n' });
  await expectAllServe();

  const refused = await drain(third);
  expect(refused.stderr).toMatch(/no other node can lead \d of the tablets .* drained: node-1, node-2/);
  expect(refused.stderr).toContain('folkmoot drain node-1 --undo');
  expect(refused.code).toBe(1);
  await expectAllServe();
  const { stdout } = await folkmoot('status', `--host=${third.host}`, `--admin-port=${third.ports.admin}`);
  expect(stdout.match(/alive, drained/g)).toHaveLength(2);

  expect(await drain(first, '--undo')).toMatchObject({ code: 0 });
  await cluster.waitFor(async () => (await leads(first)) === 2, { what: 'node-1 leads again' });
  expect(await drain(third)).toMatchObject({ code: 0, stdout: 'node-3 leads nothing any more\n' });
  await cluster.waitFor(async () => (await leads(first)) === 6, { what: 'node-1 leads everything' });
  await expectAllServe();
});
