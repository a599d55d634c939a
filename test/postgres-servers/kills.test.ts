import { type Cluster, type ClusterNode, createCluster } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { groupOf, isWhole, PostgresWriters, runSql, untilGroup } from '../support/postgres-load.ts';

const SETTLE_MS = 240_000;
const KILLS = 5;

describe.skipIf(!hasPostgres)(`PostgreSQL servers with much to replay${needsPostgres}`, () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await createCluster({ nodes: 3, options: { postgres: 'on' }, startTimeout_ms: SETTLE_MS });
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
});
