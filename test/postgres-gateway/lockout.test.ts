/** Rights that are taken away, and databases that are in use. Each expected error is that of PostgreSQL alone. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { isWhole, runSql, untilGroup } from '../support/postgres-load.ts';

const SETTLE_MS = 240_000;
const WAIT = { timeout: 15_000 };

describe.skipIf(!hasPostgres)(`locking out at the PostgreSQL door${needsPostgres}`, () => {
  let cluster: Cluster;
  /** Clients use the first and administrators the second. Neither has the primary. */
  let clientNode: ClusterNode;
  let adminNode: ClusterNode;

  beforeAll(async () => {
    cluster = await createCalmCluster({
      nodes: 3,
      tablets: 2,
      options: { postgres: 'on' },
      startTimeout_ms: SETTLE_MS,
    });
    const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    [clientNode, adminNode] = cluster.nodes.filter((node) => node !== primary) as [ClusterNode, ClusterNode];
  }, SETTLE_MS);

  afterAll(() => cluster?.close(), SETTLE_MS);

  async function admin(...statements: string[]): Promise<void> {
    for (const sql of statements) await runSql(adminNode, sql);
  }

  function command(...words: string[]): ReturnType<typeof folkmoot> {
    const host = `--host=${adminNode.host}:${adminNode.ports.admin}`;
    return folkmoot(...words, host, '--user=postgres', '--password=postgres');
  }

  /** `errors`: the codes of those that came while it was idle. Each password is its user's name. */
  async function logIn(user: string, database = 'postgres', port = clientNode.ports.postgres) {
    const client = new pg.Client({ host: clientNode.host, port, user, password: user, database });
    const errors: unknown[] = [];
    client.on('error', (error) => errors.push((error as pg.DatabaseError).code));
    onTestFinished(() => client.end());
    await client.connect();
    return Object.assign(client, { errors });
  }

  /** Leaves a connection in the pool. */
  async function visit(...who: Parameters<typeof logIn>): Promise<void> {
    const client = await logIn(...who);
    await client.query('SELECT 1');
    await client.end();
  }

  test('a superuser who was demoted cannot become another user', async () => {
    await admin("CREATE ROLE ex LOGIN SUPERUSER PASSWORD 'ex'");
    const ports = [clientNode.ports.postgres, clientNode.ports.postgresRead];
    for (const port of ports) await visit('ex', 'postgres', port);
    await admin('ALTER ROLE ex NOSUPERUSER');
    for (const port of ports) {
      const client = await logIn('ex', 'postgres', port);
      await expect(client.query('SET SESSION AUTHORIZATION postgres')).rejects.toMatchObject({ code: '42501' });
    }
  });

  test('members lose the rights of a role that is removed', async () => {
    await admin(`CREATE ROLE staff; CREATE ROLE anna LOGIN PASSWORD 'anna' IN ROLE staff;
      CREATE TABLE wages (); GRANT SELECT ON wages TO staff`);
    await (await logIn('anna')).query('TABLE wages');
    expect(await command('user', 'remove', 'staff')).toMatchObject({ code: 0 });
    await expect((await logIn('anna')).query('TABLE wages')).rejects.toMatchObject({ code: '42501' });
    expect((await command('user', 'list')).stdout).not.toContain('removed_');
  });

  test('a log-in is refused after a block has revoked CONNECT', async () => {
    await admin("CREATE ROLE berta LOGIN PASSWORD 'berta'", 'CREATE DATABASE revoked');
    await visit('berta', 'revoked');
    await admin("DO 'BEGIN REVOKE CONNECT ON DATABASE revoked FROM PUBLIC; END'");
    await expect(logIn('berta', 'revoked')).rejects.toMatchObject({ code: '42501' });
  });

  test('a log-in is refused after the role that gave CONNECT was revoked by the command', async () => {
    await admin(
      "CREATE ROLE guests; CREATE ROLE carla LOGIN PASSWORD 'carla' IN ROLE guests",
      'CREATE DATABASE club',
      'REVOKE CONNECT ON DATABASE club FROM PUBLIC; GRANT CONNECT ON DATABASE club TO guests',
    );
    await visit('carla', 'club');
    expect(await command('user', 'revoke', 'guests', 'carla')).toMatchObject({ code: 0 });
    await expect(logIn('carla', 'club')).rejects.toMatchObject({ code: '42501' });
  });

  test("a database's connection limit counts clients, and its new settings reach new sessions", async () => {
    await admin("CREATE ROLE dora LOGIN PASSWORD 'dora'", 'CREATE DATABASE small');
    await visit('dora', 'small');
    await admin(`DO 'BEGIN ALTER DATABASE small SET work_mem = "7MB"; END'`);
    const first = await logIn('dora', 'small');
    expect((await first.query('SHOW work_mem')).rows).toEqual([{ work_mem: '7MB' }]);
    await admin('ALTER DATABASE small CONNECTION LIMIT 1');
    await expect(logIn('dora', 'small')).rejects.toMatchObject({ code: '53300' });
    await first.query('SELECT 1');
    await first.end();
    await admin('ALTER DATABASE small CONNECTION LIMIT 0');
    await expect(logIn('dora', 'small')).rejects.toMatchObject({ code: '53300' });
    await visit('postgres', 'small');
  });

  test("idle clients end with their user's rows of pg_stat_activity", async () => {
    await admin("CREATE ROLE leaked LOGIN PASSWORD 'leaked'");
    const [used, unused, other] = [await logIn('leaked'), await logIn('leaked'), await logIn('postgres')];
    await used.query('SELECT 1');
    await admin(
      "ALTER ROLE leaked PASSWORD 'new'",
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'leaked'",
    );
    await expect.poll(() => [used.errors[0], unused.errors[0]], WAIT).toEqual(['57P01', '57P01']);
    await other.query('SELECT 1');
  });

  test('folkmoot pg lists and ends the sessions of all nodes', async () => {
    await admin("CREATE ROLE emma LOGIN PASSWORD 'emma'");
    const clients = [await logIn('emma'), await logIn('emma', 'postgres', clientNode.ports.postgresRead)];
    const listed = JSON.parse((await command('pg', 'sessions', 'emma', '--json')).stdout) as { pid: number }[];
    const common = { user: 'emma', database: 'postgres', node: clientNode.name, state: 'idle' };
    expect(listed).toMatchObject([
      { ...common, port: 'primary' },
      { ...common, port: 'read' },
    ]);
    expect((await command('pg', 'terminate', 'pid', String(listed[0]?.pid))).stdout).toBe('ended 1 session\n');
    await clients[1]?.query('SELECT 1');
    expect((await command('pg', 'terminate', 'user', 'emma')).stdout).toBe('ended 1 session\n');
    await expect.poll(() => clients.map(({ errors }) => errors[0]), WAIT).toEqual(['57P01', '57P01']);
  });

  test('a database is dropped when its last client has gone, or by force', async () => {
    await admin('CREATE DATABASE written', 'CREATE DATABASE read', 'CREATE DATABASE forced');
    const writer = await logIn('postgres', 'written');
    await writer.query('CREATE TABLE t ()');
    const reader = await logIn('postgres', 'read', clientNode.ports.postgresRead);
    const refusals = ['written', 'read'].map((name) =>
      runSql(adminNode, `DROP DATABASE ${name}`).catch((error: pg.DatabaseError) => error.code),
    );
    expect(await Promise.all(refusals)).toEqual(['55006', '55006']);
    await writer.query('TABLE t');
    await Promise.all([writer.end(), reader.end()]);
    await admin('DROP DATABASE written', 'DROP DATABASE read');
    const forced = await logIn('postgres', 'forced');
    await admin('DROP DATABASE forced WITH (FORCE)');
    await expect.poll(() => forced.errors[0], WAIT).toBe('57P01');
  });
});
