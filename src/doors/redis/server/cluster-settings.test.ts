import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CatalogUnavailable } from '../../../cluster/catalog/catalog.ts';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let first: RawClient;
let second: RawClient;
beforeEach(async () => {
  doors = await startDoors(2, 2, { configuration: { maxclients: '77' } });
  [first, second] = [await doors.single(1), await doors.single(2)];
});
afterEach(() => doors.stop());

const valuesOf = (name: string) =>
  Promise.all([first, second].map(async (client) => ((await client.line(`CONFIG GET ${name}`)) as string[])[1]));

function holdAt6(isHeld: boolean): void {
  doors.cluster.upgrade = isHeld ? { from: ClusterVersion.v0_6, waitsFor: ['n2'], older: ['n2'] } : undefined;
  doors.cluster.version += 1;
}

test('a setting with an effect reaches all nodes under both of its names, and one without stays on its node', async () => {
  expect(await first.line('CONFIG SET timeout 300 hash-max-ziplist-entries 7 lua-time-limit 9 hz 50')).toBe('OK');
  expect(await valuesOf('timeout')).toEqual(['300', '300']);
  expect(await valuesOf('hash-max-listpack-entries')).toEqual(['7', '7']);
  expect(await valuesOf('lua-time-limit')).toEqual(['9', '9']);
  expect(await valuesOf('hz')).toEqual(['50', '10']);
  expect(await first.line('CONFIG REWRITE')).toBe('OK');
});

test('a transaction waits until its settings are stored, and reads them in its order', async () => {
  const change = doors.catalog.change.bind(doors.catalog);
  vi.spyOn(doors.catalog, 'change').mockImplementation((name, request) => nextTurn().then(() => change(name, request)));
  const [get, set] = ['CONFIG GET timeout', 'CONFIG SET timeout'];
  const replies = await first.last(`MULTI|${get}|${set} 300|SET a 1|${get}|${set} 400|${get}|EXEC`);
  expect(replies).toEqual([['timeout', '0'], 'OK', 'OK', ['timeout', '300'], 'OK', ['timeout', '400']]);
});

test('a transaction is told that a setting was not stored', async () => {
  vi.spyOn(doors.catalog, 'change').mockRejectedValue(new CatalogUnavailable('no leader'));
  const replies = await first.last('MULTI|CONFIG SET db1-maxmemory-policy noeviction|CONFIG SET hz 0|PING|EXEC');
  expect(replies).toEqual(['-CLUSTERDOWN no leader', expect.stringMatching(/^-ERR CONFIG SET failed/), 'PONG']);
});

test("a reset brings back the node's option", async () => {
  await first.line('CONFIG SET maxclients 5');
  await doors.doors[1]?.settings.reset('MAXCLIENTS');
  expect(await valuesOf('maxclients')).toEqual(['77', '77']);
  expect(doors.doors[0]?.settings.stored).toEqual({});
  await expect(doors.doors[0]?.settings.reset('hz')).rejects.toMatchObject({ code: 'NOT_FOUND' });
});

test('below version 7 it stays on its node, also while others are stored, until CONFIG REWRITE', async () => {
  holdAt6(true);
  await first.line('CONFIG SET timeout 300');
  await second.line('CONFIG SET maxmemory 1gb');
  expect(await valuesOf('timeout')).toEqual(['300', '0']);
  expect(await first.line('CONFIG REWRITE')).toMatch(/^-ERR .*until all nodes run/);
  holdAt6(false);
  expect(await first.line('CONFIG REWRITE')).toBe('OK');
  expect(await valuesOf('timeout')).toEqual(['300', '300']);
});

test('a keepalive that would not hold is refused', async () => {
  expect(await first.line('CONFIG SET tcp-keepalive 60')).toMatch(/--keepalive-ms/);
  expect(await first.line('CONFIG SET tcp-keepalive 300')).toBe('OK');
});
