/** Readers and logical consumers: both follow the primary, and neither may show what a failover could lose. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { LogicalConsumer, useLogicalDecoding } from '../support/logical-consumer.ts';
import { askServer, groupOf, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';
import { hasPostgres, needsPostgres } from '../support/probes.ts';

const SETTLE_MS = 240_000;
const WAIT = { timeout: DEADLINE_MS, interval: 50 };

describe.skipIf(!hasPostgres)(`followers that do not vote${needsPostgres}`, () => {
  let cluster: Cluster;
  let primary: ClusterNode;
  let reader: ClusterNode;

  const command = (...words: string[]) =>
    folkmoot(...words, `--host=${primary.host}:${primary.ports.admin}`, '--user=postgres', '--password=postgres');

  async function open(node: ClusterNode, port: number, config: object = {}): Promise<pg.Client> {
    const client = new pg.Client({
      host: node.host,
      port,
      user: 'postgres',
      password: 'postgres',
      database: 'postgres',
      ...config,
    });
    client.on('error', () => undefined);
    await client.connect();
    onTestFinished(() => client.end());
    return client;
  }

  async function withoutReceivers(nodes: readonly ClusterNode[], work: () => Promise<void>): Promise<void> {
    const pids: number[] = [];
    for (const node of nodes) {
      const find = () => askServer(node, "SELECT pid FROM pg_stat_wal_receiver WHERE status = 'streaming'");
      await expect.poll(find, WAIT).toBeDefined();
      pids.push(Number(await find()));
    }
    for (const pid of pids) process.kill(pid, 'SIGSTOP');
    await work().finally(() => {
      for (const pid of pids) process.kill(pid, 'SIGCONT');
    });
  }

  beforeAll(async () => {
    cluster = await createCalmCluster({
      nodes: 4,
      tablets: 1,
      options: { postgres: 'on' },
      startTimeout_ms: SETTLE_MS,
    });
    await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    primary = await useLogicalDecoding(cluster);
    await runSql(primary, 'CREATE TABLE ledger (id int PRIMARY KEY)');
    expect(await command('pg', 'readers', '1')).toMatchObject({ code: 0 });
    await untilGroup(cluster, 'a reader', ({ servers }) => servers.some(({ role }) => role === 'reader'), SETTLE_MS);
    const { servers } = await groupOf(cluster);
    reader = cluster.nodes.find(({ id }) =>
      servers.some((server) => server.node === id && server.reader),
    ) as ClusterNode;
  }, SETTLE_MS);

  afterAll(() => cluster?.close(), SETTLE_MS);

  test('the read port uses a reader, and sees every acknowledged write there', async () => {
    const name = await askServer(reader, 'SHOW cluster_name');
    const [writes, reads] = [
      await open(primary, primary.ports.postgres),
      await open(reader, reader.ports.postgresRead),
    ];
    for (let id = 1, onReader = 0; onReader < 20; id += 1) {
      await writes.query('INSERT INTO ledger VALUES ($1)', [id]);
      const { rows } = await reads.query("SELECT max(id), current_setting('cluster_name') AS name FROM ledger");
      expect(rows[0].max).toBe(id);
      if (rows[0].name === name) onReader += 1;
    }
    expect((await command('pg', 'status')).stdout).toContain('readers: 1 of 1');
    const metrics = async () => (await fetch(`http://${reader.host}:${reader.ports.admin}/metrics`)).text();
    await expect.poll(metrics, WAIT).toMatch(/^folkmoot_postgres_group_readers\{.*group="1".*\} 1$/m);
    expect((await command('pg', 'readers', '7')).stderr).toContain('0 to 6 readers');
  });

  test('a reader that stands still delays no commit, and its reads go elsewhere', async () => {
    const reads = await open(reader, reader.ports.postgresRead);
    await withoutReceivers([reader], async () => {
      await runSql(primary, 'INSERT INTO ledger VALUES (-1)');
      expect((await reads.query('SELECT FROM ledger WHERE id = -1')).rowCount).toBe(1);
    });
  });

  test('neither a reader nor a consumer gets a commit that no voter has', async () => {
    const consumer = await LogicalConsumer.start(cluster, 'ahead');
    onTestFinished(() => consumer.stop());
    await runSql(primary, "SELECT FROM pg_create_logical_replication_slot('peeked', 'test_decoding')");
    await runSql(primary, 'INSERT INTO ledger VALUES (-2)');
    const onReader = (id: number) => askServer(reader, `SELECT count(*)::int FROM ledger WHERE id = ${id}`);
    await expect.poll(async () => consumer.ids.has(-2) && (await onReader(-2)), WAIT).toBe(1);
    const [writes, peeks] = [await open(primary, primary.ports.postgres), await open(primary, primary.ports.postgres)];
    const voters = cluster.nodes.filter((node) => node !== primary && node !== reader);
    const pending: Promise<unknown>[] = [];
    await withoutReceivers(voters, async () => {
      pending.push(writes.query('INSERT INTO ledger VALUES (-3)'));
      const isSent = `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep') AND
        (SELECT bool_and(sent_lsn >= pg_current_wal_flush_lsn()) FROM pg_stat_replication WHERE sync_priority = 0) IS NOT FALSE`;
      await expect.poll(() => askServer(primary, isSent), WAIT).toBe(true);
      let hasPeeked = false;
      pending.push(
        peeks.query("SELECT pg_logical_slot_peek_changes('peeked', NULL, NULL)").then(() => (hasPeeked = true)),
      );
      // Time for what was sent to arrive, if it could.
      await new Promise((resolve) => setTimeout(resolve, 500));
      expect([await onReader(-3), consumer.ids.has(-3), hasPeeked]).toEqual([0, false, false]);
    });
    await Promise.all(pending);
    await expect.poll(async () => consumer.ids.has(-3) && (await onReader(-3)), WAIT).toBe(1);
    expect((await command('pg', 'sessions')).stdout).toContain('replication');
    await runSql(primary, "SELECT pg_drop_replication_slot('peeked')");
  });

  test('a consumer needs REPLICATION, cannot pass for a voter, and leaves senders for standbys', async () => {
    const replicate = (config: object) => open(primary, primary.ports.postgres, { replication: 'database', ...config });
    await runSql(primary, "CREATE ROLE plain LOGIN PASSWORD 'plain'");
    await expect(replicate({ user: 'plain', password: 'plain' })).rejects.toMatchObject({ code: '42501' });
    await expect(replicate({ application_name: 'n2.e2' })).rejects.toMatchObject({ code: '42939' });
    await expect((await replicate({})).query("SET application_name = 'N2.E2'")).rejects.toMatchObject({
      code: '42939',
    });
    await expect((await replicate({})).query('BASE_BACKUP')).rejects.toMatchObject({ code: '0A000' });
    const fill = async () => {
      for (let count = 0; count < 10; count += 1) await replicate({});
    };
    await expect(fill()).rejects.toMatchObject({ code: '53300', message: expect.stringContaining('at most 9') });
  });

  test('a reader follows the next primary, and a slot that was not copied is reported as lost', async () => {
    await runSql(primary, "SELECT FROM pg_create_logical_replication_slot('uncopied', 'test_decoding')");
    await untilGroup(cluster, 'the slot', ({ slots = [] }) => slots.some(({ name }) => name === 'uncopied'));
    const { epoch } = await groupOf(cluster);
    expect(await command('pg', 'switchover')).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/uncopied.*--force/s),
    });
    expect(await command('pg', 'switchover', '--force')).toMatchObject({ code: 0 });
    await untilGroup(cluster, 'the reader, and the loss', (group) => {
      const isLost = group.lostSlots?.some(({ name }) => name === 'uncopied') === true;
      return group.epoch > epoch && isLost && group.servers.some(({ role }) => role === 'reader');
    });
    expect((await command('doctor')).stdout).toContain('the replication slot uncopied was lost');
    await command('pg', 'readers', '0');
    await untilGroup(cluster, 'no reader', ({ servers }) => servers.length === 3);
  });
});
