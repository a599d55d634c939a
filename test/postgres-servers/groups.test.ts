/** Several groups of PostgreSQL servers behind the same gateways, and a database that moves while it is in use. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { BankAndList, commandAt, connectTo, SETTLE_MS, untilAllWhole, valueIn } from '../support/postgres-groups.ts';
import { hasPostgres, needsPostgres } from '../support/probes.ts';

describe.skipIf(!hasPostgres)(`several groups${needsPostgres}`, () => {
  let cluster: Cluster;
  let one: ClusterNode;
  let two: ClusterNode;
  const SERVER = "SELECT current_setting('data_directory')";
  const LOCK_OUT = 'CREATE FUNCTION lock_out() RETURNS void LANGUAGE sql AS $$ALTER ROLE anna NOLOGIN$$';
  const ANNA = { user: 'anna', password: 'first' };

  beforeAll(async () => {
    cluster = await createCalmCluster({
      nodes: 3,
      tablets: 1,
      options: { postgres: 'on' },
      startTimeout_ms: SETTLE_MS,
    });
    await untilAllWhole(cluster);
    [one, two] = cluster.nodes as [ClusterNode, ClusterNode];
    for (const name of ['shop', 'stays']) await valueIn(one, 'postgres', `CREATE DATABASE ${name} STRATEGY file_copy`);
    await valueIn(one, 'postgres', 'CREATE TABLE private ()');
    await valueIn(
      one,
      'postgres',
      "CREATE ROLE anna LOGIN CREATEDB BYPASSRLS PASSWORD 'first' IN ROLE pg_read_all_data",
    );
  }, SETTLE_MS);

  afterAll(() => cluster?.close(), SETTLE_MS);

  test('an added group has the same users, and any gateway finds its databases', { timeout: SETTLE_MS }, async () => {
    expect(await cluster.status()).not.toHaveProperty('postgresGroups');
    await valueIn(one, 'postgres', 'CREATE DATABASE "postgres@1" STRATEGY file_copy');
    expect.soft(await valueIn(one, 'postgres@1', 'SELECT current_database()')).toBe('postgres@1');
    await valueIn(one, 'postgres', 'ALTER DATABASE "postgres@1" RENAME TO plain');
    await valueIn(one, 'postgres', 'DROP DATABASE plain');
    expect(await commandAt(one, 'pg', 'groups', 'add')).toMatchObject({ code: 0 });
    await valueIn(one, 'postgres@2', 'CREATE DATABASE blog', ANNA);
    expect(await valueIn(two, 'blog', SERVER)).toContain('postgres.2');
    expect(await valueIn(two, 'blog', 'SELECT current_user', { ...ANNA, port: two.ports.postgresRead })).toBe('anna');
    expect(await valueIn(two, 'shop', SERVER)).not.toContain('postgres.2');
    expect((await commandAt(two, 'pg', 'groups')).stdout).toMatch(/1 +serving.*shop, stays\n *2 +serving.*blog/);

    await expect(valueIn(one, 'postgres', 'CREATE DATABASE blog')).rejects.toMatchObject({ code: '42P04' });
    await expect(valueIn(one, 'blog', 'CREATE DATABASE shop')).rejects.toMatchObject({ code: '42P04' });
    await expect(valueIn(one, 'postgres', 'DROP DATABASE IF EXISTS blog')).rejects.toMatchObject({
      hint: expect.stringContaining('postgres@2'),
    });
    await expect(valueIn(one, 'blog', 'CREATE ROLE local')).rejects.toMatchObject({ code: '0A000' });
    await expect.soft(valueIn(one, 'blog', LOCK_OUT)).rejects.toMatchObject({ code: '0A000' });
    await expect.soft(valueIn(one, 'blog', 'CREATE DATABASE "template1@7"')).rejects.toMatchObject({ code: '42939' });
    const reserved = valueIn(one, 'blog', 'CREATE DATABASE folkmoot_moved_database');
    await expect.soft(reserved).rejects.toMatchObject({ code: '42939' });
  });

  test('what is taken from a role is gone in all groups when that is acknowledged', async () => {
    await valueIn(one, 'blog', 'CREATE TABLE posts ()');
    const anna = await connectTo(two, 'blog', ANNA);
    onTestFinished(() => anna.end());
    await anna.query('SELECT FROM posts');
    await valueIn(one, 'postgres', 'REVOKE pg_read_all_data FROM anna; ALTER ROLE anna NOBYPASSRLS');
    await expect(anna.query('SELECT FROM posts')).rejects.toMatchObject({ code: '42501' });
    expect((await anna.query("SELECT FROM pg_roles WHERE rolname = 'anna' AND rolbypassrls")).rowCount).toBe(0);

    await valueIn(one, 'postgres', "DROP ROLE anna; CREATE ROLE anna LOGIN PASSWORD 'second'");
    await expect(anna.query('SELECT')).rejects.toThrow();
    const owner = "SELECT datdba::regrole::text FROM pg_database WHERE datname = 'blog'";
    expect(await valueIn(two, 'blog', owner, { ...ANNA, password: 'second' })).toMatch(/^removed_\d+_anna$/);
  });

  test('what a function does to roles in a further group holds in all of them', async () => {
    await valueIn(
      one,
      'blog',
      'CREATE FUNCTION run(sql text) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE sql; END$$',
    );
    await valueIn(one, 'blog', "SELECT run('CREATE ROLE berta LOGIN PASSWORD ''hers''')");
    const berta = { user: 'berta', password: 'hers' };
    expect(await valueIn(two, 'shop', 'SELECT current_user', berta)).toBe('berta');
    await valueIn(one, 'blog', "DO $$DECLARE verb text = 'DROP'; BEGIN EXECUTE verb || ' ROLE berta'; END$$");
    await expect(valueIn(two, 'shop', 'SELECT', berta)).rejects.toMatchObject({ code: '28P01' });
  });

  test('no statement of the nodes has a password hash, and roles are copied only after a change', async () => {
    const logOf = (folder: string): string =>
      cluster.nodes.map(({ dataFolder }) => readFileSync(join(dataFolder, folder, 'postgres.log'), 'utf8')).join('');
    const inBoth = async (...words: string[]): Promise<void> => {
      await Promise.all([1, 2].map((group) => commandAt(one, 'pg', ...words, `--group=${group}`)));
    };
    await inBoth('set', 'log_statement', 'all');
    onTestFinished(() => inBoth('reset', 'log_statement'));
    for (const database of ['shop', 'blog'])
      await expect.poll(() => valueIn(one, database, 'SHOW log_statement')).toBe('all');
    const redis = connectRedis({ host: one.host, port: one.ports.redis });
    onTestFinished(() => redis.close());
    await redis.send('AUTH', 'postgres', 'postgres');
    for (const password of ['made', 'changed']) {
      await redis.send('ACL', 'SETUSER', 'frida', 'on', 'resetpass', `>${password}`);
      if (password === 'made') await commandAt(one, 'user', 'doors', 'frida', 'all');
      expect(await valueIn(two, 'blog', 'SELECT current_user', { user: 'frida', password })).toBe('frida');
    }
    await valueIn(one, 'blog', "DO $$BEGIN EXECUTE 'ALTER ' || 'ROLE frida PASSWORD ''carried'''; END$$");
    expect(await valueIn(two, 'shop', 'SELECT current_user', { user: 'frida', password: 'carried' })).toBe('frida');
    for (const folder of ['postgres', 'postgres.2'])
      expect.soft(logOf(folder).match(/SCRAM-SHA-256\$/g)?.length, folder).toBeUndefined();
    const looksSinceCopy = () =>
      logOf('postgres.2')
        .split('INSERT INTO pg_authid')
        .at(-1)
        ?.match(/SELECT 'version'/g)?.length ?? 0;
    await expect.poll(looksSinceCopy).toBeGreaterThan(1);
  });

  // Each is tried for ten seconds, so all are made at once.
  test('a change of roles that the first group does not take is not acknowledged, from whatever function or block', async () => {
    await valueIn(one, 'postgres@2', 'CREATE EXTENSION dblink');
    await valueIn(one, 'shop', 'CREATE ROLE carl; CREATE ROLE dora; CREATE ROLE emil');
    const [holder, ofFunction, ofC, ofBlock] = await Promise.all([
      connectTo(two, 'shop'),
      connectTo(one, 'blog'),
      connectTo(two, 'postgres@2'),
      connectTo(two, 'template1@2'),
    ]);
    const clients = [holder, ofFunction, ofC, ofBlock];
    onTestFinished(async () => void (await Promise.all(clients.map((client) => client.end()))));
    await Promise.all(clients.map((client) => client.query('SELECT')));
    await holder.query('BEGIN');
    for (const role of ['carl', 'dora', 'emil']) await holder.query(`ALTER ROLE ${role} CONNECTION LIMIT 1`);
    const changes = [
      ofFunction.query("SELECT run('ALTER ROLE carl CONNECTION LIMIT 2')"),
      ofC.query("SELECT dblink_exec(format('host=%s user=postgres', current_setting('unix_socket_directories')), $1)", [
        'ALTER ROLE dora CONNECTION LIMIT 2',
      ]),
      ofBlock.query("DO $$BEGIN EXECUTE 'ALTER ' || 'ROLE emil CONNECTION LIMIT 2'; END$$"),
    ];
    const doubted = { reason: { code: '08007', detail: expect.stringContaining('group 1') } };
    expect(await Promise.allSettled(changes)).toMatchObject([doubted, doubted, doubted]);
    const limit = "SELECT rolconnlimit FROM pg_roles WHERE rolname = 'carl'";
    expect(await valueIn(one, 'blog', limit)).toBe(2);
    await holder.query('COMMIT');
    expect([await valueIn(one, 'shop', limit), await valueIn(one, 'blog', limit)]).toEqual([1, 1]);
  });

  test('a function that a block has composed is heard of at once', async () => {
    const caller = await connectTo(one, 'template1@2', { options: '-c folkmoot.pool_mode=session' });
    const first = await connectTo(one, 'shop');
    onTestFinished(() => void Promise.all([caller.end(), first.end()]));
    await caller.query('SELECT');
    await valueIn(
      one,
      'template1@2',
      `DO $$BEGIN EXECUTE 'CRE' || 'ATE FUNCTION made() RETURNS void LANGUAGE sql AS ''ALT' || 'ER ROLE emil LOGIN'''; END$$`,
    );
    await caller.query('SELECT made()');
    expect((await first.query("SELECT FROM pg_roles WHERE rolname = 'emil' AND rolcanlogin")).rowCount).toBe(1);
    await caller.query('DROP FUNCTION made');
  });

  test('commands take a group, and doctor sees two primaries on one node', async () => {
    const findings = async (): Promise<string> => {
      await commandAt(one, 'pg', 'switchover', String((await cluster.status()).postgres?.primary), '--group=2');
      return (await commandAt(one, 'doctor', '--json')).stdout;
    };
    await expect.poll(findings, { timeout: 200_000 }).toContain('postgres-primaries');
    const followAdvice = async (): Promise<string | undefined> => {
      const advice = /"folkmoot (pg switchover \S+ --group=\d+)"/.exec((await commandAt(one, 'doctor')).stdout)?.[1];
      if (advice !== undefined) await commandAt(one, ...advice.split(' '));
      return advice;
    };
    await expect.poll(followAdvice, { timeout: 200_000 }).toBeUndefined();
    expect(await valueIn(two, 'blog', 'SELECT count(*)::int FROM posts')).toBe(0);
  });

  test('a move is refused before anything changes', async () => {
    await valueIn(one, 'stays', 'CREATE UNLOGGED TABLE scratch ()');
    expect((await commandAt(one, 'pg', 'move', 'stays')).stderr).toContain('unlogged');
    await valueIn(one, 'stays', `DROP TABLE scratch; ${LOCK_OUT}`);
    expect((await commandAt(one, 'pg', 'move', 'stays', '--force')).stderr).toContain('lock_out');
    await cluster.setDiskFull(two, true);
    const refused = await commandAt(one, 'pg', 'move', 'shop');
    await cluster.setDiskFull(two, false);
    expect(refused.stderr).toContain(`${two.name} cannot give`);
    expect(await cluster.status()).not.toHaveProperty('postgresMove');
  });

  test('a database moves under writes, and its clients notice nothing', { timeout: SETTLE_MS }, async () => {
    const load = await BankAndList.start(cluster, 'shop');
    onTestFinished(async () => void (await load.stop()));
    const listener = await connectTo(two, 'shop');
    const ended = new Promise((resolve) => listener.once('error', resolve));
    await listener.query('LISTEN news');
    const admin = await connectTo(one, 'shop');
    onTestFinished(() => admin.end());
    const prepared = { name: 'early', text: 'ALTER ROLE anna NOCREATEDB' };
    await admin.query(prepared);
    await load.more(10);
    const report = await connectTo(two, 'shop', { port: two.ports.postgresRead });
    onTestFinished(() => report.end());
    load.isSlow = true;
    await Promise.all([admin, report].map((client) => client.query('BEGIN; SELECT pg_sleep(1)')));
    const moving = commandAt(two, 'pg', 'move', 'shop');
    const progress = async () => (await cluster.status()).postgresMove?.waiting ?? '';
    await expect.poll(progress, { timeout: 120_000, interval: 200 }).toMatch(/backend \d+.*backend \d+/);
    await load.more(10);
    for (const client of [admin, report]) await client.query('COMMIT');
    const moved = await moving;
    expect(moved).toMatchObject({ code: 0, stdout: expect.stringContaining('shop is in group 3') });
    await load.more(10);
    expect([await load.stop(), load.errors]).toEqual([[], []]);
    expect(await ended).toMatchObject({ code: '57P01' });
    await expect(admin.query(prepared)).rejects.toMatchObject({ code: '0A000' });
    expect((await admin.query('SELECT $1::int AS n', [1])).rows).toEqual([{ n: 1 }]);

    expect(await valueIn(one, 'shop', SERVER)).toContain('postgres.3');
    const names = "SELECT string_agg(datname, ' ' ORDER BY datname) FROM pg_database WHERE NOT datistemplate";
    expect(await valueIn(one, 'postgres', names)).toBe('postgres stays');
    expect(await valueIn(one, 'shop', names)).toBe('postgres shop');
    expect(await valueIn(one, 'postgres@3', "SELECT to_regclass('private')")).toBeNull();
  });
});
