/** Values count, not their spelling or the length of their keys; functions keep numbers exact; vectors can be searched. */
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { ElementList } from '../rows/row-view.ts';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import type { WireClient } from './wire-client.test-support.ts';

let door: TestDoor;
let client: WireClient;
/** The rows of the last statement; the others must succeed. */
async function run(...statements: string[]): Promise<string[]> {
  for (const text of statements.slice(0, -1)) expect((await client.query(text)).join(), text).not.toMatch(/^error/);
  const answer = await client.query(statements.at(-1) as string);
  return answer.filter((line) => /^(=|error)/.test(line)).map((line) => line.replace(/^= /, ''));
}
beforeAll(async () => {
  door = await startDoor(4);
  client = await door.connect();
  await run("CREATE KEYSPACE n WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}", 'USE n');
});
afterAll(() => door.stop());

it('equal decimals are one clustering, which is read as it was written', async () => {
  await run(
    'CREATE TABLE c (p int, c decimal, d int, v decimal, PRIMARY KEY (p, c, d))',
    'CREATE MATERIALIZED VIEW by_v AS SELECT * FROM c WHERE p IS NOT NULL AND c IS NOT NULL AND d IS NOT NULL AND v IS NOT NULL PRIMARY KEY (p, v, c, d)',
    'INSERT INTO c (p, c, d, v) VALUES (1, 1.5, 2, 9.9)',
    'INSERT INTO c (p, c, d, v) VALUES (1, 1.50, 1, 1)',
    'UPDATE c SET v = 9.90 WHERE p = 1 AND c = 1.500 AND d = 1',
    'UPDATE c SET v = 0 WHERE p = 1 AND c IN (2.0, 100) AND d = 1',
  );
  expect(await run('SELECT c, d FROM c WHERE p = 1 AND c <= 1.5')).toEqual(['1.500 | 1', '1.5 | 2']);
  expect(await run('SELECT c FROM c WHERE p = 1 AND c > 1.5')).toEqual(['2.0', '100']);
  expect(await run('SELECT v, c FROM by_v WHERE p = 1 AND v = 9.900')).toEqual(['9.90 | 1.500', '9.9 | 1.5']);
  expect(
    await run(
      'DELETE FROM c WHERE p = 1 AND c = 1.50000',
      'DELETE v FROM c WHERE p = 1 AND c = 2 AND d = 1',
      'INSERT INTO c (p, c, d) VALUES (1, 1.50, 3) USING TIMESTAMP 1',
      'SELECT c FROM c WHERE p = 1',
    ),
  ).toEqual(['100']);
  expect(await run('SELECT c FROM by_v WHERE p = 1')).toEqual(['100']);
});

it('an index finds every spelling, each row once and in order', async () => {
  await run(
    'CREATE TABLE i (p int, c int, v decimal, t tuple<decimal, decimal>, l list<decimal>, PRIMARY KEY (p, c))',
    ...['v', 't', 'l'].map((column) => `CREATE INDEX ON i (${column})`),
  );
  const all = Array.from({ length: 300 }, (_, c) => c);
  for (const c of all) {
    const [a, b] = [`9.9${'0'.repeat(c % 3)}`, `-1.${'0'.repeat(1 + (c % 2))}`];
    await run(`INSERT INTO i (p, c, v, t, l) VALUES (1, ${c}, ${a}, (${a}, ${b}), [${a}, 9.9000])`);
  }
  await run('INSERT INTO i (p, c, v, t, l) VALUES (1, -1, 9.91, (9.9, -1.1), [99])');
  for (const relation of ['v = 9.900000', 't = (9.9, -1)', 'l CONTAINS 9.9']) {
    expect(await run(`SELECT c FROM i WHERE ${relation}`)).toEqual(all.map(String));
  }
});

it('equal decimals are one element', async () => {
  expect(
    await run(
      'CREATE TABLE e (p int PRIMARY KEY, s set<decimal>, m map<decimal, int>)',
      'INSERT INTO e (p, s, m) VALUES (1, {1.50, 2.0}, {1.50: 1})',
      'UPDATE e SET s = s - {1.5}, m[1.5] = 2 WHERE p = 1',
      'UPDATE e USING TIMESTAMP 1 SET s = s + {1.500} WHERE p = 1',
      'SELECT s, m FROM e',
    ),
  ).toEqual(['{2.0} | {1.5: 2}']);
});

it('a condition holds for a set of long elements', async () => {
  const set = `{${[...'abcde'].map((letter) => `'${'x'.repeat(260)}${letter}'`).join(', ')}}`;
  await run('CREATE TABLE l (p int PRIMARY KEY, s set<text>, v int)', `INSERT INTO l (p, s) VALUES (1, ${set})`);
  expect(await run(`UPDATE l SET v = 1 WHERE p = 1 IF s = ${set}`, 'SELECT v, s FROM l')).toEqual([`1 | ${set}`]);
});

