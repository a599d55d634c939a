/** Many rows are deleted or expire: no transaction is long, the room comes back, and then the background sleeps. */
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { TestClock } from '../../../base/test-clock.test-support.ts';
import { TABLE_SPACE_FIRST } from '../../../cluster/routing/key-spaces.ts';
import { LeaderTransaction } from '../../../tablet/tablet-transaction.ts';
import { startDoor } from '../conformance/test-door.test-support.ts';
import { ExpiryEntries } from '../rows/expiry.ts';
import { spaceBytes } from '../rows/layout.ts';
import { StampCeilings } from '../rows/stamp-ceilings.ts';
import { indexWorkHead, momentOfExpiryKey, Space, tombstoneHead } from '../rows/tablet-keys.ts';
import { WrittenStamps } from '../rows/written-stamps.ts';
import { afterPrefix } from '../types/key-format.ts';
import { Deferrals } from './deferrals.ts';
import { DeletionSweep } from './deletion-sweep.ts';
import { keysRead } from './keys-read.test-support.ts';

const PATIENCE = { timeout: 60_000, interval: 200 };
const INDEX = 'CREATE INDEX ON t (v)';
const VIEW =
  'CREATE MATERIALIZED VIEW by_c AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k)';
const upTo = (count: number): string => Array.from({ length: count }, (_, i) => i).join();

afterEach(() => vi.restoreAllMocks());

async function start(tablets = 1) {
  const door = await startDoor(tablets);
  onTestFinished(() => door.stop());
  const { rig } = door;
  const client = await door.connect();
  const run = async (text: string, stamp?: number): Promise<string[]> => {
    const [first, ...rows] = await client.query(text, stamp);
    expect(first).not.toMatch(/^error/);
    return rows;
  };
  await run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await run('USE ks');
  await run('CREATE TABLE t (k int, c int, v int, e set<int>, PRIMARY KEY (k, c))');
  const stored = (lo: string, hi = afterPrefix(lo)) => rig.stores.flatMap((store) => [...store.entries(lo, hi)]);
  const elect = (): Promise<void> => {
    for (const { id } of rig.tablets) rig.setLeader(id, 1);
    return rig.elected();
  };
  return { ...door, run, elect, stored, rowKeys: () => stored(spaceBytes(TABLE_SPACE_FIRST), '\xff').length };
}

/** As for a deletion that overrides future timestamps, and in what old releases have stored. */
const deferNothing = () => vi.spyOn(Deferrals.prototype, 'over').mockReturnValue(null);

const longestRead = async (work: () => Promise<unknown>): Promise<number> => (await keysRead(work)).most;

it.each([
  { what: 'nothing else', schema: [], count: 15_000 },
  { what: 'an index', schema: [INDEX], count: 4_000 },
  { what: 'a view', schema: [VIEW], count: 4_000 },
])('a partition with $what is deleted in short transactions, but for its newer row', async ({ schema, count }) => {
  const { run, rowKeys } = await start(2);
  for (const text of schema) await run(text);
  await run(`UPDATE t SET v = 1 WHERE k = 1 AND c IN (${upTo(count)})`, 100);
  await run(`UPDATE t SET v = 1 WHERE k = 1 AND c = ${count - 5}`, 300);
  const longest = await longestRead(async () => {
    await run('DELETE FROM t WHERE k = 1', 200);
    expect(await run('SELECT c FROM t WHERE v = 1 ALLOW FILTERING')).toEqual([`= ${count - 5}`]);
  });
  expect(longest).toBeLessThan(12_000);
  await expect.poll(rowKeys, PATIENCE).toBe(1 + schema.length);
});

it.each(['new table', 'new leader', 'newer row'])('queries skip a range that was just deleted: %s', async (what) => {
  vi.spyOn(DeletionSweep.prototype, 'run').mockReturnValue();
  const { run, clock, elect } = await start();
  await run(INDEX);
  await run(`UPDATE t SET v = 1 WHERE k = 1 AND c IN (${upTo(5_100)})`);
  clock.offset_ms += 1_000;
  if (what === 'new leader') await elect();
  const stamp = Math.floor(clock.wall_ms()) * 1_000;
  const write = () => run('UPDATE t SET v = 1, e = {1} WHERE k = 1 AND c = 3000', stamp + 1);
  if (what === 'newer row') await write();
  await run('DELETE FROM t WHERE k = 1 AND c < 5099', stamp);
  if (what !== 'newer row') await write();
  for (const where of ['k = 1', 'v = 1']) {
    const query = async () => expect(await run(`SELECT c FROM t WHERE ${where}`)).toEqual(['= 3000', '= 5099']);
    expect((await keysRead(query)).all, where).toBeLessThan(1_000);
  }
});

