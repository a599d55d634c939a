/** A statement about single elements of a large collection reads those, and gives what the whole collection would give. */
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { ElementList } from '../rows/row-view.ts';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import type { WireClient } from './wire-client.test-support.ts';

const ELEMENTS = 1_000;
const numbers = Array.from({ length: ELEMENTS }, (_, i) => i);
const MAP = `{${numbers.map((i) => `${i}: ${-i}`)}}`;
const SET = `{${numbers}}`;
/** Enough for some to be led by each node. */
const PARTITIONS = [1, 2, 3, 4, 5, 6];

let door: TestDoor;
let client: WireClient;

beforeAll(async () => {
  door = await startDoor(4, undefined, 3);
  client = await door.connect();
  await client.run(
    "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    'USE k',
    'CREATE TABLE t (p int, c int, v int, m map<int, int>, s set<int>, z map<int, int> static, PRIMARY KEY (p, c))',
    'CREATE TABLE d (p int PRIMARY KEY, m map<decimal, int>)',
  );
  for (const p of PARTITIONS) {
    // The second row has no marker: only its elements tell that it is there.
    await client.run(
      `INSERT INTO t (p, c, m, s, z) VALUES (${p}, 1, ${MAP}, ${SET}, {1: 1, 2: 2})`,
      `UPDATE t SET m = ${MAP} WHERE p = ${p} AND c = 2`,
    );
  }
});
afterEach(() => vi.restoreAllMocks());
afterAll(() => door.stop());

/** Unlike the keys of transactions, these do not count the background's work. */
async function elementsRead(work: () => Promise<void>): Promise<number> {
  const added = vi.spyOn(ElementList.prototype, 'add').mockClear();
  await work();
  return added.mock.calls.length;
}

async function expectRows(text: string, rows: readonly string[], count_max: number): Promise<void> {
  const count = await elementsRead(async () => expect(await client.run(text)).toEqual(rows));
  expect(count, text).toBeLessThanOrEqual(count_max);
}

it.each(PARTITIONS)('selects elements of partition %i by look-ups', async (p) => {
  await expectRows(`SELECT m[700] FROM t WHERE p = ${p} AND c = 1`, ['= -700'], 4);
  await expectRows(
    `SELECT m[9], m[8], m[9], s[7], s[-1] FROM t WHERE p = ${p} AND c = 1`,
    ['= -9 | -8 | -9 | 7 | null'],
    8,
  );
  await expectRows(`SELECT m[700], z[2] FROM t WHERE p = ${p} AND c = 2`, ['= -700 | 2'], 6);
  await expectRows(`SELECT m[-1], v FROM t WHERE p = ${p} AND c = 2`, ['= null | null'], 5);
  await expectRows(`SELECT c, m[700] FROM t WHERE p = ${p}`, ['= 1 | -700', '= 2 | -700'], 50);
});

it('selects an element of each row of the table without walking through the others', () =>
  expectRows('SELECT m[700] FROM t', Array(2 * PARTITIONS.length).fill('= -700'), 60 * PARTITIONS.length));

it('takes the key from a marker, which may be null', async () => {
  const prepared = await client.prepare('SELECT m[?] FROM t WHERE p = 1 AND c = 2');
  if (!('id' in prepared)) throw new Error(prepared.join());
  const count = await elementsRead(async () => {
    expect((await client.execute(prepared, [Buffer.from([0, 0, 0, 5])])).at(-1)).toBe('= -5');
    expect((await client.execute(prepared, [null])).at(-1)).toBe('= null');
  });
  expect(count).toBeLessThan(10);
});

it('reads the whole collection where something else needs it', async () => {
  const row = 'FROM t WHERE p = 1 AND c = 1';
  expect(await client.run(`SELECT m[1], collection_count(m) ${row}`)).toEqual([`= -1 | ${ELEMENTS}`]);
  expect(await client.run(`SELECT m[1], m[2..3] ${row}`)).toEqual(['= -1 | {2: -2, 3: -3}']);
  expect(await client.run(`SELECT m[1] ${row} AND m CONTAINS -5 ALLOW FILTERING`)).toEqual(['= -1']);
});

it('finds a decimal however it is spelled', async () => {
  await client.run('UPDATE d SET m = {1.50: 1, 2: 2} WHERE p = 1');
  expect(await client.run('SELECT m[1.5], m[2.0], m[3] FROM d WHERE p = 1')).toEqual(['= 1 | 2 | null']);
});

it('checks a condition on an entry by a look-up, and shows the whole map when it fails', async () => {
  await expectRows('UPDATE t SET v = null WHERE p = 1 AND c = 1 IF m[700] = -700', ['= true'], 20);
  const [shown] = await client.run('UPDATE t SET v = 1 WHERE p = 1 AND c = 1 IF m[700] = 0');
  expect(shown?.split(':')).toHaveLength(ELEMENTS + 1);
});

it('asks other nodes for whole collections while some may run 0.6', async () => {
  const view = { ...door.router.view(), upgrade: { from: ClusterVersion.v0_6, waitsFor: [] } };
  vi.spyOn(door.router, 'view').mockReturnValue(view);
  const count = await elementsRead(async () => {
    for (const p of PARTITIONS)
      expect(await client.run(`SELECT m[700] FROM t WHERE p = ${p} AND c = 1`)).toEqual(['= -700']);
  });
  expect(count).toBeGreaterThanOrEqual(ELEMENTS);
});
