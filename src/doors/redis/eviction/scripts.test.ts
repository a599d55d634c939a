import { afterEach, beforeEach, expect, test } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';

const VALUE = 'v'.repeat(900);
let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  doors = await startDoors(2, 1, { deadline_ms: 30_000 });
  doors.clock.standStill = true;
  client = await doors.single();
  await client.line('CONFIG SET maxmemory 20000 maxmemory-policy allkeys-random notify-keyspace-events Ee');
});
afterEach(() => doors.stop());

test('evictions before a script that then changes its slot are announced', async () => {
  const listener = await doors.single();
  await listener.line('PSUBSCRIBE *');
  for (let key = 0; key < 40; key += 1) await client.line(`EVAL redis.call('set',unpack(ARGV)) 0 k${key} ${VALUE}`);
  await client.line('PUBLISH end end');
  let events = 0;
  while (String(await listener.next()).includes('evicted')) events += 1;
  expect(events).toBeGreaterThan(0);
  expect(await client.line('DBSIZE')).toBe(40 - events);
});

test("a restricted user's script on a replica evicts nothing, and can be ended", async () => {
  for (let key = 0; key < 40; key += 1) await client.line(`SET k${key} ${VALUE}`);
  const size = await client.line('DBSIZE');
  doors.cluster.setLeader(doors.cluster.tabletOf(0).id, 2);
  const reader = await doors.clustered();
  await reader.last('ACL SETUSER u on nopass +@all ~k*|AUTH u x|READONLY');
  expect(await reader.line('EVAL_RO return(1) 1 k')).toBe(1);
  expect(await client.line('DBSIZE')).toBe(size);
  await client.line('CONFIG SET busy-reply-threshold 1');
  expect(await reader.call('EVAL_RO', 'while true do end', 1, 'k')).toMatch(/was ended after/);
});
