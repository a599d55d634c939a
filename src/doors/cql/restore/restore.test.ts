/** A state with open batches and undelivered view updates, moved into another number of tablets. */
import { expect, it } from 'vitest';
import { entriesIn } from '../../../cluster/backup/items.ts';
import { TABLE_SPACE_FIRST } from '../../../cluster/routing/key-spaces.ts';
import { Outcome } from '../../../tablet/operation.ts';
import { LeaderTransaction } from '../../../tablet/tablet-transaction.ts';
import type { Modification } from '../language/ast.ts';
import { parse } from '../language/parse.ts';
import { planModification } from '../planning/modification.ts';
import { PrepareContext } from '../planning/prepare-context.ts';
import { writesOf } from '../planning/write-execution.ts';
import { startCluster, type TestCluster } from '../routing/cluster.test-support.ts';
import { copyPiece } from '../routing/sections/section-state.ts';
import { spaceBytes } from '../rows/layout.ts';
import { LongKeys } from '../rows/long-keys.ts';
import { Space, tombstoneHead } from '../rows/tablet-keys.ts';
import { TestTablet } from '../rows/test-tablet.test-support.ts';
import { CQL_SECTION } from '../schema/records.ts';
import { SchemaRig } from '../schema/schema.test-support.ts';
import type { Evaluation } from '../types/value.ts';
import { finishOpenWork, type SealedState } from './open-work.ts';
import { ROW_LOADER, RowItems } from './row-items.ts';
import { oneKeyspace, SCHEMA_RESTORER, tablesIn } from './schema-restorer.ts';

const ROWS = 12;
const END = '\xff';

/** One logged batch, of whose operations only the first `done` succeed. */
async function clusterAfterBatch(
  rig: SchemaRig,
  tablets: number,
  stamp: number | undefined,
  done = Number.POSITIVE_INFINITY,
): Promise<TestCluster> {
  const cluster = await startCluster(rig, 1, tablets);
  await cluster.settle();
  const parts = Array.from({ length: ROWS }, (_, k) => {
    const text = `INSERT INTO t (k, c, v, w) VALUES (${k}, '${'c'.repeat(1 + (k % 2) * 3_000)}', ${k + 50}, null) USING TTL 1000`;
    const plan = planModification(parse(text).statement as Modification, new PrepareContext(rig.schema, 'ks', []));
    return writesOf(plan.mutations({ bound: [] } as unknown as Evaluation), stamp);
  }).flat();
  let left = done;
  cluster.outcomeOf = () => (left-- > 0 ? Outcome.done : Outcome.unavailable);
  void cluster.node(1).execute({ kind: 'batch', parts }, parts[0]?.slot ?? 0);
  await cluster.settle(2);
  cluster.stop(1);
  return cluster;
}

function sealed({ stores, tablets, clock }: TestCluster): SealedState {
  const transaction = new LeaderTransaction(new TestTablet().overlay, clock);
  transaction.beginTerm(100);
  const begin = (): LeaderTransaction => {
    transaction.begin();
    return transaction;
  };
  for (const store of stores) for (const [key, value] of store.entries('', END)) begin().put(key, value);
  return { tablets, begin };
}

/** By tablet: the keys of rows, views, indexes and tombstones, and the rows that the expiry index names. */
function keysOf({ stores }: TestCluster): string[][] {
  return stores.map((store) =>
    store.run((transaction) => {
      const keys = (lo: string, hi: string) =>
        Array.from(entriesIn(new LongKeys().over(transaction, store.slotFirst), lo, hi), ([key]) => key);
      const expiring = keys(spaceBytes(Space.expiry), spaceBytes(Space.expiry + 1)).map(
        (key) => key.slice(0, 6) + key.slice(12),
      );
      const tombstones = keys(tombstoneHead(store.slotFirst), tombstoneHead(store.slotFirst) + END);
      return [...keys(spaceBytes(TABLE_SPACE_FIRST), END), ...tombstones, ...expiring]
        .filter((key) => store.owns(key))
        .sort();
    }),
  );
}

