/** Statements whose table changes between their planning and their execution: they mean what they would have meant a moment later. */
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { RigRouter } from '../../../cluster/routing/router-rig.test-support.ts';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import type { Page, WireClient } from './wire-client.test-support.ts';

let door: TestDoor;
let client: WireClient;
let other: WireClient;
beforeAll(async () => {
  door = await startDoor(4);
  client = await door.connect();
  other = await door.connect();
  await client.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await client.query('USE k');
  await other.query('USE k');
});
afterAll(() => door.stop());

beforeEach(async () => {
  await client.query('DROP TABLE IF EXISTS t');
  await client.query('CREATE TABLE t (p int PRIMARY KEY, v int, w int)');
  expect(await client.query('CREATE INDEX by_v ON t (v)')).toEqual([expect.stringMatching(/^schema/)]);
  for (const p of [1, 2]) await client.query(`INSERT INTO t (p, v, w) VALUES (${p}, 7, ${p})`);
});

/** Holds up what a statement asks of tablets until the change is there. */
async function during<T>(change: string, ask: () => Promise<T>): Promise<T> {
  const { submit } = RigRouter.prototype;
  const held = vi.spyOn(RigRouter.prototype, 'submit').mockImplementationOnce(function (this: RigRouter, operation) {
    void other.query(change).then(() => submit.call(this, operation));
  });
  const answer = await ask();
  expect(held).toHaveBeenCalled();
  held.mockRestore();
  return answer;
}

it.each([
  ['TRUNCATE t', 'INSERT INTO t (p, v, w) VALUES (3, 7, 3)', ['done'], ['3']],
  ['TRUNCATE t', 'SELECT p FROM t WHERE p = 1', ['p int'], []],
  ['ALTER TABLE t DROP w', 'SELECT * FROM t WHERE p = 1', ['p int | v int', '= 1 | 7'], ['1', '2']],
  ['ALTER TABLE t ADD x int', 'UPDATE t SET v = 8 WHERE p = 1', ['done'], ['1', '2']],
  [
    'DROP INDEX by_v',
    'SELECT p FROM t WHERE v = 7',
    [expect.stringMatching(/^error 2200 .*ALLOW FILTERING/)],
    ['1', '2'],
  ],
  ['DROP TABLE t', 'INSERT INTO t (p) VALUES (3)', [expect.stringMatching(/^error 2200 .*t/)], null],
])('%s under %s', async (change, statement, answer, left) => {
  expect(await during(change, () => client.query(statement))).toEqual(answer);
  if (left === null) return;
  const rows = (await client.query('SELECT p FROM t')).slice(1);
  expect(rows.sort()).toEqual(left.map((p) => `= ${p}`));
});

it('a statement that is done again means the keyspace that was in use when it was asked', async () => {
  await client.query(
    "CREATE KEYSPACE IF NOT EXISTS later WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  );
  await client.query('CREATE TABLE later.t (p int PRIMARY KEY)');
  const answers = await during('TRUNCATE k.t', () =>
    client.queryTogether('INSERT INTO t (p) VALUES (3)', 'USE later', 'SELECT p FROM t'),
  );
  await client.query('USE k');
  expect(answers).toEqual([['keyspace later'], ['p int'], ['done']]);
  expect(await client.query('SELECT p FROM later.t')).toEqual(['p int']);
  expect(await client.query('SELECT p FROM k.t')).toEqual(['p int', '= 3']);
});

it('rows that IN names come in their order, and page by page, when a type has got a field', async () => {
  await client.query('CREATE TYPE u (x int)');
  await client.query(
    'CREATE TABLE a (p int, u frozen<u>, c int, PRIMARY KEY (p, u, c)) WITH CLUSTERING ORDER BY (u DESC, c ASC)',
  );
  await client.query('ALTER TYPE u ADD y int');
  for (const y of ['null', '1']) {
    for (const c of [1, 2]) await client.query(`INSERT INTO a (p, u, c) VALUES (1, {x: 1, y: ${y}}, ${c})`);
  }
  const query = 'SELECT u.y, c FROM a WHERE p = 1 AND u IN ({x: 1}, {x: 1, y: 1}) AND c IN (1, 2)';
  const rows = ['= 1 | 1', '= 1 | 2', '= null | 1', '= null | 2'];
  expect((await client.query(query)).slice(1)).toEqual(rows);
  const pages: string[] = [];
  for (let state: Page['pagingState'] = null; ;) {
    const page = await client.page(query, 1, state);
    pages.push(...page.lines.slice(1));
    state = page.pagingState;
    if (state === null) break;
  }
  expect(pages).toEqual(rows);
});
