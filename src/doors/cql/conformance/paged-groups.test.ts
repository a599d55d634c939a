/** Pages of GROUP BY where the cells of a row do not tell its stored key. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import type { WireClient } from './wire-client.test-support.ts';

let door: TestDoor;
let client: WireClient;

beforeAll(async () => {
  door = await startDoor(4);
  client = await door.connect();
  const statements = [
    "CREATE KEYSPACE g WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    'USE g',
    'CREATE TABLE t (p decimal, c frozen<list<int>>, d int, s int STATIC, v int, PRIMARY KEY (p, c, d))',
    'CREATE INDEX ON t (v)',
    'INSERT INTO t (p, s) VALUES (9, 1)',
  ];
  for (const p of ['1.5', '1.50', '2', '3e5']) {
    for (let n = 0; n < 8; n += 1)
      statements.push(`INSERT INTO t (p, c, d, v) VALUES (${p}, [${n % 3}], ${n}, ${n % 2})`);
  }
  for (const text of statements) expect((await client.query(text)).join()).not.toMatch(/error/);
});
afterAll(() => door.stop());

test.each([
  'SELECT p, count(*) FROM t GROUP BY p',
  'SELECT p, c, sum(d) FROM t GROUP BY p, c',
  'SELECT p, c, sum(d) FROM t GROUP BY p, c PER PARTITION LIMIT 2 LIMIT 7',
  'SELECT p, c, sum(d) FROM t WHERE p IN (2, 1.5, 9) GROUP BY p, c',
  'SELECT c, max(d) FROM t WHERE p = 2 GROUP BY c ORDER BY c DESC',
  'SELECT p, c, count(*) FROM t WHERE v = 1 GROUP BY p, c',
  'SELECT keyspace_name, table_name, count(*) FROM system_schema.columns GROUP BY keyspace_name, table_name PER PARTITION LIMIT 3',
])('%s', async (query) => {
  const whole = await client.run(query);
  expect(whole.length).toBeGreaterThan(2);
  for (const size of [1, 2]) {
    const pages = await client.pages(query, size);
    expect(pages[0]).toHaveLength(size);
    expect(pages.flat()).toEqual(whole);
  }
});
