/**
 * Writes with time stamps give the same rows in any order, also when some come twice. With CASSANDRA=host:port those rows must be
 * Cassandra's too. SEED and ROUNDS choose other cases.
 */

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { shrinkThresholds } from '../../../base/thresholds.ts';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import { WireClient } from './wire-client.test-support.ts';

const CASSANDRA = process.env['CASSANDRA'];
const SEED = Number(process.env['SEED'] ?? 1);
const ROUNDS = Number(process.env['ROUNDS'] ?? 20);
const ORDERS = 4;
const REQUESTS = 14;
/** Few, so that many are equal. */
const STAMPS = 8;

const SCHEMA = [
  'DROP KEYSPACE IF EXISTS shuffled',
  "CREATE KEYSPACE shuffled WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  'USE shuffled',
  'CREATE TYPE pair (a int, b int)',
  `CREATE TABLE t (p int, c int, d int, z int static, v text, s set<int>, l list<int>, m map<int, text>, u pair, PRIMARY KEY (p, c, d))
     WITH CLUSTERING ORDER BY (c ASC, d DESC)`,
  'CREATE TABLE w (p int, c int, v text, PRIMARY KEY (p, c))',
  'CREATE INDEX ON w (v)',
  'CREATE MATERIALIZED VIEW by_c AS SELECT * FROM w WHERE p IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, p)',
  'CREATE MATERIALIZED VIEW by_v AS SELECT * FROM w WHERE p IS NOT NULL AND c IS NOT NULL AND v IS NOT NULL PRIMARY KEY (p, v, c)',
  'CREATE INDEX ON t (s)',
  'CREATE INDEX ON t (entries(m))',
  'CREATE INDEX ON t (z)',
];
const READS = [
  'SELECT c, d, z, v, s, l, m, u, writetime(z), writetime(v), writetime(s), writetime(m) FROM t WHERE p = $p',
  'SELECT c, v, writetime(v) FROM w WHERE p = $p',
  "SELECT c FROM w WHERE p = $p AND v = 'b'",
  'SELECT c, v FROM by_c WHERE c IN (0, 1, 2) AND p = $p',
  'SELECT v, c FROM by_v WHERE p = $p',
  'SELECT c, d FROM t WHERE p = $p AND s CONTAINS 1',
  "SELECT c, d FROM t WHERE p = $p AND m[1] = 'ab'",
  'SELECT c, d FROM t WHERE p = $p AND z = 1',
];

interface Request {
  readonly stamp: number;
  readonly statements: readonly string[];
}

function statementOf(prng: Prng, stamp: number, listed: Set<number>): string {
  const [c, d, n] = [prng.below(3), prng.below(2), prng.below(3)];
  const text = prng.pick(["'aa'", "'b'", "''"]);
  const row = `WHERE p = $p AND c = ${c} AND d = ${d}`;
  const range = `c ${prng.pick(['<', '<=', '>', '>='])} ${c}`;
  // Lists with one stamp are joined in the order of arrival, so each stamp assigns one at most.
  const list = listed.has(stamp) ? '[]' : `[${stamp}, 0]`;
  const assignment = prng.pick([
    ...[`v = ${text}`, 'v = null', `z = ${n}, v = ${text}`, 'z = null, v = null', `l = ${list}`, 'l = null'],
    ...[`s = {${n}}`, `s = s + {${n}}`, `s = s - {${n}}`, 's = null', `u.a = ${n}`, 'u.b = null', `u = {b: ${n}}`],
    ...[`m = {${n}: ${text}}`, `m[${n}] = ${text}`, `m[${n}] = null`, `m[${n}] = ${text}, m[1] = 'ab'`],
  ]);
  if (assignment.startsWith('l = ')) listed.add(stamp);
  const write = prng.pick([
    `UPDATE t SET ${assignment} ${row}`,
    `INSERT INTO t (p, c, d) VALUES ($p, ${c}, ${d})`,
    `INSERT INTO t (p, c, d, v, s, m, u) VALUES ($p, ${c}, ${d}, ${text}, {0, 1}, {1: ${text}}, {a: 1, b: 1})`,
    `INSERT INTO w (p, c, v) VALUES ($p, ${c}, ${text})`,
  ]);
  const deletion = prng.pick([
    `DELETE ${prng.pick(['v', 's', 'l', 'm', 'u', `m[${n}]`, 'u.a'])} FROM t ${row}`,
    `DELETE FROM t ${row}`,
    `DELETE FROM t WHERE p = $p AND c = ${c}${prng.pick(['', ` AND d < ${d}`, ` AND d >= ${d}`])}`,
    `DELETE FROM t WHERE p = $p AND c >= ${c} AND c <= ${c + d}`,
    `DELETE FROM ${prng.pick(['t', 'w'])} WHERE p = $p${prng.pick(['', ` AND ${range}`, ` AND ${range}`])}`,
  ]);
  if (prng.chance(0.25)) return deletion;
  return prng.chance(0.4) ? `UPDATE t SET ${assignment} ${row}` : write;
}

