import { afterEach, expect, it } from 'vitest';
import { shrinkThresholds, shrunkThresholds } from '../../../base/thresholds.ts';
import { keysRead } from '../routing/keys-read.test-support.ts';
import { SchemaRig } from '../schema/schema.test-support.ts';
import type { Operator, Predicate, RowRead } from './commands.ts';
import { IndexRead } from './index-read.ts';
import { TestTable, toWire } from './rows.test-support.ts';
import { TestTablet } from './test-tablet.test-support.ts';

const RING = { kind: 'tokens', first: -(2n ** 63n), last: 2n ** 63n - 1n } as const;

afterEach(() => shrinkThresholds(null));

/** One partition of 400 rows. The index on `late` has come after them, and is not ready. */
async function start() {
  const rig = await SchemaRig.withKeyspace();
  await rig.run('CREATE TABLE t (p int, q int, c int, s int static, a int, b int, late int, PRIMARY KEY ((p, q), c))');
  for (const column of ['q', 's', 'a', 'b', 'late']) await rig.run(`CREATE INDEX ON t (${column}) USING 'sai'`);
  const tablet = new TestTablet();
  const indexes = rig.table('t').indexes.map((index) => ({ ...index, isReady: index.column !== 'late' }));
  const before = new TestTable(
    tablet,
    { ...rig.table('t'), indexes: indexes.filter(({ isReady }) => isReady) },
    [1, 1],
  );
  before.update(null, { s: 1 });
  for (let c = 0; c < 400; c += 1) before.insert(before.clustering(c), { a: c % 2, b: c % 25, late: c });
  const t = new TestTable(tablet, { ...rig.table('t'), indexes }, [1, 1]);
  const is = (name: string, operator: Operator, value: number): Predicate => {
    const column = t.column(name);
    return { column, operator, element: null, values: [toWire(column.type, value)] };
  };
  return { t, is };
}

it('the indexes tell whether few rows are left', async () => {
  const { t, is } = await start();
  const leavesAtMost = (count: number, ...filter: readonly Predicate[]) => {
    const read = { table: t.table, source: RING, filter, reversed: false, after: null } as RowRead;
    return t.tablet.run((transaction) => IndexRead.of(transaction, read, 0)?.leavesAtMost(count));
  };
  expect([7, 8].map((count) => leavesAtMost(count, is('a', '=', 1), is('b', '=', 3)))).toEqual([false, true]);
  expect([31, 32].map((count) => leavesAtMost(count, is('b', '<', 2)))).toEqual([false, true]);
  expect(leavesAtMost(10, is('s', '=', 1))).toBe(false);
  expect(leavesAtMost(10, is('late', '=', 1))).toBeUndefined();
});

it('an index that is not ready is not used', async () => {
  const { t, is } = await start();
  for (const late of [is('late', '=', 399), is('late', '>', 398)])
    expect(t.select({ source: RING, columns: ['c'], filter: [is('a', '=', 1), late] })).toEqual([[399]]);
});

it('a range with too many entries is tried by one piece, and scanned by the others', async () => {
  const { t, is } = await start();
  const isFit = ({ 'cql.read.rangeEntries': entries = 0, 'cql.read.keys': keys } = shrunkThresholds()): boolean =>
    entries > 20 && entries < 32 && keys === undefined;
  for (let seed = 1; !isFit(); seed += 1) shrinkThresholds(seed);
  const { all } = await keysRead(async () => {
    expect(t.select({ source: RING, columns: ['c'], filter: [is('b', '>', 22)], pageSize: 4 })).toHaveLength(32);
  });
  expect(all).toBeLessThan(480);
});

it('conditions that have no row in common are read in bounded pieces', async () => {
  const { t, is } = await start();
  const needed = ['cql.read.keys', 'cql.read.indexEntries'];
  for (let seed = 1; !needed.every((name) => (shrunkThresholds()[name] ?? 99) < 8); seed += 1) shrinkThresholds(seed);
  const filter = [is('a', '=', 0), is('a', '=', 1)];
  const { most } = await keysRead(async () => expect(t.select({ source: RING, filter })).toEqual([]));
  expect(most).toBeLessThan(100);
});
