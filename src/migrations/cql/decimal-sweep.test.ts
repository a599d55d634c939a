/** Tables of 0.1 and 0.2, whose keys hold decimals as they were spelled. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { startDoor, type TestDoor } from '../../doors/cql/conformance/test-door.test-support.ts';
import type { WireClient } from '../../doors/cql/conformance/wire-client.test-support.ts';
import { isChangedMeanwhile } from '../../doors/cql/errors.ts';
import { beginBatch } from '../../doors/cql/routing/batch-log.ts';
import { startCluster, type TestCluster } from '../../doors/cql/routing/cluster.test-support.ts';
import { BuildSweep } from '../../doors/cql/routing/views/sweeps.ts';
import type { DdlRequest } from '../../doors/cql/schema/ddl.ts';
import { SchemaRig } from '../../doors/cql/schema/schema.test-support.ts';
import { DecimalSweep } from './decimal-sweep.ts';
import { countOf, openGate, planWrite, restored, serveOldSchema } from './old-schema.test-support.ts';

const POLL = { timeout: 20_000 };
let door: TestDoor;
let client: WireClient;
let upgrade: () => void;
let closeGate: () => void;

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
  closeGate = openGate();
  const upgraded = new Promise<void>((resolve) => {
    upgrade = () => {
      isOld = false;
      closeGate();
      resolve();
    };
  });
  door.catalog.change = async (section, request) => {
    if ((request as DdlRequest).type === 'keysByValue') await upgraded;
    return change(section, request);
  };
  serveOldSchema(door.catalog, () => isOld);
}

async function oldRig(statement: string): Promise<SchemaRig> {
  closeGate();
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

test('rows are found by value when they have been migrated', async () => {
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
  await expect.poll(() => run('SELECT n FROM counts'), POLL).toEqual(['3']);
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
  const { write, slot } = planWrite(rig.schema, 'INSERT INTO t (p, c) VALUES (1, 1.50)');
  await cluster.settle();
  expect(rig.schema.keyspaces.get('ks')?.tables.get('t')?.unmigrated).toEqual([]);
  for (const node of [1, 2]) {
    const { error } = await cluster.node(node).execute(write, slot);
    expect(error !== null && isChangedMeanwhile(error)).toBe(true);
  }
  const batch = { log: 0, id: 'i'.repeat(16), open: '' };
  await cluster.node(2).execute({ kind: 'part', batch, index: 1, age_ms: 0, write }, slot);
  expect(await countOf(cluster, 'SELECT c FROM t WHERE p = 1 AND c = 1.5')).toBe(1);
});

async function migrate(): Promise<void> {
  upgrade();
  await expect.poll(() => run('SELECT c FROM t WHERE p = 2 AND c = 7.0 LIMIT 1'), POLL).toEqual(['7.00']);
}

function insertAll(columns: string, rows: readonly string[]): Promise<string[]> {
  return run(`BEGIN BATCH ${rows.map((row) => `INSERT INTO t (${columns}) VALUES (${row});`).join(' ')} APPLY BATCH`);
}

test('paging across the migration is refused, since rows may have changed their order', async () => {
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

test('the table and its view refuse statements until the sweep is done, and other tables do not', async () => {
  await run(
    'CREATE TABLE t (p int, c decimal, v int, PRIMARY KEY (p, c))',
    'CREATE INDEX ON t (v)',
    'CREATE MATERIALIZED VIEW by_c AS SELECT * FROM t WHERE p IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, p)',
    'CREATE TABLE other (p decimal PRIMARY KEY, v decimal)',
    'INSERT INTO t (p, c, v) VALUES (2, 7.00, 1)',
  );
  const expectRefusals = async (): Promise<void> => {
    for (const text of [
      'SELECT c FROM t WHERE p = 2 AND c = 7',
      'SELECT c FROM t',
      'SELECT c FROM t WHERE v = 1',
      'SELECT c FROM by_c',
      'INSERT INTO t (p, c) VALUES (2, 8)',
      'DELETE FROM t WHERE p = 2 AND c = 7 IF EXISTS',
      `BEGIN BATCH ${[1, 2, 3, 4].map((p) => `INSERT INTO other (p) VALUES (${p});`).join(' ')} DELETE FROM t WHERE p = 2; APPLY BATCH`,
    ])
      expect((await client.query(text)).join(), text).toMatch(
        /^error 1000 .*keys of n\.(t|by_c) hold decimals.*try again/,
      );
    expect(await run('UPDATE other SET v = 1.50 WHERE p = 9', 'SELECT v FROM other')).toEqual(['1.50']);
  };
  closeGate();
  await expectRefusals();
  const held = vi.spyOn(DecimalSweep.prototype, 'run').mockReturnValue();
  upgrade();
  await expect.poll(() => door.catalog.section('cql').records.get('table/n/t'), POLL).toHaveProperty('unmigrated');
  await expectRefusals();
  held.mockRestore();
  for (const { id } of door.rig.tablets) door.rig.setLeader(id, 1);
  await migrate();
  expect(await run('SELECT c FROM t')).toEqual(['7.00']);
});

const SEVENS = 'SELECT d FROM t WHERE p = 1 AND c = 7';
const REFUSED = /keys of ks\.t hold decimals/;

/** Two nodes and one tablet, with 1,200 rows for `SEVENS`. The migration begins with the first round of the background. */
async function oldCluster(): Promise<TestCluster> {
  const rig = await oldRig('CREATE TABLE t (p int, c decimal, d int, v int, PRIMARY KEY (p, c, d))');
  const cluster = await startCluster(rig, 2, 1);
  cluster.setLeader(1, 1);
  const close = openGate();
  const all = Array.from({ length: 1_200 }, (_, d) => d);
  const { write, slot } = planWrite(rig.schema, `UPDATE t SET v = 1 WHERE p = 1 AND c = 7.00 AND d IN (${all})`);
  expect((await cluster.node(1).execute(write, slot)).error).toBeNull();
  close();
  return cluster;
}