it('the rows of an indexed table go as ranges, which scans need not step over', async () => {
  const { run, rowKeys } = await start();
  await run(INDEX);
  await run(`UPDATE t SET v = 1 WHERE k = 1 AND c IN (${upTo(1_000)})`);
  const deletions = vi.spyOn(LeaderTransaction.prototype, 'delete');
  await run('DELETE FROM t WHERE k = 1');
  await expect.poll(rowKeys, PATIENCE).toBe(0);
  expect(deletions.mock.calls.length).toBeLessThan(1_500);
});

it('a new leader reads only the beginning of a range that is deleted without a stamp', async () => {
  const { run, clock, elect } = await start();
  await run(`UPDATE t SET v = 1 WHERE k = 1 AND c IN (${upTo(8_000)})`);
  clock.offset_ms += 1_000;
  await elect();
  expect(await longestRead(() => run('DELETE FROM t WHERE k = 1'))).toBeLessThan(11_000);
  expect(await run('SELECT c FROM t')).toEqual([]);
});

it('the high-water mark covers what was written without one, and goes with its table', async () => {
  const { run, clock, elect, stored } = await start();
  const unmarked = vi.spyOn(StampCeilings.prototype, 'writes').mockReturnValue();
  const marks = () => stored(`${spaceBytes(Space.records)}\0\0h`);
  const now_us = Math.floor(clock.wall_ms()) * 1_000;
  await run(`UPDATE t SET v = 1 WHERE k = 1 AND c IN (${upTo(5_100)})`, now_us);
  await run('UPDATE t SET v = 1 WHERE k = 1 AND c = 5099', now_us + 59_000_000);
  expect(marks()).toEqual([]);
  unmarked.mockRestore();
  await run('UPDATE t SET v = 1 WHERE k = 1 AND c = 0', now_us);
  expect(marks()[0]?.[1].readBigInt64BE()).toBeGreaterThan(now_us + 59_000_000);
  await elect();
  await run('DELETE FROM t WHERE k = 1', now_us + 58_000_000);
  expect(await run('SELECT c FROM t')).toEqual(['= 5099']);
  await run('DROP TABLE t');
  await expect.poll(marks, PATIENCE).toEqual([]);
});

it("a new leader's deletion keeps a newer row that another node has written", async () => {
  const { run, clock, elect } = await start();
  const now_us = Math.floor(clock.wall_ms()) * 1_000;
  vi.spyOn(WrittenStamps.prototype, 'newerPart').mockReturnValue(null);
  await run(`UPDATE t SET v = 1 WHERE k = 1 AND c IN (${upTo(5_100)})`, now_us);
  await run('UPDATE t SET v = 1 WHERE k = 1 AND c = 5099', now_us + 59_000_000);
  await elect();
  await run('DELETE FROM t WHERE k = 1', now_us + 58_000_000);
  expect(await run('SELECT c FROM t')).toEqual(['= 5099']);
});

it('a query passes over stale index entries in pieces', async () => {
  const { run, clock, stored } = await start();
  deferNothing();
  await run(INDEX);
  await run(`UPDATE t SET v = 1 WHERE k = 1 AND c IN (${upTo(5_100)})`);
  clock.standStill = true;
  await run('DELETE FROM t WHERE k = 1 AND c < 5099');
  expect(stored(`${spaceBytes(Space.records)}\0\0p`)).toEqual([]);
  const query = async () => expect(await run('SELECT c FROM t WHERE v = 1 LIMIT 1')).toEqual(['= 5099']);
  expect(await longestRead(query)).toBeLessThan(6_000);
});

it('an index query skips no row whose descending key is the beginning of another', async () => {
  const { run } = await start();
  await run('CREATE TYPE u (x int)');
  await run('CREATE TABLE d (k int, c frozen<u>, v int, PRIMARY KEY (k, c)) WITH CLUSTERING ORDER BY (c DESC)');
  await run('CREATE INDEX ON d (v)');
  for (const field of ['y', 'z']) await run(`ALTER TYPE u ADD ${field} int`);
  // {x: 0} is the last of the entries that are read at a time.
  const keys = [...Array.from({ length: 128 }, (_, x) => `{x: ${x}}`), '{x: 0, y: 1}', '{x: 0, y: 1, z: 1}'];
  for (const key of keys) await run(`INSERT INTO d (k, c, v) VALUES (1, ${key}, 1)`);
  expect(await run('SELECT c.x FROM d WHERE v = 1')).toHaveLength(keys.length);
});

