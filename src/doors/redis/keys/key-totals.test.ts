import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { LeaderTransaction } from '../../../tablet/tablet-transaction.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import { countKey } from './key-layout.ts';

const KEYS = 300;
let doors: TestDoors;
let client: RawClient;

beforeEach(async () => {
  doors = await startDoors(2, 1, { deadline_ms: 30_000 });
  client = await doors.single();
  await client.last(Array.from({ length: KEYS }, (_, index) => `SET k${index} v`).join('|'));
  expect(await client.line('DBSIZE')).toBe(KEYS);
});

afterEach(() => {
  vi.restoreAllMocks();
  return doors.stop();
});

test('INFO and DBSIZE follow writes, and do not read the counts of the slots again', async () => {
  const scan = vi.spyOn(LeaderTransaction.prototype, 'scan');
  await client.last('SET new v|DEL k1 k2 k3|SELECT 1|SET other v|SELECT 0');
  expect(await client.line('DBSIZE')).toBe(KEYS - 2);
  expect(await client.line('INFO')).toMatch(new RegExp(`db0:keys=${KEYS - 2},.*db1:keys=1,`, 's'));
  expect(scan.mock.calls.filter(([lo]) => lo === countKey(0))).toHaveLength(0);
});

test('the total follows expiry and FLUSHDB', async () => {
  await client.line('PEXPIRE k1 1');
  await expect.poll(() => client.line('DBSIZE'), { timeout: 15_000 }).toBe(KEYS - 1);
  expect(await client.last('FLUSHDB|SET a 1|DBSIZE')).toBe(1);
});

test('a key of a script that was taken back is not counted', async () => {
  await client.line('CONFIG SET busy-reply-threshold 50');
  await client.call('EVAL', "redis.call('set', KEYS[1], 1) while true do end", '1', 'new');
  expect(await client.line('DBSIZE')).toBe(KEYS);
});

test('a new term counts what other leaders have written', async () => {
  doors.cluster.storeOf(0).transaction().deleteRange(countKey(0), countKey(16_383));
  await client.line('SET {k1}flushed v');
  doors.cluster.setLeader(1, 2);
  await doors.cluster.elected();
  expect(await client.line('DBSIZE')).toBe(1);
});

test('a total with a key in flight waits for its commit', async () => {
  const { replica } = doors.cluster.storeOf(0);
  const writer = await doors.single();
  replica.backup.isHeld = true;
  const written = writer.line('SET new v');
  await expect.poll(() => replica.openOperationCount).toBe(1);
  const total = client.line('DBSIZE');
  await expect.poll(() => replica.openOperationCount).toBe(2);
  replica.backup.isHeld = false;
  await (await doors.single()).line('SET k1 again');
  expect([await written, await total]).toEqual(['OK', KEYS + 1]);
});

test('INFO estimates many keys with an expiry once a second, and anew after a flush', async () => {
  doors.clock.standStill = true;
  await client.last(Array.from({ length: 1_500 }, (_, index) => `SET k${index} v EX 9000`).join('|'));
  const keyAt = vi.spyOn(LeaderTransaction.prototype, 'keyAt');
  for (const _ of [1, 2, 3]) expect(await client.line('INFO keyspace')).toContain('keys=1500,expires=1500');
  expect(keyAt).toHaveBeenCalledTimes(1);
  doors.clock.offset_ms += 2_000;
  await client.line('INFO keyspace');
  expect(keyAt).toHaveBeenCalledTimes(2);
  expect(await client.last('FLUSHDB|SET a 1|INFO keyspace')).toContain('keys=1,expires=0');
});
