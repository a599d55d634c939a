import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { groupOf, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';

test.skipIf(!hasPostgres)(
  `a group of one takes writes again after its server has crashed, and keeps unlogged tables over a restart${needsPostgres}`,
  async () => {
    const cluster = await createCalmCluster({ nodes: 1, options: { postgres: 'on' } });
    onTestFinished(() => cluster.close());
    const node = await untilGroup(cluster, 'SQL', ({ availability }) => availability === 'serving');
    const before = (await groupOf(cluster)).epoch;
    const pidFile = await readFile(join(node.dataFolder, 'postgres', 'data', 'postmaster.pid'), 'utf8');
    process.kill(Number.parseInt(pidFile, 10), 'SIGKILL');
    await untilGroup(cluster, 'SQL again', ({ availability, epoch }) => availability === 'serving' && epoch > before);
    await runSql(node, 'CREATE TABLE t AS SELECT 1 AS n');
    expect(await runSql(node, 'TABLE t')).toEqual([{ n: 1 }]);

    await runSql(node, 'CREATE UNLOGGED TABLE cache AS SELECT 2 AS n');
    for (let restarts = 0; restarts < 2; restarts++) {
      await cluster.stop(node);
      await cluster.start(node);
      await untilGroup(cluster, 'SQL after the restart', ({ availability }) => availability === 'serving');
      expect(await runSql(node, 'TABLE cache')).toEqual([{ n: 2 }]);
    }
    await cluster.addNode();
    await cluster.addNode();
    await untilGroup(cluster, 'two standbys', (group) => group.servers.length === 3 && isWhole(group));
    expect(await runSql(node, 'TABLE t')).toEqual([{ n: 1 }]);
  },
);
