import { afterEach, beforeEach, expect, it } from 'vitest';
import { COPYING_TEXT, type Phase } from '../../cluster/catalog/standby-record.ts';
import { slotKey } from '../../cluster/routing/key-spaces.ts';
import { follow, setPhase } from '../common/standby.test-support.ts';
import { startDoors, type TestDoors } from './door.test-support.ts';
import { afterPrefix, elementPrefix, slotsWithMetaIn } from './keys/key-layout.ts';
import type { RawClient } from './raw-client.test-support.ts';

const READONLY = "-READONLY You can't write against a read only replica.";
let primary: TestDoors;
let standby: TestDoors;
let writer: RawClient;
let client: RawClient;

const sideOf = ({ cluster, catalog }: TestDoors) => ({ rig: cluster, catalog });
const enter = (phase: Phase): void => setPhase(sideOf(standby), phase);
const step = (): void => follow(sideOf(primary), sideOf(standby), (node) => standby.doors[node - 1]?.loader);
const untilBlocked = async (): Promise<void> => {
  const other = await standby.single();
  await expect.poll(() => other.line('INFO clients'), { timeout: 20_000 }).toContain('blocked_clients:1');
};

// Node 1 leads the key `b`, and node 2 the key `a`.
beforeEach(async () => {
  [primary, standby] = [await startDoors(2, 2), await startDoors(2, 2)];
  [writer, client] = [await primary.single(), await standby.single()];
});
afterEach(() => Promise.all([primary.stop(), standby.stop()]));

it('refuses writes, also those that would change nothing', async () => {
  enter('following');
  const lines = `SET a 1,DEL a b,BLPOP a 0,FLUSHALL,SWAPDB 1 1,FT.CREATE i SCHEMA t TAG,FUNCTION FLUSH,\
ACL SETUSER anna,ACL DELUSER nobody,CONFIG SET maxmemory 1,XREADGROUP GROUP g c STREAMS a >`;
  for (const line of lines.split(',')) expect(await client.line(line), line).toBe(READONLY);
  for (const line of ['CONFIG SET timeout 0', 'CLIENT SETNAME x', 'SELECT 0', 'MULTI'])
    expect(await client.line(line)).toBe('OK');
  expect(await client.line('SET a 1')).toBe(READONLY);
  expect(await client.line('EXEC')).toMatch(/^-EXECABORT/);
  enter('primary');
  expect(await client.line('SET a 1')).toBe('OK');
});

it('passes on the refusal of a leader that has heard of the demotion first', async () => {
  standby.cluster.isReadOnly = true;
  for (const line of ['SET a 1', 'SET b 1']) expect(await client.line(line)).toBe(READONLY);
});

it.each(['FLUSHALL', 'FT.DROPINDEX i DD'])(
  'does not say that %s had no effect when a demotion cuts it',
  async (line) => {
    for (const each of ['FT.CREATE i SCHEMA t TAG', 'HSET a t x']) await client.line(each);
    standby.cluster.isReadOnly = true;
    expect(await client.line(line)).toMatch(/^-TIMEOUT/);
  },
);

it('ends a blocked pop and a queued transaction at a demotion, and all connections at a copy', async () => {
  const other = await standby.single();
  for (const line of ['MULTI', 'GET a', 'SET a 1']) await other.line(line);
  const popped = client.line('BLPOP a 0');
  await untilBlocked();
  enter('demoting');
  expect(await popped).toBe(READONLY);
  expect(await other.line('EXEC')).toMatch(/^-EXECABORT .*READONLY/);
  enter('copying');
  const late = await standby.single();
  expect(await late.line('GET a')).toBe(`-LOADING ${COPYING_TEXT}`);
  enter('following');
  await expect.poll(() => late.line('INFO clients'), { timeout: 20_000 }).toContain('connected_clients:1\r');
});

it('closes subscribers at a demotion, and serves those that come afterwards', async () => {
  await (await standby.single()).line('SUBSCRIBE news');
  enter('demoting');
  await expect.poll(() => client.line('INFO clients'), { timeout: 20_000 }).toContain('connected_clients:1\r');
  const late = await standby.single();
  await late.line('SUBSCRIBE news');
  enter('following');
  for (const text of ['one', 'two']) {
    expect(await client.line(`PUBLISH news ${text}`)).toBe(1);
    expect(String(await late.next())).toContain(text);
  }
});

