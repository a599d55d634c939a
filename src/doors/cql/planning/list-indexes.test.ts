import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { startDoor, type TestDoor } from '../conformance/test-door.test-support.ts';
import type { WireClient } from '../conformance/wire-client.test-support.ts';
import { BatchDriver } from '../routing/batch-driver.ts';

const KEYS = [1, 2, 3, 4, 5, 6];
let door: TestDoor;
let client: WireClient;

beforeEach(async () => {
  door = await startDoor(16);
  client = await door.connect();
  await client.query("CREATE KEYSPACE l WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await client.query('USE l');
  await client.query('CREATE TABLE t (k int, c int, v int, l list<int>, s list<int> STATIC, PRIMARY KEY (k, c))');
  for (const k of KEYS) await client.query(`INSERT INTO t (k, c, v, l, s) VALUES (${k}, 1, 0, [0, 0], [0, 0])`);
});
afterEach(() => {
  vi.restoreAllMocks();
  return door.stop();
});

const batch = (change: string, kind = ''): string =>
  `BEGIN ${kind} BATCH ${KEYS.map((k) => `UPDATE t SET v = 1, ${change} WHERE k = ${k} AND c = 1;`).join(' ')} APPLY BATCH`;
const changed = async (): Promise<string | undefined> =>
  (await client.query('SELECT sum(v) FROM t')).find((line) => line.startsWith('='));

test.each([
  batch('l[1] = 1'),
  batch('s[1] = 1'),
  batch('l[1] = 1', 'UNLOGGED'),
  `UPDATE t SET v = 1, l[1] = 1 WHERE k IN (${KEYS}) AND c = 1`,
])('a missing index refuses all of %s', async (statement) => {
  for (const [list, error] of [
    ['[0]', 'List index 1 out of bound, list has size 1'],
    ['null', 'Attempted to set an element on a list which is null'],
  ]) {
    await client.query(`UPDATE t SET l = ${list}, s = ${list} WHERE k = 6 AND c = 1`);
    expect(await client.query(statement)).toEqual([`error 2200 ${error}`]);
    expect(await changed()).toBe('= 0');
  }
  await client.query('UPDATE t SET l = [0, 0], s = [0, 0] WHERE k = 6 AND c = 1');
  expect(await client.query(statement)).toEqual(['done']);
  expect(await changed()).toBe('= 6');
});

test('a list that is shortened after the check stays so, and the rest of the batch is done', async () => {
  const other = await door.connect();
  const { start } = BatchDriver.prototype;
  // The sweep of the batch log would carry on the batch that is held back here.
  vi.spyOn(BatchDriver.prototype, 'resume').mockReturnValue();
  vi.spyOn(BatchDriver.prototype, 'start').mockImplementationOnce(function (this: BatchDriver, ...logged) {
    void other.query('UPDATE l.t SET l = [7] WHERE k = 6 AND c = 1').then(() => start.apply(this, logged));
  });
  expect((await client.query(batch('l[1] = 1'))).join()).toMatch(/^error 1100/);
  expect(await changed()).toBe('= 6');
  expect((await client.query('SELECT l FROM t WHERE k = 6')).at(-1)).toBe('= [7]');
});
