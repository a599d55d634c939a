/** Logical consumers: over changes of the primary with the newest PostgreSQL, and as a subscription. */
import { type ClusterNode, createCluster } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { RealServer } from '../../src/doors/postgres/real-servers.test-support.ts';
import { folkmoot } from '../support/command.ts';
import { LogicalConsumer, useLogicalDecoding } from '../support/logical-consumer.ts';
import {
  groupOf,
  isWhole,
  type PostgresPicture,
  PostgresWriters,
  runSql,
  untilGroup,
} from '../support/postgres-load.ts';
import { hasPostgres, NEWEST_POSTGRES_BIN, needsPostgres } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const SETTLE_MS = 240_000;
const FAILOVERS = Number(process.env['FAILOVER_ROUNDS'] ?? 1);
const hasNewest = NEWEST_POSTGRES_BIN !== '';

const isCopied = (group: PostgresPicture): boolean => isWhole(group) && group.slots?.[0]?.copies.length === 2;

test.skipIf(!hasNewest)(
  `a consumer gets every acknowledged row and no lost one${needs(hasNewest, 'NEWEST_POSTGRES_BIN')}`,
  async () => {
    const options = { postgres: 'on', 'postgres-bin': NEWEST_POSTGRES_BIN } as const;
    const cluster = await createCluster({ nodes: 3, tablets: 1, options, startTimeout_ms: SETTLE_MS });
    onTestFinished(() => cluster.close());
    await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    await useLogicalDecoding(cluster);
    const consumer = await LogicalConsumer.start(cluster, 'changes');
    onTestFinished(() => consumer.stop());
    const writers = await PostgresWriters.start(cluster, 2);
    onTestFinished(() => writers.stop());
    for (let round = 0; round <= FAILOVERS; round += 1) {
      const primary = await untilGroup(cluster, 'two copies of the slot', isCopied, SETTLE_MS);
      const { epoch } = await groupOf(cluster);
      const hasMoved = (group: PostgresPicture): boolean => group.epoch > epoch && group.availability === 'serving';
      await writers.more(50);
      if (round === 0) {
        const host = `--host=${primary.host}:${primary.ports.admin}`;
        expect(await folkmoot('pg', 'switchover', host, '--user=postgres', '--password=postgres')).toMatchObject({
          code: 0,
        });
        await untilGroup(cluster, 'a new primary', hasMoved);
      } else {
        await cluster.kill(primary);
        await untilGroup(cluster, 'a new primary', hasMoved);
        await cluster.start(primary);
      }
    }
    await writers.more(50);
    await writers.stop();
    const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    const missed = () => [...writers.acknowledged].filter((id) => !consumer.ids.has(id));
    await expect.poll(missed, { timeout: SETTLE_MS }).toEqual([]);
    const rows = new Set((await runSql(primary, 'SELECT id FROM ledger')).map(({ id }) => id));
    expect([...consumer.ids].filter((id) => !rows.has(id))).toEqual([]);
    expect((await groupOf(cluster)).lostSlots).toEqual([]);
    const doctor = async () =>
      (await folkmoot('doctor', '--json', `--host=${primary.host}:${primary.ports.admin}`)).stdout;
    await expect.poll(doctor, { timeout: SETTLE_MS, interval: 1_000 }).not.toContain('postgres-slot-uncopied');
    await consumer.stop();
    // Its copies would keep old transactions for the next slot.
    await expect.poll(() => runSql(primary, "SELECT pg_drop_replication_slot('changes')")).toHaveLength(1);
    await expectRefusalUnlessForced(primary);
  },
);

/** No standby can keep a copy of a slot that is behind its own oldest transaction, until somebody reads the slot. */
async function expectRefusalUnlessForced(primary: ClusterNode): Promise<void> {
  const host = `--host=${primary.host}:${primary.ports.admin}`;
  const switchOver = (...flags: string[]) => folkmoot('pg', 'switchover', host, ...flags);
  await runSql(primary, "SELECT pg_create_logical_replication_slot('unmarked', 'pgoutput')");
  await runSql(
    primary,
    "SELECT pg_create_logical_replication_slot('unread', 'pgoutput', failover => true), txid_current()",
  );
  const refused = await switchOver();
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringMatching(/slot unread.*--force/s) });
  expect(refused.stderr).not.toContain('unmarked');
  const [notDrained, dryRun] = await Promise.all([
    folkmoot('drain', primary.name, host),
    folkmoot('drain', primary.name, host, '--dry-run'),
  ]);
  expect(notDrained).toMatchObject({ code: 1, stderr: expect.stringMatching(/slot unread.*pg switchover --force/s) });
  expect(dryRun).toMatchObject({ code: 1, stderr: expect.stringMatching(/slot unread.*pg switchover --force/s) });
  expect(await switchOver('--force')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/slot unmarked.*slot unread/s),
  });
}

test.skipIf(!hasPostgres)(`a subscriber outside copies a table and follows it${needsPostgres}`, async () => {
  const cluster = await createCluster({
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
