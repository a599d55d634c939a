/** The PostgreSQL servers of a standby cluster restart for settings, and a promoted or restored primary catches up on its upkeep. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterNode } from 'folkmoot/testing';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { commandAt, SETTLE_MS, untilAllWhole } from '../support/postgres-groups.ts';
import { askServer, runSql } from '../support/postgres-load.ts';
import { hasPostgres, needsPostgres } from '../support/probes.ts';

const POLL = { timeout: DEADLINE_MS, interval: 500 };
const KNOWN = "SELECT reltuples FROM pg_class WHERE relname = 'numbers'";
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-upkeep-'));
afterAll(() => rmSync(folder, { recursive: true }));

async function start(nodes: number, more: object = {}) {
  const options = { postgres: 'on', 'seal-every-ms': 500, ...more };
  const cluster = await createCalmCluster({ nodes, tablets: 1, options, startTimeout_ms: SETTLE_MS });
  onTestFinished(() => cluster.close());
  const node = cluster.nodes[0] as ClusterNode;
  async function run(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await commandAt(node, ...words);
    expect(code, stderr).toBe(0);
    return stdout;
  }
  return { cluster, node, run };
}

test.skipIf(!hasPostgres)(
  `a standby restarts its servers, and tables are analysed after a promotion and a restore${needsPostgres}`,
  { timeout: 4 * DEADLINE_MS },
  async () => {
    const target = join(folder, 'east');
    const east = await start(1, { 'backup-to': target });
    // Too few rows for autovacuum.
    await runSql(east.node, 'CREATE TABLE numbers AS SELECT generate_series(1, 40)');
    const west = await start(2, { 'standby-of': target });
    await expect.poll(() => runSql(west.node, KNOWN), POLL).toEqual([{ reltuples: -1 }]);
    await untilAllWhole(west.cluster);

    await west.run('pg', 'set', 'shared_buffers', '32MB');
    await west.run('pg', 'set', 'max_connections', '90');
    expect(await west.run('pg', 'restart')).toMatch(
      /a lower max_connections stays pending until the primary cluster has it\n$/,
    );
    for (const node of west.cluster.nodes) expect(await askServer(node, 'SHOW shared_buffers')).toBe('32MB');

    await east.cluster.stop(east.node);
    await west.run('standby', 'promote', '--yes');
    await expect.poll(() => runSql(west.node, KNOWN), POLL).toEqual([{ reltuples: 40 }]);

    const copy = await start(1);
    await copy.run('restore', target);
    await expect.poll(() => runSql(copy.node, KNOWN), POLL).toEqual([{ reltuples: 40 }]);
  },
);