it('a large collection rests between the removals of its expired elements', async () => {
  const { run, clock, stored, rowKeys } = await start();
  const add = (elements: string, ttl: number) =>
    run(`UPDATE t USING TTL ${ttl} SET e = e + {${elements}} WHERE k = 1 AND c = 1`);
  await add(upTo(6_000), 0);
  await add('-1', 100);
  await add('-2', 130);
  clock.offset_ms += 100_000;
  const since_ms = clock.wall_ms();
  await expect.poll(rowKeys, PATIENCE).toBe(6_002);
  await add('-3', 1);
  expect(momentOfExpiryKey(stored(spaceBytes(Space.expiry))[0]?.[0] ?? '') - since_ms).toBeGreaterThan(59_000);
  clock.offset_ms += 61_000;
  await expect.poll(rowKeys, PATIENCE).toBe(6_001);
});

it.each([
  { statement: 'DROP TABLE t', count: 3_000 },
  { statement: 'TRUNCATE t', count: 100 },
  { statement: 'DELETE FROM t WHERE k = 1', count: 100 },
  { statement: 'DELETE FROM t WHERE k = 1', count: 4_500 },
  { statement: 'DELETE FROM t USING TIMESTAMP 200 WHERE k = 1', count: 100, left: 1 },
])('$statement takes the expiry entries of $count rows along', async ({ statement, count, left = 0 }) => {
  const { run, stored } = await start();
  await run('CREATE TABLE other (k int PRIMARY KEY, v int)');
  await run('UPDATE other USING TTL 100000 SET v = 1 WHERE k = 1');
  await run(`UPDATE t USING TTL 100000 SET v = 1 WHERE k = 1 AND c IN (${upTo(count)})`, 100);
  await run('UPDATE t USING TTL 100000 SET v = 1 WHERE k = 1 AND c = 50', 300);
  await run(statement);
  await expect.poll(() => stored(spaceBytes(Space.expiry)).length, PATIENCE).toBe(1 + left);
});

/** Transactions count as on a full disk for as long as `isFull` says so. */
function fillDisk(isFull: () => boolean): void {
  const { begin } = LeaderTransaction.prototype;
  vi.spyOn(LeaderTransaction.prototype, 'begin').mockImplementation(function (this: LeaderTransaction, refusal) {
    begin.call(this, refusal);
    this.isOnReserve = isFull();
  });
}

const SOON = { timeout: 15_000, interval: 100 };

it.each([100, 5_100])('expiry entries go with a range that begins with %i rows without a TTL', async (count) => {
  const { run, stored } = await start();
  await run(`UPDATE t SET v = 1 WHERE k = 1 AND c IN (${upTo(count)})`, 100);
  await run('UPDATE t USING TTL 100000 SET v = 1 WHERE k IN (1, 2) AND c IN (9000, 9001)', 100);
  await run('DELETE FROM t WHERE k = 1');
  await expect.poll(() => stored(spaceBytes(Space.expiry)).length, SOON).toBe(2);
});

it('a range without a TTL goes unread beside rows that have one', async () => {
  const { run, rowKeys } = await start();
  await run(`UPDATE t SET v = 1 WHERE k = 1 AND c IN (${upTo(1_000)})`, 100);
  await run('UPDATE t USING TTL 100000 SET v = 1 WHERE k = 2 AND c = 1', 100);
  const noted = vi.spyOn(ExpiryEntries.prototype, 'note');
  await run('DELETE FROM t WHERE k = 1');
  expect([rowKeys(), noted.mock.calls.length]).toEqual([1, 0]);
});

it('expiry entries that lie between others go when a full disk has room again, also under a new leader', async () => {
  const { run, stored, rowKeys, clock, elect } = await start();
  for (let c = 0; c < 20; c += 1) {
    await run(`UPDATE t USING TTL 100000 SET v = 1 WHERE k IN (1, 2) AND c = ${c}`);
    clock.offset_ms += 1_000;
  }
  let isFull = true;
  fillDisk(() => isFull);
  await run('DELETE FROM t WHERE k = 1');
  await elect();
  expect([rowKeys(), stored(spaceBytes(Space.expiry)).length]).toEqual([20, 40]);
  isFull = false;
  await expect.poll(() => stored(spaceBytes(Space.expiry)).length, SOON).toBe(20);
  await expect.poll(() => stored(indexWorkHead(0)), SOON).toEqual([]);
  clock.offset_ms += 100_000_000;
  await expect.poll(rowKeys, SOON).toBe(0);
});