it.each([
  ['decimal', '1234567890123456.78', 'a', '1234567890123456.78'],
  ['decimal', '1234567890123456.78', 'a + 1', /more digits than a number/],
  ['decimal', '1.25', 'a + 1', '2.25'],
  ['double', 'NaN', 'a', 'NaN'],
  ['double', '-Infinity', '-a', 'Infinity'],
  ['bigint', '1700000000123456', 'a * 1000 + 1', /compute it with BigInt/],
  ['bigint', '1700000000123456', 'BigInt(a) * 1000n + 1n', '1700000000123456001'],
  ['list<bigint>', '[1700000000123456]', 'a.map((n) => n * 1000)', /compute it with BigInt/],
])('a function on %s %s: %s', async (type, value, body, expected) => {
  const [result] = await run(
    `CREATE OR REPLACE FUNCTION f (a ${type}) CALLED ON NULL INPUT RETURNS ${type} LANGUAGE javascript AS '${body}'`,
    `SELECT n.f((${type}) ${value}) FROM system.local`,
  );
  await run('DROP FUNCTION f');
  expect(result).toEqual(typeof expected === 'string' ? expected : expect.stringMatching(expected));
});

it.each(['cosine', 'euclidean', 'dot_product'])(
  'a vector search gives the nearest rows by %s, best first',
  async (name) => {
    await run(
      `CREATE TABLE ${name} (k int PRIMARY KEY, tag int, v vector<float, 3>)`,
      `CREATE INDEX ON ${name} (v) USING 'sai' WITH OPTIONS = {'similarity_function': '${name.toUpperCase()}'}`,
      `CREATE INDEX ON ${name} (tag) USING 'sai'`,
      `INSERT INTO ${name} (k, tag) VALUES (-1, 1)`,
    );
    const vectors = await fc.sample(
      fc.noBias(fc.array(fc.integer({ min: -99, max: 99 }), { minLength: 3, maxLength: 3 })),
      {
        numRuns: 200,
        seed: 1,
      },
    );
    for (const [k, vector] of vectors.entries())
      await run(`INSERT INTO ${name} (k, tag, v) VALUES (${k}, ${k % 3}, [${vector}])`);
    for (const where of ['', 'WHERE tag = 1']) {
      const select = `SELECT similarity_${name}(v, [3, -1, 20]) FROM ${name} ${where}`;
      const all = (await run(select)).filter((score) => score !== 'null').sort((a, b) => Number(b) - Number(a));
      expect(await run(`${select} ORDER BY v ANN OF [3, -1, 20] LIMIT 7`)).toEqual(all.slice(0, 7));
    }
    expect(await run(`SELECT k FROM ${name} ORDER BY v ANN OF [1, 1, 1]`)).toEqual([
      expect.stringContaining('requires a LIMIT'),
    ]);
  },
);

it('a write reads no collection that it leaves alone, whatever indexes and views have of it', async () => {
  const key = 'WHERE p IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, p)';
  await run(
    'CREATE TABLE w (p int, c int, v int, s set<int>, PRIMARY KEY (p, c))',
    'CREATE INDEX ON w (s)',
    `CREATE MATERIALIZED VIEW whole AS SELECT * FROM w ${key}`,
    `CREATE MATERIALIZED VIEW narrow AS SELECT p, c FROM w ${key}`,
    'INSERT INTO w (p, c, s) VALUES (1, 1, {1, 2, 3})',
  );
  const reads = vi.spyOn(ElementList.prototype, 'add');
  await run('UPDATE w SET v = 1 WHERE p = 1 AND c = 1');
  expect(reads).not.toHaveBeenCalled();
  reads.mockRestore();
  expect(await run('SELECT v, s FROM whole')).toEqual(['1 | {1, 2, 3}']);
  expect(await run('SELECT v FROM w WHERE s CONTAINS 2')).toEqual(['1']);
});

const SASI = "'org.apache.cassandra.index.sasi.SASIIndex'";

it('a condition that no index serves is warned of', async () => {
  await run(
    'CREATE TABLE r (p int PRIMARY KEY, v int, t text)',
    "CREATE INDEX ON r (v) USING 'sai'",
    `CREATE CUSTOM INDEX ON r (t) USING ${SASI}`,
  );
  expect((await client.query("SELECT p FROM r WHERE t LIKE 'a%'")).join()).toContain('reads the whole table');
  for (const where of ['v = 1', 'v > 1'])
    expect(await client.query(`SELECT p FROM r WHERE ${where}`)).toEqual(['p int']);
});

it('options without an effect are accepted with a warning', async () => {
  const index = (column: string, options: string, using = "'sai'"): string =>
    `CREATE CUSTOM INDEX ON unused (${column}) USING ${using} WITH OPTIONS = {${options}}`;
  for (const [text, ...warnings] of [
    [
      'CREATE TABLE unused (p int PRIMARY KEY, a text, b text, v vector<float, 2>) WITH cdc = true',
      'cdc has no effect',
    ],
    ["ALTER TABLE unused WITH comment = 'other'"],
    ['ALTER TABLE unused WITH cdc = false'],
    ['ALTER TABLE unused WITH cdc = TRUE', 'cdc has no effect'],
    [index('b', "'case_sensitive': 'false'")],
    [index('v', "'similarity_function': 'cosine', 'source_model': 'bert'"), ': source_model.'],
    [index('a', "'mode': 'CONTAINS', 'is_literal': 'true'", SASI), ': is_literal.'],
  ] as const) {
    expect(await client.query(text), text).toEqual(
      [...warnings, 'schema '].map((part) => expect.stringContaining(part)),
    );
  }
});
