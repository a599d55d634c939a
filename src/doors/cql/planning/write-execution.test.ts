/** What a client is told of a write whose parts end differently. */
import { beforeEach, expect, it } from 'vitest';
import { type CqlError, ErrorCode } from '../errors.ts';
import { keysIn, startCluster, type TestCluster } from '../routing/cluster.test-support.ts';
import type { RowWrite } from '../rows/commands.ts';
import { slotOfKey } from '../rows/layout.ts';
import { TestTable } from '../rows/rows.test-support.ts';
import { SchemaRig } from '../schema/schema.test-support.ts';
import type { ResultSink } from '../session/engine.ts';
import { WriteExecution } from './write-execution.ts';

let rig: SchemaRig;
let cluster: TestCluster;
beforeEach(async () => {
  rig = await SchemaRig.withKeyspace();
  await rig.run('CREATE TABLE t (k int, c text, v int, PRIMARY KEY (k, c))');
  cluster = await startCluster(rig, 2, 8);
});

function writeOf(k: number, c = ''): { write: RowWrite; slot: number } {
  const rows = new TestTable(cluster.storeOf(0), rig.table('t'), [k]);
  const { table, partition } = rows;
  const changes = [rows.upsert(rows.clustering(c), { v: 1 }, [], {}, true)];
  return {
    write: { kind: 'write', mutations: [{ table, partition, changes }], conditions: null },
    slot: slotOfKey(partition),
  };
}

/** The error, or undefined when it is done. */
function answerTo(writes: { write: RowWrite; slot: number }[]): Promise<CqlError | undefined> {
  return new Promise((resolve) => {
    const sink = { done: () => resolve(undefined), error: resolve } as unknown as ResultSink;
    new WriteExecution(sink, null).start(cluster.node(1).services, writes);
  });
}

const rowCount = (): number => cluster.stores.reduce((sum, store) => sum + keysIn(store).length, 0);

it('is unknown when some parts are done and others have found no leader', async () => {
  const writes = [1, 2, 3, 4, 5, 6].map((k) => writeOf(k));
  const lost = cluster.tabletOf(writes[0]?.slot as number);
  cluster.setLeader(lost.id, 0);
  expect(await answerTo(writes)).toMatchObject({
    code: ErrorCode.writeTimeout,
    detail: { writeType: 'UNLOGGED_BATCH' },
  });
  expect(rowCount()).toBeGreaterThan(0);
});

it('had no effect when no part has found a leader', async () => {
  for (const { id } of cluster.tablets) cluster.setLeader(id, 0);
  expect(await answerTo([1, 2, 3].map((k) => writeOf(k)))).toMatchObject({ code: ErrorCode.unavailable });
  expect(rowCount()).toBe(0);
});

it('is refused as a whole when a key of one part is too long', async () => {
  const answer = (): Promise<CqlError | undefined> => answerTo([writeOf(1), writeOf(2, 'x'.repeat(150_000))]);
  await expect(Promise.resolve().then(answer)).rejects.toMatchObject({ code: ErrorCode.invalid });
  expect(rowCount()).toBe(0);
});