it.each(['full disk', 'not deferred'])(
  'rows that expire go as one range where there is no room for more: %s',
  async (why) => {
    const { run, stored, rowKeys } = await start();
    if (why === 'not deferred') deferNothing();
    await run(`UPDATE t USING TTL 100000 SET v = 1 WHERE k = 1 AND c IN (${upTo(500)})`, 100);
    fillDisk(() => why === 'full disk');
    const deletions = vi.spyOn(LeaderTransaction.prototype, 'delete');
    await run(why === 'full disk' ? 'TRUNCATE t' : 'DELETE FROM t USING TIMESTAMP 200 WHERE k = 1');
    await expect.poll(rowKeys, PATIENCE).toBe(0);
    if (why === 'full disk') await expect.poll(() => stored(spaceBytes(Space.expiry)).length, SOON).toBe(0);
    expect(deletions.mock.calls.length).toBeLessThan(50);
  },
);

it('a collection that expires as a whole goes in pieces', async () => {
  const { run, clock, stored, rowKeys } = await start();
  await run(`UPDATE t USING TTL 100 SET e = e + {${upTo(6_000)}} WHERE k = 1 AND c = 1`);
  clock.offset_ms += 101_000;
  const expiring = () => stored(spaceBytes(Space.expiry)).length;
  expect(await longestRead(() => expect.poll(expiring, PATIENCE).toBe(0))).toBeLessThan(6_000);
  expect(rowKeys()).toBe(0);
});

it('an expired row leaves two stamps, for its own cells only', async () => {
  const { run, clock, stored, rowKeys } = await start();
  const columns = Array.from({ length: 30 }, (_, i) => `f${i}`);
  const insert = `INSERT INTO t (k, c, ${columns}) VALUES (1, 1, ${upTo(30)})`;
  await run(`ALTER TABLE t ADD (${columns.map((name) => `${name} int`)})`);
  await run(`${insert} USING TTL 100`, 200);
  clock.offset_ms += 101_000;
  await expect.poll(rowKeys, PATIENCE).toBe(0);
  expect(stored(tombstoneHead(0)).at(-1)?.[1].length).toBe(6 + 12 * 2);
  await run(insert, 200);
  expect(await run('SELECT c FROM t')).toEqual([]);
  await run('UPDATE t SET v = 1 WHERE k = 1 AND c = 1', 100);
  expect(await run('SELECT v FROM t')).toEqual(['= 1']);
});

it.each([
  { where: '', left: 1 },
  { where: 'AND c > 0', left: 3 },
])('a later deletion takes the place of the tombstones within it: $where', async ({ where, left }) => {
  const { run, stored } = await start();
  await run(`DELETE FROM t WHERE k = 1 AND c IN (${upTo(50)})`, 200);
  for (const stamp of [100, 300]) {
    await run(`DELETE FROM t WHERE k = 1 ${where}`, stamp);
    await run(`UPDATE t SET v = 1 WHERE k = 1 AND c IN (${upTo(50)})`, 200);
    expect(await run('SELECT c FROM t')).toEqual([]);
  }
  expect(stored(tombstoneHead(0))).toHaveLength(left);
});

it('a door whose garbage is not yet due has no short timer left', async () => {
  const short = new Set<object>();
  const { every } = TestClock.prototype;
  // The rig's scheduler makes its timers this way, too.
  vi.spyOn(TestClock.prototype, 'every').mockImplementation(function (this: TestClock, interval_ms, callback) {
    const isShort = interval_ms < 10_000;
    const timer = every.call(this, isShort ? interval_ms / 10 : interval_ms, callback);
    if (isShort) short.add(timer);
    const cancel = (): void => {
      short.delete(timer);
      timer.cancel();
    };
    return { cancel };
  });
  const { run } = await start(2);
  for (const text of [INDEX, VIEW]) await run(text);
  await run(`UPDATE t USING TTL 1000 SET v = 1, e = {1} WHERE k = 1 AND c IN (${upTo(10)})`);
  let quietLooks = 0;
  const look = (): number => {
    quietLooks = short.size === 0 ? quietLooks + 1 : 0;
    return quietLooks;
  };
  await expect.poll(look, { timeout: 15_000 }).toBeGreaterThan(5);
});
