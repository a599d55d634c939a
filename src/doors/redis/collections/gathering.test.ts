/** Commands that hold a collection in memory, on a node that has room for a few hundred elements. */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { formatCursor } from '../execution/scan.ts';
import { ReplyWriter } from '../protocol/reply-writer.ts';
import { bulkPayload } from '../protocol/resp-reader.ts';
import { slotOfString } from '../protocol/slot.ts';
import { encode, type RawClient } from '../raw-client.test-support.ts';
import { commandLimit } from './gathering.ts';

const MANY = 3_000;
const FEW = 20;
const REFUSAL = /^-ERR the command would hold more elements .* nothing was executed\. Work on fewer/;
const TYPES = ['list', 'same', 'set', 'zset', 'hash', 'stream', 'geo'];
const AMPLE_BYTES = commandLimit.bytes_max;

let doors: TestDoors;
let client: RawClient;

beforeAll(async () => {
  doors = await startDoors();
  client = await doors.single();
  // Here all keys share a slot.
  await client.line('SELECT 1');
  for (const [size, count] of Object.entries({ many: MANY, few: FEW })) {
    const numbers = Array.from({ length: count }, (_, at) => String(100_000 + at));
    const pairs = numbers.flatMap((number) => [number, number]);
    await client.call('RPUSH', `${size}:list`, ...numbers);
    await client.call('RPUSH', `${size}:same`, ...numbers.map(() => 'same-element'));
    await client.call('SADD', `${size}:set`, ...numbers);
    await client.call('ZADD', `${size}:zset`, ...pairs);
    await client.call('HSET', `${size}:hash`, ...pairs);
    await client.call('GEOADD', `${size}:geo`, ...numbers.flatMap((number) => ['10', '50', number]));
    await client.call('EVAL', `for i=1,${count} do redis.call('XADD',KEYS[1],i,'f','v') end`, '1', `${size}:stream`);
    await client.line(`XGROUP CREATE ${size}:stream g 0`);
  }
  await client.call('SET', 'w100000', 'x'.repeat(100_000));
  commandLimit.bytes_max = 64_000;
});
afterAll(() => {
  commandLimit.bytes_max = AMPLE_BYTES;
  return doors.stop();
});

async function sizes(): Promise<unknown[]> {
  const found = [await client.line('EXISTS target'), await client.line('XPENDING many:stream g')];
  for (const type of TYPES) found.push(await client.line(`MEMORY USAGE many:${type}`));
  return found;
}

test.each([
  'SORT %:list LIMIT 0 10',
  'SORT_RO %:set ALPHA',
  'SORT %:zset BY nosort STORE target',
  "EVAL redis.call('SET','target',1)return(redis.pcall('SORT',KEYS[1])) 1 %:list",
  ...TYPES.map((type) => `DUMP %:${type}`),
  ...['list', 'set', 'zset', 'hash', 'stream'].map((type) => `COPY %:${type} target`),
  'COPY %:hash target DB 2 REPLACE',
  'SUNION %:set %:set',
  'SINTER %:set %:set',
  'SDIFFSTORE target %:set none',
  'ZUNIONSTORE target 2 %:zset %:set',
  'ZINTER 2 %:zset %:set',
  'ZDIFF 1 %:zset',
  'ZRANGESTORE target %:zset 0 -1',
  'GEOSEARCH %:geo FROMLONLAT 10 50 BYRADIUS 1 km',
  'SRANDMEMBER %:set 3000',
  'HRANDFIELD %:hash 3000',
  'ZRANDMEMBER %:zset 3000',
  'HSCAN %:hash 0 COUNT 3000',
  'XRANGE %:stream - +',
  'XREADGROUP GROUP g c STREAMS %:stream >',
  'LPOS %:same same-element COUNT 0',
  'LREM %:same 0 same-element',
  'SPOP %:set 1000',
  'ZPOPMIN %:zset 2000',
  'MOVE %:list 2',
])('%s is refused for many elements, changes nothing then, and works for a few', async (line) => {
  await client.line('DEL target');
  const before = await sizes();
  expect(await client.line(line.replaceAll('%', 'many'))).toMatch(REFUSAL);
  expect(await sizes()).toEqual(before);
  expect(String(await client.line(line.replaceAll('%', 'few')))).not.toMatch(/^-/);
});

