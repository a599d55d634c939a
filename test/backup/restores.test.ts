/** Which backup a restore takes, and restores that meet clients, interruptions and each other. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { ClusterLink } from '../../src/backup/cluster-link.ts';
import { openRepository } from '../../src/backup/repository/repository.ts';
import { restore } from '../../src/backup/restore.ts';
import type { Selection } from '../../src/backup/selection.ts';
import { PostgresRestore } from '../../src/backup/sql/groups.ts';
import { withStage } from '../../src/backup/stage.ts';
import { METADATA_TABLET } from '../../src/cluster/metadata/metadata.ts';
import { slotKey, TABLE_SPACE_FIRST } from '../../src/cluster/routing/key-spaces.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { type BackupNode, startBackupNode } from '../support/backup-node.ts';
import { folkmoot, killCommands } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const WAIT = { timeout: DEADLINE_MS, interval: 100 };
const BROKEN = 'broken off';
const breakOff = () => Promise.reject(new Error(BROKEN));
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-restores-'));

afterAll(async () => {
  await killCommands();
  rmSync(folder, { recursive: true });
});

/** Resolves with the target. */
async function backUp(node: BackupNode, target = mkdtempSync(join(folder, 't')), ...flags: string[]): Promise<string> {
  const result = await folkmoot('backup', target, node.hostFlag, '--max-pause-ms=1000', ...flags);
  expect(result).toMatchObject({ code: 0, stderr: '' });
  return target;
}

/** Resolves with what it has reported. */
async function restoreFrom(target: string, link: ClusterLink, selection: Selection = { kind: 'whole' }) {
  const lines: string[] = [];
  const repository = await openRepository({ target });
  const options = {
    link,
    repository,
    signal: new AbortController().signal,
    report: (line: string) => lines.push(line),
  };
  await restore({ ...options, selection, sql: new PostgresRestore(options) });
  return lines.join('\n');
}

/** Of one space, whether clients see them or not. The default has the keys and elements of database 0. */
async function storedRecords(node: BackupNode, space = 0): Promise<number> {
  const repository = await openRepository({ target: await backUp(node) });
  const lineage = await repository.lineage(await repository.findSeal());
  return withStage({ repository, report: () => undefined }, lineage, async (stage) =>
    stage.begin().count(slotKey(space, 0), slotKey(space + 1, 0)),
  );
}

async function sqlSession(node: BackupNode): Promise<pg.Client> {
  const client = new pg.Client(node.sql).on('error', () => undefined);
  onTestFinished(() => client.end());
  await client.connect();
  await client.query('SELECT txid_current()');
  return client;
}

let sharedBackup: Promise<{ node: BackupNode; target: string }> | undefined;

/** Of a local cluster with a key and a table. It is made once, and its node ends with the first test that asks. */
function sqlBackup() {
  sharedBackup ??= startBackupNode('on').then(async (node) => {
    await node.redis.set('key', 'value');
    const session = await vi.waitFor(() => sqlSession(node), WAIT);
    await session.query(`CREATE SCHEMA "my tools"; ALTER DATABASE postgres SET search_path = public, "my tools";
      SET search_path = public, "my tools";
      CREATE FUNCTION "my tools".shout(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT upper($1)';
      CREATE FUNCTION plain(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT shout($1)';
      CREATE TABLE names (name text CHECK (plain(name) <> '')); INSERT INTO names VALUES ('ada')`);
    return { node, target: await backUp(node) };
  });
  return sharedBackup;
}

