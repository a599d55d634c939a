import { connect } from 'node:net';
import { join } from 'node:path';
import { type Cluster, type ClusterNode, createCluster } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { WireClient } from '../../src/pg/server/wire-client.ts';
import { connectPostgres, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';

const SETTLE_MS = 240_000;

describe.skipIf(!hasPostgres)(`PostgreSQL standbys that take no connections${needsPostgres}`, () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await createCluster({ nodes: 3, options: { postgres: 'on' }, startTimeout_ms: SETTLE_MS });
  }, SETTLE_MS);

  afterAll(() => cluster?.close(), SETTLE_MS);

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
      for (const node of cluster.nodes) await checkpoint(node);
      await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));
      await client.end().catch(() => undefined);
      await Promise.all(cluster.nodes.map((node) => cluster.start(node, { ready: false })));
      const next = await untilGroup(cluster, 'a whole group again', isWhole, SETTLE_MS);
      expect(await runSql(next, 'SELECT sum(n)::int AS sum FROM t')).toEqual([{ sum: 15 }]);
    },
    2 * SETTLE_MS,
  );
});

/** On a standby: where its next start begins. */
async function checkpoint(node: ClusterNode): Promise<void> {
  const socket = connect(join(node.dataFolder, 'postgres', 'socket', '.s.PGSQL.5432'));
  const client = await WireClient.open(socket, { user: 'postgres', database: 'postgres' });
  await client.query('CHECKPOINT');
  client.close();
}
