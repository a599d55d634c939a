import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { RigTablet } from '../../../cluster/routing/rig-tablets.test-support.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { CommandOperation } from '../execution/operation.ts';
import { encode, type RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let client: RawClient;

beforeEach(async () => {
  doors = await startDoors(1, 1);
  client = await doors.single();
  await pipeline(['SET s v', 'HSET h f v', 'RPUSH l v', 'ZADD z 1 v']);
});
afterEach(() => {
  vi.restoreAllMocks();
  return doors.stop();
});

async function pipeline(lines: string[]): Promise<string[]> {
  client.write(Buffer.concat(lines.map((line) => encode(line.split(' ')))));
  const replies = [];
  for (const _ of lines) replies.push((await client.next()).toString());
  return replies;
}

test.each(['GET s', 'HGET h f', 'LRANGE l 0 -1', 'ZRANGE z 0 -1'])('1,000 times %s need no operation', async (line) => {
  const submit = vi.spyOn(CommandOperation.prototype, 'submit');
  const replies = await pipeline(new Array(1_000).fill(line));
  expect(replies.filter((reply) => reply.endsWith('$1\r\nv\r\n'))).toHaveLength(1_000);
  expect(submit).not.toHaveBeenCalled();
});

test('reads keep their places among other commands, and count once', async () => {
  const lines = ['GET s', 'GET h', 'GET none', 'SET s w', 'GET s', 'PING'];
  expect(await pipeline(lines)).toEqual([
    '$1\r\nv\r\n',
    expect.stringMatching(/^-WRONGTYPE/),
    '$-1\r\n',
    '+OK\r\n',
    '$1\r\nw\r\n',
    '+PONG\r\n',
  ]);
  const [info] = await pipeline(['INFO everything']);
  for (const line of ['cmdstat_get:calls=4,', 'keyspace_hits:3', 'keyspace_misses:1', 'errorstat_WRONGTYPE:count=1'])
    expect(info).toContain(line);
});

test('the reads before a protocol error are answered', async () => {
  client.write(Buffer.concat([encode(['GET', 's']), Buffer.from('*1\r\n$x\r\n')]));
  expect(`${await client.next()}${await client.next()}`).toMatch(/^\$1\r\nv\r\n-ERR Protocol error/);
});

const replica = () => (doors.cluster.stores[0] as RigTablet).replica;

test('the lease is looked up once for a chunk, and again when the time has moved', async () => {
  let now_ms = doors.clock.wall_ms();
  const wall = vi.spyOn(doors.clock, 'wall_ms').mockImplementation(() => now_ms);
  const hasLease = vi.spyOn(replica().raft, 'hasLease');
  await pipeline(new Array(100).fill('GET s'));
  expect(hasLease.mock.calls.length).toBeLessThan(20);
  // A leader that was paused must not judge expiry by a time at which it no longer led.
  wall.mockImplementation(() => ++now_ms);
  await pipeline(new Array(100).fill('GET s'));
  expect(hasLease.mock.calls.length).toBeGreaterThan(100);
});

test('a large collection with a write in flight is read once', async () => {
  await pipeline([`RPUSH l${' v'.repeat(1_000)}`]);
  replica().backup.isHeld = true;
  const written = (await doors.single()).call('RPUSH', 'l', 'w');
  await vi.waitUntil(() => replica().hasOpenBatch);
  const scan = vi.spyOn(replica().overlay, 'scan');
  const scansOfElements = () => scan.mock.calls.filter(([lo]) => lo[6] === 'e').length;
  const read = pipeline(['LRANGE l 0 -1']);
  await vi.waitUntil(scansOfElements);
  replica().backup.isHeld = false;
  doors.cluster.host.tick();
  await Promise.all([written, read, (await doors.single()).call('SET', 's', 'v')]);
  const ranges = scan.mock.calls.filter(([lo]) => lo[6] === 'e').map(([lo, hi]) => lo + hi);
  expect(ranges).toEqual([...new Set(ranges)]);
});
