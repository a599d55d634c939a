/** `folkmoot haproxy` with the real HAProxy, and with `pg` and ioredis at their defaults. */
import { readFileSync } from 'node:fs';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { bindFlags, Haproxy, hasHaproxy, needsHaproxy } from '../support/haproxy.ts';
import { hasPostgres } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const FRONTS = ['folkmoot-redis', 'folkmoot-postgres', 'folkmoot-postgres-read'];

describe.skipIf(!hasHaproxy || !hasPostgres).each([
  ['without', false],
  ['with', true],
])(`%s TLS${needsHaproxy}${needs(hasPostgres, 'PostgreSQL')}`, (_, tls) => {
  let cluster: Cluster;
  let front: NodeAddress;
  let balancer: Haproxy;

  function command(node: ClusterNode, ...words: readonly string[]) {
    const ca = cluster.ca === undefined ? [] : [`--ca=${cluster.ca}`];
    return folkmoot(...words, `--host=${node.host}:${node.ports.admin}`, ...ca);
  }

  /** The nodes' authority has to have signed, which shows that HAProxy has not ended TLS. Their certificates lack its name. */
  const secure = () => cluster.ca && { ca: readFileSync(cluster.ca), checkServerIdentity: () => undefined };

  function redisClient(): Redis {
    const redis = new Redis({ host: front.host, port: front.ports.redisSingle, ...(tls && { tls: secure() || {} }) });
    onTestFinished(() => redis.disconnect());
    return redis.on('error', () => undefined);
  }

  function sqlPool(port: number): pg.Pool {
    const pool = new pg.Pool({
      host: front.host,
      port,
      user: 'postgres',
      password: 'postgres',
      ssl: secure() || false,
    });
    onTestFinished(() => pool.end());
    return pool.on('error', () => undefined);
  }

  /** A session at each node and door. Each is opened when the one before counts, so that HAProxy chooses another node. */
  async function sessions() {
    for (const section of FRONTS) {
      await expect.poll(() => balancer.column(section, 'status')).toEqual(['UP', 'UP', 'UP']);
      await expect.poll(() => balancer.column(section, 'scur')).toEqual(['0', '0', '0']);
    }
    const all = { redis: [] as Redis[], writers: [] as pg.Pool[], readers: [] as pg.Pool[], cut: 0 };
    for (const _ of cluster.nodes) {
      const [redis, writer, reader] = [redisClient(), sqlPool(front.ports.postgres), sqlPool(front.ports.postgresRead)];
      redis.on('close', () => all.cut++);
      for (const pool of [writer, reader]) pool.on('remove', () => all.cut++);
      await Promise.all([redis.ping(), writer.query('SELECT 1'), reader.query('SELECT 1')]);
      all.redis.push(redis);
      all.writers.push(writer);
      all.readers.push(reader);
    }
    for (const section of FRONTS) expect(await balancer.column(section, 'scur')).toEqual(['1', '1', '1']);
    return all;
  }

  /** A statement fails with its session, and a program has to repeat it. ioredis does that by itself. */
  async function expectService({ redis, writers, readers }: Awaited<ReturnType<typeof sessions>>): Promise<void> {
    const outcome = (pool: pg.Pool, sql: string) => () => pool.query(sql).then(() => 'done', String);
    await Promise.all([
      ...redis.map(async (client) => expect(await client.set('city', 'Oulu')).toBe('OK')),
      ...writers.map((pool) => expect.poll(outcome(pool, 'INSERT INTO visits VALUES (1)')).toBe('done')),
      ...readers.map((pool) => expect.poll(outcome(pool, 'SELECT * FROM visits')).toBe('done')),
    ]);
  }

  async function stateOf(node: ClusterNode): Promise<string | undefined> {
    const place = cluster.nodes.filter(({ id }) => id < node.id).length;
    return (await balancer.column('folkmoot-nodes', 'status'))[place];
  }

  beforeAll(async () => {
    cluster = await createCalmCluster({ nodes: 3, tablets: 3, tls, options: { postgres: 'on' } });
    await cluster.waitFor(({ postgres }) => postgres?.servers.filter(({ role }) => role === 'standby').length === 2);
    [front] = (await freeAddresses(1)) as [NodeAddress];
    const flags = [...bindFlags(front), '--check-timeout-ms=1500'];
    const printed = await command(cluster.nodes[0] as ClusterNode, 'haproxy', ...flags);
    expect(printed).toMatchObject({ code: 0, stderr: '' });
    balancer = new Haproxy(printed.stdout);
  });

  afterAll(async () => {
    await balancer?.close();
    await cluster?.close();
  });

  test('each port leads to its door', async () => {
    await expect.poll(() => balancer.column('folkmoot-nodes', 'check_status')).toEqual(['L7OK', 'L7OK', 'L7OK']);
    const all = await sessions();
    await all.writers[0]?.query('CREATE TABLE visits (n int)');
    await expectService(all);
    await expect(all.readers[0]?.query('DELETE FROM visits')).rejects.toMatchObject({ code: '25006' });
  });

  // TLS makes no difference to these two.
  if (!tls) {
    test('a drained node keeps its sessions, and gets no new ones', async () => {
      const { postgres } = await cluster.status();
      const node = cluster.nodes.find(({ id }) => id !== postgres?.primary) as ClusterNode;
      const all = await sessions();
      expect(await command(node, 'drain', node.name)).toMatchObject({ code: 0 });
      await expect.poll(() => stateOf(node)).toMatch(/^(NOLB|DOWN)$/);
      await expectService(all);
      expect(all.cut).toBe(0);
      for (let n = 0; n < 4; n++) await redisClient().ping();
      expect((await balancer.column('folkmoot-redis', 'scur')).sort()).toEqual(['1', '3', '3']);
      expect(await command(node, 'drain', node.name, '--undo')).toMatchObject({ code: 0 });
    });

    test('the sessions of a node that is cut off from the others move to them', async () => {
      const { postgres } = await cluster.status();
      const node = cluster.nodes.find(({ id }) => id !== postgres?.primary) as ClusterNode;
      const all = await sessions();
      await cluster.partition(
        [node],
        cluster.nodes.filter((other) => other !== node),
      );
      await expect.poll(() => stateOf(node)).toBe('DOWN');
      await expectService(all);
      await cluster.heal();
      await cluster.waitFor(({ postgres }) => postgres?.servers.filter(({ role }) => role === 'standby').length === 2);
    });
  }

  test('when the node of the primary falls silent, all clients work again, and later the node is taken back', async () => {
    const { postgres } = await cluster.status();
    const node = cluster.nodes.find(({ id }) => id === postgres?.primary) as ClusterNode;
    const all = await sessions();
    cluster.pause(node);
    await expectService(all);
    expect(await stateOf(node)).toBe('DOWN');
    await cluster.resume(node);
    await expect.poll(() => stateOf(node)).toBe('UP');
  });
});
