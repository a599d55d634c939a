/** What would limit access or change an answer is honoured or refused, and never only remembered. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { encode, type RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let client: RawClient;

beforeAll(async () => {
  doors = await startDoors(3, 3);
  client = await doors.single();
});
afterAll(() => doors.stop());

/** A client that has sent one command, and its connection as the door sees it. */
async function connect() {
  const other = await doors.single();
  return [other, doors.doors[0]?.clients.get(Number(await other.line('CLIENT ID')))] as const;
}

test.each([
  ['min-replicas-to-write', '1', '2'],
  ['min-slaves-to-write', '1', '2'],
  ['cluster-require-full-coverage', 'no', 'YES'],
  ['cluster-replica-no-failover', 'no', 'yes'],
  ['replica-serve-stale-data', 'yes', 'no'],
  ['replica-priority', '10', '0'],
  ['maxmemory-clients', '0', '10%'],
  ['script-timeout', '5000', '10'],
])('CONFIG SET %s takes %s, which holds, and refuses %s', async (name, held, unheld) => {
  expect(await client.line(`CONFIG SET ${name} ${held}`)).toBe('OK');
  expect(await client.line(`CONFIG SET ${name} ${unheld}`)).toMatch(/^-ERR CONFIG SET failed/);
  expect(await client.line(`CONFIG GET ${name}`)).toEqual([name, held]);
});

test('a limit of unsent bytes may have a unit, and leaves those of other clients as they are', async () => {
  const name = 'client-output-buffer-limit';
  expect(await client.call('CONFIG', 'SET', name, 'PubSub 64mb 1kb 30')).toBe('OK');
  expect(await client.line(`CONFIG GET ${name}`)).toEqual([
    name,
    'normal 268435456 0 0 slave 268435456 67108864 60 pubsub 67108864 1024 30',
  ]);
  for (const wrong of ['pubsub 1', 'other 1 1 1', 'normal much 0 0'])
    expect(await client.call('CONFIG', 'SET', name, wrong)).toMatch(/^-ERR CONFIG SET failed/);
});

test('a subscriber that stays above its soft limit is closed', async () => {
  await client.call('CONFIG', 'SET', 'client-output-buffer-limit', 'pubsub 0 1kb 1000');
  const subscriber = await doors.single();
  await subscriber.line('SUBSCRIBE news');
  subscriber.socket.pause();
  const publish = (): Promise<unknown> => client.call('PUBLISH', 'news', 'x'.repeat(1_000_000));
  const listener = doors.doors[0]?.clients.all().find(({ isListening }) => isListening);
  while ((listener?.outputBytes ?? 0) < 2_000_000) expect(await publish()).toBe(1);
  doors.clock.monotonicOffset_ms += 1_001_000;
  await publish();
  await expect.poll(() => doors.doors[0]?.statistics.outputLimitDisconnections).toBe(1);
});

test('WAIT without a timeout never answers less than it was asked for', async () => {
  expect([await client.line('WAIT 1 0'), await client.line('WAITAOF 1 1 0')]).toEqual([1, [1, 1]]);
  for (const line of ['WAIT 2 0', 'WAITAOF 1 2 0']) expect(await client.line(line)).toMatch(/^-ERR .* 1 replica/);
  // In a transaction Redis does not wait either.
  expect(await client.last('MULTI|WAIT 2 0|EXEC')).toEqual([1]);
});

test('CLIENT IMPORT-SOURCE cannot be turned on', async () => {
  expect(await client.line('CLIENT IMPORT-SOURCE ON')).toMatch(/^-ERR/);
  expect(await client.line('CLIENT IMPORT-SOURCE OFF')).toBe('OK');
});

test('CLIENT PAUSE WRITE holds back messages too', async () => {
  const [publisher, connection] = await connect();
  await client.line('CLIENT PAUSE 600000 WRITE');
  publisher.write(Buffer.concat([encode(['PUBLISH', 'c', 'm']), encode(['PING'])]));
  await expect.poll(() => (connection?.commandCount ?? 0) + (connection?.inputBytes ?? 0)).toBeGreaterThan(1);
  const commandCount = connection?.commandCount;
  await client.line('CLIENT UNPAUSE');
  expect(commandCount).toBe(1);
  expect(String(await publisher.next())).toBe(':0\r\n');
});

test.each(['UNPAUSE', 'UNBLOCK'])(
  'a client that CLIENT %s lets go on may have a PING behind its command',
  async (word) => {
    const [waiting, connection] = await connect();
    if (word === 'UNPAUSE') await client.line('CLIENT PAUSE 600000 ALL');
    waiting.write(Buffer.concat([encode(word === 'UNPAUSE' ? ['PING'] : ['BLPOP', 'b', '0']), encode(['PING'])]));
    await expect
      .poll(() => (word === 'UNPAUSE' ? connection?.inputBytes : connection?.blocked?.isWaiting))
      .toBeTruthy();
    expect(await client.line(word === 'UNPAUSE' ? 'CLIENT UNPAUSE' : `CLIENT UNBLOCK ${connection?.id}`)).toBeTruthy();
    await waiting.next();
    expect(String(await waiting.next())).toBe('+PONG\r\n');
  },
);

test('the flag no-cluster keeps a script or function from the cluster port', async () => {
  const script = '#!lua flags=no-writes,no-cluster\nreturn 1';
  const library = `#!lua name=lib
    redis.register_function{function_name='alone', callback=function() return 1 end, flags={'no-cluster'}}
    redis.register_function('anywhere', function() return 1 end)`;
  const sha = String(await client.call('SCRIPT', 'LOAD', script));
  await client.call('FUNCTION', 'LOAD', library);
  const clustered = await doors.clustered();
  for (const [name, what] of [
    ['EVAL', script],
    ['EVALSHA_RO', sha],
    ['FCALL', 'alone'],
  ] as const) {
    expect(await client.call(name, what, '0')).toBe(1);
    expect(await clustered.call(name, what, '0')).toMatch(/^-ERR .*'no-cluster' flag/);
  }
  expect(await clustered.call('FCALL', 'anywhere', '0')).toBe(1);
});