test.each(['BY w* ALPHA', 'GET w*', 'GET w* STORE target'])('SORT counts what %s fetches', async (options) => {
  await client.line('RPUSH one 100000');
  expect(await client.line(`SORT one ${options}`)).toMatch(REFUSAL);
});

test('SORT without sorting holds only what LIMIT chooses', async () => {
  expect(await client.line('SORT many:list BY nosort DESC LIMIT 1 2')).toEqual(['102998', '102997']);
  expect(await client.line('SORT many:zset BY nosort DESC LIMIT 1 2')).toEqual(['102998', '102997']);
  expect(await client.line('SORT many:set BY nosort LIMIT 2998 5')).toHaveLength(2);
});

test('a count of common members, or a few of the nearest, need no room for all', async () => {
  expect(await client.line('SINTERCARD 2 many:set many:set')).toBe(MANY);
  expect(await client.line('ZINTERCARD 2 many:zset many:set')).toBe(MANY);
  await client.line('GEOADD many:geo 10.001 50 far');
  const search = 'GEOSEARCH many:geo FROMLONLAT 10 50 BYRADIUS 1 km COUNT 2';
  expect(await client.line(search)).toEqual(['100000', '100001']);
  expect(await client.line(`${search} DESC`)).toEqual(['far', '100000']);
});

test('a stream of large entries is trimmed, whatever becomes of their references', async () => {
  for (let id = 1; id <= FEW; id += 1) await client.call('XADD', 'large', id, 'f', 'x'.repeat(10_000));
  await client.last('XGROUP CREATE large g 0|XREADGROUP GROUP g c COUNT 1 STREAMS large >');
  expect(await client.line('XTRIM large MAXLEN 1 DELREF')).toBe(FEW - 1);
});

test('what the calls of a script write is counted together', async () => {
  await client.call('SADD', 'small', ...Array.from({ length: FEW }, (_, at) => `m${at}`));
  const script = "for i=1,ARGV[1] do redis.call('SUNIONSTORE','copy'..i,KEYS[1]) end";
  expect(await client.call('EVAL', script, '1', 'small', '100')).toMatch(REFUSAL);
  expect(await client.line('EXISTS copy1')).toBe(0);
  expect(await client.call('EVAL', script, '1', 'small', '2')).toBe(null);
});

test.each(TYPES)('RESTORE refuses a %s that a larger node has dumped', async (type) => {
  const { bytes_max } = commandLimit;
  commandLimit.bytes_max = AMPLE_BYTES;
  client.write(encode(['DUMP', `many:${type}`]));
  const dump = bulkPayload(await client.next()) as Buffer;
  commandLimit.bytes_max = bytes_max;
  client.write(encode(['RESTORE', 'restored', '0', dump]));
  expect(String(await client.next())).toMatch(REFUSAL);
});

test('what is gathered from several tablets counts as one answer', async () => {
  const spread = await doors.single();
  const keys = Array.from({ length: 200 }, (_, at) => `spread-${at}`.padEnd(400, '.'));
  for (const key of keys) await spread.call('SET', key, 'x'.repeat(500));
  expect(await spread.call('KEYS', 'spread-*')).toMatch(REFUSAL);
  expect(await spread.call('KEYS', 'spread-1[0-9].*')).toHaveLength(10);
  // Behind a write that is in flight, it is read in parts.
  spread.write(Buffer.concat([encode(['DEL', keys[0] as string]), encode(['MGET', ...keys])]));
  await spread.next();
  expect(String(await spread.next())).toMatch(/^-ERR the reply is too long/);
  expect(await spread.call('MGET', ...keys.slice(0, 50))).toHaveLength(50);
});

