/** Logical consumers, Debezium among them: over changes of the primary with the newest PostgreSQL, and as a subscription. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { RealServer } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { LogicalConsumer, useLogicalDecoding } from '../support/logical-consumer.ts';
import { commandAt, connectToServer } from '../support/postgres-groups.ts';
import { askServer, groupOf, isWhole, PostgresWriters, runSql, untilGroup } from '../support/postgres-load.ts';
import { hasPostgres, jarsOf, NEWEST_POSTGRES_BIN, needsPostgres } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const SETTLE_MS = 240_000;
const FAILOVERS = Number(process.env['FAILOVER_ROUNDS'] ?? 1);
const hasNewest = NEWEST_POSTGRES_BIN !== '';

const PROGRAM = fileURLToPath(new URL('../support/debezium/Changes.java', import.meta.url));
const JARS = jarsOf('test/support/debezium');
const hasDebezium = JARS !== undefined;

describe.skipIf(!hasNewest)(`over changes of the primary${needs(hasNewest, 'NEWEST_POSTGRES_BIN')}`, () => {
  let cluster: Cluster;
  let consumer: LogicalConsumer;
  let writers: PostgresWriters;

  /** Resolves with the primary's node. */
  async function untilCopied(count: number): Promise<ClusterNode> {
    const copied = async (): Promise<number | undefined> => {
      // A copy needs its slot to get past such a record, which PostgreSQL writes by itself only every 15 seconds.
      await askServer(
        await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS),
        'SELECT pg_log_standby_snapshot()',
      );
      return (await groupOf(cluster)).slots?.filter(({ copies }) => copies.length === 2).length;
    };
    await vi.waitFor(async () => expect(await copied()).toBe(count), { timeout: SETTLE_MS, interval: 500 });
    return untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
  }

  async function changePrimary(change: () => Promise<void>): Promise<void> {
    const { epoch } = await groupOf(cluster);
    await writers.more(50);
    await change();
    await untilGroup(cluster, 'a new primary', (group) => group.epoch > epoch && group.availability === 'serving');
  }

  async function failOver(primary: ClusterNode): Promise<void> {
    await changePrimary(() => cluster.kill(primary));
    await cluster.start(primary);
  }

  beforeAll(async () => {
    const options = { postgres: 'on', 'postgres-bin': NEWEST_POSTGRES_BIN } as const;
    cluster = await createCalmCluster({ nodes: 3, tablets: 1, options, startTimeout_ms: SETTLE_MS });
    await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    await useLogicalDecoding(cluster);
    consumer = await LogicalConsumer.start(cluster, 'changes');
    writers = await PostgresWriters.start(cluster, 2);
    const primary = await untilCopied(1);
    await changePrimary(async () => expect(await commandAt(primary, 'pg', 'switchover')).toMatchObject({ code: 0 }));
    // One failover is shared with Debezium.
    for (let round = Number(hasDebezium); round < FAILOVERS; round += 1) await failOver(await untilCopied(1));
  }, 600_000);

  afterAll(async () => {
    await writers?.stop();
    await consumer?.stop();
    await cluster?.close();
  });

  test.skipIf(!hasDebezium)(
    `Debezium gets every acknowledged row and no lost one${needs(hasDebezium, 'test/support/debezium/pom.xml')}`,
    async () => {
      const first = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
      const other = cluster.nodes.find((node) => node !== first) as ClusterNode;
      const args = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', `${JARS}/*`, PROGRAM];
      const child = spawn('java', [...args, other.host, String(other.ports.postgres)], {
        stdio: ['ignore', 'pipe', 'inherit'],
      });
      onTestFinished(() => void child.kill('SIGKILL'));
      const [copied, streamed] = [new Set<number>(), new Set<number>()];
      createInterface({ input: child.stdout }).on('line', (line) => {
        (line.startsWith('r ') ? copied : streamed).add(Number(line.slice(2)));
      });
      const until = async (holds: () => boolean): Promise<void> => {
        await vi.waitUntil(() => holds() || child.exitCode !== null, { timeout: SETTLE_MS });
        expect(child.exitCode).toBeNull();
      };
      await until(() => streamed.size >= 20);
      expect(copied.size).toBeGreaterThanOrEqual(20);

      await failOver(await untilCopied(2));
      await writers.more(50);
      await writers.stop();
      await runSql(other, 'INSERT INTO ledger VALUES (-1)');
      await until(() => streamed.has(-1));

      const delivered = new Set([...copied, ...streamed]);
      expect([...writers.acknowledged].filter((id) => !delivered.has(id))).toEqual([]);
      expect(delivered).toEqual(new Set((await runSql(other, 'SELECT id FROM ledger')).map(({ id }) => id)));
      expect((await groupOf(cluster)).lostSlots).toEqual([]);
    },
  );

  test('a consumer gets every acknowledged row and no lost one', async () => {
    if (!hasDebezium) await writers.more(50);
    await writers.stop();
    const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    const missed = () => [...writers.acknowledged].filter((id) => !consumer.ids.has(id));
    await expect.poll(missed, { timeout: SETTLE_MS }).toEqual([]);
    const rows = new Set((await runSql(primary, 'SELECT id FROM ledger')).map(({ id }) => id));
    expect([...consumer.ids].filter((id) => !rows.has(id))).toEqual([]);
    expect((await groupOf(cluster)).lostSlots).toEqual([]);
    // Nobody reads it any more, so a server that has just come back cannot copy it.
    if (hasDebezium) await dropSlot(primary, 'debezium');
    await untilCopied(1);
    const doctor = async () =>
      (await folkmoot('doctor', '--json', `--host=${primary.host}:${primary.ports.admin}`)).stdout;
    await expect.poll(doctor, { timeout: SETTLE_MS, interval: 1_000 }).not.toContain('postgres-slot-uncopied');
    await consumer.stop();
    // Its copies would keep old transactions for the next slot.
    await dropSlot(primary, 'changes');
    await expectRefusalUnlessForced(cluster, primary);
  });
});

