import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { hasRedisSource } from '../../../test/support/probes.ts';
import { encode } from '../../clients/redis/resp-connection.ts';
import { startRedis } from '../../doors/redis/differential/redis-server.test-support.ts';
import { startDoors, type TestDoors } from '../../doors/redis/door.test-support.ts';
import type { RawClient } from '../../doors/redis/raw-client.test-support.ts';
import { Outcome } from '../../tablet/operation.ts';
import { exportRdbFile } from './export-file.ts';
import { importRedisFile } from './import-file.ts';
import { parseRedisUrl } from './server.ts';

let doors: TestDoors;
let target: RawClient;
let folder: string;
let printed: string[];
beforeEach(async () => {
  doors = await startDoors(3, 12, { deadline_ms: 30_000 });
  [target, folder, printed] = [await doors.single(), mkdtempSync(join(tmpdir(), 'folkmoot-aof-')), []];
});
afterEach(async () => {
  await doors.stop();
  rmSync(folder, { recursive: true });
});

const send = (client: RawClient, lines: string) => Promise.all(lines.split('|').map((line) => client.line(line)));
const logOf = (lines: string) =>
  lines
    .split('|')
    .map((line) => encode(line.split(' ')))
    .join('');
const library = (name: string) => `#!lua name=${name}\nredis.register_function('${name}', function() return 1 end)`;
const load = (path: string) =>
  importRedisFile(path, parseRedisUrl(`redis://127.0.0.1:${target.socket.remotePort}`, 0), (line) =>
    printed.push(line),
  );

