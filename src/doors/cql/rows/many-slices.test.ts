/** Reads that ask for many rows that are not there: others get their turn between pieces of them. */
import { expect, test } from 'vitest';
import { SchemaRig } from '../schema/schema.test-support.ts';
import { Native } from '../types/data-type.ts';
import type { Position, Slice } from './commands.ts';
import { KEYS_MAX } from './read.ts';
import { slicesWithin, TestTable, toWire } from './rows.test-support.ts';
import { rowSlice } from './slices.ts';
import { TestTablet } from './test-tablet.test-support.ts';

const COUNT = 2 * KEYS_MAX.value + 100;

async function tableWithOneRow(): Promise<TestTable> {
  const rig = await SchemaRig.withKeyspace();
  await rig.run('CREATE TABLE t (p int, a int, b int, v int, PRIMARY KEY (p, a, b))');
  const rows = new TestTable(new TestTablet(), rig.table('t'));
  rows.insert(rows.clustering(COUNT - 1, 1), { v: 7 });
  return rows;
}

test.each([
  ['rows', false],
  ['rows', true],
  ['slices', false],
  ['slices', true],
] as const)('%s, backwards: %s', async (what, reversed) => {
  const rows = await tableWithOneRow();
  const slices = Array.from({ length: COUNT }, (_, a): Slice[] => {
    const value = toWire(Native.int, a);
    return what === 'rows'
      ? [rowSlice(rows.table, [value, toWire(Native.int, 1)])]
      : slicesWithin(rows.table, [value], null, null);
  }).flat();
  let after: Position | null = null;
  let found = 0;
  let pieces = 0;
  for (let more = true; more; pieces += 1) {
    const page = rows.page({ slices, reversed, after });
    found += page.rowCount;
    ({ last: after, more } = page);
  }
  expect(found).toBe(1);
  expect(pieces).toBe(3);
});

test.each([false, true])('no row is passed over where a piece ends between slices, backwards: %s', async (reversed) => {
  const rig = await SchemaRig.withKeyspace();
  await rig.run(
    'CREATE TABLE t (p int, a int, b int, c int, v int, PRIMARY KEY (p, a, b, c)) WITH CLUSTERING ORDER BY (a ASC, b ASC, c DESC)',
  );
  const rows = new TestTable(new TestTablet(), rig.table('t'));
  const int = (value: number): Buffer => toWire(Native.int, value);
  // `a IN (...) AND (b, c) < (1, 5)` is two slices for each a; the first piece ends between those of the middle one.
  const upper = { values: [int(1), int(5)], isInclusive: false };
  const slices = Array.from({ length: KEYS_MAX.value + 1 }, (_, a) =>
    slicesWithin(rows.table, [int(a)], null, upper),
  ).flat();
  rows.insert(rows.clustering(KEYS_MAX.value / 2, reversed ? 0 : 1, 1), { v: 7 });
  const first = rows.page({ slices, reversed });
  expect(first.rowCount + rows.page({ slices, reversed, after: first.last }).rowCount).toBe(1);
});
