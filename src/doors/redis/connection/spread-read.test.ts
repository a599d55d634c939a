/** Reads of keys in several tablets of one node. `a`, `b` and `c` are each in another. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { CommandOperation } from '../execution/operation.ts';
import { slotOfString } from '../protocol/slot.ts';
import type { RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let client: RawClient;

beforeEach(async () => {
  doors = await startDoors(1, 3);
  client = await doors.single();
  for (const line of ['SET a 1', 'SET b 2', 'HSET c f v', 'JSON.SET j $ [7]']) await client.line(line);
});
afterEach(() => {
  vi.restoreAllMocks();
  return doors.stop();
});

const replicaOf = (key: string) => doors.cluster.storeOf(slotOfString(key)).replica;

test.each([
  ['MGET a none b c a', ['1', null, '2', null, '1']],
  ['EXISTS a none b c a', 4],
  ['TOUCH a b none', 2],
  ['JSON.MGET a j b $[0]', [null, '[7]', null]],
])('%s needs no operation, and counts as one command', async (line, reply) => {
  const submit = vi.spyOn(CommandOperation.prototype, 'submit');
  expect(await client.line(line)).toEqual(reply);
  expect(submit).not.toHaveBeenCalled();
  expect(await client.line('INFO commandstats')).toContain(`cmdstat_${line.split(' ')[0]?.toLowerCase()}:calls=1,`);
});

test('each tablet is asked once', async () => {
  const asked = [...'abc'].map((key) => vi.spyOn(replicaOf(key), 'readNow'));
  await client.line('MGET a b {a}1 c {b}1 {a}2');
  expect(asked.map(({ mock }) => mock.calls.length)).toEqual([1, 1, 1]);
});

test('the cluster port refuses it, and so does the other for a command that is never split', async () => {
  for (const reply of [(await doors.clustered()).call('MGET', 'a', 'b'), client.call('SUNION', 'a', 'b')])
    expect(String(await reply)).toContain('CROSSSLOT');
});

test('what needs more than metadata is split, and its keys count once', async () => {
  await client.line('SETRANGE a 100000 x');
  await client.line('CONFIG RESETSTAT');
  expect(await client.line('MGET b a none')).toEqual(['2', `1${'\0'.repeat(99_999)}x`, null]);
  expect(await client.line('INFO stats')).toMatch(/keyspace_hits:2\s+keyspace_misses:1\s/);
});

test.each([
  ['a long key', ['k'.repeat(3_000)]],
  ['many keys', Array.from({ length: 600 }, (_, at) => `k${at}`)],
])('%s and the read behind it are answered', async (_, keys) => {
  await client.line(`SET ${keys.at(-1)} v`);
  expect(await client.line(`EXISTS a ${keys.join(' ')}`)).toBe(2);
  expect(await client.line('MGET b a')).toEqual(['2', '1']);
});

test('a key with a write in flight is waited for', async () => {
  const { backup } = replicaOf('b');
  backup.isHeld = true;
  const written = (await doors.single()).line('SET b 3');
  await vi.waitUntil(() => replicaOf('b').hasOpenBatch);
  const submit = vi.spyOn(CommandOperation.prototype, 'submit');
  const read = client.line('MGET a b');
  await vi.waitUntil(() => submit.mock.calls.length > 0);
  backup.isHeld = false;
  await Promise.all([written, (await doors.single()).line('SET {b}other v')]);
  expect(await read).toEqual(['1', '3']);
});

test('a tablet without its lease is not read at once', async () => {
  vi.spyOn(replicaOf('b').raft, 'hasLease').mockReturnValue(false);
  const submit = vi.spyOn(CommandOperation.prototype, 'submit');
  expect(await client.line('MGET a b')).toEqual(['1', '2']);
  expect(submit).toHaveBeenCalled();
});

test('a key that has expired stays away when the clock steps back', async () => {
  await client.line('DEBUG SET-ACTIVE-EXPIRE 0');
  const start_ms = doors.clock.wall_ms() + 100_000;
  const wall = vi.spyOn(doors.clock, 'wall_ms').mockReturnValue(start_ms);
  await client.line('PEXPIRE a 500');
  wall.mockReturnValue(start_ms + 600);
  expect(await client.line('GET a')).toBeNull();
  wall.mockReturnValue(start_ms + 100);
  expect([await client.line('MGET a b'), await client.line('MGET b a')]).toEqual([
    [null, '2'],
    ['2', null],
  ]);
});