it('runs scripts that read on any node, and keeps them until they are flushed', async () => {
  enter('following');
  await writer.line('SET a 1');
  step();
  const sha = String(await client.call('SCRIPT', 'LOAD', 'return redis.call(ARGV[1], KEYS[1])'));
  expect(await client.line(`EVALSHA ${sha} 1 a GET`)).toBe('1');
  expect(await client.line(`EVALSHA ${sha} 1 b DEL`)).toContain(READONLY);
  expect(await client.call('EVAL', '#!lua\nreturn 1', 0)).toBe(READONLY);
  expect(await client.call('EVAL', '#!lua flags=no-writes\nreturn 1', 0)).toBe(1);
  enter('primary');
  expect(await client.line(`EVALSHA ${sha} 1 a DEL`)).toBe(1);
  await client.line('SCRIPT FLUSH');
  expect(await client.line(`SCRIPT EXISTS ${sha}`)).toEqual([0]);
});

it('hides what has expired, and removes it after the promotion', async () => {
  enter('following');
  const lines = 'FT.CREATE i SCHEMA t TAG,SET a 1 EX 100,HSET b t x u y,HEXPIRE b 100 FIELDS 1 u,PFADD c 1';
  for (const line of lines.split(',')) await writer.line(line);
  expect(await client.line('DBSIZE')).toBe(0);
  step();
  standby.clock.offset_ms = 200_000;
  const reads = ['GET a', 'HGETALL b', 'HLEN b', 'PFCOUNT c', 'TOUCH a c', 'FT.SEARCH i @t:{x} NOCONTENT', 'DBSIZE'];
  expect(await Promise.all(reads.map((line) => client.line(line)))).toEqual([null, ['t', 'x'], 1, 1, 1, [1, 'b'], 3]);
  enter('primary');
  await expect.poll(() => client.line('DBSIZE'), { timeout: 20_000 }).toBe(2);
});

it.each([1, 3_000])('tells those who cache, watch or wait for a key of %i bytes', async (length) => {
  const key = 'a'.repeat(length);
  enter('following');
  const [caching, watching] = [await standby.single(), await standby.single()];
  for (const line of ['HELLO 3', 'CLIENT TRACKING ON', `XLEN ${key}`]) await caching.line(line);
  await watching.line(`WATCH ${key}`);
  const read = client.line(`XREAD BLOCK 0 STREAMS ${key} $`);
  await untilBlocked();
  await writer.line(`XADD ${key} 1-1 f v`);
  step();
  expect(await read).toEqual([[key, [['1-1', ['f', 'v']]]]]);
  expect(String(await caching.next())).toContain('invalidate');
  await writer.line(`DEL ${key}`);
  step();
  await watching.line('MULTI');
  expect(await watching.line('EXEC')).toBeNull();
});

it('forgets the sizes of its own keys when it takes those of another cluster', async () => {
  await client.line('CONFIG SET maxmemory 50000');
  await client.call('SET', 'b', 'x'.repeat(100_000));
  await writer.line('CONFIG SET maxmemory 50000');
  enter('following');
  step();
  expect(await client.line('INFO')).toMatch(/used_memory:\d{6}.*accepts_writes:0/s);
  enter('primary');
  expect(await client.line('SET b 1')).toBe('OK');
});

it('takes the settings and limits of its primary, and keeps a setting of its own on the node', async () => {
  await writer.line('CONFIG SET db2-maxmemory 50000 timeout 300');
  enter('following');
  expect(await client.line('CONFIG SET slowlog-max-len 7')).toBe('OK');
  step();
  const values = ['timeout', '300', 'db2-maxmemory', '50000', 'slowlog-max-len', '7'];
  expect(await client.line('CONFIG GET timeout db2-maxmemory slowlog-max-len')).toEqual(values);
  expect(await client.line('CONFIG SET db2-maxmemory 1')).toBe(READONLY);
});

it('tells a range with keys from one with elements or rows', () => {
  const elements = elementPrefix(7, '0123456789');
  expect(slotsWithMetaIn(elements, afterPrefix(elements))).toEqual([]);
  expect(slotsWithMetaIn(slotKey(256, 0), slotKey(256, 9))).toEqual([]);
  expect(slotsWithMetaIn(slotKey(0, 7), slotKey(0, 16_384))).toEqual([{ first: 7, last: 16_383 }]);
  expect(slotsWithMetaIn(slotKey(5, 0), slotKey(5, 9))).toEqual([{ first: 16_384, last: 16_392 }]);
});
