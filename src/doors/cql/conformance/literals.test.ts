/** Statements that differ only in their literals share a plan, and each is answered as if it had its own. */
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { Engine } from '../planning/engine.ts';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import type { WireClient } from './wire-client.test-support.ts';

const keyspace = (name: string): string[] => [
  `CREATE KEYSPACE ${name} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}`,
  `CREATE TABLE ${name}.t (p int, c int, v text, b blob, s set<int>, m map<text, int>, pair tuple<int, text>, PRIMARY KEY (p, c))`,
];

let door: TestDoor;
let client: WireClient;
const planned = vi.spyOn(Engine.prototype, 'prepare');

beforeAll(async () => {
  door = await startDoor(1);
  client = await door.connect();
  await client.run(...keyspace('one'), ...keyspace('two'), 'USE one');
});
beforeEach(() => void planned.mockClear());
afterAll(() => door.stop());

it('plans each shape once', async () => {
  for (const i of [1, 2, 3]) {
    await client.run(
      `INSERT INTO t (p, c, v, b, s, m, pair) VALUES (${i}, -${i}, 'it''s ${i}', 0xA${i}, {2, ${i}}, {'k': ${i}}, (${i}, null)) USING TTL ${i}000`,
    );
    const [row] = await client.run(`SELECT c, v, b, s, m, pair, ttl(v) FROM t WHERE p IN (${i}, 0) LIMIT ${i}`);
    const set = [...new Set([2, i])].sort().join(', ');
    expect(row).toBe(`= -${i} | 'it''s ${i}' | 0xa${i} | {${set}} | {'k': ${i}} | (${i}, null) | ${i}000`);
  }
  expect(planned).toHaveBeenCalledTimes(2);
});

it('gives each statement of a batch its own values', async () => {
  await client.batch([1, 2, 3].map((c) => `UPDATE t SET v = 'v${c}' WHERE p = 10 AND c = ${c}`));
  expect(planned).toHaveBeenCalledTimes(1);
  expect(await client.run('SELECT v FROM t WHERE p = 10')).toEqual(["= 'v1'", "= 'v2'", "= 'v3'"]);
});

it('does not take the literals of calls, sums and selections from another text', async () => {
  for (const i of [1, 2, 1]) {
    await client.run(`UPDATE t SET b = int_as_blob(${i}), m = {'k1': 1, 'k2': 2} WHERE p = 20 AND c = 1 + ${i}`);
    const lines = await client.query(`SELECT b, m['k${i}'] FROM t WHERE p = 20 AND c = ${1 + i}`);
    expect(lines).toEqual([`b blob | m['k${i}'] int`, `= 0x0000000${i} | ${i}`]);
  }
});

it.each([
  ['SELECT v FROM t WHERE p = #', '1', '9999999999'],
  ['SELECT v FROM t WHERE p = #', '1', "'1'"],
  ['SELECT v FROM t WHERE p = 1 LIMIT #', '1', '0'],
  ['UPDATE t SET b = # WHERE p = 1 AND c = 1', '0x00', '0x0'],
  ['UPDATE t SET s = {#} WHERE p = 1 AND c = 1', '1', '9999999999'],
  ["UPDATE t USING TTL # SET v = '' WHERE p = 1 AND c = 1", '1', '-1'],
  ['INSERT INTO t JSON #', `'{"p": 1, "c": 1}'`, "'{'"],
])('refuses a wrong literal in %s as it does without a plan', async (text, right, wrong) => {
  await client.run(text.replace('#', right));
  const refusal = await client.query(text.replace('#', wrong));
  expect(refusal.at(-1)).toMatch(/^error/);
  const prepared = await client.prepare(text.replace('#', wrong));
  expect(refusal).toEqual('id' in prepared ? await client.execute(prepared, []) : prepared);
});

it('keeps the plans of keyspaces and of schemas apart', async () => {
  const other = await door.connect();
  await other.run('USE two', "UPDATE t SET v = 'two' WHERE p = 30 AND c = 1");
  await client.run("UPDATE t SET v = 'one' WHERE p = 30 AND c = 1");
  expect(await other.run('SELECT v FROM t WHERE p = 30')).toEqual(["= 'two'"]);
  expect(await client.run('SELECT v FROM t WHERE p = 30')).toEqual(["= 'one'"]);
  await other.run('ALTER TABLE t DROP v');
  expect((await other.query('SELECT v FROM t WHERE p = 31')).at(-1)).toContain('Undefined column name v');
});

it('takes no text for a shape', async () => {
  await client.run('SELECT v FROM t WHERE p = 10');
  expect((await client.query('SELECT v FROM t WHERE p = \0integer\0')).at(-1)).toMatch(/^error 2000/);
});
