import { readFileSync } from 'node:fs';
import type { ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';

const USUAL = process.platform === 'linux' && process.arch === 'x64' ? 'batched' : 'portable';

test('nodes with either kind of sockets serve one cluster over TLS, and say which they use', async () => {
  const cluster = await createCalmCluster({ nodes: 3, tls: true, options: { postgres: 'off', auth: 'off' } });
  onTestFinished(() => cluster.close());
  const [usual, portable] = cluster.nodes as [ClusterNode, ClusterNode];
  await cluster.kill(portable);
  await cluster.start(portable, { launcher: ['env', 'FOLKMOOT_SOCKETS=portable'] });
  expect((await cluster.status(usual)).sockets?.backend).toBe(USUAL);
  expect((await cluster.status(portable)).sockets).toEqual({ backend: 'portable' });
  const [writer, reader] = [usual, portable].map(({ host, ports }) => {
    const client = new Redis({ host, port: ports.redisSingle, tls: { ca: readFileSync(cluster.ca as string) } });
    onTestFinished(() => client.disconnect());
    return client;
  }) as [Redis, Redis];
  for (let key = 0; key < 24; key += 1) {
    const value = String(key).repeat(10 ** (key % 7));
    await writer.set(`key:${key}`, value);
    expect((await reader.getdel(`key:${key}`)) === value).toBe(true);
  }
});
