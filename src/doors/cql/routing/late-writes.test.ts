/** Writes that are carried out after the schema has changed, or after something newer was written. */
import { beforeEach, describe, expect, it } from 'vitest';
import { encodeCommand } from '../rows/command-codec.ts';
import type { BatchWritePart, RowMutation, RowWrite } from '../rows/commands.ts';
import { slotOfKey } from '../rows/layout.ts';
import { TestTable } from '../rows/rows.test-support.ts';
import { Space, tabletHead } from '../rows/tablet-keys.ts';
import { SchemaRig } from '../schema/schema.test-support.ts';
import { SchemaRegistry } from '../schema/schema-registry.ts';
import { keysIn, startCluster, type TestCluster } from './cluster.test-support.ts';
import { Ending } from './row-context.ts';

let rig: SchemaRig;
let cluster: TestCluster;
beforeEach(async () => {
  rig = await SchemaRig.withKeyspace();
  await rig.run('CREATE TABLE t (k int, c int, v int, w int, PRIMARY KEY (k, c))');
});

const rowsOf = (k: number): TestTable => new TestTable(cluster.storeOf(slotOf(k)), rig.table('t'), [k]);
const slotOf = (k: number): number => slotOfKey(new TestTable(cluster.storeOf(0), rig.table('t'), [k]).partition);
const write = (...mutations: RowMutation[]): RowWrite => ({ kind: 'write', mutations, conditions: null });

function mutation(k: number, values: Readonly<Record<string, number>>): RowMutation {
  const rows = rowsOf(k);
  return {
    table: rows.table,
    partition: rows.partition,
    changes: [rows.upsert(rows.clustering(0), values, [], {}, true)],
  };
}

const inSpace = (space: number): number =>
  cluster.stores
    .flatMap((store) => keysIn(store))
    .filter((key) => Buffer.from(key.slice(0, 4), 'latin1').readUInt32BE(0) === space).length;

/** One key of each tablet. */
const keys = (): number[] => [
  ...new Map([0, 1, 2, 3, 4, 5, 6, 7, 8, 9].map((k) => [cluster.tabletOf(slotOf(k)).id, k])).values(),
];
const parts = (values: Readonly<Record<string, number>>): BatchWritePart[] =>
  keys().map((k) => ({ slot: slotOf(k), write: write(mutation(k, values)) }));

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe('a write that was planned before an index was made', () => {
  it('waits on a leader that lags, and keeps the index', async () => {
    const stale = rig.schema;
    let isStale = true;
    cluster = await startCluster(rig, 2, 2, (node) => {
      if (node === 1) return rig.registry;
      return {
        get schema() {
          return isStale ? stale : rig.schema;
        },
        sweeps: [],
      };
    });
    const planned = write(mutation(1, { v: 7 }));
    await rig.run('CREATE INDEX by_v ON t (v)');
    for (const { id } of cluster.tablets) cluster.setLeader(id, 1);
    await cluster.settle(3);
    expect(rig.table('t').indexes[0]?.isReady).toBe(true);
    for (const { id } of cluster.tablets) cluster.setLeader(id, 2);
    const waiting = cluster.node(2).execute(planned, slotOf(1));
    await cluster.settle(3);
    isStale = false;
    await waiting;
    expect(inSpace(rig.table('t').space)).toBe(1);
    expect(inSpace(rig.table('t').indexes[0]?.space as number)).toBe(1);
  });

  it('as part of a logged batch keeps the index', async () => {
    cluster = await startCluster(rig, 1, 8);
    const batch = parts({ v: 7 });
    const done = cluster.node(1).execute({ kind: 'batch', parts: batch }, batch[0]?.slot as number);
    // The first part is done with the log's record; the others follow when that is durable.
    await rig.run('CREATE INDEX by_v ON t (v)');
    cluster.node(1).background.round();
    await done;
    await cluster.settle(5);
    expect(rig.table('t').indexes[0]?.isReady).toBe(true);
    expect(inSpace(rig.table('t').indexes[0]?.space as number)).toBe(batch.length);
  });
});

it('a tablet asks for the schema of its index although the first piece of building it was refused', async () => {
  cluster = await startCluster(rig, 1, 1);
  const { services } = cluster.node(1);
  const store = cluster.stores[0] as never as { run: (execute: (transaction: never) => void) => void };
  const asked: unknown[] = [];
  const transaction = { term: 1, get: () => undefined, put: (key: string) => asked.push(key) };
  store.run(() => services.requireSchema(transaction as never, 0));
  store.run(() => services.requireSchema(transaction as never, 0));
  expect(asked.length).toBe(2);
});

