/** Column masks, as users with different permissions see them. */
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { newRole } from '../../../cluster/access/role.ts';
import { makeVerifier } from '../../../cluster/access/scram.ts';
import { Native } from '../types/data-type.ts';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import { type Prepared, rowsOf, type WireClient } from './wire-client.test-support.ts';

let door: TestDoor;
let root: WireClient;
let ann: WireClient;

beforeAll(async () => {
  const passwords = [await makeVerifier('cassandra')];
  const roles = ['root', 'ann', 'bob'].map((name) =>
    newRole(name, { login: true, superuser: name === 'root', passwords }),
  );
  door = await startDoor(2, undefined, 1, { roles });
  [root, ann] = [await door.connect('root'), await door.connect('ann')];
  await root.run(
    "CREATE KEYSPACE m WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    'USE m',
    'CREATE TYPE pair (a text, b int)',
    `CREATE TABLE t (k int PRIMARY KEY, v text MASKED WITH mask_inner(1, null), n int MASKED WITH mask_replace(7), w int,
      m map<int, text> MASKED WITH DEFAULT, u pair MASKED WITH DEFAULT, e vector<float, 2> MASKED WITH mask_null())`,
    "CREATE INDEX ON t (e) USING 'sai'",
    "INSERT INTO t (k, v, n, w, m, u, e) VALUES (1, 'secret', 1, 2, {1: 'secret'}, {a: 'secret'}, [1, 2]) USING TIMESTAMP 5",
    'CREATE MATERIALIZED VIEW by_v AS SELECT k, v, w FROM t WHERE k IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k)',
    'CREATE TABLE hidden (p text MASKED WITH mask_null(), c timestamp MASKED WITH mask_null(), w int, PRIMARY KEY (p, c))',
    ...[1, 2, 3].map((n) => `INSERT INTO hidden (p, c, w) VALUES ('secret${n % 2}', ${n}, ${n})`),
  );
  await ann.run('USE m');
});
beforeEach(async () => {
  await root.run('REVOKE ALL ON KEYSPACE m FROM ann', 'GRANT SELECT, MODIFY ON KEYSPACE m TO ann');
});
afterAll(() => door.stop());

test.each([
  ["mask_inner('abcdef', 1, 2)", "'a***ef'"],
  ["mask_inner('abc', 2, 2, '#')", "'abc'"],
  ["mask_inner('äbc', -1, null, 'é')", "'ééé'"],
  ["mask_outer('abcdef', 1, 2, '#')", "'#bcd##'"],
  ["mask_outer('abc', 2, 9)", "'***'"],
  ["mask_hash('abc')", '0xba7816bf8f01'],
  ["mask_hash('abc', 'md5')", '0x900150983cd2'],
  ["mask_hash('abc', 'SHA-512/256')", '0x53048e268194'],
  ['mask_replace((bigint) 1, 2)', '= 2'],
  ['mask_default((tuple<text, date, list<int>, vector<int, 2>>) null)', "('****', '1970-01-01', [], [0, 0])"],
  ['mask_default((vector<vector<int, 8000>, 8000>) null)', 'at most 65536 parts'],
  ["mask_hash('abc', 'x')", 'Hash algorithm not found: x'],
  ["mask_inner('abc', 1)", 'Invalid number of arguments'],
  ["mask_inner('abc', 'a', 1)", 'requires an argument of type int'],
])('%s', async (call, expected) => {
  expect((await ann.query(`SELECT ${call} FROM system.local`)).at(-1)).toContain(expected);
});

test('every native type has a default', async () => {
  const calls = Object.keys(Native).map((name) => `mask_default((${name}) ${name === 'counter' ? 1 : null})`);
  expect((await ann.run(`SELECT ${calls.join()} FROM system.local`)).join()).not.toContain('null');
});

const ROW = "1 | null | {} | 7 | {a: '****', b: 0} | 's*****' | 2";

