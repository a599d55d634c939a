/** A cluster that defers deletions, and whose background hardly gets on, answers as one that carries them out at once. */
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { shrinkThresholds, shrunkThresholds } from '../../../base/thresholds.ts';
import { TABLE_SPACE_FIRST } from '../../../cluster/routing/key-spaces.ts';
import { startDoor } from '../conformance/test-door.test-support.ts';
import { DeferredDeletions } from '../rows/deferred-deletions.ts';
import { spaceOfKey } from '../rows/layout.ts';
import { Deferrals } from './deferrals.ts';
import { DeletionSweep } from './deletion-sweep.ts';
import { ViewCourier } from './views/courier.ts';

const SCHEMA = [
  "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  'USE ks',
  'CREATE TABLE t (k int, c int, s int static, v int, e set<int>, l list<int>, PRIMARY KEY (k, c))',
  'CREATE INDEX ON t (v)',
  'CREATE INDEX ON t (s)',
  'CREATE TABLE plain (k int, c int, s int static, v int, e set<int>, l list<int>, PRIMARY KEY (k, c))',
  'CREATE TABLE u (k int, c int, s int, v int, e set<int>, l list<int>, PRIMARY KEY (k, c))',
  'CREATE MATERIALIZED VIEW by_v AS SELECT * FROM u WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)',
];

afterEach(() => {
  vi.restoreAllMocks();
  shrinkThresholds(null);
});

async function start(order: string) {
  const door = await startDoor(2);
  onTestFinished(() => door.stop());
  const client = await door.connect();
  for (const text of [...SCHEMA, `UPDATE system_views.settings SET value = '${order}' WHERE name = 'write_order'`])
    expect((await client.query(text))[0]).not.toMatch(/^error/);
  const keyCount = () => [...door.rig.entries().keys()].filter((key) => spaceOfKey(key) >= TABLE_SPACE_FIRST).length;
  return { ...door, client, keyCount };
}

function randomWrite(prng: Prng, table: string, k: number, isStamped: boolean): string {
  const [c, n] = [prng.below(10), prng.below(2)];
  const rows = `WHERE k = ${k} AND c IN (${Array.from({ length: 6 }, () => prng.below(10))})`;
  const row = `WHERE k = ${k} AND c = ${c}`;
  const range = `DELETE FROM ${table} WHERE k = ${k} AND c >= ${c - 4} AND c < ${c + 3}`;
  const insert = `INSERT INTO ${table} (k, c, s, l) VALUES (${k}, ${c}, ${n}, [${n}, 2])`;
  return prng.pick([
    `UPDATE ${table} SET v = ${n} ${rows}`,
    `UPDATE ${table} SET v = ${n}, l = [${c}] ${rows}`,
    `UPDATE ${table} SET e = e + {${n}} ${rows}`,
    `UPDATE ${table} SET l[0] = 7 ${row}`,
    `UPDATE ${table} SET v = 1 ${row} IF ${isStamped ? 'v = 9 AND e = {9}' : 'EXISTS'}`,
    insert,
    range,
    `DELETE FROM ${table} ${prng.chance(0.7) ? `WHERE k = ${k}` : row}`,
    `BEGIN BATCH ${range}; ${insert}; APPLY BATCH`,
  ]);
}

it.each([
  { seed: 100, order: 'timestamp', isStamped: true },
  { seed: 200, order: 'timestamp', isStamped: false },
  { seed: 300, order: 'arrival', isStamped: false },
])('in the order of $order, with stamps: $isStamped', async ({ seed, order, isStamped }) => {
  const needed = ['keysAtOnce', 'keysPerStep', 'rowsAlwaysRead'].map((name) => `cql.delete.${name}`);
  for (let i = seed; !needed.every((name) => (shrunkThresholds()[name] ?? 99) < 5); i += 1) shrinkThresholds(i);
  const [lazy, eager] = await Promise.all([start(order), start(order)]);
  const prng = new Prng(seed);
  const { run } = DeletionSweep.prototype;
  let steps = 0;
  vi.spyOn(DeletionSweep.prototype, 'run').mockImplementation(function (this: DeletionSweep, transaction) {
    run.call(this, transaction, { spend: () => steps-- > 0 });
  });
  vi.spyOn(DeletionSweep.prototype, 'settle').mockReturnValue(false);
  vi.spyOn(ViewCourier.prototype, 'awaitDeletion').mockImplementation((_source, _id, waiter) => waiter.viewsCarried());
  const deferrals = vi.spyOn(DeferredDeletions.prototype, 'defer');
  const compare = async (text: string, stamp?: number): Promise<void> => {
    const answer = await lazy.client.query(text, stamp);
    const undeferred = vi.spyOn(Deferrals.prototype, 'over').mockReturnValue(null);
    const expected = await eager.client.query(text, stamp);
    undeferred.mockRestore();
    expect(answer, text).toEqual(expected);
  };
  for (let step = 0; step < 180; step += 1) {
    const [table, k] = [prng.pick(['t', 'u', 'plain']), prng.below(2)];
    steps = prng.below(2);
    if (step % 40 === 39) for (const { id } of lazy.rig.tablets) lazy.rig.setLeader(id, 1);
    await compare(randomWrite(prng, table, k, isStamped), isStamped ? step + prng.below(30) : undefined);
    await compare(`SELECT * FROM ${table}`);
    const slice = `k = ${k} AND c > ${prng.below(5)} AND c < ${5 + prng.below(5)} ORDER BY c DESC`;
    await compare(`SELECT * FROM ${table} WHERE ${prng.pick([slice, slice, 'v = 1', 's = 1'])} ALLOW FILTERING`);
  }
  expect(deferrals.mock.calls.length).toBeGreaterThan(10);
  vi.restoreAllMocks();
  for (const { id } of lazy.rig.tablets) lazy.rig.setLeader(id, 1);
  await vi.waitFor(() => compare('SELECT * FROM by_v'), 30_000);
  await expect.poll(() => lazy.keyCount() <= eager.keyCount(), { timeout: 30_000 }).toBe(true);
});
