/** Nodes that are alive and unwell, and the probes that tell a node's readiness from the cluster's health. */
import type { ClusterNode } from 'folkmoot/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const POLL = { timeout: DEADLINE_MS, interval: 100 };

async function probe({ host, ports }: ClusterNode, path: string): Promise<string> {
  const reply = await fetch(`http://${host}:${ports.admin}${path}`);
  return `${reply.status} ${((await reply.json()) as { reasons: string[] }).reasons.join('; ')}`.trim();
}

describe('broken links', () => {
  test('with one link down, the node that reaches both ends leads, and all three serve everything', async () => {
    const cluster = await createCalmCluster({ nodes: 3, tablets: 6, options: { postgres: 'off' } });
    onTestFinished(() => cluster.close());
    const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    await cluster.waitFor(({ underReplicated }) => underReplicated === 0);
    await cluster.disconnect([first, second]);
    const leaders = async () => new Set((await cluster.status(third)).tablets.map(({ leader }) => leader));
    await expect.poll(leaders, POLL).toEqual(new Set([third.id]));
    const { stdout } = await folkmoot('status', `--host=${third.host}`, `--admin-port=${third.ports.admin}`);
    expect(stdout).toContain('node-2 is DEGRADED: no link to node-1');
    expect(await probe(third, '/readyz/cluster')).toMatch(/^503 node-1 is degraded: no link to node-2/);

    for (const { host, ports, name } of cluster.nodes) {
      const client = connectRedis({ host, port: ports.redisSingle }, DEADLINE_MS);
      onTestFinished(() => client.close());
      expect(await client.send('ACL', 'SETUSER', name)).toBe('OK');
      for (let key = 0; key < 30; key++) expect(await client.send('SET', `key:${key}`, name)).toBe('OK');
    }
    await cluster.heal();
    await expect.poll(async () => (await leaders()).size, POLL).toBe(3);
    await expect.poll(() => probe(third, '/readyz/cluster'), POLL).toBe('200');
  });

  test.skipIf(!hasPostgres)(`the primary of PostgreSQL leaves a node with a broken link${needsPostgres}`, async () => {
    const cluster = await createCalmCluster({
      nodes: 3,
      tablets: 3,
      options: { postgres: 'on' },
    });
    onTestFinished(() => cluster.close());
    const { postgres } = await cluster.waitFor(
      ({ postgres }) => postgres?.servers.filter(({ role }) => role === 'standby').length === 2,
      { timeout_ms: DEADLINE_MS },
    );
    const primary = cluster.nodes.find(({ id }) => id === postgres?.primary) as ClusterNode;
    const [cutOff, healthy] = cluster.nodes.filter((node) => node !== primary) as [ClusterNode, ClusterNode];
    await cluster.disconnect([primary, cutOff]);
    const seen = async () => (await cluster.status(cutOff)).postgres;
    await expect.poll(seen, POLL).toMatchObject({ primary: healthy.id, availability: 'serving' });
  });
});

describe('other faults', () => {
  test.each([
    ['slow disk', 'slowDisk', 400],
    ['packet loss|no link', 'dropPackets', 0.25],
  ] as const)(
    '%s: leaders leave the node, status says why, and they return after the cure',
    async (symptom, fault, size) => {
      const cluster = await createCalmCluster({ nodes: 3, tablets: 6, options: { postgres: 'off' } });
      onTestFinished(() => cluster.close());
      const [sick, healthy] = cluster.nodes as [ClusterNode, ClusterNode];
      const client = connectRedis({ host: healthy.host, port: healthy.ports.redisSingle }, DEADLINE_MS);
      onTestFinished(() => client.close());
      let key = 0;
      const look = async () => {
        await client.send('SET', `key:${key++}`, 'value');
        const { nodes, tablets } = await cluster.status(healthy);
        const sickness = nodes.find(({ id }) => id === sick.id)?.sick ?? '';
        return { leads: tablets.some(({ leader }) => leader === sick.id), sickness };
      };
      await expect(cluster[fault](sick, -1)).rejects.toThrow(/not a number from 0 to/);
      await cluster[fault](sick, size);
      await expect.poll(look, POLL).toEqual({ leads: false, sickness: expect.stringMatching(symptom) });
      await cluster[fault](sick, 0);
      await expect.poll(look, POLL).toEqual({ leads: true, sickness: '' });
    },
  );

  test('a node is ready by itself, also when it starts while a tablet has no leader', async () => {
    const options = { postgres: 'off', 'replication-factor': 1, 'request-timeout-ms': 1_000 };
    const cluster = await createCalmCluster({ nodes: 3, tablets: 3, options });
    onTestFinished(() => cluster.close());
    const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    await cluster.kill(third);
    await expect.poll(() => probe(first, '/readyz'), POLL).toMatch(/^503/);
    expect(await probe(first, '/readyz/node')).toBe('200');
    expect(await probe(first, '/readyz/cluster')).toMatch(/^503 node-3 is dead; 1 of 3 tablets have no known leader/);

    await Promise.all([cluster.kill(first), cluster.kill(second)]);
    await cluster.start(second, { ready: false });
    expect(await probe(second, '/readyz/node')).toMatch(/^503/);
    await cluster.start(first, { ready: false });
    for (const node of [first, second]) await expect.poll(() => probe(node, '/readyz/node'), POLL).toBe('200');
  });
});
