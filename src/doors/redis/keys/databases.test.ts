import { afterEach, beforeEach, expect, test } from 'vitest';
import { Service } from '../../../cluster/view.ts';
import { Outcome } from '../../../tablet/operation.ts';
import type { Connection } from '../connection/connection.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { KEY_NAME_BYTES_MAX } from '../execution/context.ts';
import { DatabaseMap } from '../execution/database-map.ts';
import { askLeader } from '../execution/fan-out.ts';
import { findNoReceipts } from '../forwarding/lost-replies.test-support.ts';
import { encodeRun } from '../forwarding/run-codec.ts';
import { Request } from '../protocol/request.ts';
import { arrayElements, bulkPayload, integerValue } from '../protocol/resp-reader.ts';
import { slotOfString } from '../protocol/slot.ts';
import { type Decoded, encode, type RawClient } from '../raw-client.test-support.ts';
import { slotOfDatabase } from './databases.ts';
import { storedKey, USER_KEY_BYTES_MAX } from './key-layout.ts';

let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  doors = await startDoors(3);
  client = await doors.single();
});
afterEach(() => doors.stop());

const last = (lines: string): Promise<Decoded> => client.last(lines);

test('databases are apart, and only FLUSHALL empties all', async () => {
  for (let database = 0; database < 16; database += 1) await last(`SELECT ${database}|SET k ${database}`);
  expect(await last('SELECT 7|GET k')).toBe('7');
  expect(await last('RANDOMKEY')).toBe('k');
  expect(await last('FLUSHDB|DBSIZE')).toBe(0);
  expect(await last('RESET|GET k')).toBe('0');
  expect(String(await last('FLUSHDB|INFO keyspace')).match(/db\d+:keys=1,/g)).toHaveLength(14);
  await last('SELECT 3|FLUSHALL');
  expect(doors.cluster.entries().size).toBe(0);
});

test('keys of a database above 0 go together without hash tags', async () => {
  expect(await last('SELECT 2|MSET a 1 b 2|WATCH a b|MULTI|RENAME a c|MGET b c|EXEC')).toEqual(['OK', ['2', '1']]);
  expect(await last("MULTI|EVAL return(redis.call('del','b','c')) 0|EXEC")).toEqual([2]);
  expect(await last('RPUSH l 1|SET w1 x|SORT l GET w* STORE m|BRPOP n m 0')).toEqual(['m', 'x']);
  expect(await last('KEYS l')).toEqual(['l']);
});

test('CROSSSLOT advises another layout only where database 0 is the spread one', async () => {
  expect(await last('MSET a 1 b 2')).toContain('--redis-keys=together');
  expect(await last('SWAPDB 0 15|SELECT 15|MSET a 1 b 2')).toMatch(/^-CROSSSLOT .*select another database[^-]*$/);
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
  await expect.poll(() => doors.cluster.entries().size, { timeout: 15_000 }).toBe(0);
});

test('a key above the limit is refused', async () => {
  expect(await client.call('SET', Buffer.alloc(KEY_NAME_BYTES_MAX + 1, '{t}'), 'v')).toMatch(/^-ERR key is too long/);
});

test('MOVE takes along the times to live and consumer groups', async () => {
  await last('HSET h a 1 b 2|HPEXPIREAT h 9000000000000 FIELDS 1 a|PEXPIREAT h 9100000000000|MOVE h 2');
  await last('XADD s 1 f v|XGROUP CREATE s g 0|XREADGROUP GROUP g c STREAMS s >|MOVE s 2');
  expect(await last('DBSIZE')).toBe(0);
  expect(await last('SELECT 2|MULTI|HPEXPIRETIME h FIELDS 2 a b|PEXPIRETIME h|XACK s g 1|EXEC')).toEqual([
    [9e12, -1],
    9.1e12,
    1,
  ]);
  expect(await last('INFO keyspace')).toContain('db2:keys=2,expires=1,');
});

test('MOVE does not remove a stream whose consumers have gone on since it was copied', async () => {
  await last('XADD s 1 f v|XGROUP CREATE s g 0|XGROUP CREATECONSUMER s g c');
  const connection = doors.doors[0]?.clients.all()[0] as Connection;
  const { door } = connection;
  const slot = slotOfString('s');
  for (const progress of ['XREADGROUP GROUP g c STREAMS s >', 'XCLAIM s g c 0 1', 'XGROUP SETID s g 0', 'XACK s g 1']) {
    const [state] = arrayElements(await askLeader(door, slot, '@EXPORT', 's')) ?? [];
    await last(progress);
    const removed = await askLeader(door, slot, '@RETIRE', 's', bulkPayload(state as Buffer) as Buffer);
    expect(integerValue(removed), progress).toBe(0);
  }
});

