import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { CommandOperation } from '../execution/operation.ts';
import { encode, type RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let client: RawClient;

beforeEach(async () => {
  doors = await startDoors(1, 4);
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
