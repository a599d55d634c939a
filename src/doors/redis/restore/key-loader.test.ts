import { expect, onTestFinished, test, vi } from 'vitest';
import { startDoors } from '../door.test-support.ts';
import { Keyspace } from '../keys/keyspace.ts';
import { keyItems } from './key-items.ts';

test.each([
  ['PING', 1_000],
  ['FLUSHDB', 0],
])('after %s between its batches a restored set is whole or absent', async (between, size) => {
  const { cluster, doors, single, stop } = await startDoors(1, 1);
  onTestFinished(stop);
  const client = await single();
  await client.line(`SADD set ${Array.from({ length: 1_000 }, (_, n) => `member-${n}`).join(' ')}`);
  const tablet = cluster.tabletOf(0);
  const items = [...keyItems(cluster.storeOf(0).transaction(), tablet, '*', 'salt')];
  await client.line('DEL set');
  doors[0]?.loader.load(cluster.storeOf(0).transaction(), items.slice(0, 500), tablet, false);
  await client.line(between);
  doors[0]?.loader.load(cluster.storeOf(0).transaction(), items.slice(500), tablet, false);
  expect(await client.line('SCARD set')).toBe(size);
  expect(await client.line('SMEMBERS set')).toHaveLength(size);
});

test('values of different tablets that have the same id stay apart in one database', async () => {
  const { cluster, doors, single, stop } = await startDoors(1, 1);
  onTestFinished(stop);
  const client = await single();
  const ids = vi.spyOn(Keyspace.prototype, 'newCollectionId').mockReturnValue('0123456789');
  await client.last('SETRANGE a 100000 a|SETRANGE b 100000 b');
  ids.mockRestore();
  const [tablet, state] = [cluster.tabletOf(0), cluster.storeOf(0).transaction()];
  doors[0]?.loader.load(state, [...keyItems(state, tablet, '*', 'salt', [{ from: 0, to: 1 }])], tablet, false);
  expect([await client.last('SELECT 1|GETRANGE a -1 -1'), await client.line('GETRANGE b -1 -1')]).toEqual(['a', 'b']);
});

test.each([3, 300])('a large list that has %i elements left is restored with its ends', async (length) => {
  const { cluster, doors, single, stop } = await startDoors(1, 1);
  onTestFinished(stop);
  const client = await single();
  const elements = Array.from({ length: 1_000 }, (_, n) => `element-${n}`);
  await client.last(`RPUSH list ${elements.join(' ')}|LTRIM list ${2 - length} -1|LPUSH list a b`);
  const [tablet, state] = [cluster.tabletOf(0), cluster.storeOf(0).transaction()];
  doors[0]?.loader.load(state, [...keyItems(state, tablet, '*', 'salt', [{ from: 0, to: 1 }])], tablet, false);
  expect(await client.last('SELECT 1|LRANGE list 0 -1')).toEqual(['b', 'a', ...elements.slice(2 - length)]);
});
