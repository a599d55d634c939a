/** What a statement may ask for, although nothing like it can be stored, and paging states of other queries. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import type { Prepared, WireClient } from './wire-client.test-support.ts';

let door: TestDoor;
let client: WireClient;

beforeAll(async () => {
  door = await startDoor(4);
  client = await door.connect();
  for (const text of [
    "CREATE KEYSPACE b WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    'USE b',
    'CREATE TABLE t (p int, c text, v int, PRIMARY KEY (p, c))',
    'CREATE TABLE down (p int, c text, v int, PRIMARY KEY (p, c)) WITH CLUSTERING ORDER BY (c DESC)',
    'CREATE TABLE texts (p text PRIMARY KEY, v int)',
    'CREATE TABLE counts (p int PRIMARY KEY, n counter)',
  ]) {
    expect((await client.query(text)).join()).not.toMatch(/error/);
  }
});
afterAll(() => door.stop());

const rowsOf = (lines: readonly string[]): number => lines.filter((line) => line.startsWith('=')).length;

describe.each(['t', 'down'])('a clustering value that is too long to be stored, in %s', (table) => {
  const long = 'm'.repeat(150_000);
  beforeAll(async () => {
    await client.query(`TRUNCATE ${table}`);
    for (const c of ['a', 'm'.repeat(1_500), 'z']) await client.query(`INSERT INTO ${table} (p, c) VALUES (1, '${c}')`);
  });

  it('is the condition of no row', async () => {
    expect(rowsOf(await client.query(`SELECT c FROM ${table} WHERE p = 1 AND c = '${long}'`))).toBe(0);
    expect(rowsOf(await client.query(`SELECT c FROM ${table} WHERE p = 1 AND c < '${long}'`))).toBe(2);
    expect(rowsOf(await client.query(`SELECT c FROM ${table} WHERE p = 1 AND c > '${long}' ORDER BY c`))).toBe(1);
    const [, applied] = await client.query(`UPDATE ${table} SET v = 1 WHERE p = 1 AND c = '${long}' IF v = 1`);
    expect(applied).toBe('= false');
  });

  it('bounds a deletion', async () => {
    expect(await client.query(`DELETE FROM ${table} WHERE p = 1 AND c > '${long}'`)).toEqual(['done']);
    expect(rowsOf(await client.query(`SELECT c FROM ${table} WHERE p = 1`))).toBe(2);
    expect(await client.query(`DELETE FROM ${table} WHERE p = 1 AND c <= '${long}'`)).toEqual(['done']);
    expect(rowsOf(await client.query(`SELECT c FROM ${table} WHERE p = 1`))).toBe(0);
  });
});

it('an empty value is no amount for a counter', async () => {
  const update = (await client.prepare('UPDATE counts SET n = n + ? WHERE p = 1')) as Prepared;
  expect(await client.execute(update, [Buffer.alloc(0)])).toEqual([
    'error 2200 Invalid null value for counter increment',
  ]);
});

describe('a paging state', () => {
  async function stateOf(query: string): Promise<Buffer> {
    const { pagingState } = await client.page(query, 1, null);
    if (pagingState === null) throw new Error('there is one page');
    return pagingState;
  }
  beforeAll(async () => {
    for (const p of [1, 2, 3, 4]) {
      for (const c of ['x', 'y']) await client.query(`INSERT INTO t (p, c) VALUES (${p}, '${c}')`);
      await client.query(`INSERT INTO texts (p, v) VALUES ('${p}', 1)`);
    }
  });

  it.each([
    ['of another table', 'SELECT * FROM t', 'SELECT * FROM texts'],
    ['of another partition', 'SELECT * FROM t WHERE p = 1', 'SELECT * FROM t WHERE p = 2'],
    ['of a list of partitions', 'SELECT * FROM t WHERE p IN (1, 2, 3, 4)', 'SELECT * FROM t WHERE p = 4'],
  ])('%s is refused', async (_what, one, other) => {
    const { lines } = await client.page(other, 1, await stateOf(one));
    expect(lines).toEqual(['error 000a Invalid value for the paging state']);
  });

  it.each(['SELECT * FROM t', 'SELECT * FROM t WHERE p IN (1, 2, 3, 4)', 'SELECT DISTINCT p FROM t'])(
    'of its own query leads through all pages: %s',
    async (query) => {
      const all = rowsOf(await client.query(query));
      let found = 0;
      let state: Buffer | null = null;
      do {
        const page = await client.page(query, 1, state);
        found += rowsOf(page.lines);
        state = page.pagingState;
      } while (state !== null);
      expect(found).toBe(all);
    },
  );
});

it('a page that is full has another one behind it, as programs expect that ask until one is not', async () => {
  await client.query('TRUNCATE t');
  for (const c of ['a', 'b', 'c', 'd']) await client.query(`INSERT INTO t (p, c) VALUES (1, '${c}')`);
  const sizes: number[] = [];
  let state: Buffer | null = null;
  do {
    const page = await client.page('SELECT c FROM t WHERE p = 1', 2, state);
    sizes.push(rowsOf(page.lines));
    state = page.pagingState;
  } while (sizes.at(-1) === 2);
  expect(sizes).toEqual([2, 2, 0]);
  expect((await client.page('SELECT c FROM t WHERE p = 1 LIMIT 2', 2, null)).pagingState).toBeNull();
});