/** It is in use until PostgreSQL notices that its consumer has gone. */
async function dropSlot(primary: ClusterNode, name: string): Promise<void> {
  await expect.poll(() => runSql(primary, `SELECT pg_drop_replication_slot('${name}')`)).toHaveLength(1);
}

/** No standby can keep a copy of a slot that is behind its own oldest transaction, until somebody reads the slot. */
async function expectRefusalUnlessForced(cluster: Cluster, primary: ClusterNode): Promise<void> {
  const host = `--host=${primary.host}:${primary.ports.admin}`;
  const switchOver = (...flags: string[]) => folkmoot('pg', 'switchover', host, ...flags);
  await runSql(primary, "SELECT pg_create_logical_replication_slot('unread', 'pgoutput')");
  // It is marked for copying only when all standbys are past it.
  const later = await askServer(primary, 'SELECT txid_current()');
  for (const node of cluster.nodes)
    await expect
      .poll(() => askServer(node, `SELECT txid_snapshot_xmin(txid_current_snapshot()) > ${later}`))
      .toBe(true);
  const sender = await connectToServer(primary, 1, 'postgres', { replication: 'database' });
  await sender.query('ALTER_REPLICATION_SLOT unread (FAILOVER true)').finally(() => sender.end());
  // Each waits ten seconds for the copies.
  const [refused, notDrained, dryRun] = await Promise.all([
    switchOver(),
    folkmoot('drain', primary.name, host),
    folkmoot('drain', primary.name, host, '--dry-run'),
  ]);
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringMatching(/slot unread.*--force/s) });
  expect(notDrained).toMatchObject({ code: 1, stderr: expect.stringMatching(/slot unread.*drain \S+ --force/s) });
  expect(dryRun).toMatchObject({ code: 1, stderr: expect.stringMatching(/slot unread.*drain \S+ --force/s) });
  await runSql(primary, "SELECT pg_create_logical_replication_slot('unmarked', 'pgoutput')");
  expect(await switchOver('--force')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/slot unmarked.*slot unread/s),
  });
}

test.skipIf(!hasPostgres)(`a subscriber outside copies a table and follows it${needsPostgres}`, async () => {
  const cluster = await createCalmCluster({
    nodes: 1,
    tablets: 1,
    options: { postgres: 'on' },
    startTimeout_ms: SETTLE_MS,
  });
  onTestFinished(() => cluster.close());
  await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
  const primary = await useLogicalDecoding(cluster);
  const outside = await RealServer.primary(1);
  onTestFinished(() => outside.stop());
  await runSql(primary, 'CREATE TABLE published (id int PRIMARY KEY); INSERT INTO published VALUES (1)');
  await runSql(primary, 'CREATE PUBLICATION p FOR TABLE published');
  const source = `host=${primary.host} port=${primary.ports.postgres} user=postgres password=postgres dbname=postgres`;
  outside.sql(
    `CREATE TABLE published (id int PRIMARY KEY); CREATE SUBSCRIPTION s CONNECTION '${source}' PUBLICATION p`,
  );
  await expect
    .poll(() => outside.sql('SELECT srsubstate FROM pg_subscription_rel'), { timeout: SETTLE_MS })
    .toMatch(/^[sr]$/);
  await runSql(primary, 'INSERT INTO published VALUES (2)');
  await expect.poll(() => outside.sql('SELECT sum(id) FROM published'), { timeout: SETTLE_MS }).toBe('3');
  outside.sql('DROP SUBSCRIPTION s');
});
