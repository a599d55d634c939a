import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { RespConnection } from '../../clients/redis/resp-connection.ts';
import { ClusterVersion } from '../../cluster/cluster-version.ts';
import { startDoors, type TestDoors } from '../../doors/redis/door.test-support.ts';
import type { RawClient } from '../../doors/redis/raw-client.test-support.ts';
import { DumpWriter } from '../../doors/redis/rdb/dump-writer.ts';
import { CHECKSUM_BYTES, FILE_END, FILE_VERSION, fileHeader, writeKey } from '../../doors/redis/rdb/file.ts';
import { type RdbValue, writeDump } from '../../doors/redis/rdb/value.ts';
import { importRedisFile } from './import-file.ts';
import { parseRedisUrl, RedisServer } from './server.ts';

let doors: TestDoors;
let target: RawClient;
let folder: string;
let printed: string[];
beforeEach(async () => {
  doors = await startDoors(3, 6, { deadline_ms: 30_000 });
  [target, folder, printed] = [await doors.single(), mkdtempSync(join(tmpdir(), 'folkmoot-rdb-')), []];
});
afterEach(async () => {
  vi.restoreAllMocks();
  await doors.stop();
  rmSync(folder, { recursive: true });
});

type Key = readonly [key: string, value: string | RdbValue, expire_ms?: number];

const hashOf = (value: string): RdbValue => ({ type: 'hash', fields: new Map([['f', { value, expire_ms: 0 }]]) });

function dumpOf(value: string | RdbValue): string {
  return writeDump(
    typeof value === 'string' ? { type: 'string', value: Buffer.from(value, 'latin1') } : value,
  ).latin1Slice();
}

/** Returns a function that counts the commands of a name that have been sent since. */
function watchCommands(): (name: string) => number {
  const sent = vi.spyOn(RedisServer.prototype, 'batch');
  return (name) => sent.mock.calls.flatMap(([, batch]) => batch).filter((words) => words[0] === name).length;
}

/** Imports a file of keys, each with the moment at which it expires, or 0. */
function load(keys: readonly Key[], login = ''): Promise<boolean> {
  const writer = new DumpWriter();
  for (const [key, value, expire_ms = 0] of keys) writeKey(writer, key, dumpOf(value), expire_ms);
  const path = join(folder, 'dump.rdb');
  writeFileSync(
    path,
    Buffer.concat([fileHeader(FILE_VERSION), writer.toBuffer(), FILE_END, Buffer.alloc(CHECKSUM_BYTES)]),
  );
  const address = parseRedisUrl(`redis://${login}127.0.0.1:${target.socket.remotePort}`, 0);
  return importRedisFile(path, address, (line) => printed.push(line));
}

test('the small strings of a slot are written together, in one batch with other slots', async () => {
  const strings = Array.from({ length: 2_000 }, (_, at) => [`{${at % 10}}${at}`, `\xff${at}`] as const);
  const sent = vi.spyOn(RedisServer.prototype, 'batch');
  expect(await load(strings)).toBe(true);
  const writes = sent.mock.calls.map(([, batch]) => batch.filter(([name]) => name === 'MSET' || name === 'RESTORE'));
  expect(writes.map(({ length }) => length).filter(Boolean)).toEqual([20]);
  expect(printed.at(-1)).toBe('2000 keys and libraries written, 0 left out');
  expect(await target.call('MGET', ...strings.map(([key]) => key))).toEqual(strings.map(([, value]) => value));
});

test('a string replaces a key of any type and its lifetime, and keeps its own', async () => {
  await target.last('HSET {a}hash f v|SET {a}timed old EX 9000');
  const [soon, long] = [Date.now() + 9_000_000, 'x'.repeat(5_000)];
  await load([
    ['{a}hash', '1'],
    ['{a}timed', ''],
    ['{a}soon', '3', soon],
    ['{a}long', long],
  ]);
  expect(await target.line('MGET {a}hash {a}timed {a}soon {a}long')).toEqual(['1', '', '3', long]);
  expect([await target.line('TTL {a}timed'), await target.line('PEXPIRETIME {a}soon')]).toEqual([-1, soon]);
});

test('a key that is refused takes no other with it', async () => {
  await target.line('ACL SETUSER importer on >secret +@all ~{a}allowed*');
  expect(
    await load(
      [
        ['{a}allowed1', '1'],
        ['{a}other', '2'],
        ['{a}allowed2', '3'],
      ],
      'importer:secret@',
    ),
  ).toBe(false);
  expect(printed.at(-2)).toContain('RESTORE {a}other');
  expect(printed.at(-1)).toBe('2 keys and libraries written, 1 left out');
  expect(await target.line('MGET {a}allowed1 {a}other {a}allowed2')).toEqual(['1', null, '3']);
});

