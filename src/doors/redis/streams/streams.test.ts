/** What random commands (differential/) do not reach: long streams, the clock, dumps. */
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { hasRedis, startRedis } from '../differential/redis-server.test-support.ts';
import { comparableInfo } from '../differential/stream.test-support.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  doors = await startDoors();
  client = await doors.single();
});
afterEach(() => doors.stop());

const fill = (to: RawClient, count: number) =>
  Promise.all(Array.from({ length: count }, (_, index) => to.line(`XADD s ${index + 1} f ${index}`)));

test('trimming goes in steps with ~, exactly without, and leaves nothing behind', async () => {
  await fill(client, 3_000);
  expect(await client.line('XTRIM s MAXLEN ~ 2950')).toBe(0);
  expect(await client.line('XTRIM s MINID ~ 251')).toBe(200);
  expect(await client.line('XTRIM s MINID ~ 2000 LIMIT 150')).toBe(100);
  expect(await client.line('XTRIM s MAXLEN 1234')).toBe(1_466);
  expect(await client.line('XRANGE s - + COUNT 1')).toEqual([['1767-0', ['f', '1766']]]);
  expect(await client.line('XTRIM s MINID 9999')).toBe(1_234);
  // The stream's metadata, and the count of its slot.
  expect(doors.cluster.entries().size).toBe(2);
});

test('ids go up when the clock goes back', async () => {
  const first = String(await client.line('XADD s * f v'));
  doors.clock.offset_ms = -3_600_000;
  expect(await client.line('XADD s * f v')).toBe(first.replace(/0$/, '1'));
});

test('a long list of pending entries is claimed page by page', async () => {
  await fill(client, 300);
  await client.line('XGROUP CREATE s g 0');
  await client.line('XREADGROUP GROUP g a STREAMS s >');
  expect(await client.line('XAUTOCLAIM s g b 3600000 - COUNT 20')).toEqual(['201-0', [], []]);
  doors.clock.offset_ms = 7_200_000;
  await client.line('XAUTOCLAIM s g b 3600000 - COUNT 280 JUSTID');
  expect(await client.line('XPENDING s g')).toEqual([
    300,
    '1-0',
    '300-0',
    [
      ['a', '20'],
      ['b', '280'],
    ],
  ]);
});

test.skipIf(!hasRedis())('a stream with groups goes from redis-server to the door and back as a dump', async () => {
  const { server, client: redis } = await startRedis();
  onTestFinished(() => void server.kill('SIGKILL'));
  await redis.line('CONFIG SET sanitize-dump-payload yes');
  await fill(redis, 250);
  // At this size a listpack changes the width of its lengths.
  await redis.call('XADD', 's', '18446744073709551615-7', 'other', 'x'.repeat(16_378), 'n', '-5');
  for (const line of [
    'XGROUP CREATE s g 0',
    'XGROUP CREATE s h 7',
    'XREADGROUP GROUP g a COUNT 5 STREAMS s >',
    'XCLAIM s g b 0 2',
    'XDEL s 3 120',
  ]) {
    await redis.line(line);
  }
  const info = async (of: RawClient) => comparableInfo(await of.raw('XINFO', 'STREAM', 's', 'FULL', 'COUNT', 0));
  const expected = await info(redis);
  for (const [from, to] of [
    [redis, client],
    [client, redis],
  ] as const) {
    expect(await to.call('RESTORE', 's', 0, String(await from.line('DUMP s')), 'REPLACE')).toBe('OK');
    expect(await info(to)).toBe(expected);
  }
});

test('idempotent XADD forgets an id after its time, and leaves nothing of it behind', async () => {
  const first = await client.line('XADD s IDMP p a * f v');
  const size = doors.cluster.entries().size;
  await client.line('XADD s IDMP q b * f v');
  expect(await client.line('XADD s IDMP p a * f other')).toBe(first);
  doors.clock.offset_ms = 101_000;
  expect(await client.line('XADD s MAXLEN 1 IDMP p a * f v')).not.toBe(first);
  expect(doors.cluster.entries().size).toBe(size);
});

test.each(['MOVE s 1', 'COPY s s DB 1'])('%s keeps what idempotent XADD remembers, and for how long', async (line) => {
  const first = await client.last('XADD s 1 f v|XCFGSET s IDMP-DURATION 1000|XADD s IDMP p a * f v');
  expect(await client.line(line)).toBe(1);
  doors.clock.offset_ms = 500_000;
  expect(await client.last('SELECT 1|XADD s IDMP p a * f v')).toBe(first);
});

test('DUMP and RESTORE keep the settings of XCFGSET', async () => {
  await client.last(
    'XADD {s} 1 f v|XGROUP CREATE {s} g 0|XREADGROUP GROUP g c STREAMS {s} >|XCFGSET {s} IDMP-DURATION 1000',
  );
  const copy = "return redis.call('RESTORE',KEYS[2],0,redis.call('DUMP',KEYS[1]))";
  expect(await client.call('EVAL', copy, 2, '{s}', '{s}copy')).toBe('OK');
  const first = await client.line('XADD {s}copy IDMP p a * f v');
  doors.clock.offset_ms = 500_000;
  expect(await client.line('XADD {s}copy IDMP p a * f v')).toBe(first);
});

test('a blocked CLAIM gets an entry when it becomes due, and one that is released', async () => {
  await fill(client, 1);
  await client.last('XGROUP CREATE s g 0|XREADGROUP GROUP g a STREAMS s >');
  const other = await doors.single();
  const claim = (idle_ms: number) => other.line(`XREADGROUP GROUP g b BLOCK 0 CLAIM ${idle_ms} STREAMS s >`);
  expect(await claim(200)).toEqual([['s', [['1-0', ['f', '0'], expect.any(Number), 1]]]]);
  const waiting = claim(3_600_000);
  await expect.poll(() => client.line('INFO clients'), { timeout: 20_000 }).toContain('blocked_clients:1');
  await client.line('XNACK s g SILENT IDS 1 1');
  expect(await waiting).toEqual([['s', [['1-0', ['f', '0'], expect.any(Number), 1]]]]);
});

test('XREADGROUP refuses the last id in the words of Redis', async () => {
  const reply = await client.last('XGROUP CREATE s g 0 MKSTREAM|XREADGROUP GROUP g c STREAMS s +');
  expect(reply).toMatch(/The \+ ID would just return an empty result set\.$/);
});
