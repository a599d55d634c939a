/** What the commands for backups and dumps must not delete, overwrite or take for complete. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import pg from 'pg';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { openRepository } from '../../src/backup/repository/repository.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { type BackupNode, startBackupNode } from '../support/backup-node.ts';
import { folkmoot, killCommands } from '../support/command.ts';

const DAY_MS = 86_400_000;
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-safety-'));

afterAll(async () => {
  await killCommands();
  rmSync(folder, { recursive: true });
});

/** Resolves with the time of its seal. */
async function backUp(node: BackupNode, target: string, ...flags: string[]): Promise<string> {
  expect(await folkmoot('backup', target, node.hostFlag, '--max-pause-ms=1000', ...flags)).toMatchObject({ code: 0 });
  return new Date((await (await openRepository({ target })).findSeal()).time_ms).toISOString();
}

test('a full backup after an accident keeps the moments before it, and a restore names the indexes that are gone', async () => {
  const node = await startBackupNode();
  const target = join(folder, 'accident');
  await node.redis.hset('key', 'state', 'before');
  await node.redis.call('FT.CREATE', 'by state', 'SCHEMA', 'state', 'TAG');
  await node.redis.call('FT.ALIASADD', 'current', 'by state');
  const before = await backUp(node, target, '--keep=daily=7,weekly=4');
  await node.redis.flushall();
  await backUp(node, target, '--keep=daily=7,weekly=4');
  const restore = () => folkmoot('restore', target, node.hostFlag, '--keys=*', `--time=${before}`);
  expect(await restore()).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(
      'in database 0, run: FT.CREATE "by state" SCHEMA state TAG\nFor its alias, run: FT.ALIASADD current "by state"\n',
    ),
  });
  expect(await node.redis.hget('key', 'state')).toBe('before');
  await node.redis.call('FT.CREATE', 'by state', 'SCHEMA', 'state', 'TAG');
  expect(await restore()).toMatchObject({ code: 0, stdout: expect.not.stringContaining('FT.CREATE') });
});

test('a restore of keys touches only the database and the time that were named', async () => {
  const node = await startBackupNode();
  const { redis } = node;
  const target = join(folder, 'keys');
  const restore = (...flags: string[]) => folkmoot('restore', target, node.hostFlag, '--keys=cart:*', ...flags);
  const inDatabase = async (database: number, command: string, ...words: string[]) => {
    await redis.select(database);
    return redis.call(command, ...words);
  };
  const carts = async () => [await inDatabase(0, 'GET', 'cart:1'), await inDatabase(5, 'GET', 'cart:1')];
  const members = Array.from({ length: 3_000 }, (_, n) => `member ${n}`);
  await inDatabase(5, 'MSET', 'cart:1', 'old 5', 'cart:2', 'two', 'cart:3', 'three');
  await inDatabase(0, 'SET', 'cart:1', 'old 0');
  await inDatabase(0, 'SADD', 'cart:set', ...members);
  const seal = await backUp(node, target);
  await inDatabase(0, 'DEL', 'cart:set');
  for (const database of [0, 5]) await inDatabase(database, 'SET', 'cart:1', `live ${database}`);

  expect(await restore('--replace')).toMatchObject({ stderr: expect.stringContaining('--from-db') });
  const late = `--time=${new Date(Date.parse(seal) + 3 * DAY_MS).toISOString()}`;
  expect(await restore('--replace', '--from-db=0', late)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`--time ${seal}`),
  });
  const { stdout } = await restore('--replace', '--from-db=0', '--dry-run');
  expect(stdout).toContain(`as of ${seal}`);
  expect(stdout).toContain('database 0: 2 keys, of which 1 exist and would be overwritten');
  expect(await carts()).toEqual(['live 0', 'live 5']);

  expect(await restore('--replace', '--from-db=0', `--time=${seal}`)).toMatchObject({ code: 0 });
  expect(await carts()).toEqual(['old 0', 'live 5']);

  // Numbers are those that clients select, at the seal and now.
  await redis.swapdb(0, 7);
  expect(await restore('--from-db=0', '--to-db=3')).toMatchObject({ code: 0 });
  expect(((await inDatabase(3, 'SMEMBERS', 'cart:set')) as string[]).sort()).toEqual(members.sort());
  expect(await restore('--from-db=5', '--to-db=7', '--replace')).toMatchObject({ code: 0 });
  expect(await inDatabase(7, 'DBSIZE')).toBe(4);
  for (const [key, value] of Object.entries({ 'cart:1': 'old 5', 'cart:2': 'two', 'cart:3': 'three' }))
    expect(await inDatabase(7, 'GET', key)).toBe(value);
  expect(await carts()).toEqual([null, 'live 5']);
  expect(await restore('--from-db=all', '--replace')).toMatchObject({ code: 0 });
  expect(await carts()).toEqual(['old 0', 'old 5']);
});

test.skipIf(!hasPostgres)(`a dry run and a dump that is cut off change no SQL or CQL${needsPostgres}`, async () => {
  const node = await startBackupNode('on');
  const client = new pg.Client(node.sql);
  await client.connect();
  onTestFinished(() => client.end());
  const url = `postgres://postgres:postgres@${node.sql.host}:${node.sql.port}/postgres`;
  const tables = async () => (await client.query("SELECT FROM pg_class WHERE relname = 't'")).rowCount;
  await client.query(
    "CREATE TABLE t (n int PRIMARY KEY, v text); INSERT INTO t SELECT n, md5('') FROM generate_series(1, 1000) n",
  );
  const whole = join(folder, 'whole.sql');
  expect(await folkmoot('export', whole, `--from=${url}`)).toMatchObject({ code: 0 });
  await client.query('DROP TABLE t');
  const dump = readFileSync(whole);
  for (const [name, bytes, reason] of [
    ['cut.sql', dump.subarray(0, 20_000), 'is cut off'],
    ['stub.sql', dump.subarray(0, 12), 'is cut off'],
    ['empty.dump', '', 'is empty'],
    ['cut.sql.gz', gzipSync(dump).subarray(0, -9), 'cannot be unpacked'],
  ] as const) {
    writeFileSync(join(folder, name), bytes);
    const result = await folkmoot('import', join(folder, name), `--to=${url}`);
    expect(result, name).toMatchObject({ code: 1, stderr: expect.stringContaining(reason) });
  }
  expect(await tables()).toBe(0);
  expect(await folkmoot('import', whole, `--to=${url}`)).toMatchObject({ code: 0 });
  expect(await tables()).toBe(1);

  const cql = node.cql();
  await cql.change("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await cql.change('CREATE TABLE shop.t (k int PRIMARY KEY)');
  const target = join(folder, 'parts');
  const seal = await backUp(node, target);
  for (const part of ['--database=postgres', '--keyspace=shop']) {
    const result = await folkmoot('restore', target, node.hostFlag, part, '--as=other', '--dry-run');
    expect(result).toMatchObject({ code: 0, stdout: expect.stringContaining(`as of ${seal}`) });
  }
  expect((await client.query("SELECT FROM pg_database WHERE datname = 'other'")).rowCount).toBe(0);
  await expect(cql.json('k FROM other.t')).rejects.toThrow('other');
});
