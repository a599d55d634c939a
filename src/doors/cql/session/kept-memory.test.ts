/** What clients can make the CQL door keep is counted at about its real size. */

import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../base/log.ts';
import { doorCacheMemory } from '../../common/cache-share.ts';
import { emptyCaches, expectCached, retained_bytes, spreadOut } from '../../common/retained.test-support.ts';
import { SlowStatements } from '../../common/slow-statements.ts';
import { startDoor, type TestDoor } from '../conformance/test-door.test-support.ts';
import type { Prepared, WireClient } from '../conformance/wire-client.test-support.ts';

const list = (count: number, item: (index: number) => string): string =>
  Array.from({ length: count }, (_, index) => item(index)).join(', ');
const wideTable = (name: string, extra = ''): string =>
  `CREATE TABLE ${name} (k int PRIMARY KEY, ${list(300, (c) => `c${c} text${extra}`)})`;

let door: TestDoor;
let client: WireClient;

beforeAll(async () => {
  door = await startDoor(2, undefined, 2);
  client = await door.connect();
  await client.run(
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    'USE ks',
    'CREATE TABLE t (k int, c int, v text, PRIMARY KEY (k, c))',
    wideTable('wide'),
    wideTable('masked', ' MASKED WITH DEFAULT'),
  );
});

afterAll(() => door.stop());

async function prepare(text: string): Promise<Prepared> {
  const prepared = await client.prepare(text);
  expect(prepared).toHaveProperty('id');
  return prepared as Prepared;
}

test.each<[string, number, (index: number) => string]>([
  ['short reads', 400, (i) => `SELECT v FROM t WHERE k = ${i} AND c > ?`],
  ['short writes', 400, (i) => `INSERT INTO t (k, c, v) VALUES (${i}, ?, 'value ${i}')`],
  ['long literals', 40, (i) => `UPDATE t SET v = '${'x'.repeat(20_000)}' WHERE k = ${i} AND c = 1`],
  ['long lists', 20, (i) => `SELECT v FROM t WHERE k IN (${list(500, (k) => `${k + i}`)})`],
  [
    'many markers',
    20,
    (i) => `INSERT INTO wide (k, ${list(300, (c) => `c${c}`)}) VALUES (${i}, ${list(300, () => '?')})`,
  ],
  ['batches', 20, (i) => `BEGIN BATCH ${`UPDATE t SET v = 'v' WHERE k = ${i} AND c = 1; `.repeat(50)}APPLY BATCH`],
  ['all of many columns', 30, (i) => `SELECT * FROM wide WHERE k = ${i}`],
  ['many masked columns', 20, (i) => `SELECT * FROM masked WHERE k = ${i}`],
  ['JSON for many columns', 30, (i) => `INSERT INTO wide JSON ? USING TTL ${i}`],
  ['conditions on many columns', 40, (i) => `INSERT INTO wide (k) VALUES (${i}) IF NOT EXISTS`],
])('prepared statements: %s', async (_name, count, textOf) => {
  await expectCached(() => spreadOut(count, (index) => prepare(textOf(index))));
});

test.each<[string, number, (index: number) => string]>([
  ['short reads', 200, (i) => `SELECT v AS v${i} FROM t WHERE k = ${i}`],
  ['long lists', 10, (i) => `SELECT v FROM t WHERE k = 1 AND c IN (${list(500 + i, (c) => `${c}`)})`],
  ['many columns', 30, (i) => `SELECT ${list(200 + i, (c) => `c${c}`)} FROM wide WHERE k = ${i}`],
])('plans of queries, with what their execution leaves: %s', async (_name, count, textOf) => {
  await expectCached(() => spreadOut(count, (index) => client.run(textOf(index))));
});

test('a plan of INSERT JSON does not keep its last values', async () => {
  const json = Buffer.from(JSON.stringify({ k: 1, c0: 'x'.repeat(100_000) }));
  await expectCached(() =>
    spreadOut(20, async (index) => client.execute(await prepare(`INSERT INTO wide JSON ? USING TTL ${index}`), [json])),
  );
});

test('statements do not keep the schemas that they were prepared for', async () => {
  // Background work lets go of an old schema of its own, which must not fall between the two measurements.
  door.clock.standStill = true;
  onTestFinished(() => {
    door.clock.standStill = false;
  });
  emptyCaches();
  await spreadOut(20, async (index) => {
    await prepare(`SELECT * FROM wide WHERE k = ${index}`);
    await client.run(`ALTER TABLE wide ADD added${index} int`);
  });
  await prepare('SELECT v FROM t');
  const before_bytes = await retained_bytes();
  expect(doorCacheMemory.used_bytes).toBeLessThan(100_000);
  emptyCaches();
  expect(before_bytes - (await retained_bytes())).toBeLessThan(400_000);
});

test('the slow log does not keep the statements whose beginnings it shows', async () => {
  const slow = new SlowStatements('CQL', { logger: silentLogger, clock: door.clock }, 1);
  const before_bytes = await retained_bytes();
  for (let index = 0; index < 32; index += 1) slow.add(Buffer.alloc(500_000, 65).toString().slice(0, 100), '', '', 1);
  expect((await retained_bytes()) - before_bytes).toBeLessThan(2_000_000);
  expect(slow.recent).toHaveLength(32);
});
