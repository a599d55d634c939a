import { expect, test } from 'vitest';
import type { SectionContent } from '../../../cluster/backup/restore-steps.ts';
import type { CatalogRecords } from '../../../cluster/catalog/catalog.ts';
import { tableText } from '../schema/create-text.ts';
import { serveSchema } from '../schema/ddl.ts';
import { CQL_SECTION } from '../schema/records.ts';
import { SchemaRig } from '../schema/schema.test-support.ts';
import { WRITE_ORDER } from '../schema/write-order.ts';
import { oneKeyspace, SCHEMA_RESTORER } from './schema-restorer.ts';

async function backupOf(...statements: string[]): Promise<SectionContent> {
  const rig = await SchemaRig.withKeyspace();
  for (const text of statements) await rig.run(text);
  return [...rig.catalog.section(CQL_SECTION).records];
}

function step({ catalog }: SchemaRig, work: (records: CatalogRecords) => unknown): Promise<unknown> {
  catalog.serve(CQL_SECTION, (request, records) => (request === null ? work(records) : serveSchema(request, records)));
  return catalog.change(CQL_SECTION, null);
}

/** Resolves with what publishes it. */
async function begin(rig: SchemaRig, content: SectionContent, isWhole = false): Promise<() => Promise<unknown>> {
  const spaces = await step(rig, (records) => SCHEMA_RESTORER.reserve(records, content, isWhole));
  return () => step(rig, (records) => SCHEMA_RESTORER.publish(records, content, spaces, isWhole));
}

test.each(['System', 'SYSTEM_AUTH'])('no keyspace is restored as %s, which could not be dropped', async (as) => {
  const content = await backupOf();
  expect(() => oneKeyspace(content, 'ks', as)).toThrow('cannot name a keyspace');
});

test('a name that leaves no room for that of a type is refused before anything is loaded', async () => {
  const content = await backupOf(`CREATE TYPE ${'t'.repeat(1_000)} (a int)`);
  const run = async () => (await begin(new SchemaRig(), oneKeyspace(content, 'ks', 'k'.repeat(48))))();
  await expect(run()).rejects.toThrow('cannot name');
});

test('the masks of a renamed keyspace use its own types and functions', async () => {
  const content = await backupOf(
    'CREATE TYPE a (n int)',
    "CREATE FUNCTION f(x a, y a) CALLED ON NULL INPUT RETURNS a LANGUAGE javascript AS 'y'",
    'CREATE TABLE t (k int PRIMARY KEY, v frozen<a> MASKED WITH ks.f({n: 1}))',
  );
  const rig = new SchemaRig();
  await (await begin(rig, oneKeyspace(content, 'ks', 'copy')))();
  expect(tableText(rig.table('t', 'copy'), false, false)).toContain('MASKED WITH copy.f({n: 1})');
  expect((await rig.refusal('DROP FUNCTION copy.f')).message).toContain('column masks');
});

test('types, functions and views of a renamed keyspace are its own', async () => {
  const content = await backupOf(
    'CREATE TYPE "a/b" (n int)',
    'CREATE TABLE t (k int, c frozen<"a/b">, PRIMARY KEY (k, c))',
    'CREATE MATERIALIZED VIEW v AS SELECT * FROM t WHERE k IS NOT NULL AND c = (frozen<ks."a/b">){n: 1} PRIMARY KEY (c, k)',
    `CREATE FUNCTION f(x ks."a/b") CALLED ON NULL INPUT RETURNS int LANGUAGE javascript AS '1'`,
  );
  const rig = new SchemaRig();
  await (await begin(rig, oneKeyspace(content, 'ks', 'copy')))();
  const { view } = rig.table('v', 'copy');
  expect(view?.baseId).toBe(rig.table('t', 'copy').id);
  rig.keyspace = 'copy';
  await rig.run('DROP MATERIALIZED VIEW v');
  await rig.run(`CREATE MATERIALIZED VIEW v AS SELECT * FROM t WHERE ${view?.where} PRIMARY KEY (c, k)`);
  for (const what of ['MATERIALIZED VIEW v', 'TABLE t', 'FUNCTION f', 'TYPE "a/b"']) await rig.run(`DROP ${what}`);
  expect(rig.schema.keyspaces.get('copy')).toMatchObject({ routines: [], types: new Map() });
});

test.each([
  { isWhole: true, table: 'saved' },
  { isWhole: false, table: 'slipped' },
])('a keyspace that was made meanwhile gives way to a whole restore only: $isWhole', async ({ isWhole, table }) => {
  const rig = new SchemaRig();
  const publish = await begin(rig, await backupOf('CREATE TABLE saved (k int PRIMARY KEY)'), isWhole);
  await rig.run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await rig.run('CREATE TABLE ks.slipped (k int PRIMARY KEY)');
  const { space } = rig.table('slipped');
  await (isWhole ? publish() : expect(publish()).rejects.toThrow('already has a keyspace ks'));
  expect([...(rig.schema.keyspaces.get('ks')?.tables.keys() ?? [])]).toEqual([table]);
  expect(rig.registry.sweeps).toMatchObject(isWhole ? [{ space }] : []);
});

test.each([
  { saved: undefined, isWhole: true, restored: 'arrival' },
  { saved: 'timestamp', isWhole: true, restored: 'timestamp' },
  { saved: 'arrival', isWhole: false, restored: undefined },
])('the order of writes $saved comes with a whole restore only: $isWhole', async ({ saved, isWhole, restored }) => {
  const content: SectionContent = [...(await backupOf()), ...(saved ? [[WRITE_ORDER, saved] as const] : [])];
  const rig = new SchemaRig();
  await (await begin(rig, isWhole ? content : oneKeyspace(content, 'ks', 'ks'), isWhole))();
  expect(rig.catalog.section(CQL_SECTION).records.get(WRITE_ORDER)).toBe(restored);
});
