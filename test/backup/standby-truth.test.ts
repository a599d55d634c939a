/** What two single nodes with SQL say of their roles, from a stuck standby to an old primary that returns. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterNode } from 'folkmoot/testing';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import type { StandbyHealth } from '../../src/cluster/standby/standby-health.ts';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { commandAt } from '../support/postgres-groups.ts';
import { runSql } from '../support/postgres-load.ts';
import { hasPostgres } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const POLL = { timeout: DEADLINE_MS, interval: 500 };
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-truth-'));
afterAll(() => rmSync(folder, { recursive: true }));

async function start(name: string, more: object = {}) {
  const target = join(folder, name);
  const options = { postgres: 'on', 'backup-to': target, 'seal-every-ms': 500, ...more };
  const cluster = await createCalmCluster({ nodes: 1, tablets: 2, options });
  onTestFinished(() => cluster.close());
  const node = cluster.nodes[0] as ClusterNode;
  return {
    target,
    async run(...words: string[]): Promise<string> {
      const { code, stdout, stderr } = await commandAt(node, ...words);
      return `${code} ${stdout}${stderr}`;
    },
    async role(): Promise<StandbyHealth | undefined> {
      const response = await fetch(`http://${node.host}:${node.ports.admin}/api/status`);
      return ((await response.json()) as { standby?: StandbyHealth }).standby;
    },
    async redis(...words: [string, ...string[]]): Promise<string> {
      const connection = connectRedis({ host: node.host, port: node.ports.redisSingle }, POLL.timeout);
      const reply = await connection.send(...words).finally(() => connection.close());
      return (reply as { text?: string } | null)?.text ?? String(reply);
    },
    sql: async (text: string) => Object.values((await runSql(node, text))[0] ?? {}),
  };
}

test.skipIf(!hasPostgres)(
  `a standby names the step that hangs, and a replaced primary steps down${needs(hasPostgres, 'PostgreSQL')}`,
  { timeout: 4 * DEADLINE_MS },
  async () => {
    const east = await start('east');
    await expect.poll(() => east.run('pg', 'set', 'work_mem', '8MB'), POLL).toMatch(/^0 /);
    await east.run('pg', 'set', 'statement_timeout', '50s');
    await east.sql('CREATE TABLE rows (n int)');

    // Release 0.6 has left such a mark after a drill.
    const oldMark = join(east.target, 'writers/promoted.1.drill');
    await expect.poll(async () => writeFileSync(oldMark, ''), POLL).toBeUndefined();
    await expect.poll(() => east.run('standby', 'status'), POLL).toMatch(/^1 primary, REPLACED, still takes writes/);
    rmSync(oldMark);
    await expect.poll(() => east.run('standby', 'status'), POLL).toBe('0 primary\n');

    const west = await start('west', { 'standby-of': east.target });
    await expect.poll(() => west.sql('SELECT count(*) FROM rows'), POLL).toEqual(['0']);

    await west.sql('SELECT pg_wal_replay_pause()');
    await east.sql('INSERT INTO rows VALUES (1)');
    await expect.poll(async () => (await west.role())?.reason, POLL).toMatch(/waited \d+ s for PostgreSQL to replay/);
    await west.sql('SELECT pg_wal_replay_resume()');

    await east.sql("CREATE SUBSCRIPTION feed CONNECTION 'host=/nonexistent' PUBLICATION none WITH (connect = false)");
    await east.sql('ALTER SUBSCRIPTION feed ENABLE');
    expect(await west.run('standby', 'promote', '--yes', '--force')).toMatch(/^0 /);
    await expect.poll(east.role, POLL).toMatchObject({ phase: 'demoted', replacedBy: { generation: 1 } });
    expect(await east.run('standby', 'status')).toMatch(/^1 primary, REPLACED, demoted\n.*promoted in place of/);
    expect(await east.redis('INFO', 'replication')).toContain('accepts_writes:0');
    await expect(east.sql('INSERT INTO rows VALUES (2)')).rejects.toMatchObject({ code: '25006' });

    expect(await east.run('standby', 'promote', '--yes')).toMatch(/^1 .*two clusters would take writes/s);
    await expect.poll(() => east.sql('SELECT subenabled FROM pg_subscription'), POLL).toEqual([false]);
    await expect.poll(() => east.run('standby', 'follow', west.target, '--dry-run'), POLL).toMatch(/^0 .*would go on/s);

    // The cluster keeps the report of the mark until its backup looks again.
    rmSync((await east.role())?.replacedBy?.file ?? '');
    expect(await east.run('standby', 'promote', '--yes')).toMatch(/^0 /);
    expect(await east.run('standby', 'status')).toBe('0 primary\n');

    await west.run('pg', 'set', 'work_mem', '32MB');
    await west.run('pg', 'reset', 'statement_timeout');
    expect(await west.run('pg', 'set', 'shared_preload_libraries', 'auto_explain')).toMatch(/folkmoot pg restart/);
    expect(await east.run('standby', 'follow', west.target, '--yes')).toMatch(/^0 /);
    const settings = ['work_mem', 'statement_timeout', 'shared_preload_libraries'].map(
      (name) => `current_setting('${name}') AS ${name}`,
    );
    await expect
      .poll(() => east.sql(`SELECT ${settings}`), POLL)
      .toEqual(['32MB', '0', expect.stringContaining('auto_explain')]);
  },
);
