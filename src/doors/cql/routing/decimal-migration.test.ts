/** Tables that were made before cluster version 3, whose keys hold decimals as they were spelled. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { assert } from '../../../base/assert.ts';
import type { MemoryCatalog } from '../../../cluster/catalog/memory-catalog.test-support.ts';
import { startDoor, type TestDoor } from '../conformance/test-door.test-support.ts';
import type { WireClient } from '../conformance/wire-client.test-support.ts';
import { isChangedMeanwhile } from '../errors.ts';
import type { Modification, Select } from '../language/ast.ts';
import { parse } from '../language/parse.ts';
import { planModification } from '../planning/modification.ts';
import { PrepareContext } from '../planning/prepare-context.ts';
import { SelectPlan } from '../planning/select-plan.ts';
import { writesOf } from '../planning/write-execution.ts';
import { type DdlRequest, serveSchema } from '../schema/ddl.ts';
import { CQL_SECTION, type TableRecord } from '../schema/records.ts';
import { SchemaRig } from '../schema/schema.test-support.ts';
import type { Evaluation } from '../types/value.ts';
import { startCluster } from './cluster.test-support.ts';
import { DecimalMigration, MigrationSweep } from './decimal-migration.ts';
import { BuildSweep } from './views/sweeps.ts';

const POLL = { timeout: 20_000 };
let door: TestDoor;
let client: WireClient;
let upgrade: () => void;

/** The rows of the last statement. All must succeed. */
async function run(...statements: string[]): Promise<string[]> {
  let answer: readonly string[] = [];
  for (const text of statements) {
    answer = await client.query(text);
    expect(answer.join(), text).not.toMatch(/^error/);
  }
  return answer.filter((line) => line.startsWith('=')).map((line) => line.slice(2));
}

/** Until `upgrade`, tables are made as release 0.2 made them, and their migration does not begin. */
function actAsOldRelease(): void {
  const change = door.catalog.change.bind(door.catalog);
  let isOld = true;
  const upgraded = new Promise<void>((resolve) => {
    upgrade = () => {
      isOld = false;
      resolve();
    };
  });
  door.catalog.change = async (section, request) => {
    if ((request as DdlRequest).type === 'keysByValue') await upgraded;
    return change(section, request);
  };
  serveOldSchema(door.catalog, () => isOld);
}

