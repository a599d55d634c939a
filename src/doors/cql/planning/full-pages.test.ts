/** Programs that read only the first page, or ask until one is not full, rely on pages as full as Cassandra's. */
import { Client } from 'cassandra-driver';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startDoor, type TestDoor } from '../conformance/test-door.test-support.ts';

const ROWS = 1_000;
let door: TestDoor;
let client: Client;

beforeAll(async () => {
  door = await startDoor(3);
  client = new Client({
    contactPoints: [`127.0.0.1:${door.door.port}`],
    localDataCenter: 'datacenter1',
    socketOptions: { readTimeout: 0 },
  });
  await client.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await client.execute('CREATE TABLE k.t (p int, c int, v text, PRIMARY KEY (p, c))');
  const insert = (c: number, p: number) =>
    client.execute('INSERT INTO k.t (p, c, v) VALUES (?, ?, ?)', [p, c, 'x'.repeat(3_000)], { prepare: true });
  await Promise.all(Array.from({ length: ROWS }, (_, c) => insert(c, c < 800 ? 1 : c)));
}, 60_000);
afterAll(async () => {
  await client.shutdown();
  await door.stop();
});

async function pagesOf(query: string, fetchSize: number) {
  const pages = [await client.execute(query, [], { fetchSize })];
  for (let pageState = pages[0]?.pageState; pageState; pageState = pages.at(-1)?.pageState)
    pages.push(await client.execute(query, [], { fetchSize, pageState }));
  const numbers = pages.flatMap(({ rows }) => rows.map((row) => row.c));
  expect(new Set(numbers).size).toBe(numbers.length);
  return pages;
}

test.each([
  ['* FROM k.t WHERE p = 1', 5_000, [800]],
  ['* FROM k.t WHERE p = 1 LIMIT 500', 5_000, [500]],
  ['* FROM k.t WHERE p = 1', 400, [400, 400, 0]],
  ['* FROM k.t WHERE p IN (1, 900) LIMIT 750', 400, [400, 350]],
  ['* FROM k.t', 700, [700, 300]],
  ['c, textAsBlob(v) FROM k.t', 700, [700, 300]],
])('SELECT %s in pages of %i', async (query, size, expected) => {
  expect((await pagesOf(`SELECT ${query}`, size)).map(({ rows }) => rows.length)).toEqual(expected);
});

test('a page that would be larger than the limit ends early, and says so', async () => {
  const columns = Array.from({ length: 17 }, (_, at) => `v AS v${at}`);
  const pages = await pagesOf(`SELECT c, ${columns} FROM k.t WHERE p = 1`, 5_000);
  const [first = 0, second = 0] = pages.map(({ rows }) => rows.length);
  expect([first * 17 * 3_000 > 32 * 2 ** 20, first + second]).toEqual([true, 800]);
  expect(pages.map(({ info }) => info.warnings?.join())).toEqual([expect.stringContaining('32 MB'), undefined]);
}, 60_000);

test('more long pages at once than a connection fills are all answered', async () => {
  const read = () => client.execute('SELECT c, v FROM k.t WHERE p = 1 LIMIT 360');
  const results = await Promise.all(Array.from({ length: 12 }, read));
  expect(new Set(results.map(({ rows }) => rows.length))).toEqual(new Set([360]));
}, 60_000);
