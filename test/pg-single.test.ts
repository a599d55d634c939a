import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createCluster } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../src/doors/postgres/real-servers.test-support.ts';
import { groupOf, runSql, untilGroup } from './support/postgres-load.ts';

test.skipIf(!hasPostgres)(
  `a group of one takes writes again after its server has crashed${needsPostgres}`,
  async () => {
    const cluster = await createCluster({ nodes: 1, options: { postgres: 'on' }, startTimeout_ms: 100_000 });
    onTestFinished(() => cluster.close());
    const node = await untilGroup(cluster, 'SQL', ({ availability }) => availability === 'serving');
    const before = (await groupOf(cluster)).epoch;
    const pidFile = await readFile(join(node.dataFolder, 'postgres', 'data', 'postmaster.pid'), 'utf8');
    process.kill(Number.parseInt(pidFile, 10), 'SIGKILL');
    await untilGroup(cluster, 'SQL again', ({ availability, epoch }) => availability === 'serving' && epoch > before);
    await runSql(node, 'CREATE TABLE t AS SELECT 1 AS n');
    expect(await runSql(node, 'TABLE t')).toEqual([{ n: 1 }]);
  },
);