it.each([
  { done: 1, tablets: 8 },
  { done: 6, tablets: 2 },
  { done: 20, tablets: 1 },
  { done: 1, tablets: 8, stamp: 100 },
  { done: 6, tablets: 2, stamp: 100 },
])(
  'a batch sealed after $done operations is whole in $tablets tablets, stamp $stamp',
  async ({ done, tablets, stamp }) => {
    const rig = await SchemaRig.withKeyspace();
    await rig.run('CREATE TABLE t (k int, c text, v int, w int, PRIMARY KEY (k, c))');
    await rig.run('CREATE INDEX ON t (v)');
    await rig.run(
      'CREATE MATERIALIZED VIEW by_v AS SELECT * FROM t WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)',
    );
    const expected = keysOf(await clusterAfterBatch(rig, tablets, stamp));
    const source = await clusterAfterBatch(rig, 4, stamp, done);
    expect(keysOf(source).flat().length).toBeLessThan(expected.flat().length);

    const state = sealed(source);
    const schema = [...rig.catalog.section(CQL_SECTION).records];
    finishOpenWork(state, schema);
    const items = new RowItems(state, tablesIn(schema), {});
    const target = await startCluster(rig, 1, tablets);
    for (const span of target.tablets) {
      const own = [...items.rows(span), ...items.chores(span)];
      target.storeOf(span.slotFirst).run((transaction) => {
        expect(ROW_LOADER.differences(transaction, own, span)).toBe(own.length);
        ROW_LOADER.load(transaction, own, span, true);
        expect(ROW_LOADER.differences(transaction, own, span)).toBe(0);
      });
    }
    expect(keysOf(target)).toEqual(expected);
  },
);

it('the rows of a restored keyspace expire though nothing is loaded after it has appeared', async () => {
  const rig = await SchemaRig.withKeyspace();
  await rig.run('CREATE TABLE t (k int, c text, v int, w int, PRIMARY KEY (k, c))');
  const state = sealed(await clusterAfterBatch(rig, 4, undefined));
  const schema = oneKeyspace([...rig.catalog.section(CQL_SECTION).records], 'ks', 'ks');
  const spaces = Object.fromEntries(tablesIn(schema).map(({ space }) => [space, space]));
  const restored = new SchemaRig();
  const target = await startCluster(restored, 1, 2);
  const items = new RowItems(state, tablesIn(schema), spaces);
  for (const span of target.tablets)
    target
      .storeOf(span.slotFirst)
      .run((transaction) => ROW_LOADER.load(transaction, [...items.rows(span)], span, true));
  restored.catalog.serve(CQL_SECTION, (_request, records) => SCHEMA_RESTORER.publish(records, schema, spaces, false));
  await restored.catalog.change(CQL_SECTION, null);
  const rows = () => target.stores.flatMap((store) => [...store.entries(spaceBytes(TABLE_SPACE_FIRST), END)]);
  expect(rows().length).toBeGreaterThanOrEqual(ROWS);
  target.clock.now_ms += 1_001_000;
  await target.settle(100);
  expect(rows().length).toBe(0);
});

it('a deletion that is deferred at the seal goes on in the restored keyspace', async () => {
  const run = async (cluster: TestCluster, text: string) => {
    const context = new PrepareContext(cluster.rig.schema, 'ks', []);
    const plan = planModification(parse(text).statement as Modification, context);
    for (const { write, slot } of writesOf(plan.mutations({ bound: [] } as unknown as Evaluation), 100))
      await cluster.node(1).execute(write, slot);
  };
  const rowKeys = (cluster: TestCluster) =>
    [...cluster.entries().keys()].filter((key) => key > spaceBytes(TABLE_SPACE_FIRST));
  const rig = await SchemaRig.withKeyspace();
  await rig.run('CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))');
  const source = await startCluster(rig, 1, 1);
  await run(source, `UPDATE t SET v = 1 WHERE k = 1 AND c IN (${Array.from({ length: 4_200 }, (_, c) => c)})`);
  await run(source, 'DELETE FROM t WHERE k = 1 AND c > 0');
  // Its section has been divided meanwhile, and the partition is in the second half.
  const { begin } = sealed(source);
  copyPiece(begin(), 0, 4_000, '', source.node(1).services.tables);
  const tablets = [
    { slotFirst: 0, slotLast: 3_999 },
    { slotFirst: 4_000, slotLast: 16_383 },
  ];
  const schema = oneKeyspace([...rig.catalog.section(CQL_SECTION).records], 'ks', 'ks');
  const spaces = Object.fromEntries(tablesIn(schema).map(({ space }) => [space, space + 50]));
  const items = new RowItems({ begin, tablets }, tablesIn(schema), spaces);

  const restored = new SchemaRig();
  const target = await startCluster(restored, 1, 4);
  for (const span of target.tablets)
    target
      .storeOf(span.slotFirst)
      .run((transaction) => ROW_LOADER.load(transaction, [...items.rows(span)], span, true));
  expect(rowKeys(target)).toHaveLength(4_200);
  restored.catalog.serve(CQL_SECTION, (_request, records) => SCHEMA_RESTORER.publish(records, schema, spaces, false));
  await restored.catalog.change(CQL_SECTION, null);
  await target.settle();
  expect(rowKeys(target).length).toBe(1);
});
