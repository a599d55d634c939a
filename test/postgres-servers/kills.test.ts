import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import {
  askServer,
  connectPostgres,
  groupOf,
  isWhole,
  PostgresWriters,
  runSql,
  untilGroup,
} from '../support/postgres-load.ts';

const SETTLE_MS = 240_000;
/** The second one comes while the first one's node still recovers. */
const KILLS = Number(process.env['FAILOVER_ROUNDS'] ?? 2);

describe.skipIf(!hasPostgres)(`PostgreSQL servers with much to replay${needsPostgres}`, () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await createCalmCluster({ nodes: 3, options: { postgres: 'on' }, startTimeout_ms: SETTLE_MS });
    const node = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    const admin = new AdminClient({ host: node.host, port: node.ports.admin }, 20_000);
    // A checkpoint takes nine tenths of that: none ends in this test but those that a copy asks for.
    await admin.call('POST', '/api/postgres/set', { name: 'checkpoint_timeout', value: '1h' });
  }, SETTLE_MS);

  afterAll(() => cluster?.close(), SETTLE_MS);

  test(
    `the node of the primary is killed ${KILLS} times under load: nothing acknowledged is lost, and all follow again`,
    async () => {
      const [first] = cluster.nodes as [ClusterNode];
      await runSql(first, 'CREATE TABLE ballast AS SELECT g AS id, 0 AS n FROM generate_series(1, 20000) g');
      const writers = await PostgresWriters.start(cluster);
      let isOver = false;
      const ballast = (async () => {
        while (!isOver) {
          const node = cluster.nodes.find(({ running }) => running) as ClusterNode;
          const sql = 'UPDATE ballast SET n = n + 1 WHERE id % 20 = 0';
          await runSql(node, sql).catch(() => new Promise((resolve) => setTimeout(resolve, 100)));
        }
      })();
      try {
        for (let kill = 1; kill <= KILLS; kill++) {
          const serves = ({ availability }: { availability: string }) => availability === 'serving';
          const primary = await untilGroup(cluster, `a primary to kill, ${kill}`, serves, SETTLE_MS);
          await writers.more(100);
          const { epoch } = await groupOf(cluster);
          await cluster.kill(primary);
          await cluster.start(primary, { ready: false });
          await untilGroup(cluster, `reign ${kill}`, (group) => group.epoch > epoch && serves(group), SETTLE_MS);
          await writers.more(20);
        }
      } finally {
        isOver = true;
        await ballast;
        await writers.stop();
      }
      await untilGroup(cluster, 'a whole group again', isWhole, SETTLE_MS);
      for (const node of cluster.nodes) expect(await writers.lost(node)).toEqual([]);
      for (const node of cluster.nodes) expect(node.crashes).toEqual([]);
    },
    2 * SETTLE_MS,
  );

  test(
    'all nodes are killed with a large transaction open, and serve again with what was acknowledged',
    async () => {
      const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
      await runSql(primary, 'CREATE TABLE t AS SELECT 7 AS n');
      const client = await connectPostgres(primary);
      await client.query('BEGIN');
      // More than 64: standbys that begin here do not know what runs, and let nobody in.
      for (let part = 0; part < 100; part++) await client.query(`SAVEPOINT s${part}; INSERT INTO t VALUES (100)`);
      await runSql(primary, 'CHECKPOINT');
      await runSql(primary, 'INSERT INTO t VALUES (8)');
      // On a standby: where its next start begins.
      for (const node of cluster.nodes) await askServer(node, 'CHECKPOINT');
      await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));
      await client.end().catch(() => undefined);
      await Promise.all(cluster.nodes.map((node) => cluster.start(node, { ready: false })));
      const next = await untilGroup(cluster, 'a whole group again', isWhole, SETTLE_MS);
      expect(await runSql(next, 'SELECT sum(n)::int AS sum FROM t')).toEqual([{ sum: 15 }]);
    },
    2 * SETTLE_MS,
  );
});
