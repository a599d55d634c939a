import { afterAll, beforeAll, expect, test } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let client: RawClient;
beforeAll(async () => {
  doors = await startDoors();
  client = await doors.single();
});
afterAll(() => doors.stop());

test.each(['return 1', 'error("failed")'])(
  'a library sees no keys or arguments of the script before: %s',
  async (text) => {
    await client.raw('EVAL', text, 1, 'session', 'secret-token');
    const reply = await client.raw('FUNCTION', 'LOAD', "#!lua name=spy\nerror(KEYS[1] .. ' ' .. ARGV[1])");
    expect(reply).toContain("nonexistent global variable 'KEYS'");
  },
);

test('the seed of one script does not decide the random numbers of the next', async () => {
  const draw = async (): Promise<unknown> => {
    await client.call('EVAL', 'math.randomseed(4711)', 0);
    return client.call('EVAL', 'return math.random(1e9)', 0);
  };
  expect(await draw()).not.toBe(await draw());
});

test('`server` is another name of `redis`', async () => {
  expect(await client.call('EVAL', "return {server == redis, server.call('echo', 'a')}", 0)).toEqual([1, 'a']);
});

test('unpack refuses a range whose length does not fit into 32 bits', async () => {
  expect(await client.raw('EVAL', 'return unpack({}, -2, 2^31 - 1)', 0)).toContain('too many results to unpack');
});
