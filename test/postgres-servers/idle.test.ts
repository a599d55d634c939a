import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { groupOf, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';

const SETTLE_MS = 240_000;

function isAsleep(node: ClusterNode): boolean {
  const log = node.logTail(200);
  return log.lastIndexOf('PostgreSQL group sleeps') > log.lastIndexOf('PostgreSQL group wakes');
}

test.skipIf(!hasPostgres)(
  `a group without clients sleeps, and still fences and replaces a primary that falls silent${needsPostgres}`,
  async () => {
    const cluster = await createCalmCluster({
      logLevel: 'debug',
      options: { postgres: 'on' },
      startTimeout_ms: SETTLE_MS,
    });
    onTestFinished(() => cluster.close());
    const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    const others = cluster.nodes.filter((node) => node !== primary) as [ClusterNode, ClusterNode];
    await runSql(primary, 'CREATE TABLE kept AS SELECT 1 AS id');
    const { epoch } = await groupOf(cluster);
    await cluster.waitFor(() => cluster.nodes.every(isAsleep), { what: 'sleep on all nodes' });

    await cluster.lose(...others.flatMap((other) => [[primary, other] as const, [other, primary] as const]));
    const seenBy = async (node: ClusterNode) => (await cluster.status(node)).postgres;
    const patience = { timeout: 60_000 };
    const ownRole = async () => (await seenBy(primary))?.servers.find(({ node }) => node === primary.id)?.role;
    await expect.poll(ownRole, patience).toBe('down');
    await expect.poll(async () => (await seenBy(others[0]))?.epoch, patience).toBeGreaterThan(epoch);
    await expect.poll(() => runSql(others[0], 'SELECT id FROM kept'), patience).toEqual([{ id: 1 }]);
  },
  SETTLE_MS,
);