test('of clients that MOVE one key at once, one succeeds, and no increment is lost', async () => {
  const movers = await Promise.all([1, 2, 3].map((node) => doors.single(node)));
  for (let round = 0; round < 20; round += 1) {
    await last(`FLUSHALL|SELECT 0|SET k${round} 100`);
    const increments = round % 4;
    const moves = Promise.all(movers.map((mover, index) => mover.line(`MOVE k${round} ${index + 1}`)));
    for (let count = 0; count < increments; count += 1) await last(`INCR k${round}`);
    const replies = await moves;
    if (increments === 0) expect(replies.sort()).toEqual([0, 0, 1]);
    let sum = 0;
    for (const database of [0, 1, 2, 3]) sum += Number(await last(`SELECT ${database}|GET k${round}`));
    expect(sum).toBe(100 + increments);
  }
});

test('a MOVE whose copy has an unknown outcome keeps the key', async () => {
  doors.clock.standStill = true;
  await last('SET k v');
  findNoReceipts();
  doors.cluster.nextOutcome = Outcome.unknown;
  expect(await last('MOVE k 2')).toMatch(/^-TIMEOUT/);
  expect(await last('GET k')).toBe('v');
});

test('SWAPDB reaches blocked and watching clients, events and the cluster port', async () => {
  const [blocked, watcher] = [await doors.single(2), await doors.single(3)];
  await last('CONFIG SET notify-keyspace-events E$|SELECT 2|RPUSH l x|SET k two');
  await watcher.line('WATCH k');
  const popped = blocked.line('BLPOP l 0');
  await expect.poll(() => doors.doors[1]?.clients.all()[0]?.blocked?.isWaiting, { timeout: 15_000 }).toBe(true);
  expect(await last('SWAPDB 0 2|DBSIZE')).toBe(0);
  expect(await popped).toEqual(['l', 'x']);
  expect(await watcher.last('MULTI|DEL k|EXEC')).toBe(null);
  const found: Decoded[] = [];
  for (const node of [1, 2, 3]) {
    const master = await doors.clustered(node);
    expect(await master.line('GET k')).toBe('two');
    found.push(await master.line('SCAN 0'));
  }
  expect(found.flat(2).sort()).toEqual(['0', '0', '0', 'k']);
  expect(await last('INFO keyspace')).toMatch(/Keyspace\s+db0:keys=1,\S+\s+$/);
  await watcher.line('PSUBSCRIBE *');
  await last('SET k v');
  expect(String(await watcher.next())).toContain('__keyevent@2__:set');
});

test.each(['SWAPDB 1 2', 'SWAPDB 2 1|SWAPDB 3 4'])('a node that has missed %s cannot write', async (swaps) => {
  await last(swaps);
  const place = { lane: 1, position: 0, isFollowing: false, ticket: 0, mark: undefined };
  const set = {
    request: Request.of('SET', 'k', 'v'),
    keySlot: slotOfDatabase(1),
    resp3: false,
    mapEpoch: 0,
    term: 2 ** 40,
  };
  const stale = encodeRun([set], place, undefined, undefined);
  const reply = await new Promise((resolve) => doors.cluster.routers[1]?.call(1, Service.redisCommand, stale, resolve));
  expect(String(reply)).toContain('TRYAGAIN databases were swapped');
  expect(doors.cluster.entries().size).toBe(0);
});

test('a node that has not seen each swap trusts no earlier map', async () => {
  await last('SWAPDB 1 2|SWAPDB 1 2');
  const late = new DatabaseMap(doors.catalog);
  expect([1, 2].map((epoch) => late.isMisrouted(epoch, slotOfDatabase(1)))).toEqual([true, false]);
});

test('at every cluster port a transaction takes any keys of a database 0 that is on one tablet', async () => {
  await last('SWAPDB 0 15');
  for (const node of [1, 2, 3]) {
    const master = await doors.clustered(node);
    expect(await master.last('MULTI|INCR a|INCR b|INCR c|EXEC')).toEqual([node, node, node]);
  }
});

test('after SWAPDB no master scans the former database 0', async () => {
  await last('DEBUG POPULATE 50|SWAPDB 0 2');
  for (const node of [1, 2, 3]) expect(await (await doors.clustered(node)).line('SCAN 0')).toEqual(['0', []]);
});

test('a blocked client that wakes as its node learns of a SWAPDB stays out of its former database', async () => {
  // On its own node, so that it runs again in the turn of the swap.
  doors.cluster.setLeader(doors.cluster.tabletOf(slotOfString('l')).id, 1);
  await doors.cluster.elected();
  const popped = last('BLPOP l 0');
  const connection = () => doors.doors[0]?.clients.all()[0] as Connection;
  await expect.poll(() => connection()?.blocked?.isWaiting, { timeout: 15_000 }).toBe(true);
  const { door } = connection();
  await door.executor.databases.swap(0, 2);
  const pushed = askLeader(door, slotOfString('l'), 'RPUSH', 'l', 'x');
  connection().blocked?.wake();
  await pushed;
  expect(await popped).toMatch(/^-TRYAGAIN/);
  expect(await last('SELECT 2|LLEN l')).toBe(1);
});