function write(name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

test('a document of RedisJSON 1 is left out for its version', async () => {
  // The key "k", the module's id with version 0, a null, and the end of a file without a checksum.
  const records = Buffer.from(`07016b8145e25238df912c00020100ff${'00'.repeat(8)}`, 'hex');
  expect(await load(write('old.rdb', Buffer.concat([Buffer.from('REDIS0009'), records])))).toBe(false);
  expect(printed.join()).toContain('another version than RedisJSON 2');
});

test.skipIf(!hasRedisSource()).each(['yes', 'no'])(
  'the AOF of redis-server gives its data; RDB base: %s',
  async (rdb) => {
    const { server, client: source } = await startRedis(
      ...['--dir', folder, '--appendonly', 'yes', '--appendfsync', 'always', '--appendfilename', 'mön log.aof'],
      ...['--aof-use-rdb-preamble', rdb, '--aof-timestamp-enabled', 'yes'],
    );
    onTestFinished(() => void server.kill('SIGKILL'));
    const many = Array.from({ length: 4_000 }, (_, index) => index).join(' ');
    const long = '\xff'.repeat(3_000);
    await source.call('FUNCTION', 'LOAD', library('old'));
    await send(source, `RPUSH l ${many}|ZADD z ${many} 7 ${long}|SADD s ${many}|HSET h ${many}|SET n 1 EX 9000`);
    await send(source, 'XADD x 1 f v|XADD x 2 f v|XGROUP CREATE x g 0|XREADGROUP GROUP g c COUNT 1 STREAMS x >');
    await send(source, 'SELECT 5|SET five 5|SELECT 0|BGREWRITEAOF');
    await expect
      .poll(() => source.line('INFO persistence'), { timeout: 60_000 })
      .toContain('aof_rewrite_in_progress:0');
    await source.call('FUNCTION', 'LOAD', library('new'));
    await send(source, `FUNCTION DELETE old|SET ${long} ${'v'.repeat(1_500_000)}|MULTI|INCR n|MSET a 1 b 2|EXEC`);
    await send(source, 'BRPOPLPUSH l m 0|LTRIM l 700 -700|ZPOPMAX z 3|ZREMRANGEBYRANK z 300 900|SPOP s 5|HDEL h 2');
    await send(source, "EVAL redis.call('rename','a','c') 0|XREADGROUP GROUP g d STREAMS x >|XACK x g 1|XADD x * f v");
    await send(source, 'MOVE b 5|COPY n copy DB 5|SWAPDB 5 6|SELECT 7|SET gone 1|FLUSHDB');
    const reads = [
      `SELECT 0|DBSIZE|MGET a b c n|STRLEN ${long}|LRANGE l 0 -1|LRANGE m 0 -1|ZRANGE z 0 -1|SORT s|HLEN h|XRANGE x - +`,
      'XPENDING x g|XPENDING x g IDLE 3600000 - + 9|FCALL new 0|FCALL old 0',
      'SELECT 5|DBSIZE|SELECT 6|MGET five b copy|PEXPIRETIME copy|SELECT 7|DBSIZE',
    ].join('|');
    const expected = await send(source, reads);

    const parts = join(folder, 'appendonlydir');
    const files = readdirSync(parts)
      .filter((name) => name.includes('.2.'))
      .sort()
      .map((name) => join(parts, name));
    appendFileSync(files[1] as string, logOf('MULTI|SET half 1'));
    // Before 7.0 Redis kept the same in one file.
    const single = write('single.aof', Buffer.concat(files.map((file) => readFileSync(file))));
    for (const path of [parts, single]) {
      await send(target, 'FLUSHALL|FUNCTION FLUSH');
      doors.cluster.nextOutcome = Outcome.unknown;
      expect(await load(path)).toBe(true);
      expect(await send(target, reads)).toEqual(expected);
    }
  },
);

test('large strings, documents, lists and sorted sets are replayed whole, also after changes of their parts', async () => {
  const numbers = Array.from({ length: 14_000 }, (_, at) => at);
  const items = JSON.stringify(numbers.map((id) => ({ id })));
  const lines = `SET s ${'s'.repeat(1_100_000)}|SET s ${'t'.repeat(1_200_000)}|APPEND s end|SETRANGE s 9000 mid
    SET whole ${'w'.repeat(1_100_000)}|SET twin ${'u'.repeat(1_100_000)}|SETBIT bits 900000 1
    JSON.SET j $ ${items}|JSON.SET j $[7000].id "x"|JSON.ARRPOP j $ 3|JSON.SET {j}2 $ ${items}|RENAME {j}2 {j}3
    RPUSH l ${numbers.join(' ')}|LTRIM l 6000 13900|LINSERT l AFTER 9000 new|LPOP l|COPY l {l}2
    ZADD z ${numbers.map((at) => `${at} m${at}`).join(' ')}|ZREMRANGEBYRANK z 2000 9000|ZADD z 1.5 m5000|ZREM z m6000 m1`.replaceAll(
    /\n */g,
    '|',
  );
  const reads =
    'GET s|GET whole|GET twin|GET bits|JSON.GET j|JSON.GET {j}3|LRANGE l 0 -1|LRANGE {l}2 0 -1|ZRANGE z 0 -1 WITHSCORES|DBSIZE';
  const digests = async () => (await send(target, reads)).map((reply) => hash('sha1', JSON.stringify(reply)));
  for (const reply of await send(target, lines)) expect(String(reply)).not.toMatch(/^-[A-Z]/);
  const expected = await digests();
  const rdb = join(folder, 'large.rdb');
  expect(
    await exportRdbFile(parseRedisUrl(`redis://127.0.0.1:${target.socket.remotePort}`, 0), rdb, () => undefined),
  ).toBe(true);
  for (const path of [
    write('large.aof', logOf(lines)),
    rdb,
    write('based.aof', Buffer.concat([readFileSync(rdb), Buffer.from(logOf('SET gone 1|DEL gone'))])),
  ]) {
    await target.line('FLUSHALL');
    expect(await load(path), path).toBe(true);
    expect(await digests(), path).toEqual(expected);
  }
}, 60_000);

test("keys expire only after the replay, and the target's own are not deleted", async () => {
  const past = Date.UTC(2020, 0);
  await send(target, 'SET own 1|SET deleted 1|SET expired 1');
  const lines = `FLUSHALL|DEL deleted|SET expired 5 PXAT ${past}|INCR expired|SET kept 5 PXAT ${past}|PERSIST kept|SETEX t 9000 v`;
  expect(await load(write('a.aof', logOf(lines)))).toBe(true);
  expect(await send(target, 'MGET own deleted expired kept|PERSIST t')).toEqual([['1', '1', '1', '5'], 1]);
});

test('an end that is cut at any byte loses its last transaction whole, and says so', async () => {
  const tail = logOf('MULTI|INCR n|EXEC');
  for (let size = 1; size < tail.length; size += 1) {
    expect(await load(write('a.aof', logOf('INCR n') + tail.slice(0, size)))).toBe(true);
    expect(await target.line('GETDEL n')).toBe('1');
    expect(printed.splice(0).join()).toContain(`last ${size} bytes`);
  }
});

test('nothing is written from an AOF that cannot be replayed whole', async () => {
  const good = logOf('SET a 1');
  write('cut.aof', `${good}*2`);
  write('good.aof', good);
  for (const [name, content, error] of [
    ['a.aof', `${good}garbage${good}`, `at byte ${good.length}`],
    ['a.aof', good + logOf('BF.ADD a 1'), '"BF.ADD" fails'],
    ['a.aof', good + logOf('EVAL return 0'), 'effects of scripts'],
    ['a.aof', good + logOf('SELECT'), 'invalid DB index'],
    ['a.aof', good + logOf('SELECT 16') + good, 'above 15'],
    ['a.1.incr.aof', good, 'only one part'],
    ['a.manifest', '\ufefffile cut.aof seq 1 type b\r\nfile good.aof seq 1 type i\r\n', 'not the last part'],
    ['a.manifest', 'file good.aof seq 1 type b\nfile lost.aof seq 1 type i\n', 'lost.aof cannot be read'],
    ['a.manifest', 'file ../good.aof seq 1 type b\n', 'line 1'],
  ] as const) {
    await expect(load(write(name, content))).rejects.toThrow(error);
  }
  expect(doors.cluster.entries().size).toBe(0);
});

test("the keys of a log with Redis's search indexes are imported, with a warning", async () => {
  expect(await load(write('log.aof', logOf('FT._CREATEIFNX i SCHEMA n NUMERIC|HSET a n 1')))).toBe(true);
  expect(await target.line('HGET a n')).toBe('1');
  expect(printed.join('\n')).toContain('the search indexes in a file of Redis are not imported');
});

/** Of version 9, with the key `a` and no checksum. */
const RDB = Buffer.from('REDIS0009\xfe\x00\x00\x01a\x011\xff\0\0\0\0\0\0\0\0', 'latin1');
const rdbAnd = (tail: string): Buffer => Buffer.concat([RDB, Buffer.from(tail)]);

test('an RDB file and an AOF are told apart by their content, and may be packed or come through a pipe', async () => {
  const pipe = join(folder, 'pipe');
  execFileSync('mkfifo', [pipe]);
  for (const [name, content, value] of [
    ['a.rdb.gz', gzipSync(RDB), '1'],
    ['a.aof.gz', gzipSync(logOf('SET a 2')), '2'],
    ['a.rdb', rdbAnd(logOf('INCRBY a 2')), '3'],
    ['pipe', RDB, '1'],
    ['pipe', rdbAnd('0123456789'.repeat(4)), '1'],
    ['pipe', gzipSync(rdbAnd(logOf('INCR a'))), '2'],
  ] as const) {
    if (name === 'pipe') await Promise.all([writeFile(pipe, content), load(pipe)]);
    else await load(write(name, content));
    expect(await target.line('GETDEL a'), name).toBe(value);
  }
  await expect(load(write('two', Buffer.concat([RDB, RDB])))).rejects.toThrow(`at byte ${RDB.length}`);
  await expect(load(write('a.1.incr.aof.gz', gzipSync(logOf('SET a 1'))))).rejects.toThrow('only one part');
});

test('a file without keys gets a warning', async () => {
  expect(await load(write('a.aof', ''))).toBe(true);
  expect(printed.join('\n')).toMatch(/warning: .*a.aof has no keys/);
});

test('an alias is not taken for the index of the same name', async () => {
  const path = join(folder, 'indexes.rdb');
  await target.last('FT.CREATE a SCHEMA n TAG|FT.CREATE b SCHEMA n TAG|FT.ALIASADD b a');
  await exportRdbFile(parseRedisUrl(`redis://127.0.0.1:${target.socket.remotePort}/0`, 0), path, () => {});
  await target.line('FT.DROPINDEX b');
  expect.soft(await load(path)).toBe(false);
  await target.line('FT.DROPINDEX a');
  expect(await load(path)).toBe(true);
  expect([await target.line('FT._LIST'), await target.line('FT.ALIASLIST a')]).toEqual([['a', 'b'], ['b']]);
});
