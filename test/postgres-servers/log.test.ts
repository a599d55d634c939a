/** What is written while a standby is away. */
import { chmod, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { commandAt, connectToServer, untilAllWhole } from '../support/postgres-groups.ts';
import { askServer, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';

const SETTLE_MS = 240_000;
/** The primary forgets its log as soon as it may. */
const FRUGAL = { wal_keep_size: '48MB', max_wal_size: '64MB', min_wal_size: '32MB' };
/** They write twice `wal_keep_size`, and half as much again as is kept for a standby that is not behind. */
const ROUNDS = 6;

describe.skipIf(!hasPostgres)(`the log of PostgreSQL${needsPostgres}`, () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await createCalmCluster({
      nodes: 3,
      tablets: 1,
      options: { postgres: 'on' },
      startTimeout_ms: SETTLE_MS,
    });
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
      for (let times = 0; times < ROUNDS; times++) await writeSome(primary);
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
      expect(await runSql(next, 'SELECT count(*)::int AS rows FROM t')).toEqual([{ rows: ROUNDS * 15_000 }]);
      // Copies are made below.
      await runSql(next, 'DROP TABLE t');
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

  /** The first row of the answer, past the gateway. */
  async function rowIn(node: ClusterNode, group: number, sql: string): Promise<Record<string, unknown>> {
    const client = await connectToServer(node, group, 'postgres');
    return (await client.query(sql).finally(() => client.end())).rows[0];
  }

  // Each in a group of its own, since a standby retries for twenty seconds first.
  test('a standby that needs a segment which is damaged or unreadable on the primary is copied anew', async () => {
    expect(await commandAt(cluster.nodes[0] as ClusterNode, 'pg', 'groups', 'add')).toMatchObject({ code: 0 });
    await untilAllWhole(cluster);
    const { postgresGroups = [] } = await cluster.status();
    const away = cluster.nodes.find(({ id }) => postgresGroups.every(({ primary }) => primary !== id)) as ClusterNode;
    const cases = [
      { group: 1, folder: 'postgres', spoil: overwrite },
      { group: 2, folder: 'postgres.2', spoil: (path: string) => chmod(path, 0) },
    ];
    await cluster.kill(away);
    for (const { group, folder, spoil } of cases) {
      const primaryId = postgresGroups.find(({ id }) => id === group)?.primary;
      const primary = cluster.nodes.find(({ id }) => id === primaryId) as ClusterNode;
      const run = (sql: string) => rowIn(primary, group, sql);
      await expect.poll(() => run('SELECT count(*)::int FROM pg_stat_replication')).toEqual({ count: 1 });
      const { file_name, file_offset } = await run(
        "SELECT * FROM pg_walfile_name_offset(pg_logical_emit_message(true, 'test', repeat('x', 1000)) - 500)",
      );
      await run('SELECT pg_switch_wal()');
      await run('CREATE TABLE later AS SELECT 1 AS n');
      await run('CHECKPOINT');
      await spoil(join(primary.dataFolder, folder, 'data', 'pg_wal', String(file_name)), Number(file_offset));
    }
    await cluster.start(away);
    for (const { group } of cases)
      await expect.poll(() => rowIn(away, group, 'TABLE later'), { timeout: 90_000, interval: 500 }).toEqual({ n: 1 });
    const loops = away.logTail(10_000).match(/.*retries without progress.*/g) ?? [];
    expect(new Set(loops.map((line) => (line.includes('group=2') ? 2 : 1)))).toEqual(new Set([1, 2]));
    await untilAllWhole(cluster);
  });
});
