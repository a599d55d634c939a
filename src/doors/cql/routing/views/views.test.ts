/** Materialized views on several nodes: whatever happens on the way, a view becomes what its base says. */
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { assert } from '../../../../base/assert.ts';
import { Prng } from '../../../../base/prng.ts';
import { Outcome } from '../../../../tablet/operation.ts';
import { ENTRY_BYTES_MAX, limitEntries } from '../../../../tablet/tablet-transaction.ts';
import type { Modification, Select } from '../../language/ast.ts';
import { parse } from '../../language/parse.ts';
import { checkAccess } from '../../planning/authorization.ts';
import { planModification } from '../../planning/modification.ts';
import { PrepareContext } from '../../planning/prepare-context.ts';
import { eachRow } from '../../planning/row-cells.ts';
import { SelectPlan } from '../../planning/select-plan.ts';
import { writesOf } from '../../planning/write-execution.ts';
import { partitionPlace, spaceBytes } from '../../rows/layout.ts';
import { Space } from '../../rows/tablet-keys.ts';
import { viewText } from '../../schema/create-text.ts';
import type { View } from '../../schema/model.ts';
import { SchemaRig } from '../../schema/schema.test-support.ts';
import type { ViewBacklog } from '../../schema/system/context.ts';
import type { Evaluation } from '../../types/value.ts';
import { startCluster, type TestCluster } from '../cluster.test-support.ts';
import type { RowOperation } from '../row-operation.ts';

const KEYS = 'k IS NOT NULL AND c IS NOT NULL';
const BY_V = `CREATE MATERIALIZED VIEW by_v AS SELECT * FROM t WHERE v IS NOT NULL AND ${KEYS} PRIMARY KEY (v, k, c)`;
const BY_C = `CREATE MATERIALIZED VIEW by_c AS SELECT c, k, w FROM t WHERE ${KEYS} PRIMARY KEY (c, k)`;
const AT = { bound: [] } as unknown as Evaluation;

let rig: SchemaRig;
let cluster: TestCluster;
beforeEach(async () => {
  rig = await SchemaRig.withKeyspace();
  await rig.run('CREATE TABLE t (k int, c int, v text, w int, s set<int>, PRIMARY KEY (k, c))');
  cluster = await startCluster(rig, 3, 4);
});

const context = (): PrepareContext => new PrepareContext(rig.schema, 'ks', []);

function write(text: string): Promise<RowOperation> {
  const [first] = writesOf(planModification(parse(text).statement as Modification, context()).mutations(AT));
  assert(first !== undefined, 'the statement names a partition');
  return cluster.node(1).execute(first.write, first.slot);
}

/** Rows in hexadecimal digits, sorted. */
async function select(text: string): Promise<string[]> {
  const plan = new SelectPlan(parse(`SELECT ${text} ALLOW FILTERING`).statement as Select, context());
  const read = await cluster.node(1).read(plan.reads(AT), null, 10_000);
  expect(read.error).toBeNull();
  const rows: string[] = [];
  eachRow(read.bytes(), read.rowCount, plan.selection.projection.wanted.length, (cells) =>
    rows.push(cells.map((cell) => cell?.toString('hex')).join()),
  );
  return rows.sort();
}

async function expectViewsRight(): Promise<void> {
  const columns = 'k, c, v, w, s, writetime(w)';
  expect(await select(`${columns} FROM by_v`)).toEqual(await select(`${columns} FROM t WHERE v >= ''`));
  expect(await select('k, c, w FROM by_c')).toEqual(await select('k, c, w FROM t'));
}

const keysIn = (space: number): string[] =>
  cluster.stores.flatMap((store) => [...store.entries(spaceBytes(space), spaceBytes(space + 1)).keys()]);
const parcelCount = (): number => keysIn(Space.records).filter((key) => key[6] === 'q').length;

function randomWrite(prng: Prng): string {
  const row = `k = ${prng.below(6)} AND c = ${prng.below(4)}`;
  const update = `UPDATE t USING TTL ${1_000 * prng.below(3)} SET`;
  const texts = [
    `${update} v = '${prng.below(6)}' WHERE ${row}`,
    `${update} v = '${prng.below(6)}', w = ${prng.below(9)} WHERE ${row}`,
    `${update} s = s + {${prng.below(3)}} WHERE ${row}`,
    `${update} s = {${prng.below(3)}} WHERE ${row}`,
    `INSERT INTO t (k, c, w) VALUES (${prng.below(6)}, ${prng.below(4)}, 1)`,
    `DELETE ${['v', 'w', 's', ''][prng.below(4)]} FROM t WHERE ${row}`,
    `DELETE FROM t WHERE k = ${prng.below(12)} AND c > 1`,
  ];
  return texts[prng.below(texts.length)] as string;
}

it.each([1, 2, 3, 4])(
  'made under writes, with lost replies, moving leaders and a node that dies: seed %i',
  async (seed) => {
    const prng = new Prng(seed);
    cluster.isLost = () => prng.below(5) === 0;
    cluster.outcomeOf = () => [Outcome.unknown, Outcome.notLeader][prng.below(12)] ?? Outcome.done;
    for (let step = 0; step < 300; step += 1) {
      void write(randomWrite(prng));
      if (step === 50) await rig.run(BY_V);
      if (step === 270) await rig.run(BY_C);
      if (step === 290) cluster.stop(3);
      if (prng.below(5) === 0) cluster.setLeader(1 + prng.below(4), 1 + prng.below(step < 290 ? 3 : 2));
      await (step % 20 === 0 ? cluster.settle(1) : new Promise(setImmediate));
    }
    cluster.isLost = () => false;
    cluster.outcomeOf = () => Outcome.done;
    await cluster.settle();
    expect(rig.table('by_c').view?.unbuilt).toEqual([]);
    expect((await select('k FROM by_v')).length).toBeGreaterThan(3);
    for (let round = 0; round < 3; round += 1) {
      // Before the background has removed what has expired, and after.
      await expectViewsRight();
      await cluster.settle(4);
      await expectViewsRight();
      cluster.clock.now_ms += 1_000_000;
    }
    expect(parcelCount()).toBe(0);
    for (let k = 0; k < 6; k += 1) await write(`DELETE FROM t WHERE k = ${k}`);
    expect(keysIn(rig.table('by_v').space)).toEqual([]);
  },
);

