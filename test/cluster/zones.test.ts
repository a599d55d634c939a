/** A cluster that begins in one zone and grows to three, with all doors. The tests build on each other. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { adminOf, command, warningsOf } from '../support/asking.ts';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { CqlWriter } from '../support/cql-writer.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { Load, untilReplicated, verify } from '../support/load.ts';
import { groupOf, isWhole, PostgresWriters, untilGroup } from '../support/postgres-load.ts';

const POLL = { timeout: DEADLINE_MS, interval: 500 };
const ZONES = 'aaabcc';

describe.skipIf(!hasPostgres)(
  `a cluster that grows from one zone to three${needsPostgres}`,
  { timeout: 4 * DEADLINE_MS },
  () => {
    let cluster: Cluster;
    let sql: PostgresWriters;
    let cql: CqlWriter;
    const nodesIn = (zone: string): ClusterNode[] => cluster.nodes.filter(({ id }) => ZONES[id - 1] === zone);
    const running = (): ClusterNode => cluster.nodes.find((node) => node.running) as ClusterNode;

    beforeAll(async () => {
      const options = { postgres: 'on', 'balance-after-ms': 500, 'split-bytes': 0 };
      cluster = await createCalmCluster({ tablets: 3, zones: [...ZONES], options });
      await untilGroup(cluster, 'a whole group', isWhole);
      sql = await PostgresWriters.start(cluster, 1);
      sql.hasLulls = true;
      cql = await CqlWriter.start(cluster);
    }, 2 * DEADLINE_MS);

    afterAll(async () => {
      await Promise.all([sql?.stop(), cql?.stop()]);
      await cluster?.close();
    }, DEADLINE_MS);

    test('moves tablets, metadata voters and SQL servers apart, and says so until it has', async () => {
      const first = running();
      await expect.poll(() => warningsOf(first), POLL).toEqual({});
      await cluster.addNode();
      const stopsAll = /^the loss of the zone "a" would stop Redis and CQL \(3 of 3 tablets\), SQL and the metadata/;
      await expect.poll(() => warningsOf(first), POLL).toEqual({ 'zone-majority': expect.stringMatching(stopsAll) });
      expect((await command(first, 'status')).stdout).toContain('AT RISK: the loss of the zone "a" would stop');
      // With two zones nothing better is possible.
      await expect.poll(() => adminOf(first).problemsOf('cluster'), POLL).toEqual([]);

      await cluster.addNode();
      await untilGroup(
        cluster,
        'a server in each zone',
        (group) => isWhole(group) && group.voters?.slice(1).join() === '4,5',
      );
      await expect.poll(() => warningsOf(first), POLL).toEqual({});
      expect((await command(first, 'status')).stdout).not.toContain('AT RISK');
    });

    test('serves all doors without each zone in turn, and loses nothing', async () => {
      await untilReplicated(cluster, DEADLINE_MS);
      const redis = await Load.start(cluster, { lanes: 1, pace_ms: 150 });
      onTestFinished(() => redis.abandon());
      const tablets = (await cluster.status()).tablets.map(({ id }) => id);
      for (const zone of 'abc') {
        await Promise.all(nodesIn(zone).map((node) => cluster.kill(node)));
        await Promise.all([
          redis.untilAcknowledged(tablets, performance.now(), DEADLINE_MS),
          sql.more(10),
          cql.more(10),
        ]);
        await expect.poll(() => warningsOf(running()), POLL).toHaveProperty('node-majority');
        await Promise.all(nodesIn(zone).map((node) => cluster.start(node)));
        await untilGroup(cluster, 'a whole group', isWhole);
        await expect.poll(() => warningsOf(running()), POLL).toEqual({});
      }
      await redis.stop();
      expect(await verify(cluster, redis.writes)).toMatchObject({ lost: [], undead: [] });
      expect([await sql.lost(running()), await cql.lost(running())]).toEqual([[], []]);
    });

    test('has a node of zone c replaced, and can lose zone a as soon as the removal has returned', async () => {
      const [old, survivor] = [...nodesIn('c'), ...nodesIn('b')] as [ClusterNode, ClusterNode];
      await cluster.addNode();
      const dry = await command(survivor, 'remove', old.name, '--dry-run');
      expect(dry.stdout).toMatch(/^PostgreSQL group 1 +node-5 +node-6 +\d+ MB$/m);
      expect(dry.stdout).toContain('afterwards the cluster would survive the loss of any one node or zone');
      expect((await groupOf(cluster)).voters).toContain(old.id);
      expect((await cluster.status()).nodes.filter(({ leaving }) => leaving)).toEqual([]);

      expect(await command(survivor, 'remove', old.name, `--timeout-ms=${DEADLINE_MS}`)).toMatchObject({ code: 0 });
      await Promise.all(nodesIn('a').map((node) => cluster.kill(node)));
      const client = connectRedis({ host: survivor.host, port: survivor.ports.redisSingle }, DEADLINE_MS);
      onTestFinished(() => client.close());
      await expect
        .poll(async () => String(await client.send('ACL', 'SETUSER', 'anna', 'on', '>secret')), POLL)
        .toBe('OK');
      await Promise.all([sql.more(10), cql.more(10)]);
      expect([await sql.lost(survivor), await cql.lost(survivor)]).toEqual([[], []]);
    });
  },
);
