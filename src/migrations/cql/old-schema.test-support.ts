/** Tables, rows and backups as the releases up to 0.2 left them, made by this code. */
import { vi } from 'vitest';
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { MemoryCatalog } from '../../cluster/catalog/memory-catalog.test-support.ts';
import type { RouterRig } from '../../cluster/routing/router-rig.test-support.ts';
import type { Modification, Select } from '../../doors/cql/language/ast.ts';
import { parse } from '../../doors/cql/language/parse.ts';
import { planModification } from '../../doors/cql/planning/modification.ts';
import { PrepareContext } from '../../doors/cql/planning/prepare-context.ts';
import { SelectPlan } from '../../doors/cql/planning/select-plan.ts';
import { writesOf } from '../../doors/cql/planning/write-execution.ts';
import { finishOpenWork } from '../../doors/cql/restore/open-work.ts';
import { ROW_LOADER, RowItems } from '../../doors/cql/restore/row-items.ts';
import { oneKeyspace, SCHEMA_RESTORER, tablesIn } from '../../doors/cql/restore/schema-restorer.ts';
import { startCluster, type TestCluster } from '../../doors/cql/routing/cluster.test-support.ts';
import type { BatchWritePart } from '../../doors/cql/rows/commands.ts';
import { TestTablet } from '../../doors/cql/rows/test-tablet.test-support.ts';
import { type DdlRequest, serveSchema } from '../../doors/cql/schema/ddl.ts';
import type { Schema } from '../../doors/cql/schema/model.ts';
import { CQL_SECTION, type TableRecord } from '../../doors/cql/schema/records.ts';
import { SchemaRig } from '../../doors/cql/schema/schema.test-support.ts';
import type { Evaluation } from '../../doors/cql/types/value.ts';
import { LeaderTransaction } from '../../tablet/tablet-transaction.ts';
import { OldKeyGate } from './old-key-gate.ts';

export const NO_VALUES = { bound: [] } as unknown as Evaluation;

/** Tables and views get no `byValue` while `isOld`. */
export function serveOldSchema(catalog: MemoryCatalog, isOld: () => boolean): void {
  catalog.serve(CQL_SECTION, (request, records) => {
    const reply = serveSchema(request, records);
    if (!isOld() || (request as DdlRequest).type !== 'statement') return reply;
    for (const [key, record] of records.entries('table/')) {
      const { columns } = record as TableRecord;
      if (!columns.some(({ byValue }) => byValue)) continue;
      records.put(key, { ...(record as TableRecord), columns: columns.map(({ byValue: _, ...column }) => column) });
    }
    return reply;
  });
}

/** Commands reach tables with old keys until the result is called. */
export function openGate(): () => void {
  const open = vi.spyOn(OldKeyGate.prototype, 'refusalOf').mockReturnValue(null);
  return () => open.mockRestore();
}

export function planWrite(schema: Schema, text: string): BatchWritePart {
  const plan = planModification(parse(text).statement as Modification, new PrepareContext(schema, 'ks', []));
  const [planned] = writesOf(plan.mutations(NO_VALUES));
  assert(planned !== undefined, 'the statement names a partition');
  return planned;
}

/** The keyspace `ks` as it is now, restored into a new cluster of three tablets whose background has not run. */
export async function restored(source: RouterRig, catalog: MemoryCatalog, clock: Clock): Promise<TestCluster> {
  const rig = new SchemaRig();
  const target = await startCluster(rig, 1, 3);
  const transaction = new LeaderTransaction(new TestTablet().overlay, clock);
  transaction.beginTerm(100);
  const begin = (): LeaderTransaction => {
    transaction.begin();
    return transaction;
  };
  for (const store of source.stores) for (const [key, value] of store.entries('', '\xff')) begin().put(key, value);
  const state = { tablets: source.tablets, begin };
  const records = [...catalog.section(CQL_SECTION).records];
  finishOpenWork(state, records);
  const schema = oneKeyspace(records, 'ks', 'ks');
  const owners = tablesIn(schema).flatMap((table) => [table, ...table.indexes]);
  const spaces = Object.fromEntries(owners.map(({ space }) => [space, space + 50]));
  const items = new RowItems(state, tablesIn(schema), spaces);
  for (const span of target.tablets)
    target.storeOf(span.slotFirst).run((keys) => ROW_LOADER.load(keys, [...items.rows(span)], span, true));
  rig.catalog.serve(CQL_SECTION, (request, section) =>
    request === null ? SCHEMA_RESTORER.publish(section, schema, spaces, false) : serveSchema(request, section),
  );
  await rig.catalog.change(CQL_SECTION, null);
  return target;
}

/** How many rows a SELECT gives, or the text of its error. */
export async function countOf(cluster: TestCluster, text: string): Promise<number | string> {
  const select = new SelectPlan(parse(text).statement as Select, new PrepareContext(cluster.rig.schema, 'ks', []));
  const { error, rowCount } = await cluster.node(1).read(select.reads(NO_VALUES), null, 10_000);
  return error?.message ?? rowCount;
}