it('a large partition is built in pieces, and deleted from the view as a whole', async () => {
  for (let c = 0; c < 450; c += 1) await write(`INSERT INTO t (k, c, v) VALUES (0, ${c}, '${c}')`);
  await rig.run(BY_V);
  while (rig.table('by_v').view?.unbuilt.length !== 0) await cluster.settle(1);
  expect(await select('c FROM by_v')).toHaveLength(450);
  await write('DELETE FROM t WHERE k = 0');
  expect(await select('c FROM by_v')).toEqual([]);
});

it('large rows are built in pieces that fit into a log entry', async () => {
  await rig.run('ALTER TABLE t ADD large text');
  const large = 'x'.repeat(500_000);
  for (let c = 0; c < 10; c += 1) await write(`INSERT INTO t (k, c, v, large) VALUES (0, ${c}, 'a', '${large}')`);
  const usual = ENTRY_BYTES_MAX;
  onTestFinished(() => limitEntries(usual));
  limitEntries(4_000_000);
  await rig.run(BY_V);
  await cluster.settle();
  expect(await select('c FROM by_v')).toHaveLength(10);
});

it.each(['', 'TRUNCATE t'])(
  'while the tablet of a view has no leader, writes are answered and their changes wait; then: %s',
  async (then) => {
    await rig.run(BY_V);
    await cluster.settle();
    const view = rig.table('by_v');
    const source = cluster.tabletOf(partitionPlace(rig.table('t'), [Buffer.alloc(4)]).slot);
    const target = cluster.tabletOf(partitionPlace(view, [Buffer.from('a')]).slot);
    const backlog = (): ViewBacklog[] => [...cluster.node(source.leader).services.views.backlog()];
    cluster.setLeader(target.id, 0);
    const written = write("INSERT INTO t (k, c, v) VALUES (0, 0, 'a')");
    await cluster.settle();
    expect((await written).error).toBeNull();
    expect(backlog()).toMatchObject([{ source: source.id, target: target.id }]);
    expect(backlog()[0]?.behind_ms).toBeGreaterThan(1_000);
    if (then !== '') await rig.run(then);
    cluster.setLeader(target.id, 1);
    await cluster.settle();
    expect(keysIn(view.space)).toHaveLength(then === '' ? 1 : 0);
    expect([backlog(), parcelCount()]).toEqual([[], 0]);
  },
);

it('a delivery that comes again after a newer one does nothing', async () => {
  await rig.run(BY_V);
  const requests: Buffer[] = [];
  cluster.refusalOf = (request) => {
    requests.push(request);
    return null;
  };
  const { slot } = partitionPlace(rig.table('by_v'), [Buffer.from('a')]);
  for (const { id } of cluster.tablets) cluster.setLeader(id, id === cluster.tabletOf(slot).id ? 2 : 1);
  await write("INSERT INTO t (k, c, v) VALUES (0, 0, 'a')");
  await write('DELETE FROM t WHERE k = 0');
  await new Promise((resolve) => cluster.router(1).call(2, 0, requests[0] as Buffer, resolve));
  expect(await select('k FROM by_v')).toEqual([]);
});

it('a value that is too long for the key of a view is refused', async () => {
  await rig.run(BY_V);
  const { error } = await write(`INSERT INTO t (k, c, v) VALUES (0, 0, '${'x'.repeat(70_000)}')`);
  expect(error?.message).toMatch(/^Key length of \d+ is longer/);
  expect(await select('k FROM t')).toEqual([]);
});

it('a view is made again by its description, and has the permissions of its base', async () => {
  await rig.run(BY_C);
  const text = viewText(rig.table('by_c') as View);
  expect((await rig.refusal(text)).message).toMatch(/already existing/);
  await rig.run('DROP MATERIALIZED VIEW by_c');
  await rig.run(text);
  expect(viewText(rig.table('by_c') as View)).toBe(text);
  const asked: string[] = [];
  const access = {
    isRequired: true,
    isAllowed: (_user: string, what: string, on: string) => asked.push(`${what} ${on}`) > 0,
  };
  for (const each of ['SELECT * FROM ks.by_c', 'DROP MATERIALIZED VIEW ks.by_c', BY_V.replace('by_v', 'ks.by_v')]) {
    checkAccess(access, { user: 'u' }, parse(each).statement, 'other', rig.schema);
  }
  expect(asked).toEqual(['SELECT data/ks/t', 'ALTER data/ks/t', 'ALTER data/ks/t']);
});

it('partitions of IN come in the order that their column has in the base', async () => {
  await rig.run('CREATE TABLE d (k int, c text, PRIMARY KEY (k, c)) WITH CLUSTERING ORDER BY (c DESC)');
  await rig.run(`CREATE MATERIALIZED VIEW e AS SELECT * FROM d WHERE ${KEYS} PRIMARY KEY (c, k)`);
  for (const c of 'ab') await write(`INSERT INTO d (k, c) VALUES (0, '${c}')`);
  const plan = new SelectPlan(parse("SELECT c FROM e WHERE c IN ('a', 'b')").statement as Select, context());
  expect(String((await cluster.node(1).read(plan.reads(AT), null, 2)).bytes())).toMatch(/b.*a/);
});