test.each([
  ['SELECT * FROM t', ROW],
  ['SELECT * FROM t WHERE k = 1', ROW],
  ['SELECT JSON v FROM t', `'{"v": "s*****"}'`],
  ['SELECT m[1], u.a, [v], to_json(v), n + 1, writetime(v) FROM t', `null | '****' | ['s*****'] | '"s*****"' | 8 | 5`],
  ['SELECT max(v), sum(n) FROM t', "'s*****' | 7"],
  ['SELECT DISTINCT p, token(p) FROM hidden LIMIT 1', 'null | null'],
  ['SELECT v FROM by_v', "'s*****'"],
  ['INSERT INTO t (k) VALUES (1) IF NOT EXISTS', `false | ${ROW}`],
  [
    'BEGIN BATCH INSERT INTO t (k) VALUES (1) IF NOT EXISTS; UPDATE t SET w = 0 WHERE k = 1; APPLY BATCH',
    `false | ${ROW}`,
  ],
])('%s is masked for a user without UNMASK only', async (text, masked) => {
  expect((await root.run(text)).join()).toContain('secret');
  expect(await ann.run(text)).toEqual([`= ${masked}`]);
});

test('the answer to a BATCH message is masked', async () => {
  expect(rowsOf(await ann.batch(['INSERT INTO t (k) VALUES (1) IF NOT EXISTS']))).toEqual([`= false | ${ROW}`]);
});

test.each([
  "SELECT v FROM t WHERE v > 'a' ALLOW FILTERING",
  "SELECT v FROM t WHERE m[1] = 'secret' ALLOW FILTERING",
  'SELECT v FROM t ORDER BY e ANN OF [1, 1] LIMIT 1',
  "SELECT v FROM by_v WHERE v = 'secret'",
  "SELECT p FROM hidden WHERE token(p) = token('secret0')",
  'SELECT p FROM hidden GROUP BY p, floor(c, 1h) LIMIT 1',
  "UPDATE t SET w = 0 WHERE k = 1 IF v < 'a'",
  "BEGIN BATCH DELETE FROM t WHERE k = 1 IF v < 'a'; DELETE FROM t WHERE k = 1 IF w = 2; APPLY BATCH",
])('%s needs SELECT_MASKED', async (text) => {
  await expect(ann.run(text)).rejects.toThrow('User ann has no UNMASK nor SELECT_MASKED permission');
  await root.run('GRANT SELECT_MASKED ON KEYSPACE m TO ann');
  expect(await ann.run(text)).toEqual([expect.not.stringContaining('secret')]);
});

test('rows are ordered, grouped and paged by clear keys, which paging states do not show', async () => {
  await root.run('GRANT SELECT_MASKED ON KEYSPACE m TO ann');
  const ordered = await ann.run("SELECT c, w FROM hidden WHERE p IN ('secret0', 'secret1') ORDER BY c DESC");
  expect(ordered).toEqual(['= null | 3', '= null | 2', '= null | 1']);
  for (const text of ['SELECT w FROM hidden', 'SELECT sum(w) FROM hidden GROUP BY p']) {
    expect(await ann.pages(text, 1)).toEqual(await root.pages(text, 1));
    const clear = (await root.page(text, 1, null)).pagingState;
    expect(clear?.includes('secret')).toBe(true);
    expect((await ann.page(text, 1, null)).pagingState?.includes('secret')).toBe(false);
    for (const state of [clear, Buffer.of(1)])
      expect((await ann.page(text, 1, state)).lines.join()).toContain('Invalid value for the paging state');
  }
});

test.each(['t WHERE k = 1', 'by_v'])('a prepared SELECT from %s follows masks and permissions', async (from) => {
  const prepared = (await root.prepare(`SELECT w FROM ${from}`)) as Prepared;
  for (const [change, seen] of [
    ['ALTER TABLE t ALTER w MASKED WITH DEFAULT', 0],
    ['GRANT UNMASK ON t TO ann', 2],
    ['REVOKE UNMASK ON t FROM ann', 0],
    ['ALTER TABLE t ALTER w MASKED WITH mask_replace(9)', 9],
    ['ALTER TABLE t ALTER w DROP MASKED', 2],
  ] as const) {
    await root.run(change);
    expect(rowsOf(await root.execute(prepared, []))).toEqual(['= 2']);
    expect(rowsOf(await ann.execute(prepared, [])), change).toEqual([`= ${seen}`]);
  }
});

