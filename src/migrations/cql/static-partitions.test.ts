/** An index on a column of the partition key that release 0.1 has built, over partitions that have only static columns. */
import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type StoredData, startDoor, type TestDoor } from '../../doors/cql/conformance/test-door.test-support.ts';
import type { WireClient } from '../../doors/cql/conformance/wire-client.test-support.ts';

const stored: StoredData = JSON.parse(
  readFileSync(new URL('testdata/static-partitions.json', import.meta.url), 'utf8'),
);

let door: TestDoor;
let client: WireClient;
beforeEach(async () => {
  door = await startDoor(2, stored);
  client = await door.connect();
  await client.query('USE ks');
});
afterEach(() => door.stop());

const rows = async (): Promise<readonly string[]> => (await client.query('SELECT p, c, s FROM t WHERE q = 7')).slice(1);

test('they are found when the sweep has been there', async () => {
  await vi.waitFor(
    async () => expect(await rows()).toEqual(['= 1 | 1 | 1', '= 1 | 2 | 1', '= 2 | null | 2', '= 3 | null | 3']),
    { timeout: 20_000 },
  );
  const index = '\x00\x00\x01\x01';
  const entries = door.router
    .view()
    .tablets.flatMap(({ slotFirst }) => [...door.rig.storeOf(slotFirst).entries(index, `${index}\xff`).keys()]);
  expect(entries.length).toBe(5);
  expect(entries.filter((key) => key.endsWith('\x00'))).toEqual([]);
  await client.query('DELETE s FROM t WHERE p = 3 AND q = 7');
  await client.query('DELETE FROM t WHERE p = 1 AND q = 7 AND c IN (1, 2)');
  expect(await rows()).toEqual(['= 1 | null | 1', '= 2 | null | 2']);
});
