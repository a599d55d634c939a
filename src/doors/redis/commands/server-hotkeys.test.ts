import { afterEach, beforeEach, expect, test } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { slotOfString } from '../protocol/slot.ts';
import type { RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  doors = await startDoors(3, 6, { deadline_ms: 30_000 });
  client = await doors.single(1);
});
afterEach(() => doors.stop());

async function report(from = client): Promise<Record<string, unknown>> {
  const [fields] = (await from.line('HOTKEYS GET')) as [unknown[]];
  return Object.fromEntries(fields.flatMap((name, at) => (at % 2 === 0 ? [[name, fields[at + 1]]] : [])));
}
const keysOf = (ranking: unknown) => (ranking as unknown[]).filter((_, at) => at % 2 === 0);

test('the single-endpoint port ranks the keys of all leaders and all clients, among many cold ones', async () => {
  const other = await doors.single(2);
  const hot = ['a', 'b', 'c', 'd', 'e', 'f'];
  for (const [at, key] of hot.entries()) await client.call('SET', key, 'v'.repeat(1_000 * (10 - at)));
  expect(await client.line('HOTKEYS GET')).toBe(null);
  expect(await client.line('HOTKEYS START METRICS 2 CPU NET COUNT 6')).toBe('OK');
  expect(await other.line('HOTKEYS START METRICS 1 CPU')).toMatch(/already in progress/);
  for (let round = 0; round < 20; round += 1) {
    const cold = Array.from({ length: 1_000 }, (_, index) => `cold${round}.${index}`);
    await Promise.all([...hot, ...cold].map((key) => other.call('GET', key)));
  }
  expect(await client.line('HOTKEYS RESET')).toMatch(/stop tracking first/);
  expect(await client.line('HOTKEYS STOP')).toBe('OK');
  const found = await report(other);
  expect(found).toMatchObject({ 'tracking-active': 0, 'sample-ratio': 1, 'selected-slots': [[0, 16_383]] });
  expect(keysOf(found['by-net-bytes'])).toEqual(hot);
  expect(keysOf(found['by-cpu-time-us'])).toHaveLength(6);
  expect(await client.line('HOTKEYS STOP')).toBe(null);
  expect(await client.line('HOTKEYS RESET')).toBe('OK');
  expect(await other.line('HOTKEYS GET')).toBe(null);
});

test('it sees the keys of transactions and scripts, and only those of the chosen slots', async () => {
  const slots = ['queued', 'scripted'].map(slotOfString);
  await client.line(`HOTKEYS START METRICS 1 NET SLOTS 2 ${slots.join(' ')}`);
  await client.last('MULTI|SET queued 1|EXEC|SET other 1');
  await client.call('EVAL', 'return 1', 1, 'scripted');
  const found = await report();
  expect(keysOf(found['by-net-bytes']).toSorted()).toEqual(['queued', 'scripted']);
  expect(found).not.toHaveProperty('by-cpu-time-us');
  expect(found['net-bytes-all-commands-selected-slots']).toBeLessThan(
    Number(found['net-bytes-all-commands-all-slots']),
  );
});

test('it sees the keys on which workers wait', async () => {
  await client.last('RPUSH jobs 1|HOTKEYS START METRICS 1 NET|BLPOP jobs 0|BZPOPMIN marker 0.01');
  expect(keysOf((await report())['by-net-bytes']).toSorted()).toEqual(['jobs', 'marker']);
});

test('on the cluster port a node tracks by itself, until its time is up', async () => {
  const [first, second] = [await doors.clustered(1), await doors.clustered(2)];
  await first.line('HOTKEYS START METRICS 1 CPU DURATION 100');
  expect(await second.line('HOTKEYS GET')).toBe(null);
  expect(await report(first)).toMatchObject({ 'tracking-active': 1 });
  doors.clock.monotonicOffset_ms += 101_000;
  expect(await report(first)).toMatchObject({ 'tracking-active': 0, 'collection-duration-ms': 100_000 });
});

test.each([
  '',
  'METRICS 0',
  'METRICS 2 CPU',
  'METRICS 2 CPU CPU',
  'METRICS 1 DISK',
  'METRICS 1 CPU COUNT 65',
  'METRICS 1 CPU SLOTS 2 1',
])('START %s is refused, and starts nothing', async (words) => {
  expect(await client.line(`HOTKEYS START ${words}`.trim())).toMatch(/^-ERR /);
  expect(await client.line('HOTKEYS GET')).toBe(null);
});

test('CLIENT LIST counts the commands and bytes of each connection', async () => {
  const busy = await doors.single(1);
  await Promise.all(Array.from({ length: 100 }, () => busy.line('PING')));
  expect(await client.line('CLIENT LIST')).toMatch(/ tot-net-in=1400 tot-net-out=700 tot-cmds=100\n/);
});
