import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { socketBackend } from '../../../base/link/links.ts';
import type { RigTablet } from '../../../cluster/routing/rig-tablets.test-support.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { CommandOperation } from '../execution/operation.ts';
import { encode, type RawClient } from '../raw-client.test-support.ts';
import { ReadRun } from './read-run.ts';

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

async function pipeline(lines: string[], over = client): Promise<string[]> {
  over.write(Buffer.concat(lines.map((line) => encode(line.split(' ')))));
  const replies = [];
  for (const _ of lines) replies.push((await over.next()).toString());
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

test('clock and lease are looked at once for a run, the lease last', async () => {
  // On a busy machine the turn's budget would end the run.
  vi.spyOn(doors.clock, 'monotonic_ms').mockReturnValue(doors.clock.monotonic_ms());
  const looks: string[] = [];
  let now_ms = doors.clock.wall_ms();
  vi.spyOn(doors.clock, 'wall_ms').mockImplementation(() => looks.push('clock') && ++now_ms);
  vi.spyOn(replica().raft, 'hasLease').mockImplementation(() => looks.push('lease') > 0);
  const times = new Set<number>();
  const { readNow } = replica();
  vi.spyOn(replica(), 'readNow').mockImplementation((read) => {
    const execute: typeof read.execute = (transaction) => {
      // A leader that was paused must not judge expiry by a time at which it no longer led.
      expect(looks.at(-1)).toBe('lease');
      times.add(transaction.now_ms);
      read.execute(transaction);
    };
    return readNow.call(replica(), { execute });
  });
  expect(await pipeline(new Array(50).fill('GET s'))).toEqual(new Array(50).fill('$1\r\nv\r\n'));
  expect([times.size, looks.filter((look) => look === 'lease').length]).toEqual([1, 1]);
});

test('a run finds the keys by itself, in any database, and leaves long ones to their commands', async () => {
  const long = 'k'.repeat(300);
  await pipeline([`SET ${long} w`, 'SELECT 3', 'SET s x', 'SELECT 0']);
  const lookUp = vi.spyOn(replica().overlay, 'getNewest');
  expect(await pipeline(['GET s', 'STRLEN s', 'HGET h f'])).toEqual(['$1\r\nv\r\n', ':1\r\n', '$1\r\nv\r\n']);
  await pipeline(['SELECT 3']);
  expect(await pipeline(['GET s'])).toEqual(['$1\r\nx\r\n']);
  expect(lookUp.mock.calls.filter(([key]) => key[6] === 'm')).toEqual([]);
  await pipeline(['SELECT 0']);
  expect(await pipeline(['GET s', `GET ${long}`])).toEqual(['$1\r\nv\r\n', '$1\r\nw\r\n']);
});

test('a key that has expired is not there for a run', async () => {
  await pipeline(['SET e v PX 5000']);
  const later_ms = doors.clock.wall_ms() + 6_000;
  vi.spyOn(doors.clock, 'wall_ms').mockReturnValue(later_ms);
  expect(await pipeline(['GET e', 'TTL e', 'GET s'])).toEqual(['$-1\r\n', ':-2\r\n', '$1\r\nv\r\n']);
});

test('the reads behind one that has to wait keep their order, and count once', async () => {
  replica().backup.isHeld = true;
  const written = (await doors.single()).call('SET', 'held', 'w');
  await vi.waitUntil(() => replica().hasOpenBatch);
  const submit = vi.spyOn(CommandOperation.prototype, 'submit');
  const read = pipeline(['GET s', 'GET held', 'STRLEN s', 'GET none']);
  await vi.waitUntil(() => submit.mock.calls.length > 0);
  replica().backup.isHeld = false;
  doors.cluster.host.tick();
  await Promise.all([written, (await doors.single()).call('SET', 'other', 'v')]);
  expect(await read).toEqual(['$1\r\nv\r\n', '$1\r\nw\r\n', ':1\r\n', '$-1\r\n']);
  expect((await pipeline(['INFO commandstats']))[0]).toContain('cmdstat_get:calls=3,');
});

test('connections that share a run keep their own rights, databases, protocols and order', async () => {
  await pipeline(['ACL SETUSER few on nopass +get ~s', 'SELECT 1', 'SET s one', 'SELECT 0']);
  const cases = [
    { first: ['PING'], lines: ['GET none', 'SET n 1', 'GET n'], replies: '$-1\r\n+OK\r\n$1\r\n1\r\n' },
    { first: ['HELLO', '3'], lines: ['GET none', 'GET s'], replies: '_\r\n$1\r\nv\r\n' },
    { first: ['SELECT', '1'], lines: new Array(100).fill('GET s'), replies: '$3\r\none\r\n'.repeat(100) },
    {
      first: ['AUTH', 'few', 'x'],
      lines: ['GET s', 'GET h', 'GET s'],
      replies: /^\$1\r\nv\r\n-NOPERM.*\r\n\$1\r\nv\r\n$/,
    },
  ];
  const clients = await Promise.all(cases.map(() => doors.single()));
  await Promise.all(clients.map((each, at) => each.call(...(cases[at]?.first ?? []))));
  const join = vi.spyOn(ReadRun.prototype, 'join');
  const answers = await Promise.all(cases.map(({ lines }, at) => pipeline(lines, clients[at])));
  for (const [at, { replies }] of cases.entries()) expect(answers[at]?.join('')).toMatch(replies);
  if (socketBackend() === 'batched') expect(join).toHaveReturnedWith(true);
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
