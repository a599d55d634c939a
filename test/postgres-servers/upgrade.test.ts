import { delimiter, dirname } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasPostgres, postgresProgram } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { valueIn } from '../support/postgres-groups.ts';
import { isWhole, runSql, untilGroup } from '../support/postgres-load.ts';
import { NEWEST_POSTGRES_BIN } from '../support/probes.ts';

const SETTLE_MS = 280_000;
const TRIGGERS = 'SELECT FROM pg_event_trigger';
/** As release 0.3 made one of its functions. */
const EARLIER_FUNCTION = `ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
  CREATE FUNCTION pg_catalog.folkmoot_synchronous_subscriptions_privileged() RETURNS void LANGUAGE sql AS '';
  ALTER EXTENSION plpgsql ADD FUNCTION folkmoot_synchronous_subscriptions_privileged()`;
const canRun = hasPostgres && NEWEST_POSTGRES_BIN !== '';
const needs = canRun ? '' : ' (skipped: needs PostgreSQL 18 in NEWEST_POSTGRES_BIN, beside an older one)';

describe.skipIf(!canRun)(`a major upgrade of PostgreSQL${needs}`, { timeout: SETTLE_MS }, () => {
  let cluster: Cluster;
  let node: ClusterNode;

  beforeAll(async () => {
    const both = [dirname(postgresProgram('postgres')), NEWEST_POSTGRES_BIN].join(delimiter);
    cluster = await createCalmCluster({
      nodes: 3,
      options: { postgres: 'on', 'postgres-bin': both },
      startTimeout_ms: SETTLE_MS,
    });
    node = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    await runSql(
      node,
      `CREATE ROLE anna LOGIN PASSWORD 'annas'; CREATE TABLE kept (id serial PRIMARY KEY, word text);
       INSERT INTO kept (word) SELECT 'ä' || n FROM generate_series(1, 1000) n; ALTER TABLE kept OWNER TO anna`,
    );
  }, SETTLE_MS);

  afterAll(() => cluster?.close(), SETTLE_MS);

  /** Asks again when a failover came between, as one may on a busy machine. */
  async function upgrade(version: string, ...flags: string[]): ReturnType<typeof folkmoot> {
    for (;;) {
      const result = await folkmoot(
        'pg',
        'upgrade',
        version,
        ...flags,
        `--host=${node.host}`,
        `--admin-port=${node.ports.admin}`,
      );
      if (!/was lost|is changing|does not answer/.test(result.stderr)) return result;
      await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    }
  }

  test('is refused to a version that is unknown, without the programs, and to one that is not newer', async () => {
    expect((await upgrade('20')).stderr).toContain('supports PostgreSQL 15 to 19, not 20');
    expect((await upgrade('17')).stderr).toContain('PostgreSQL 17 was not found');
    expect((await upgrade('15')).stderr).toContain('already');
  });

  test('is refused without an outage for an extension that the new version lacks', async () => {
    // PostgreSQL 17 has removed it.
    await runSql(node, 'CREATE EXTENSION adminpack');
    expect((await upgrade('18')).stderr).toMatch(/18 on \S+ lacks .*extension adminpack.*Nothing was changed/s);
  });

  test('that pg_upgrade refuses leaves the old version serving', async () => {
    await runSql(node, 'CREATE TABLE obstacle (f regproc)');
    expect(await upgrade('18', '--force')).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/warning: .*adminpack/),
      stderr: expect.stringMatching(/nothing was upgraded.*reg\*/s),
    });
    await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    await runSql(node, 'DROP TABLE obstacle; DROP EXTENSION adminpack');
    await expect.poll(() => runSql(node, TRIGGERS)).toHaveLength(1);
  });

  test('keeps rows, sequences and roles, also through the next failover and restart', async () => {
    const admin = `--host=${node.host}:${node.ports.admin}`;
    await folkmoot('pg', 'set', 'shared_preload_libraries', 'pg_stat_statements', admin);
    await runSql(node, 'GRANT EXECUTE ON FUNCTION folkmoot_synchronous_subscriptions() TO anna');
    await runSql(node, 'CREATE DATABASE "-ä b"');
    await valueIn(node, '-ä b', EARLIER_FUNCTION);
    await runSql(node, "CREATE DATABASE ascii TEMPLATE template0 LC_CTYPE 'C'");
    const locales = 'SELECT datname, datlocprovider, datcollate, datctype FROM pg_database ORDER BY 1';
    const before = await runSql(node, locales);
    expect(await upgrade('18')).toMatchObject({ code: 0, stderr: '' });
    const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    expect(await runSql(primary, locales)).toEqual(before);
    await expect.poll(() => runSql(primary, TRIGGERS)).toHaveLength(1);
    await runSql(primary, 'CREATE EXTENSION pg_stat_statements');
    expect(await runSql(primary, "SELECT query FROM pg_stat_statements WHERE query ~ 'SCRAM-SHA-256[$]'")).toEqual([]);
    await runSql(primary, "INSERT INTO kept (word) VALUES ('new')");
    await cluster.kill(primary);
    await untilGroup(
      cluster,
      'a new primary',
      (group) => group.primary !== 0 && group.primary !== primary.id,
      SETTLE_MS,
    );
    await cluster.start(primary);
    const { host, ports } = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    const anna = new pg.Client({ host, port: ports.postgres, user: 'anna', password: 'annas', database: 'postgres' });
    await anna.connect();
    const { rows } = await anna.query(
      `SELECT current_setting('server_version_num')::int / 10000 AS version, max(id) > 1000 AS added,
        count(*) FILTER (WHERE word = 'ä' || id)::int AS kept FROM kept`,
    );
    await anna.end();
    expect(rows).toEqual([{ version: 18, added: true, kept: 1000 }]);
  });
});
