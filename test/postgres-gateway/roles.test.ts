import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { connectPostgres, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';

const COMMAND = fileURLToPath(new URL('../../bin/folkmoot.js', import.meta.url));
const LOGIN = ['--user=postgres', '--password=postgres'];
const SETTLE_MS = 240_000;

describe.skipIf(!hasPostgres)(`users of a cluster, by SQL and by hand${needsPostgres}`, () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await createCalmCluster({ nodes: 3, options: { postgres: 'on' }, startTimeout_ms: SETTLE_MS });
    await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
  }, SETTLE_MS);

  afterAll(async () => {
    await cluster?.close();
  }, SETTLE_MS);

  /** Through both doors; false when one of them does not know the user or the password. */
  async function isLet(node: ClusterNode, user: string, password: string): Promise<boolean> {
    const { host, ports } = node;
    const client = new pg.Client({ host, port: ports.postgres, user, password, database: 'postgres' });
    client.on('error', () => undefined);
    const redis = connectRedis({ host, port: ports.redis });
    try {
      await client.connect();
      await client.query('SELECT 1');
      return String(await redis.send('AUTH', user, password)) === 'OK';
    } catch {
      return false;
    } finally {
      await client.end().catch(() => undefined);
      redis.close();
    }
  }

  async function folkmootUser(input: string, ...words: string[]): Promise<{ code: number | null; out: string }> {
    const { host, ports } = cluster.nodes[1] as ClusterNode;
    const child = spawn(process.execPath, [COMMAND, 'user', ...words, `--host=${host}:${ports.admin}`, ...LOGIN], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    child.stdin.end(input);
    const ended = new Promise<number | null>((resolve) => child.once('close', resolve));
    return { out: await text(child.stdout), code: await ended };
  }

  test(
    'a role made through one node is let in by all, also after its primary has died',
    async () => {
      for (const [index, node] of cluster.nodes.entries()) {
        await runSql(node, `CREATE ROLE sql${index} LOGIN PASSWORD 'first'`);
        for (const each of cluster.nodes) expect(await isLet(each, `sql${index}`, 'first'), each.name).toBe(true);
      }
      const primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
      await runSql(primary, "ALTER ROLE sql0 PASSWORD 'second'");
      await cluster.kill(primary);
      const [other] = cluster.nodes.filter((node) => node !== primary) as [ClusterNode];
      await untilGroup(cluster, 'a new primary', ({ availability }) => availability === 'serving', SETTLE_MS);
      expect(await isLet(other, 'sql0', 'second')).toBe(true);
      await runSql(other, 'DROP ROLE sql0');
      expect(await isLet(other, 'sql0', 'second')).toBe(false);
      await cluster.start(primary);
      await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
      expect(await isLet(primary, 'sql0', 'second')).toBe(false);
      expect(await isLet(primary, 'sql1', 'first')).toBe(true);
    },
    SETTLE_MS,
  );

  test(
    'a right that was revoked at another door is not used while a lock keeps PostgreSQL from following',
    async () => {
      const [first, , third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
      await runSql(first, "CREATE ROLE readers; CREATE ROLE ben LOGIN PASSWORD 'ben' IN ROLE readers");
      await runSql(first, 'CREATE TABLE secrets (); GRANT SELECT ON secrets TO readers');
      const { host, ports } = third;
      const ben = new pg.Client({ host, port: ports.postgres, user: 'ben', password: 'ben', database: 'postgres' });
      ben.on('error', () => undefined);
      await ben.connect();
      await ben.query('SELECT FROM secrets');
      const locker = await connectPostgres(first);
      await locker.query('BEGIN; LOCK pg_auth_members IN SHARE MODE');
      expect(await folkmootUser('', 'revoke', 'readers', 'ben')).toMatchObject({ code: 0 });
      const outcome = ben.query('SELECT FROM secrets').then(
        () => 'read',
        ({ code }) => code,
      );
      await runSql(third, 'SELECT 1');
      await locker.query('COMMIT');
      // On a slow machine the session has waited too long.
      expect(['42501', '57P01']).toContain(await outcome);
      await Promise.all([locker.end(), ben.end()]);
    },
    SETTLE_MS,
  );

  test(
    'folkmoot user makes, changes and removes users, whose sessions end',
    async () => {
      const [first, , third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
      expect(await folkmootUser('one\n', 'add', 'anna')).toEqual({ code: 0, out: 'anna may log in at every door\n' });
      expect(await isLet(first, 'anna', 'one')).toBe(true);
      expect(await folkmootUser('two\n', 'passwd', 'anna')).toMatchObject({ code: 0 });
      expect([await isLet(third, 'anna', 'one'), await isLet(third, 'anna', 'two')]).toEqual([false, true]);
      await runSql(first, 'CREATE ROLE staff');
      expect(await folkmootUser('', 'grant', 'staff', 'anna')).toMatchObject({ code: 0 });
      const admin = await connectPostgres(first);
      const isMember = async () =>
        (await admin.query("SELECT pg_has_role('anna', 'staff', 'member') AS is")).rows[0].is;
      await expect.poll(isMember, { timeout: 10_000 }).toBe(true);
      await admin.end();
      expect((await folkmootUser('', 'list')).out).toMatch(/^anna +yes +staff$/m);
      const { host, ports } = third;
      const session = new pg.Client({
        host,
        port: ports.postgres,
        user: 'anna',
        password: 'two',
        database: 'postgres',
      });
      // Behind the first one comes that of the connection.
      const over = new Promise((resolve) => session.on('error', resolve));
      await session.connect();
      expect(await folkmootUser('', 'remove', 'anna')).toMatchObject({ code: 0 });
      expect(await over).toMatchObject({ code: '57P01' });
      expect(await isLet(third, 'anna', 'two')).toBe(false);
    },
    SETTLE_MS,
  );
});
