/** The background on rows with large collections: a piece of its work is bounded, since everybody waits for it. */
import { afterEach, expect, it, vi } from 'vitest';
import { LeaderTransaction } from '../../../tablet/tablet-transaction.ts';
import { TestTable } from '../rows/rows.test-support.ts';
import { SchemaRig } from '../schema/schema.test-support.ts';
import { startCluster } from './cluster.test-support.ts';

const ROWS = 30;
const ELEMENTS = 500;

afterEach(() => vi.restoreAllMocks());

it('an index is built a few thousand entries at a time', async () => {
  const rig = await SchemaRig.withKeyspace();
  await rig.run('CREATE TABLE t (k int, c int, s set<int>, PRIMARY KEY (k, c))');
  const cluster = await startCluster(rig, 1, 1);
  const store = cluster.storeOf(0);
  const rows = new TestTable(store, rig.table('t'));
  const s = Array.from({ length: ELEMENTS }, (_, i) => i);
  for (let c = 0; c < ROWS; c += 1) rows.insert(rows.clustering(c), { s });
  await rig.run('CREATE INDEX by_s ON t (s)');
  const puts = vi.spyOn(LeaderTransaction.prototype, 'put');
  const pieces: number[] = [];
  const submit = store.replica.submit.bind(store.replica);
  vi.spyOn(store.replica, 'submit').mockImplementation((operation) => {
    const before = puts.mock.calls.length;
    submit(operation);
    pieces.push(puts.mock.calls.length - before);
  });
  await cluster.settle(3);
  expect(rig.table('t').indexes[0]?.isReady).toBe(true);
  expect(pieces.reduce((sum, count) => sum + count, 0)).toBeGreaterThanOrEqual(ROWS * ELEMENTS);
  expect(Math.max(...pieces)).toBeLessThan(5 * ELEMENTS + 10);
});