describe('a logged batch whose node is gone', () => {
  /** Logs it on node 2, which is gone before it has sent the other parts. */
  async function interrupted(values: Readonly<Record<string, number>>): Promise<void> {
    cluster = await startCluster(rig, 3, 8);
    const batch = parts(values);
    const slot = batch[0]?.slot as number;
    const log = cluster.tabletOf(slot);
    for (const { id } of cluster.tablets) cluster.setLeader(id, id === log.id ? 2 : 3);
    const lost = cluster.node(1).execute({ kind: 'batch', parts: batch }, slot);
    while (keysIn(cluster.storeOf(slot)).length === 0) await turn();
    cluster.stop(2);
    expect((await lost).ending).toBe(Ending.unknown);
    cluster.clock.now_ms += 1_000;
  }

  it('does not overwrite what was written and acknowledged after it', async () => {
    await interrupted({ v: 1, w: 1 });
    const k = keys()[3] as number;
    expect((await cluster.node(1).execute(write(mutation(k, { v: 2 })), slotOf(k))).ending).toBe(Ending.done);
    cluster.clock.now_ms += 1_000;
    await cluster.settle(10);
    expect(rowsOf(k).select({ columns: ['v', 'w'] })).toEqual([[2, 1]]);
    for (const other of keys())
      if (other !== k) expect(rowsOf(other).select({ columns: ['v', 'w'] })).toEqual([[1, 1]]);
  });

  it('is carried on although a column and an index have gone', async () => {
    await rig.run('CREATE INDEX by_v ON t (v)');
    await interrupted({ v: 1, w: 1 });
    await rig.run('DROP INDEX by_v');
    await rig.run('ALTER TABLE t DROP w');
    await cluster.settle(10);
    for (const k of keys()) expect(rowsOf(k).select({ columns: ['v'] })).toEqual([[1]]);
  });

  it('of an earlier version, whose record has no time, is carried on', async () => {
    cluster = await startCluster(rig, 1, 8);
    const [, ...others] = parts({ v: 1 });
    const { slotFirst } = cluster.storeOf(others[0]?.slot as number);
    // As 6207b17 wrote it.
    const pieces: Uint8Array[] = [Buffer.from([0, others.length])];
    for (const [i, { slot, write: part }] of others.entries()) {
      const command = encodeCommand(part);
      const head = Buffer.alloc(8);
      head.writeUInt16BE(i + 1, 0);
      head.writeUInt16BE(slot, 2);
      head.writeUInt32BE(command.length, 4);
      pieces.push(head, command);
    }
    const key = `${tabletHead(Space.batchLog, slotFirst)}${'\0'.repeat(15)}\x01`;
    cluster.storeOf(slotFirst).run((transaction) => transaction.put(key, Buffer.concat(pieces)));
    await cluster.settle(5);
    const [, ...others_] = keys();
    for (const k of others_) expect(rowsOf(k).select({ columns: ['v'] })).toEqual([[1]]);
    expect(cluster.storeOf(slotFirst).entries(key, `${key}\x01`).size).toBe(0);
  });
});

it('a part that was held up, and left something newer as it is, makes the outcome unknown', async () => {
  cluster = await startCluster(rig, 3, 8);
  const batch = parts({ v: 1 });
  const slot = batch[0]?.slot as number;
  const k = keys()[3] as number;
  const held = cluster.tabletOf(slotOf(k)).id;
  cluster.setLeader(held, 0);
  const waiting = cluster.node(1).execute({ kind: 'batch', parts: batch }, slot);
  const start_ms = cluster.clock.now_ms;
  while (cluster.clock.now_ms < start_ms + 500) await turn();
  rowsOf(k).insert(rowsOf(k).clustering(0), { v: 2 });
  await cluster.host.flush();
  cluster.setLeader(held, 3);
  expect((await waiting).ending).toBe(Ending.unknown);
  expect(rowsOf(k).select({ columns: ['v'] })).toEqual([[2]]);
});

it('a node that has started while a dropped table was swept asks for no schema that others cannot reach', async () => {
  await rig.run('CREATE TABLE gone (k int PRIMARY KEY)');
  const { space } = rig.table('gone');
  await rig.run('DROP TABLE gone');
  rig.registry.follow();
  await rig.change({ type: 'swept', spaces: [space], slots: [[0, 0]] });
  const restarted = new SchemaRegistry(rig.catalog, []);
  cluster = await startCluster(rig, 2, 1, (node) => (node === 1 ? restarted : rig.registry));
  await cluster.settle(3);
  cluster.setLeader(1, 2);
  expect((await cluster.node(2).execute(write(mutation(1, { v: 1 })), slotOf(1))).error).toBeNull();
  // Drivers wait for all nodes to show the same.
  expect(restarted.schema.version).toBe(rig.schema.version);
});

it('progress of a sweep does not shut out a node that has not heard of it', async () => {
  await rig.run('CREATE TABLE gone (k int PRIMARY KEY)');
  const { space } = rig.table('gone');
  await rig.run('DROP TABLE gone');
  const old = { schema: rig.schema, sweeps: [] };
  cluster = await startCluster(rig, 2, 1, (node) => (node === 1 ? rig.registry : old));
  await cluster.node(1).execute(write(mutation(1, { v: 1 })), slotOf(1));
  await rig.change({ type: 'swept', spaces: [space], slots: [[0, 0]] });
  await cluster.settle(3);
  cluster.setLeader(1, 2);
  expect((await cluster.node(2).execute(write(mutation(1, { v: 2 })), slotOf(1))).error).toBeNull();
});
