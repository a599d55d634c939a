import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { BankAndList, commandAt, pgAt, valueIn } from '../support/postgres-groups.ts';
import { connectPostgres, groupOf, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';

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

test.skipIf(!hasPostgres)(`a new cluster ends no idle transaction, unless it is told to${needsPostgres}`, async () => {
  const name = 'idle_in_transaction_session_timeout';
  const cluster = await createCalmCluster({ nodes: 1, tablets: 1, options: { postgres: 'on' } });
  onTestFinished(() => cluster.close());
  const node = await untilGroup(cluster, 'SQL', isWhole);
  const run = async (...words: string[]) =>
    expect(await folkmoot(...words, `--host=${node.host}:${node.ports.admin}`)).toMatchObject({ code: 0 });
  const limit = async () => (await runSql(node, `SHOW ${name}`))[0]?.[name];

  expect(await limit()).toBe('0');
  await run('pg', 'set', name, '1h');
  await expect.poll(limit).toBe('1h');
  await run('pg', 'reset', name);
  await expect.poll(limit).toBe('0');
  expect((await groupOf(cluster)).settings).toEqual({});
});

test.skipIf(!hasPostgres)(`doctor names the transaction at the head of a queue for locks${needsPostgres}`, async () => {
  const cluster = await createCalmCluster({ nodes: 1, tablets: 1, options: { postgres: 'on' } });
  onTestFinished(() => cluster.close());
  const node = await untilGroup(cluster, 'SQL', isWhole);
  const named = async () => {
    const { stdout } = await folkmoot('doctor', '--json', `--host=${node.host}:${node.ports.admin}`);
    return (JSON.parse(stdout) as DoctorReport).findings.filter(({ code }) => code === 'postgres-transaction-blocks');
  };
  await runSql(node, 'CREATE TABLE wanted (n int)');
  const holder = (await connectPostgres(node)).on('error', () => undefined);
  await holder.query('BEGIN; TABLE wanted');
  const { pid } = (await holder.query('SELECT pg_backend_pid() AS pid')).rows[0];
  // Unlike `runSql`, it waits for as long as it takes.
  const patient = new pg.Pool({ host: node.host, port: node.ports.postgres, user: 'postgres', password: 'postgres' });
  const first = patient.query('TRUNCATE wanted');
  await expect.poll(() => runSql(node, 'SELECT FROM pg_locks WHERE NOT granted')).toHaveLength(1);
  // It waits for the TRUNCATE, and not for the holder itself.
  const second = patient.query('TABLE wanted');
  const end = `SELECT pg_terminate_backend(${pid})`;
  await expect.poll(named, { interval: 1_000 }).toMatchObject([
    {
      severity: 'warning',
      problem: expect.stringContaining(`backend ${pid}`),
      effect: expect.stringContaining('2 other sessions'),
      cure: expect.stringContaining(end),
    },
  ]);
  await runSql(node, end);
  await Promise.all([first, second]);
  await patient.end();
  expect(await named()).toEqual([]);
});

test.skipIf(!hasPostgres)(
  `groups of one server restart in turn, and keep their unlogged tables${needsPostgres}`,
  async () => {
    const cluster = await createCalmCluster({ nodes: 1, tablets: 1, options: { postgres: 'on' } });
    onTestFinished(() => cluster.close());
    const node = await untilGroup(cluster, 'SQL', isWhole);
    await pgAt(node, 'groups', 'add');
    await valueIn(node, 'postgres', 'CREATE UNLOGGED TABLE scratch AS SELECT 7');
    const load = await BankAndList.start(cluster, 'postgres');
    onTestFinished(() => void load.stop());
    await pgAt(node, 'set', 'max_connections', '90', '--group=2');
    for (const limit of ['120', '80']) {
      await pgAt(node, 'set', 'max_connections', limit);
      expect(await pgAt(node, 'restart')).toMatch(/^group 1: restarting .*group 2: no setting is pending\n$/s);
      expect(await valueIn(node, 'postgres', 'SHOW max_connections')).toBe(limit);
      expect(await valueIn(node, 'postgres', 'TABLE scratch')).toBe(7);
      await load.more(3);
    }
    expect(await valueIn(node, 'postgres@2', 'SHOW max_connections')).toBe('90');
    expect(await load.stop()).toEqual([]);
    expect(load.errors).toEqual([]);
  },
);

test.skipIf(!hasPostgres)(`no server restarts with a setting that its data has outgrown${needsPostgres}`, async () => {
  const cluster = await createCalmCluster({ nodes: 1, tablets: 1, options: { postgres: 'on' } });
  onTestFinished(() => cluster.close());
  const node = await untilGroup(cluster, 'SQL', isWhole);
  const refusal = async () => {
    const { code, stdout, stderr } = await commandAt(node, 'pg', 'restart', '--force', '--timeout-ms=10000');
    expect({ code, stdout }).toEqual({ code: 1, stdout: '' });
    return stderr;
  };
  await pgAt(node, 'set', 'wal_level', 'logical');
  await pgAt(node, 'set', 'max_prepared_transactions', '5');
  await pgAt(node, 'restart');
  await runSql(node, "SELECT pg_create_logical_replication_slot('s' || n, 'pgoutput') FROM generate_series(1, 2) n");
  await runSql(node, "SELECT pg_replication_origin_create('o' || n) FROM generate_series(1, 3) n");
  await runSql(node, "SELECT pg_replication_origin_advance(roname, '0/1') FROM pg_replication_origin");
  await runSql(node, "BEGIN; PREPARE TRANSACTION 'open'");

  await pgAt(node, 'set', 'max_replication_slots', '1');
  await pgAt(node, 'reset', 'max_prepared_transactions');
  await pgAt(node, 'reset', 'wal_level');
  const problems = await refusal();
  expect(problems).toContain('max_replication_slots = 1 is too low for the replication slots, of which there are 2');
  expect(problems).toContain('max_prepared_transactions = 0 is too low for the prepared transactions');
  expect(problems).toContain('wal_level = replica is too low for the logical replication slots');

  await runSql(node, "COMMIT PREPARED 'open'");
  await runSql(node, 'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots');
  if (Number(await valueIn(node, 'postgres', 'SHOW server_version_num')) >= 180_000)
    await pgAt(node, 'set', 'max_active_replication_origins', '1');
  expect(await refusal()).toContain('= 1 is too low for the replication origins');

  await runSql(node, 'SELECT pg_replication_origin_drop(roname) FROM pg_replication_origin');
  await pgAt(node, 'restart');
  expect(await valueIn(node, 'postgres', 'SHOW max_replication_slots')).toBe('1');
});
