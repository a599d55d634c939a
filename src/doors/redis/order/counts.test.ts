/** What 1,000 pipelined commands of one connection cost at the single-endpoint port, with 12 tablets. */
import { Redis } from 'ioredis';
import { afterEach, expect, test, vi } from 'vitest';
import { Service } from '../../../cluster/view.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RedisDoor } from '../door.ts';
import { PubSub } from '../pubsub/pubsub.ts';
import { Claims } from './claims.ts';
import { GRANT_TIMEOUT_MS } from './window.ts';

type Mix = (index: number) => string[];

const SCRIPT = "return redis.call('incr', KEYS[1])";
const incr: Mix = (index) => ['incr', `k${index}`];
const get: Mix = (index) => ['get', `k${index}`];
const withIncr =
  (other: Mix): Mix =>
  (index) =>
    (index % 2 === 0 ? incr : other)(index);
const publish = withIncr(() => ['publish', 'unheard', 'm']);
const heard = withIncr(() => ['publish', 'c', 'm']);

let doors: TestDoors;
let door: RedisDoor;
let client: Redis;
afterEach(() => {
  client.disconnect();
  return doors.stop();
});

async function start(nodes: number, setUp: string): Promise<void> {
  doors = await startDoors(nodes, 12);
  // A window that times out falls back to single commands, which a stall of this process must not bring about.
  const after = doors.clock.after.bind(doors.clock);
  doors.clock.after = (delay_ms, callback) => after(delay_ms < GRANT_TIMEOUT_MS ? delay_ms : 60_000, callback);
  door = doors.doors[0] as RedisDoor;
  client = new Redis(door.singlePort, '127.0.0.1');
  const [name = '', ...args] = setUp.split(' ');
  await client.call(name, ...args);
  await client.script('LOAD', SCRIPT);
  for (let node = 1; node <= nodes; node += 1)
    await (await doors.single(node)).line('SUBSCRIBE c __keyevent@0__:expired');
}

async function costOf(mix: Mix) {
  const entries = (): number => doors.cluster.stores.reduce((sum, { replica }) => sum + replica.raft.appliedIndex, 0);
  const before = { entries: entries(), writes: door.statistics.writesProcessed };
  const { calls } = vi.spyOn(doors.cluster.router(1), 'call').mockClear().mock;
  const replies = await client.pipeline(Array.from({ length: 1_000 }, (_, index) => mix(index))).exec();
  expect(replies?.filter(([error]) => error !== null)).toEqual([]);
  return {
    entries: entries() - before.entries,
    writes: door.statistics.writesProcessed - before.writes,
    calls: calls.length,
    claims: calls.filter(([, service]) => service === Service.redisClaims).length,
  };
}

test.each<[string, number, string, Mix]>([
  ['INCR', 3, 'PING', incr],
  ['INCR in database 2', 3, 'SELECT 2', incr],
  ['INCR in the order of each tablet', 3, 'CLIENT ORDER TABLET', incr],
  ['INCR beside a listener to expired keys', 3, 'CONFIG SET notify-keyspace-events Egx', incr],
  ['INCR and a script', 3, 'PING', withIncr((index) => ['eval', SCRIPT, '1', `k${index}`])],
  ['INCR and PUBLISH', 3, 'PING', publish],
  ['INCR and PUBLISH in database 2', 3, 'SELECT 2', publish],
  ['INCR and PUBLISH on one node', 1, 'PING', publish],
  ['INCR and PUBLISH to subscribers', 3, 'PING', heard],
  ['INCR and PUBLISH to subscribers in database 2', 3, 'SELECT 2', heard],
  ['INCR and PUBLISH to a subscriber on one node', 1, 'PING', heard],
  ['INCR and MGET', 3, 'PING', withIncr((index) => ['mget', `k${index}`, `${index}k`])],
  ['INCR and DEL', 3, 'PING', withIncr((index) => ['del', `k${index - 1}`, `${index}k`])],
])('%s: log entries, calls and socket writes are shared', async (_, nodes, setUp, mix) => {
  await start(nodes, setUp);
  const { entries, calls, writes } = await costOf(mix);
  // Three windows need 36 entries and 15 calls. A slow machine cuts them into more turns.
  expect(entries).toBeLessThan(150);
  expect(calls).toBeLessThan(60);
  expect(writes).toBeLessThan(40);
});

test('single writes between unheard messages take no claims on one node', async () => {
  await start(1, 'PING');
  const claim = vi.spyOn(Claims.prototype, 'claim').mockClear();
  await costOf(publish);
  expect(claim.mock.calls.length).toBe(0);
});

test('GET needs no claims, and one call for each leader and window', async () => {
  await start(3, 'PING');
  await costOf(incr);
  const { entries, claims, calls, writes } = await costOf(get);
  expect([entries, claims]).toEqual([0, 0]);
  expect(calls).toBeLessThan(16);
  expect(writes).toBeLessThan(8);
});

test('with keyspace events on, a pipeline does not list the channels', async () => {
  await start(3, 'CONFIG SET notify-keyspace-events Egx');
  const names = vi.spyOn(PubSub.prototype, 'names');
  await costOf(incr);
  expect(names.mock.calls.length).toBe(0);
});

test('the listeners of events are counted as they come and go', async () => {
  await start(2, 'PING');
  const heard = () => doors.doors.map(({ clients }) => clients.all()[0]?.door.pubsub.mayHearEvents);
  const [first, second] = [await doors.single(2), await doors.single(2)];
  for (const listener of [first, second]) await listener.line('PSUBSCRIBE __key*');
  await first.line('PUNSUBSCRIBE');
  expect(heard()).toEqual([true, true]);
  second.close();
  await expect.poll(heard).toEqual([false, false]);
});