/** Tables and views get no `byValue` while `isOld`. */
function serveOldSchema(catalog: MemoryCatalog, isOld: () => boolean): void {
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

async function oldRig(statement: string): Promise<SchemaRig> {
  const rig = await SchemaRig.withKeyspace();
  serveOldSchema(rig.catalog, () => true);
  await rig.run(statement);
  return rig;
}

beforeEach(async () => {
  door = await startDoor(2, { records: [], keys: [] });
  actAsOldRelease();
  client = await door.connect();
  await run("CREATE KEYSPACE n WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}", 'USE n');
});
afterEach(() => {
  vi.restoreAllMocks();
  return door.stop();
});

test.each(['the background', 'statements'])('rows are found by value when %s migrate them', async (who) => {
  if (who === 'statements') vi.spyOn(MigrationSweep.prototype, 'run').mockReturnValue();
  const many = Array.from({ length: 450 }, (_, d) => `INSERT INTO t (p, c, d) VALUES (2, 7.00, ${d});`);
  await run(
    'CREATE TABLE t (p int, c decimal, d int, v int, w int, s set<int>, PRIMARY KEY (p, c, d))',
    'CREATE TABLE counts (p int, c decimal, n counter, PRIMARY KEY (p, c))',
    'CREATE INDEX ON t (w)',
    'CREATE MATERIALIZED VIEW by_v AS SELECT * FROM t WHERE p IS NOT NULL AND c IS NOT NULL AND d IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, p, c, d)',
    'INSERT INTO t (p, c, d, v, w, s) VALUES (1, 1.5, 2, 1, 1, {1})',
    'INSERT INTO t (p, c, d, v, s) VALUES (1, 1.50, 2, 2, {2})',
    'INSERT INTO t (p, c, d, v, w) VALUES (1, 1.500, 1, 3, 1) USING TTL 1000',
    'INSERT INTO t (p, c, d) VALUES (1, 2.0, 1)',
    `BEGIN BATCH ${many.join(' ')} APPLY BATCH`,
    'UPDATE counts SET n = n + 1 WHERE p = 1 AND c = 1.0',
    'UPDATE counts SET n = n + 2 WHERE p = 1 AND c = 1.00',
  );
  expect(await run('SELECT d FROM t WHERE p = 1 AND c = 2')).toEqual([]);
  upgrade();
  await expect.poll(() => run('SELECT c FROM t WHERE p = 1 AND c = 2'), POLL).toEqual(['2.0']);
  // From its first right answer on, it gives no wrong one.
  expect(await run('SELECT count(*) FROM t WHERE p = 2 AND c = 7')).toEqual(['450']);
  const rows = ['1.500 | 1 | 3 | 1 | null', '1.50 | 2 | 2 | 1 | {1, 2}'];
  expect(await run('SELECT c, d, v, w, s FROM t WHERE p = 1 AND c <= 1.5')).toEqual(rows);
  expect(await run('SELECT c, d, v, w, s FROM t WHERE w = 1')).toEqual(rows);
  expect(await run('SELECT n FROM counts')).toEqual(['3']);
  await expect.poll(async () => (await run('SELECT c, d, v, w, s FROM by_v')).sort(), POLL).toEqual(rows.toSorted());
  expect(await run('DELETE FROM t WHERE p = 1 AND c = 1.5', 'SELECT c FROM t WHERE p = 1')).toEqual(['2.0']);
  await expect.poll(() => run('SELECT c FROM by_v'), POLL).toEqual([]);
});

test('long elements and indexed values are found in every spelling', async () => {
  const long = (number: string, end = 'a'): string => `(${number}, '${'x'.repeat(260)}${end}')`;
  const type = 'frozen<tuple<decimal, text>>';
  await run(
    `CREATE TABLE l (p int PRIMARY KEY, s set<${type}>, m map<${type}, int>, v ${type})`,
    'CREATE INDEX ON l (v)',
    `INSERT INTO l (p, s, m, v) VALUES (1, {${long('1.50')}, ${long('1.50', 'b')}}, {${long('1.50')}: 1}, ${long('1.50')})`,
    `INSERT INTO l (p, v) VALUES (2, ${long('1.50', 'b')})`,
  );
  upgrade();
  expect(
    await run(
      `UPDATE l SET s = s - {${long('1.5')}}, m = m - {${long('1.5')}} WHERE p = 1`,
      'SELECT s, m FROM l WHERE p = 1',
    ),
  ).toEqual([`{${long('1.50', 'b')}} | null`]);
  await expect.poll(() => client.query(`SELECT p FROM l WHERE v = ${long('1.5')}`), POLL).toEqual(['p int', '= 1']);
});

test('what was planned with the old keys is planned again, and a part of a batch gets the new ones', async () => {
  const rig = await oldRig('CREATE TABLE t (p int, c decimal, PRIMARY KEY (p, c))');
  const cluster = await startCluster(rig, 2, 1);
  const at = { bound: [] } as unknown as Evaluation;
  const context = (): PrepareContext => new PrepareContext(rig.schema, 'ks', []);
  const insert = parse('INSERT INTO t (p, c) VALUES (1, 1.50)').statement as Modification;
  const [planned] = writesOf(planModification(insert, context()).mutations(at));
  assert(planned !== undefined, 'the statement names a partition');
  const { write, slot } = planned;
  await cluster.settle();
  expect(rig.schema.keyspaces.get('ks')?.tables.get('t')?.unmigrated).toEqual([]);
  for (const node of [1, 2]) {
    const { error } = await cluster.node(node).execute(write, slot);
    expect(error !== null && isChangedMeanwhile(error)).toBe(true);
  }
  const batch = { log: 0, id: 'i'.repeat(16), open: '' };
  await cluster.node(2).execute({ kind: 'part', batch, index: 1, age_ms: 0, write }, slot);
  const select = new SelectPlan(parse('SELECT c FROM t WHERE p = 1 AND c = 1.5').statement as Select, context());
  expect((await cluster.node(1).read(select.reads(at), null, 10)).rowCount).toBe(1);
});

async function migrate(): Promise<void> {
  upgrade();
  await expect.poll(() => run('SELECT c FROM t WHERE p = 2 AND c = 7.0 LIMIT 1'), POLL).toEqual(['7.00']);
}

function insertAll(columns: string, rows: readonly string[]): Promise<string[]> {
  return run(`BEGIN BATCH ${rows.map((row) => `INSERT INTO t (${columns}) VALUES (${row});`).join(' ')} APPLY BATCH`);
}

const PAGED = ['WHERE p = 2', 'WHERE p = 2 ORDER BY c DESC', '', 'WHERE v = 1'].map((end) => `SELECT c FROM t ${end}`);

test('paging goes on across the migration when the decimal ends the key', async () => {
  await run('CREATE TABLE t (p int, c decimal, v int, PRIMARY KEY (p, c))', 'CREATE INDEX ON t (v)');
  await insertAll('p, c, v', ['2, 6.00, 1', '2, 7.00, 1', '2, 8.00, 1']);
  await expect.poll(() => client.query('SELECT p FROM t WHERE v = 1'), POLL).toHaveLength(4);
  const pages = await Promise.all(PAGED.map((text) => client.page(text, 2, null)));
  await migrate();
  const next = await Promise.all(PAGED.map((text, i) => client.page(text, 2, pages[i]?.pagingState ?? null)));
  expect(next.map(({ lines }) => lines.slice(1))).toEqual([['= 8.00'], ['= 6.00'], ['= 8.00'], ['= 8.00']]);
});

test('paging across the migration is refused when rows may have changed their order', async () => {
  await run('CREATE TABLE t (p int, c decimal, d int, PRIMARY KEY (p, c, d))');
  await insertAll('p, c, d', ['2, 7, 5', '2, 7.00, 1', '2, 7.00, 2']);
  const text = 'SELECT d FROM t WHERE p = 2';
  const states = await Promise.all([1, 2].map(async (size) => (await client.page(text, size, null)).pagingState));
  await migrate();
  for (const state of states) expect((await client.page(text, 9, state)).lines.join()).toMatch(/^error 2200 .*migrat/);
  const { pagingState } = await client.page(text, 1, null);
  expect((await client.page(text, 9, pagingState)).lines.slice(1)).toEqual(['= 2', '= 5']);
});

test('the lists of two spellings are joined, the older first', async () => {
  await run(
    'CREATE TABLE t (p int, c decimal, l list<int>, PRIMARY KEY (p, c))',
    'INSERT INTO t (p, c) VALUES (2, 7.00)',
    'UPDATE t USING TIMESTAMP 1 SET l = l + [1, 2, 3] WHERE p = 1 AND c = 1.5',
    'UPDATE t USING TIMESTAMP 2 SET l = l + [9] WHERE p = 1 AND c = 1.50',
    'UPDATE t USING TIMESTAMP 1 SET l = l + [1, 2, 3] WHERE p = 1 AND c = 2.50',
    'UPDATE t USING TIMESTAMP 2 SET l = l + [9] WHERE p = 1 AND c = 2.5',
  );
  await migrate();
  expect(await run('SELECT l FROM t WHERE p = 1')).toEqual(['[1, 2, 3, 9]', '[1, 2, 3, 9]']);
});

test('a scan migrates little more than its page needs, and in the end gives every row once', async () => {
  vi.spyOn(MigrationSweep.prototype, 'run').mockReturnValue();
  await run('CREATE TABLE t (p int, c decimal, v int, PRIMARY KEY (p, c))', 'CREATE INDEX ON t (v)');
  const keys = Array.from({ length: 1500 }, (_, p) => p);
  for (let at = 0; at < keys.length; at += 500) {
    await insertAll(
      'p, c, v',
      keys.slice(at, at + 500).map((p) => `${p}, 7.00, ${p % 2}`),
    );
  }
  await expect.poll(() => client.query('SELECT p FROM t WHERE v = 1'), POLL).toHaveLength(751);
  await migrate();
  const committed = vi.spyOn(DecimalMigration.prototype, 'committed');
  expect((await client.page('SELECT p FROM t', 10, null)).lines).toHaveLength(11);
  expect(committed).toHaveBeenCalledTimes(1);
  const numbers = async (text: string): Promise<number[]> => (await run(text)).map(Number).sort((a, b) => a - b);
  expect(await numbers('SELECT p FROM t WHERE v = 1 AND token(p) > 0')).toEqual(
    (await numbers('SELECT p FROM t WHERE token(p) > 0')).filter((p) => p % 2 === 1),
  );
  expect(await numbers('SELECT p FROM t')).toEqual(keys);
});

test('a write that the migration of its partition outlasts is told so', async () => {
  vi.spyOn(MigrationSweep.prototype, 'run').mockReturnValue();
  await run('CREATE TABLE t (p int, c decimal, PRIMARY KEY (p, c))');
  await insertAll('p, c', ['2, 7.00', ...Array.from({ length: 500 }, (_, c) => `1, ${c}.50`)]);
  await migrate();
  const slow = vi.spyOn(DecimalMigration.prototype, 'committed').mockImplementation(() => {
    door.clock.monotonicOffset_ms += 6_000;
  });
  const insert = 'INSERT INTO t (p, c) VALUES (1, 0)';
  expect((await client.query(insert)).join()).toMatch(/^error 1000 .*decimal keys of n\.t .*try again/);
  slow.mockRestore();
  expect(await run(insert, 'SELECT count(*) FROM t WHERE p = 1')).toEqual(['501']);
});

// As keys, the bounds of `< 2.0` before the migration and of `<= 2` after it are the same.
test.each([
  ['c = 2.0', 'before', 2],
  ['c = 2.0 AND d > 1', 'before', 3],
  ['c < 2.0', 'before', 3],
  ['c >= 2.0', 'before', 1],
  ['c > 2.0', 'before', 3],
  ['c = 5.0', 'before', 4],
  ['c <= 2', 'after', 1],
])('a part of a batch deletes %s as planned %s the migration', async (where, when, left) => {
  const rig = await oldRig('CREATE TABLE t (p int, c decimal, d int, PRIMARY KEY (p, c, d))');
  const cluster = await startCluster(rig, 2, 1);
  const at = { bound: [] } as unknown as Evaluation;
  const context = (): PrepareContext => new PrepareContext(rig.schema, 'ks', []);
  const plan = (text: string) => {
    const [planned] = writesOf(planModification(parse(text).statement as Modification, context()).mutations(at));
    assert(planned !== undefined, 'the statement names a partition');
    return planned;
  };
  const deletion = `DELETE FROM t WHERE p = 1 AND ${where}`;
  const rows = ['1.0, 1', '2.0, 1', '2.0, 2', '3.0, 1'];
  const parts = rows.map((row) => plan(`INSERT INTO t (p, c, d) VALUES (1, ${row})`));
  if (when === 'before') parts.push(plan(deletion));
  await cluster.settle();
  if (when === 'after') parts.push(plan(deletion));
  for (const [i, { write, slot }] of parts.entries()) {
    const batch = { log: 0, id: String(i).repeat(16), open: '' };
    const { error } = await cluster.node(2).execute({ kind: 'part', batch, index: 1, age_ms: 0, write }, slot);
    expect(error).toBeNull();
  }
  const select = new SelectPlan(parse('SELECT c FROM t WHERE p = 1').statement as Select, context());
  expect((await cluster.node(1).read(select.reads(at), null, 10)).rowCount).toBe(left);
});

/** Returns what lets the build of the view's replacement go on, once that has begun. */
async function upgradeWithView(): Promise<() => void> {
  await run(
    'CREATE TABLE t (p decimal, c decimal, v decimal, g int, PRIMARY KEY ((g, p), c))',
    'CREATE MATERIALIZED VIEW v AS SELECT * FROM t WHERE g IS NOT NULL AND p IS NOT NULL AND c IS NOT NULL AND v IS NOT NULL PRIMARY KEY (g, v, c, p)',
    'INSERT INTO t (g, p, c, v) VALUES (1, 1.0, 2.0, 1.5)',
    'INSERT INTO t (g, p, c, v) VALUES (1, 1.00, 2.00, 1.50)',
  );
  let isBegun = false;
  const held = vi.spyOn(BuildSweep.prototype, 'run').mockImplementation(function (this: BuildSweep) {
    isBegun ||= this['services'].tables.unbuiltViews.length > 0;
    this.isHeldUp = true;
  });
  upgrade();
  await expect.poll(() => isBegun, POLL).toBe(true);
  return () => held.mockRestore();
}

const BY_VALUE = 'SELECT v, c, p FROM v WHERE g = 1 AND v = 1.500';

test('a view serves all of its rows until one that is keyed by value has taken its place', async () => {
  const goOn = await upgradeWithView();
  await run('INSERT INTO t (g, p, c, v) VALUES (1, 1, 3, 1.5000)', "ALTER MATERIALIZED VIEW v WITH comment = 'kept'");
  expect(await run('SELECT count(*) FROM v WHERE g = 1')).toEqual(['3']);
  const listed = () => run("SELECT view_name, comment FROM system_schema.views WHERE keyspace_name = 'n'");
  const [before, described] = [await listed(), await run('DESCRIBE TABLE t')];
  expect([before.length, described.length]).toEqual([1, 2]);
  goOn();
  const rows = ['1.5 | 2.0 | 1.0', '1.50 | 2.00 | 1.00', '1.5000 | 3 | 1'];
  await expect.poll(async () => (await run(BY_VALUE)).sort(), POLL).toEqual(rows);
  expect([await listed(), await run('DESCRIBE TABLE t')]).toEqual([before, described]);
  await run('DROP MATERIALIZED VIEW v', 'DROP TABLE t');
});

test('a view is dropped with its unfinished replacement', async () => {
  await upgradeWithView();
  await run('DROP MATERIALIZED VIEW v', 'DROP TABLE t');
});

test('a view is replaced when its table is truncated meanwhile', async () => {
  await upgradeWithView();
  await run('TRUNCATE t', 'INSERT INTO t (g, p, c, v) VALUES (1, 1, 3, 1.5)');
  await expect.poll(() => run(BY_VALUE), POLL).toEqual(['1.5 | 3 | 1']);
});