test('the other small keys of a slot are restored together', async () => {
  const countOf = watchCommands();
  await load(Array.from({ length: 2_000 }, (_, at) => [`{${at % 10}}${at}`, hashOf(`\xff${at}`)]));
  expect([countOf('MRESTORE'), countOf('RESTORE')]).toEqual([20, 0]);
  expect(printed.at(-1)).toBe('2000 keys and libraries written, 0 left out');
  expect([await target.line('DBSIZE'), await target.line('HGET {9}1999 f')]).toEqual([2_000, '\xff1999']);
});

test('keys that are restored together replace others, and are indexed; one that has expired does nothing', async () => {
  await target.last('SET {a}1 old EX 9000|HSET {a}2 f stale g stale|SET {a}3 kept|FT.CREATE i SCHEMA f TEXT');
  const soon = Date.now() + 9_000_000;
  await load([
    ['{a}1', hashOf('fresh')],
    ['{a}2', hashOf('fresh'), soon],
    ['{a}3', hashOf('fresh'), 1_000],
  ]);
  expect([await target.line('TTL {a}1'), await target.line('PEXPIRETIME {a}2')]).toEqual([-1, soon]);
  expect([await target.line('HGETALL {a}2'), await target.line('GET {a}3')]).toEqual([['f', 'fresh'], 'kept']);
  await expect.poll(() => target.line('FT.SEARCH i fresh LIMIT 0 0')).toEqual([2]);
  expect(await target.line('FT.SEARCH i stale LIMIT 0 0')).toEqual([0]);
});

test('keys that are restored together have the events of RESTORE', async () => {
  await target.line('CONFIG SET notify-keyspace-events EA');
  const listener = await doors.single();
  await listener.line('SUBSCRIBE __keyevent@0__:restore');
  await load([
    ['{a}1', hashOf('1')],
    ['{a}2', '2', Date.now() + 9_000_000],
  ]);
  for (const key of ['{a}1', '{a}2']) expect(String(await listener.next())).toContain(key);
});

test.each([
  ['below cluster version 7', ''],
  ['for a user who may not run MRESTORE', 'importer:secret@'],
])('keys are restored one by one %s', async (_, login) => {
  await target.line('ACL SETUSER importer on >secret +@all -mrestore ~*');
  if (login === '') doors.cluster.upgrade = { from: ClusterVersion.v0_6, waitsFor: ['n3'] };
  doors.cluster.version += 1;
  const countOf = watchCommands();
  // More than a batch, so that some are sent after the refusal.
  await load(
    Array.from({ length: 4_500 }, (_, at) => [`{${at % 45}}${at}`, hashOf('v')]),
    login,
  );
  expect([countOf('MRESTORE'), countOf('RESTORE'), await target.line('DBSIZE')]).toEqual([40, 4_500, 4_500]);
  expect(printed.at(-1)).toBe('4500 keys and libraries written, 0 left out');
});

test('MRESTORE checks the right to each key, and writes all keys or none', async () => {
  const [good, broken] = [dumpOf(hashOf('v')), dumpOf({ type: 'json', text: Buffer.from('{') })];
  const after = (...words: string[]) => target.call('MRESTORE', '{a}1', '0', good, ...words);
  expect(await after('{a}2', '0', broken)).toMatch(/^-/);
  expect(await after('{a}2', '0', `${good}x`)).toMatch(/^-ERR DUMP payload/);
  expect(await after('{a}2', '-1', good)).toMatch(/^-ERR Invalid TTL/);
  expect(await after('{a}2', '0')).toMatch(/^-ERR wrong number/);
  expect(await after('{b}2', '0', good)).toMatch(/^-CROSSSLOT/);
  await target.last('ACL SETUSER importer on >secret +@all ~{a}1|AUTH importer secret');
  expect(await after('{a}2', '0', good)).toMatch(/^-NOPERM/);
  await target.line('ACL SETUSER importer -restore');
  await expect.poll(() => after('{a}1', '-1', good)).toMatch(/^-NOPERM/);
  expect([await target.line('EXISTS {a}1'), await target.line('DBSIZE')]).toEqual([0, 0]);
});

test('a batch whose reply is lost is sent again, and its keys count once', async () => {
  const { send } = RespConnection.prototype;
  let merged = 0;
  vi.spyOn(RespConnection.prototype, 'send').mockImplementation(async function (this: RespConnection, ...words) {
    const reply = await send.apply(this, words);
    if (words[0] === 'MRESTORE' && ++merged === 5) this.close();
    return reply;
  });
  await load(Array.from({ length: 6_000 }, (_, at) => [`{${at % 600}}${at}`, hashOf('v')]));
  expect([printed.at(-1), await target.line('DBSIZE')]).toEqual(['6000 keys and libraries written, 0 left out', 6_000]);
  expect(merged).toBeGreaterThan(600);
});