test('the schema shows masks, which stay through RENAME and ADD IF NOT EXISTS', async () => {
  await root.run(
    'CREATE TABLE s (k int MASKED WITH DEFAULT PRIMARY KEY)',
    'ALTER TABLE s RENAME k TO id',
    "ALTER TABLE s ADD IF NOT EXISTS (id int, x text MASKED WITH mask_outer(1, null, '#'))",
    'ALTER TABLE s ALTER IF EXISTS nothing DROP MASKED',
  );
  const [described] = await ann.run('DESCRIBE TABLE s');
  expect(described).toContain('id int MASKED WITH system.mask_default() PRIMARY KEY');
  expect(described).toContain("x text MASKED WITH system.mask_outer(1, null, ''#'')");
  expect(
    await ann.run("SELECT * FROM system_schema.column_masks WHERE keyspace_name = 'm' AND table_name = 's'"),
  ).toEqual([
    "= 'm' | 's' | 'id' | [] | [] | [] | 'system' | 'mask_default'",
    "= 'm' | 's' | 'x' | [false, true, false] | ['int', 'int', 'text'] | ['1', '', '#'] | 'system' | 'mask_outer'",
  ]);
});

test.each([
  ['v MASKED WITH mask_hash()', 'return type is blob'],
  ["v MASKED WITH mask_inner(1, 1, 'ab')", 'should be single-character'],
  ['n MASKED WITH mask_inner(1, 1)', 'requires an argument of type'],
  ["n MASKED WITH mask_replace('a')", 'Type error'],
  ['n MASKED WITH abs()', 'Not-masking function abs()'],
  ['n MASKED WITH nothing(1)', 'Unable to find masking function for n'],
  ['n MASKED WITH other.f()', 'same keyspace'],
  ['v MASKED WITH mask_replace(to_json(now()))', 'must be a constant'],
  ['x DROP MASKED', "Column with name 'x' doesn't exist"],
])('ALTER %s is refused', async (rest, text) => {
  await expect(root.run(`ALTER TABLE t ALTER ${rest}`)).rejects.toThrow(text);
});

test("a user's function is a mask, and its errors tell no values", async () => {
  const head = 'CREATE OR REPLACE FUNCTION cut(v text, n int) CALLED ON NULL INPUT RETURNS text LANGUAGE javascript';
  const insert = "INSERT INTO own (k, v) VALUES (1, 'secret') IF NOT EXISTS";
  await root.run(
    `${head} AS 'v.slice(0, n)'`,
    'CREATE TABLE own (k int PRIMARY KEY, v text MASKED WITH cut(2))',
    insert,
  );
  expect(await ann.run('SELECT v FROM own')).toEqual(["= 'se'"]);
  await root.run(`${head} AS 'throw new Error(v)'`, 'GRANT ALTER ON own TO ann');
  for (const text of ['SELECT v FROM own', insert]) await expect(ann.run(text)).rejects.toThrow(/mask 'm.cut' failed$/);
  await expect(ann.run('ALTER TABLE own ALTER v MASKED WITH cut(1)')).rejects.toThrow('no EXECUTE permission');
  await expect(root.run('DROP FUNCTION cut')).rejects.toThrow('referenced by column masks in tables own');
  await root.run('ALTER TABLE own ALTER v DROP MASKED', 'DROP FUNCTION cut');
});

test('whoever has all permissions but those on masks can grant ALL', async () => {
  await root.run('CREATE TABLE old (k int PRIMARY KEY)');
  for (const permission of ['ALTER', 'DROP', 'SELECT', 'MODIFY', 'AUTHORIZE'])
    await root.run(`GRANT ${permission} ON old TO ann`);
  await ann.run('GRANT ALL ON old TO bob');
  await expect(ann.run('GRANT UNMASK ON old TO bob')).rejects.toThrow('no UNMASK permission');
  for (const user of ['ann', 'bob']) expect((await root.run(`LIST ALL OF ${user}`)).join()).not.toContain('MASK');
  await root.run('GRANT ALL ON old TO bob');
  expect(await root.run('LIST UNMASK, SELECT_MASKED OF bob')).toHaveLength(2);
});
