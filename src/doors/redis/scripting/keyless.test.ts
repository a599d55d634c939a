/** A script that declares no keys finds its slot by being run, and may be run again elsewhere. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { decode, encode, type RawClient } from '../raw-client.test-support.ts';

const INCREMENT = "return redis.call('incr', ARGV[1])";
let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  doors = await startDoors(3);
  client = await doors.single();
});
afterEach(() => doors.stop());

test.each([[['INCR', 'a']], [['EVAL', INCREMENT, 0, 'a']]])(
  'does not take a transaction along after %j',
  async (first) => {
    await client.line('MULTI');
    await client.call(...first);
    await client.call('EVAL', INCREMENT, 0, 'b');
    expect(await client.line('EXEC')).toEqual([1, expect.stringMatching(/non local key/)]);
    expect([await client.line('KEYS *'), await client.line('GET a')]).toEqual([['a'], '1']);
  },
);

test('does not take along the commands behind it either', async () => {
  await client.line('MULTI');
  await client.call('EVAL', INCREMENT, 0, 'b');
  await client.line('INCR a');
  await client.line('EXEC');
  expect(await client.line('KEYS *')).toEqual(['a']);
});

test('publishes once', async () => {
  const listener = await doors.single();
  await listener.line('SUBSCRIBE c');
  await client.call('EVAL', `redis.call('publish', 'c', 'once') ${INCREMENT}`, 0, 'a');
  expect(decode(await listener.next())).toEqual(['message', 'c', 'once']);
  await client.line('PUBLISH c end');
  expect(decode(await listener.next())).toEqual(['message', 'c', 'end']);
});

test('is not overtaken in a pipeline', async () => {
  const sha = String(await client.call('SCRIPT', 'LOAD', INCREMENT));
  for (const { id } of doors.cluster.tablets) doors.cluster.setLeader(id, 2);
  client.write(Buffer.concat([encode(['EVALSHA', sha, 0, 'a']), encode(['GET', 'a'])]));
  expect([decode(await client.next()), decode(await client.next())]).toEqual([1, '1']);
});
