import { afterEach, beforeEach, expect, test } from 'vitest';
import { KEY_NAME_BYTES_MAX } from './context.ts';
import { slotOfDatabase } from './databases.ts';
import { startDoors, type TestDoors } from './door.test-support.ts';
import { storedKey, USER_KEY_BYTES_MAX } from './key-layout.ts';
import { type Decoded, encode, type RawClient } from './raw-client.test-support.ts';
import { Request } from './request.ts';
import { encodeRequest } from './request-codec.ts';

let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  doors = await startDoors(3);
  client = await doors.single();
});
afterEach(() => doors.stop());

/** The reply to the last of the commands. */
async function last(lines: string): Promise<Decoded> {
  let reply: Decoded = null;
  for (const line of lines.split('|')) reply = await client.line(line);
  return reply;
}

test('databases are apart, and only FLUSHALL empties all', async () => {
  for (let database = 0; database < 16; database += 1) await last(`SELECT ${database}|SET k ${database}`);
  expect(await last('SELECT 7|GET k')).toBe('7');
  expect(await last('RANDOMKEY')).toBe('k');
  expect(await last('FLUSHDB|DBSIZE')).toBe(0);
  expect(await last('RESET|GET k')).toBe('0');
  expect(String(await last('FLUSHDB|INFO keyspace')).match(/db\d+:keys=1,/g)).toHaveLength(14);
  await last('SELECT 3|FLUSHALL');
  expect(doors.cluster.map.size).toBe(0);
});

test('keys of a database above 0 go together without hash tags', async () => {
  expect(await last('SELECT 2|MSET a 1 b 2|WATCH a b|MULTI|RENAME a c|MGET b c|EXEC')).toEqual(['OK', ['2', '1']]);
  expect(await last("MULTI|EVAL return(redis.call('del','b','c')) 0|EXEC")).toEqual([2]);
  expect(await last('RPUSH l 1|SET w1 x|SORT l GET w* STORE m|BRPOP n m 0')).toEqual(['m', 'x']);
  expect(await last('KEYS l')).toEqual(['l']);
});

test('what would leave a database is refused', async () => {
  expect(await last('SELECT 16')).toBe('-ERR DB index is out of range');
  expect(await last('MULTI|SELECT 1|SET a 1|EXEC')).toMatch(/^-EXECABORT/);
  expect(await last('WATCH a|SELECT 1|MULTI|SET a 1|EXEC')).toMatch(/^-CROSSSLOT/);
  expect(await (await doors.clustered()).line('SELECT 1')).toMatch(/not allowed in cluster mode/);
});

test('a SELECT in a transaction does not undo one that was sent behind it', async () => {
  const lines = ['MULTI', 'SELECT 0', 'SET a 1', 'EXEC', 'SELECT 1'];
  client.write(Buffer.concat(lines.map((line) => encode(line.split(' ')))));
  await Promise.all(lines.map(() => client.next()));
  expect(await last('SET a 2|SELECT 0|GET a')).toBe('1');
});

test('only commands of database 0 are forwarded in the version that nodes of 0.1 accept', () => {
  const versionFor = (slot: number) => encodeRequest(Request.of('GET', 'a'), slot, false)[0];
  expect([16_383, slotOfDatabase(1)].map(versionFor)).toEqual([1, 2]);
});

test('SCAN returns each key of a database once, in steps of COUNT', async () => {
  const keys = Array.from({ length: 1_000 }, (_, index) => `key${index}`);
  await last(`SELECT 15|MSET ${keys.join(' v ')} v`);
  const found: string[] = [];
  let cursor = '0';
  do {
    const [next, page] = (await last(`SCAN ${cursor} COUNT 50`)) as [string, string[]];
    expect(page).toHaveLength(50);
    found.push(...page);
    cursor = next;
  } while (cursor !== '0');
  expect(found.sort()).toEqual(keys.sort());
});

test.each([0, 5])('long keys are listed, renamed and expired in database %i, and leave nothing', async (database) => {
  const short = '{t}'.padEnd(USER_KEY_BYTES_MAX, 'k');
  const long = short.padEnd(70_000, 'k');
  const keys = [short, `${long}a`, `${long}b`, storedKey(`${long}a`)];
  await last(`SELECT ${database}`);
  for (const [index, key] of keys.entries()) {
    await last(`XADD ${long} ${index + 1} f v|EXPIRE ${long} 1000`);
    expect(await client.call('RENAMENX', long, key)).toBe(1);
  }
  expect(((await last('KEYS *')) as string[]).sort()).toEqual(keys.sort());
  expect(await last(`XRANGE ${long}a - +`)).toEqual([['2-0', ['f', 'v']]]);
  doors.clock.offset_ms = 2_000_000;
  await expect.poll(() => doors.cluster.map.size, { timeout: 15_000 }).toBe(0);
});

test('a key above the limit is refused', async () => {
  expect(await client.call('SET', Buffer.alloc(KEY_NAME_BYTES_MAX + 1, '{t}'), 'v')).toMatch(/^-ERR key is too long/);
});