describe('keys and rows', () => {
  test('each full backup begins a chain, --keep deletes the oldest, and --time chooses among the rest', async () => {
    const node = await startBackupNode();
    const target = join(folder, 'chains');
    for (const value of ['first', 'second', 'third']) {
      await node.redis.set('key', value);
      await backUp(node, target, '--keep=within=0,last=2');
    }
    const seals = await (await openRepository({ target })).seals();
    expect(seals.map(({ number }) => number)).toEqual([1, 1]);
    expect(readdirSync(join(target, 'data')).sort()).toEqual(seals.map(({ chain }) => chain).sort());
    const valueAt = async (time_ms: number) => {
      const time = `--time=${new Date(time_ms).toISOString()}`;
      const { code, stderr } = await folkmoot('restore', target, node.hostFlag, '--keys=*', '--replace', time);
      return code === 0 ? node.redis.get('key') : stderr;
    };
    const [second, third] = seals.map(({ time_ms }) => time_ms) as [number, number];
    expect(await valueAt(second - 1)).toContain('the oldest moment');
    expect(await valueAt(third - 1)).toBe('second');
    expect(await valueAt(third)).toBe('third');
  });

  test('half a collection is completed if its restore resumes, and removed if that is given up', async () => {
    const node = await startBackupNode();
    // More than a restore sends at once.
    const members = Array.from({ length: 15_000 }, (_, n) => `member ${n}`.padEnd(100));
    await node.redis.sadd('set', members);
    // In the other tablet.
    await node.redis.set('a', 'value');
    const target = await backUp(node);
    const records = await storedRecords(node);
    const keys = async (pattern: string, batches = Number.POSITIVE_INFINITY) => {
      let sent = 0;
      const link = await node.link({ load: () => sent++ < batches || breakOff() });
      return restoreFrom(target, link, { kind: 'keys', pattern, replaces: true });
    };
    await expect(keys('set', 1)).rejects.toThrow(BROKEN);
    await keys('set');
    await expect(keys('set', 1)).rejects.toThrow(BROKEN);
    await keys('a');
    await expect.poll(() => storedRecords(node), WAIT).toBe(records);
    expect((await node.redis.smembers('set')).sort()).toEqual(members.sort());
  });

  test('a keyspace that was dropped before its restore had finished is loaded again', async () => {
    const node = await startBackupNode();
    const cql = node.cql();
    await cql.change("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    await cql.change('CREATE TABLE shop.t (k int PRIMARY KEY)');
    await cql.change('INSERT INTO shop.t (k) VALUES (1)');
    const target = await backUp(node);
    const selection = { kind: 'keyspace', name: 'shop', as: 'copy' } as const;
    const breaking = await node.link({ 'restore-finish': breakOff });
    await expect(restoreFrom(target, breaking, selection)).rejects.toThrow(BROKEN);
    await cql.change('DROP KEYSPACE copy');
    await expect(restoreFrom(target, breaking, selection)).rejects.toThrow(BROKEN);
    expect(await restoreFrom(target, await node.link(), selection)).toContain('resuming');
    expect(await cql.json('k FROM copy.t')).toEqual([{ k: 1 }]);
  });

  test('a whole restore does not keep the rows of a keyspace that was half restored at its moment', async () => {
    const [node, next] = await Promise.all([startBackupNode(), startBackupNode()]);
    const cql = node.cql();
    await cql.change("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    await cql.change('CREATE TABLE shop.t (k int PRIMARY KEY)');
    await cql.change('INSERT INTO shop.t (k) VALUES (1)');
    const selection = { kind: 'keyspace', name: 'shop', as: 'copy' } as const;
    const breaking = await node.link({ 'restore-publish': breakOff });
    await expect(restoreFrom(await backUp(node), breaking, selection)).rejects.toThrow(BROKEN);
    const reserved = TABLE_SPACE_FIRST + 1;
    expect(await storedRecords(node, reserved)).toBeGreaterThan(0);
    await restoreFrom(await backUp(node), await next.link());
    await expect.poll(() => storedRecords(next, reserved), WAIT).toBe(0);
    expect(await next.cql().json('k FROM shop.t')).toEqual([{ k: 1 }]);
  });

  test('a command that meant to resume leaves the cluster alone if another has finished that restore', async () => {
    const node = await startBackupNode();
    await node.redis.set('key', 'old');
    const target = await backUp(node);
    await node.redis.del('key');
    node.redis.disconnect();
    await expect(restoreFrom(target, await node.link({ 'restore-stage': breakOff }))).rejects.toThrow(BROKEN);
    const slow = await node.link({
      async 'restore-begin'() {
        await restoreFrom(target, await node.link());
        await node.redis.connect();
        await node.redis.set('key', 'new');
      },
    });
    const outcome = await restoreFrom(target, slow).catch(String);
    expect(await node.redis.get('key')).toBe('new');
    expect(outcome).toContain('another restore');
  });

  test('a key that is written just before the doors close is kept, and they open again', async () => {
    const node = await startBackupNode();
    await node.redis.set('key', 'old');
    const target = await backUp(node);
    await node.redis.del('key');
    const link = await node.link({
      async 'restore-begin'() {
        await node.redis.set('slipped', 'in');
        node.redis.disconnect();
      },
    });
    const outcome = await restoreFrom(target, link).catch(String);
    await node.redis.connect();
    expect(await node.redis.get('slipped')).toBe('in');
    expect(outcome).toContain('the cluster is not empty');

    await node.redis.del('slipped');
    await restoreFrom(target, await node.link());
    await expect.poll(() => node.redis.get('key').catch(String), WAIT).toBe('old');
  });
});

describe('SQL', () => {
  test.skipIf(!hasPostgres)(`a DELETE is undone to the instant before it${needsPostgres}`, async () => {
    const target = mkdtempSync(join(folder, 't'));
    const node = await startBackupNode('on', { 'backup-to': target, 'seal-every-ms': 3_000 });
    const sealed_ms = async (): Promise<number> => (await (await openRepository({ target })).findSeal()).time_ms;
    const hasSealAfter = (time_ms: number) => async () => (await sealed_ms().catch(() => 0)) > time_ms;
    const client = await sqlSession(node);
    await client.query('CREATE TABLE orders (n int)');
    await expect.poll(hasSealAfter(Date.now()), WAIT).toBe(true);
    for (let n = 0; n < 50; n += 1) await client.query('INSERT INTO orders VALUES ($1)', [n]);
    const [{ time }] = (await client.query('SELECT now()::text AS time')).rows;
    await client.query('DELETE FROM orders');
    await expect.poll(hasSealAfter(Date.now()), WAIT).toBe(true);
    const result = await folkmoot(
      'restore',
      target,
      '--database=postgres',
      '--as=undone',
      `--time=${time}`,
      node.hostFlag,
    );
    expect(result).toMatchObject({ code: 0, stdout: expect.not.stringContaining('warning') });
    const undone = await sqlSession({ ...node, sql: { ...node.sql, database: 'undone' } });
    expect((await undone.query('SELECT FROM orders')).rowCount).toBe(50);
  });

  test.skipIf(!hasPostgres)(
    `a database is restored whose constraint needs its search_path${needsPostgres}`,
    async () => {
      const { node, target } = await sqlBackup();
      // The first node that is named is down.
      const hosts = node.hostFlag.replace('=', `=${node.sql.host}:1,`);
      expect(await folkmoot('restore', target, '--database=postgres', '--as=copy', hosts)).toMatchObject({
        code: 0,
        stderr: '',
      });
      const copy = await sqlSession({ ...node, sql: { ...node.sql, database: 'copy' } });
      expect((await copy.query('SELECT plain(name) FROM names')).rows).toEqual([{ plain: 'ADA' }]);
    },
  );

  test.skipIf(!hasPostgres)(`a restore ends SQL sessions, and replaces what slipped in${needsPostgres}`, async () => {
    const [{ target }, node] = await Promise.all([sqlBackup(), startBackupNode('on')]);
    const session = await vi.waitFor(() => sqlSession(node), WAIT);
    await session.query('CREATE TABLE precious ()');
    await expect(restoreFrom(target, await node.link())).rejects.toThrow('SQL has the relation precious');
    await session.query('DROP TABLE precious');

    const errors: string[] = [];
    session.on('error', ({ message }) => errors.push(message));
    const link = await node.link({
      'restore-begin': () => session.query('CREATE TABLE slipped ()'),
      'restore-publish': () => expect.poll(() => errors.join(), WAIT).toContain('being restored'),
    });
    await restoreFrom(target, link);
    const later = await vi.waitFor(() => sqlSession(node), WAIT);
    const { rows } = await later.query("SELECT tablename FROM pg_tables WHERE schemaname = 'public'");
    expect(rows).toEqual([{ tablename: 'names' }]);
  });

  test.skipIf(!hasPostgres)(`a backup of a local cluster does not open a protected one${needsPostgres}`, async () => {
    const { target } = await sqlBackup();
    const node = await startBackupNode('on', { superuser: 'folkmoot', 'superuser-password': 'a-real-secret' });
    expect(await restoreFrom(target, await node.link())).toContain('left out: folkmoot, cassandra, postgres, default');
    await expect(node.redis.get('key')).rejects.toThrow('NOAUTH');
    await sqlSession({
      ...node,
      sql: { ...node.sql, user: 'folkmoot', password: 'a-real-secret' },
    });
    await expect(sqlSession(node)).rejects.toThrow('password authentication failed');
    const readAs = (username: string, password: string) => {
      const redis = node.redis.duplicate({ username, password }).on('error', () => undefined);
      return redis.get('key').finally(() => redis.disconnect());
    };
    for (const name of ['folkmoot', 'cassandra']) await expect(readAs(name, name)).rejects.toThrow('WRONGPASS');
    expect(await readAs('folkmoot', 'a-real-secret')).toBe('value');
  });

  test.skipIf(!hasPostgres)(
    `SQL that cannot be recovered closes no door, and can be left out${needsPostgres}`,
    async () => {
      const [{ target }, node] = await Promise.all([sqlBackup(), startBackupNode('on')]);
      const link = await node.link({ 'sql-recover': breakOff });
      const common = {
        link,
        repository: await openRepository({ target }),
        report: () => undefined,
        signal: new AbortController().signal,
      };
      await expect(
        restore({ ...common, selection: { kind: 'whole' }, sql: new PostgresRestore(common) }),
      ).rejects.toThrow(BROKEN);
      expect((await link.ask('restore-state', null, { leaderOf: METADATA_TABLET })).result).toBeNull();

      const plain = await startBackupNode();
      expect(await folkmoot('restore', target, plain.hostFlag)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('--without-sql'),
      });
      expect(await folkmoot('restore', target, plain.hostFlag, '--without-sql')).toMatchObject({ code: 0 });
      await expect.poll(() => plain.redis.get('key').catch(String), WAIT).toBe('value');
    },
  );
});