/** Leaves a batch in the log whose first part is done, and whose second one deletes the last of the `SEVENS`. */
function logBatch(cluster: TestCluster): void {
  const parts = ['INSERT INTO t (p, c, d) VALUES (2, 1, 1)', 'DELETE FROM t WHERE p = 1 AND c = 7.00 AND d = 1199'].map(
    (text) => planWrite(cluster.rig.schema, text),
  );
  const { ceilings } = cluster.node(1).services;
  cluster.clock.now_ms += 1_000;
  cluster.storeOf(0).run((transaction) => beginBatch(transaction, { kind: 'batch', parts }, 0, ceilings));
  cluster.clock.now_ms += 1_000;
}

test('another leader finishes the sweep, and an open batch waits for it', async () => {
  const cluster = await oldCluster();
  logBatch(cluster);
  const { run: piece } = DecimalSweep.prototype;
  let pieces = 0;
  const one = vi.spyOn(DecimalSweep.prototype, 'run').mockImplementation(function (this: DecimalSweep, transaction) {
    const hasBegun = cluster.rig.table('t').unmigrated !== undefined;
    if (hasBegun && pieces++ === 0) piece.call(this, transaction, { spend: () => false } as never);
  });
  const asleep = vi.spyOn(DecimalSweep.prototype, 'settle').mockReturnValue(false);
  await cluster.settle(10);
  expect(pieces).toBeGreaterThan(0);
  cluster.setLeader(1, 2);
  expect(await countOf(cluster, SEVENS)).toMatch(REFUSED);
  for (const spy of [one, asleep]) spy.mockRestore();
  await expect.poll(() => cluster.settle(2).then(() => countOf(cluster, SEVENS)), POLL).toBe(1_199);
});

test.each(['before', 'during'])('a backup with an open batch from %s the migration is migrated', async (when) => {
  const source = await oldCluster();
  logBatch(source);
  if (when === 'during') await source.rig.change({ type: 'keysByValue' });
  const target = await restored(source, source.rig.catalog, source.clock);
  expect(await countOf(target, SEVENS)).toMatch(REFUSED);
  await expect.poll(() => target.settle(2).then(() => countOf(target, SEVENS)), POLL).toBe(1_199);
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
  const plan = (text: string) => planWrite(rig.schema, text);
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
  expect(await countOf(cluster, 'SELECT c FROM t WHERE p = 1')).toBe(left);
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

test('a view refuses until one that is keyed by value has taken its place, and its table does not', async () => {
  const goOn = await upgradeWithView();
  await run('INSERT INTO t (g, p, c, v) VALUES (1, 1, 3, 1.5000)', "ALTER MATERIALIZED VIEW v WITH comment = 'kept'");
  expect((await client.query(BY_VALUE)).join()).toMatch(/^error 1000 .*keys of n\.v hold decimals/);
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

test.each(['c', 'd, c'])('a key (%s) whose type gets a decimal field needs no migration', async (clustering) => {
  upgrade();
  vi.spyOn(DecimalSweep.prototype, 'run').mockReturnValue();
  const insert = (c: string, n: number): string => `INSERT INTO t (p, d, c, v, n) VALUES (1, 1, ${c}, ${c}, ${n})`;
  const present = ['p', 'v', ...clustering.split(', ')].map((name) => `${name} IS NOT NULL`).join(' AND ');
  await run(
    'CREATE TYPE price (unit text)',
    `CREATE TABLE t (p int, d decimal, c frozen<price>, v frozen<price>, n int, PRIMARY KEY (p, ${clustering}))`,
    `CREATE MATERIALIZED VIEW by_v AS SELECT * FROM t WHERE ${present} PRIMARY KEY (p, v, ${clustering})`,
    insert("{unit: 'a'}", 1),
  );
  await expect.poll(() => run('SELECT n FROM by_v'), POLL).toEqual(['1']);
  await run('ALTER TYPE price ADD amount decimal');
  expect(await run("SELECT n FROM by_v WHERE p = 1 AND v = {unit: 'a'}")).toEqual(['1']);
  await run(insert("{unit: 'a'}", 2), insert("{unit: 'b', amount: 1.5}", 3), insert("{unit: 'b', amount: 1.50}", 4));
  expect(await run('SELECT n FROM t')).toEqual(['2', '4']);
  await expect.poll(() => run('SELECT n FROM by_v'), POLL).toEqual(['2', '4']);
  expect(await run("SELECT n FROM by_v WHERE p = 1 AND v = {unit: 'b', amount: 1.500}")).toEqual(['4']);
});

test('an old table is still migrated when the type of another key column gets a decimal field first', async () => {
  await run(
    'CREATE TYPE price (unit text)',
    'CREATE TABLE t (p int, d decimal, c frozen<price>, PRIMARY KEY (p, d, c))',
    "INSERT INTO t (p, d, c) VALUES (1, 2.0, {unit: 'a'})",
  );
  serveOldSchema(door.catalog, () => false);
  await run('ALTER TYPE price ADD amount decimal');
  upgrade();
  await expect.poll(() => run('SELECT d FROM t WHERE p = 1 AND d = 2'), POLL).toEqual(['2.0']);
});
