/** What clients of the PostgreSQL door are told when nodes stop in order. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { commandAt } from '../support/postgres-groups.ts';
import { askServer, connectPostgres, groupOf, isWhole, PostgresWriters, untilGroup } from '../support/postgres-load.ts';

const SETTLE_MS = 240_000;
const SLEEPERS = "SELECT count(*)::int FROM pg_stat_activity WHERE wait_event = 'PgSleep'";

describe.skipIf(!hasPostgres)(`an orderly stop${needsPostgres}`, { timeout: SETTLE_MS }, () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await createCalmCluster({ nodes: 3, options: { postgres: 'on' }, startTimeout_ms: SETTLE_MS });
  }, SETTLE_MS);

  afterAll(() => cluster?.close(), SETTLE_MS);

  async function startAll(): Promise<ClusterNode> {
    await Promise.all(cluster.nodes.filter(({ running }) => !running).map((node) => cluster.start(node)));
    return untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
  }

  /** Begins a write that outlasts the stop of an idle node. */
  async function slowWrite(primary: ClusterNode): Promise<{ readonly outcome: Promise<string> }> {
    const client = await connectPostgres(primary);
    const outcome = client.query("SELECT pg_logical_emit_message(true, 'test', ''), pg_sleep(3)").then(
      () => 'committed',
      (error: unknown) => String(error instanceof pg.DatabaseError ? error.code : error),
    );
    await expect.poll(() => askServer(primary, SLEEPERS)).toBe(1);
    return { outcome: outcome.finally(() => client.end()) };
  }

  test.each([0, 6])('of all nodes at once lets running commits finish, beside %i writers', async (count) => {
    const primary = await startAll();
    const writers = await PostgresWriters.start(cluster, count);
    await writers.more(10 * count);
    const { outcome } = await slowWrite(primary);
    await Promise.all(cluster.nodes.map((node) => cluster.stop(node)));
    await writers.stop();
    expect(await outcome).toBe('committed');
    expect([...writers.errors.keys()]).not.toContain('08007');
    expect(await writers.lost(await startAll())).toEqual([]);
  });

  test('of all nodes at once tells clients that never pause that their last statement did not run', async () => {
    const primary = await startAll();
    const clients = await Promise.all(cluster.nodes.map(connectPostgres));
    const endings = clients.map(async (client) => {
      const told = new Promise((resolve) => client.connection.once('errorMessage', ({ code }) => resolve(code)));
      while (await client.query('SELECT txid_current(), pg_sleep(0.2)').catch(() => null));
      return Promise.race([told, 'nothing']);
    });
    await expect.poll(() => askServer(primary, SLEEPERS)).toBe(3);
    await Promise.all(cluster.nodes.map((node) => cluster.stop(node)));
    for (const code of await Promise.all(endings)) expect(code).toMatch(/^57P0[13]$/);
  });

  test('is safe to go on with once a restarted node is shown as a standby', async () => {
    const primary = await startAll();
    const standby = cluster.nodes.find((node) => node !== primary) as ClusterNode;
    const roleShown = async () =>
      (await cluster.status(primary)).postgres?.servers.find(({ name }) => name === standby.name)?.role;
    await cluster.kill(standby);
    await expect.poll(roleShown).toBe('down');
    const started = cluster.start(standby);
    await expect.poll(roleShown, { interval: 1, timeout: SETTLE_MS }).toBe('standby');
    const answer = await askServer(standby, 'SELECT pg_is_in_recovery()').catch(String);
    await started;
    expect(answer).toBe(true);
  });

  test('of all nodes at once keeps unlogged tables, also when the primary starts last', async () => {
    const primary = await startAll();
    await askServer(primary, 'CREATE UNLOGGED TABLE kept AS SELECT generate_series(1, 100)');
    await Promise.all(cluster.nodes.map((node) => cluster.stop(node)));
    const others = cluster.nodes.filter((node) => node !== primary);
    await Promise.all(others.map((node) => cluster.start(node, { ready: false })));
    const notes = async () => (await groupOf(cluster, others[0] as ClusterNode)).servers.map(({ note }) => note).join();
    await expect.poll(notes).toMatch(/unlogged|serving/);
    expect(await askServer(await startAll(), 'SELECT count(*)::int FROM kept')).toBe(100);

    // One node alone is never refused, and its standbys have followed it since.
    await askServer(primary, 'CREATE TABLE since AS SELECT 7 AS n');
    await cluster.stop(primary);
    const next = await startAll();
    expect([next === primary, await askServer(next, 'SELECT n FROM since')]).toEqual([false, 7]);
  });

  test('is prepared by a drain, which empties an unlogged table only by force', async () => {
    const primary = await startAll();
    await askServer(primary, 'CREATE UNLOGGED TABLE scratch AS SELECT 1');
    for (const words of [
      ['drain', primary.name],
      ['pg', 'switchover'],
      ['remove', primary.name],
    ])
      expect(await commandAt(primary, ...words)).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/unlogged tables.*scratch.*--force/s),
      });
    expect(await commandAt(primary, 'drain', primary.name, '--force')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^warning: .*unlogged tables/),
    });
    await commandAt(primary, 'drain', primary.name, '--undo');
  });

  test("is prepared by the console's drain on any node, with the same warnings", async () => {
    const primary = await startAll();
    await askServer(primary, 'CREATE UNLOGGED TABLE empty (n int)');
    const { host, ports } = cluster.nodes.find((node) => node !== primary) as ClusterNode;
    const login = () => ({ user: 'postgres', password: 'postgres' });
    const admin = new AdminClient({ host, port: ports.admin, login }, SETTLE_MS);
    const answer = await admin.call('POST', `/api/nodes/${primary.id}/drain`, {});
    await admin.call('POST', `/api/nodes/${primary.id}/drain`, { undo: true });
    expect(answer).toMatchObject({ leads: 0, warnings: expect.arrayContaining([expect.stringContaining('unlogged')]) });
  });

  test('of the last standby lets running commits finish, and holds new ones until one is back', async () => {
    const primary = await startAll();
    const [first, last] = cluster.nodes.filter((node) => node !== primary) as [ClusterNode, ClusterNode];
    await cluster.stop(first);
    const client = await connectPostgres(primary);
    const { outcome } = await slowWrite(primary);
    await cluster.stop(last);
    const later = client.query('CREATE TABLE later ()').catch((error: pg.DatabaseError) => error.code);
    expect(await outcome).toBe('committed');
    await startAll();
    expect(await later.finally(() => client.end())).not.toBe('08007');
  });
});