test('random picks that cannot fit into a reply are refused after the first few', async () => {
  commandLimit.bytes_max = AMPLE_BYTES;
  await client.call('SADD', 'picked:set', 'x'.repeat(1_000));
  await client.call('HSET', 'picked:hash', 'x'.repeat(1_000), 'v');
  await client.call('ZADD', 'picked:zset', 1, 'x'.repeat(1_000));
  const text = vi.spyOn(ReplyWriter.prototype, 'text');
  onTestFinished(() => text.mockRestore());
  for (const line of ['SRANDMEMBER picked:set', 'HRANDFIELD picked:hash', 'ZRANDMEMBER picked:zset'])
    expect(await client.line(`${line} -10000000`)).toMatch(/^-ERR the reply is too long/);
  expect(text.mock.calls.length).toBeLessThan(5_000);
});

test.each([0, 3])(
  'a step of SCAN in database %i ends by the bytes of its keys, whatever its COUNT',
  async (database) => {
    commandLimit.bytes_max = AMPLE_BYTES;
    const other = await doors.single();
    await other.call('SELECT', database);
    for (let at = 0; at < 1_200; at += 1)
      await other.call('SET', `long:${at % 2 ? '{a}' : ''}${at}`.padEnd(10_000), 'v');
    const sizes: number[] = [];
    let cursor = '0';
    do {
      const [next, keys] = (await other.call('SCAN', cursor, 'MATCH', 'long:*', 'COUNT', 1e6)) as [string, string[]];
      sizes.push(keys.length);
      cursor = next;
    } while (cursor !== '0');
    expect(sizes.reduce((sum, size) => sum + size)).toBe(1_200);
    expect(Math.max(...sizes)).toBeLessThan(900);
  },
);

test('a script or transaction that writes more than a command may hold is refused as a whole', async () => {
  commandLimit.bytes_max = 64_000;
  const script = "for i = 1, ARGV[1] do redis.call('SET', 'written:' .. i, string.rep('x', 10000)) end return 1";
  expect(await client.call('EVAL', script, 0, 20)).toMatch(REFUSAL);
  await client.line('MULTI');
  for (let at = 0; at < 3; at += 1) await client.call('BITOP', 'NOT', `written:${at}`, 'w100000');
  expect(await client.line('EXEC')).toMatch(REFUSAL);
  expect(await client.line('EXISTS written:0 written:1')).toBe(0);
  expect(await client.call('EVAL', script, 0, 5)).toBe(1);
});

test('the entries that a group gets again, or that several streams give, are counted', async () => {
  commandLimit.bytes_max = AMPLE_BYTES;
  for (let id = 1; id <= 20; id += 1) await client.call('XADD', 'long', id, 'f', 'x'.repeat(10_000));
  await client.last('XGROUP CREATE long g 0|XREADGROUP GROUP g c STREAMS long >');
  commandLimit.bytes_max = 64_000;
  for (const line of [
    'XREADGROUP GROUP g c STREAMS long 0',
    'XREADGROUP GROUP g d CLAIM 0 STREAMS long >',
    'XREAD COUNT 4 STREAMS long long long 0 0 0',
  ])
    expect(await client.line(line), line).toMatch(REFUSAL);
  expect(await client.line('XREADGROUP GROUP g c COUNT 4 STREAMS long 0')).toHaveLength(1);
});

test('a SCAN that has lost its bookmark is not refused for its COUNT', async () => {
  commandLimit.bytes_max = 5_000_000;
  const other = await doors.single();
  const keys = Array.from({ length: 600 }, (_, at) => `{lost}${at}`.padEnd(10_000));
  for (const key of keys) await other.call('SET', key, 'v');
  const found: string[] = [];
  // In order of the hashes, from the start.
  let cursor = formatCursor({ slot: slotOfString('lost'), position: 1 });
  do {
    const reply = await other.call('SCAN', cursor, 'MATCH', '*{lost}*', 'COUNT', 1e6);
    expect(reply).toHaveLength(2);
    const [next, part] = reply as [string, string[]];
    found.push(...part);
    cursor = next;
  } while (cursor !== '0');
  expect([found.length, new Set(found).size]).toEqual([600, 600]);
});