function requestOf(prng: Prng, listed: Set<number>): Request {
  const stamp = 1 + prng.below(STAMPS);
  return { stamp, statements: Array.from({ length: 1 + prng.below(3) }, () => statementOf(prng, stamp, listed)) };
}

function shuffled<T>(prng: Prng, items: readonly T[]): T[] {
  const left = [...items];
  return items.flatMap(() => left.splice(prng.below(left.length), 1));
}

/** What is read of the partition after the requests. */
async function outcome(client: WireClient, requests: readonly Request[], partition: number): Promise<string[]> {
  const own = (text: string): string => text.replaceAll('$p', String(partition));
  for (const { statements, stamp } of requests) {
    const [only, ...others] = statements.map(own);
    const answer = others.length === 0 ? client.query(only as string, stamp) : client.batch(statements.map(own), stamp);
    expect((await answer).at(-1), statements.join('; ')).toBe('done');
  }
  const lines: string[] = [];
  for (const read of READS) lines.push(...(await client.query(own(read))));
  expect(lines.filter((line) => line.startsWith('error'))).toEqual([]);
  return lines;
}

let door: TestDoor;
let client: WireClient;
let cassandra: WireClient | undefined;

beforeAll(async () => {
  shrinkThresholds(SEED);
  door = await startDoor(8, undefined, 3);
  client = await door.connect();
  const [host = '', port] = CASSANDRA?.split(':') ?? [];
  if (CASSANDRA !== undefined) cassandra = await WireClient.connect(host, Number(port));
  for (const text of SCHEMA) await Promise.all([client.query(text), cassandra?.query(text)]);
}, 120_000);

afterAll(async () => {
  cassandra?.close();
  await door.stop();
  shrinkThresholds(null);
});

it('stamped writes give the same rows in any order', { timeout: 600_000 }, async () => {
  for (let round = 0; round < ROUNDS; round += 1) {
    const prng = new Prng(SEED + round);
    const listed = new Set<number>();
    const requests = Array.from({ length: REQUESTS }, () => requestOf(prng, listed));
    const inOrder = requests.toSorted((a, b) => a.stamp - b.stamp);
    const expected = await outcome(client, inOrder, round * ORDERS);
    const shown = `SEED=${SEED + round} ${JSON.stringify(inOrder, null, 1)}`;
    if (cassandra !== undefined) expect(expected, shown).toEqual(await outcome(cassandra, requests, round));
    for (let order = 1; order < ORDERS; order += 1) {
      const repeated = requests.filter(() => prng.chance(0.3));
      const others = shuffled(prng, [...requests, ...repeated]);
      expect(await outcome(client, others, round * ORDERS + order), shown).toEqual(expected);
    }
  }
});
