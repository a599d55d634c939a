import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { startDoors, type TestDoors } from '../../doors/redis/door.test-support.ts';
import type { RawClient } from '../../doors/redis/raw-client.test-support.ts';
import { DumpWriter } from '../../doors/redis/rdb/dump-writer.ts';
import { CHECKSUM_BYTES, FILE_END, FILE_VERSION, fileHeader, writeKey } from '../../doors/redis/rdb/file.ts';
import { writeDump } from '../../doors/redis/rdb/value.ts';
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

/** Imports a file of strings, each with the moment at which it expires, or 0. */
function load(
  strings: readonly (readonly [key: string, value: string, expire_ms?: number])[],
  login = '',
): Promise<boolean> {
  const writer = new DumpWriter();
  for (const [key, value, expire_ms = 0] of strings)
    writeKey(writer, key, writeDump({ type: 'string', value: Buffer.from(value, 'latin1') }), expire_ms);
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
