/** What is written while a standby is away. */
import { chmod, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type Cluster, type ClusterNode, createCluster } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { askServer, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';

const SETTLE_MS = 240_000;
/** The primary forgets its log as soon as it may. */
const FRUGAL = { wal_keep_size: '48MB', max_wal_size: '64MB', min_wal_size: '32MB' };

describe.skipIf(!hasPostgres)(`the log of PostgreSQL${needsPostgres}`, () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await createCluster({ nodes: 3, options: { postgres: 'on' }, startTimeout_ms: SETTLE_MS });
    const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    const admin = new AdminClient({ host: primary.host, port: primary.ports.admin }, 20_000);
    for (const [name, value] of Object.entries(FRUGAL)) await admin.call('POST', '/api/postgres/set', { name, value });
  }, SETTLE_MS);

  afterAll(() => cluster?.close(), SETTLE_MS);

  /** About 16 MB of log. */
  async function writeSome(node: ClusterNode): Promise<void> {
    await runSql(node, "INSERT INTO t SELECT n, repeat('x', 1000) FROM generate_series(1, 15000) n");
    await runSql(node, 'CHECKPOINT');
  }

  test(
    'a standby that was away while much was written follows again without a copy, and is good for a failover',
    async () => {
      const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
      const away = cluster.nodes.find((node) => node !== primary) as ClusterNode;
      const copies = (): number => away.logTail(10_000).split('takes over the data of the primary').length;
      const before = copies();
      await runSql(primary, 'CREATE TABLE t (n int, filler text)');
      await cluster.kill(away);
      for (let times = 0; times < 13; times++) await writeSome(primary);
      await cluster.start(away);
      await untilGroup(cluster, 'a whole group again', isWhole, SETTLE_MS);
      expect(copies()).toBe(before);
      await cluster.kill(primary);
      const next = await untilGroup(
        cluster,
        'another primary',
        (group) => group.availability === 'serving' && group.primary !== primary.id,
        SETTLE_MS,
      );
      expect(await runSql(next, 'SELECT count(*)::int AS rows FROM t')).toEqual([{ rows: 13 * 15_000 }]);
      await cluster.start(primary);
    },
    SETTLE_MS,
  );

  test('a standby whose socket to the primary was deleted follows again', async () => {
    const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    const standby = cluster.nodes.find((node) => node !== primary) as ClusterNode;
    const receiver = 'SELECT sender_host FROM pg_stat_wal_receiver';
    await expect.poll(() => askServer(standby, receiver)).toBeTruthy();
    await rm(join(String(await askServer(standby, receiver)), '.s.PGSQL.5432'));
    await runSql(primary, 'SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_replication');
    await expect.poll(() => askServer(primary, 'SELECT count(*)::int FROM pg_stat_replication')).toBe(2);
  });

  async function overwrite(path: string, at: number): Promise<void> {
    const file = await open(path, 'r+');
    await file.write('y'.repeat(100), at).finally(() => file.close());
  }

  test.each([
    ['damaged', overwrite],
    ['unreadable', (path: string) => chmod(path, 0)],
  ])('a standby that needs a segment which is %s on the primary is copied anew', async (table, spoil) => {
    const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    const away = cluster.nodes.find((node) => node !== primary) as ClusterNode;
    await cluster.kill(away);
    await expect.poll(() => askServer(primary, 'SELECT count(*)::int FROM pg_stat_replication')).toBe(1);
    const [{ file_name, file_offset } = {}] = await runSql(
      primary,
      "SELECT * FROM pg_walfile_name_offset(pg_logical_emit_message(true, 'test', repeat('x', 1000)) - 500)",
    );
    await runSql(primary, 'SELECT pg_switch_wal()');
    await runSql(primary, `CREATE TABLE ${table} AS SELECT 1 AS n`);
    await runSql(primary, 'CHECKPOINT');
    await spoil(join(primary.dataFolder, 'postgres', 'data', 'pg_wal', String(file_name)), Number(file_offset));
    await cluster.start(away);
    await expect.poll(() => askServer(away, `SELECT n FROM ${table}`), { timeout: 90_000, interval: 500 }).toBe(1);
    expect(away.logTail(10_000)).toContain('retries without progress');
    await untilGroup(cluster, 'a whole group again', isWhole, SETTLE_MS);
  });
});
