import { afterEach, beforeEach, expect, it } from 'vitest';
import { COPYING_TEXT, READ_ONLY_TEXT } from '../../cluster/catalog/standby-record.ts';
import { Outcome } from '../../tablet/operation.ts';
import { follow, setPhase } from '../common/standby.test-support.ts';
import { startDoor, type TestDoor } from './conformance/test-door.test-support.ts';
import type { WireClient } from './conformance/wire-client.test-support.ts';
import { ROW_LOADER } from './restore/row-items.ts';
import { TabletSlots } from './routing/tablet-slots.ts';

const KEYSPACE = "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}";
const TABLE = 'CREATE TABLE k.t (p int PRIMARY KEY, v int)';
const VIEW =
  'CREATE MATERIALIZED VIEW k.w AS SELECT * FROM k.t WHERE v IS NOT NULL AND p IS NOT NULL PRIMARY KEY (v, p)';
const PATIENCE = { timeout: 20_000 };
let primary: TestDoor;
let standby: TestDoor;
let writer: WireClient;
let client: WireClient;

const step = (): void => follow(primary, standby, () => ROW_LOADER);
const ask = async (text: string): Promise<string | undefined> => (await client.query(text)).at(-1)?.replace('= ', '');
/** Partitions 1 and 3 are in different tablets. */
const batch = (kind: string): string =>
  `BEGIN ${kind} USING TIMESTAMP 5 INSERT INTO k.t (p, v) VALUES (1, 1); INSERT INTO k.t (p, v) VALUES (3, 3) APPLY BATCH`;

/** The tablets refuse all that follows the first stored row. */
function demoteAfterFirstRow({ rig }: TestDoor): void {
  rig.outcomeOf = () => {
    rig.isReadOnly = [...rig.entries().keys()].some((key) => key >= '\0\0\x01');
    return Outcome.done;
  };
}

beforeEach(async () => {
  [primary, standby] = [await startDoor(2, undefined, 2), await startDoor(2, undefined, 2)];
  [writer, client] = [await primary.connect(), await standby.connect()];
  await writer.run(KEYSPACE, TABLE);
});
afterEach(() => Promise.all([primary.stop(), standby.stop()]));

it('is closed while it copies, then reads, and refuses also the writes that would change nothing', async () => {
  await writer.run(batch('BATCH'));
  setPhase(standby, 'copying');
  expect(await ask('SELECT v FROM k.t')).toContain(COPYING_TEXT);
  step();
  setPhase(standby, 'following');
  client = await standby.connect();
  expect(await ask('SELECT sum(v) FROM k.t')).toBe('4');
  const writes = ['DELETE FROM k.t WHERE p = 9 IF EXISTS', 'DROP TABLE IF EXISTS k.u', 'DROP ROLE IF EXISTS anna'];
  for (const text of [...writes, 'TRUNCATE k.t', batch('BATCH')]) expect(await ask(text)).toContain(READ_ONLY_TEXT);
  expect(String(await client.batch(writes.slice(0, 1)))).toContain(READ_ONLY_TEXT);
});

it.each([
  ['BATCH', '4'],
  ['UNLOGGED BATCH', '1'],
])('calls the outcome of a %s unknown that a demotion has cut', async (kind, sum) => {
  demoteAfterFirstRow(primary);
  expect(String(await writer.query(batch(kind)))).toContain('timed out');
  setPhase(standby, 'following');
  step();
  expect(await ask('SELECT sum(v) FROM k.t')).toBe('1');
  setPhase(standby, 'primary');
  await expect.poll(() => ask('SELECT sum(v) FROM k.t'), PATIENCE).toBe(sum);
});

it('delivers the parcels of another history, whose ids are below those that it has delivered', async () => {
  for (const { id, leader } of standby.rig.tablets) standby.rig.setLeader(id, leader);
  await client.run(KEYSPACE, TABLE, VIEW, 'INSERT INTO k.t (p, v) VALUES (1, 3)');
  await writer.run(VIEW);
  demoteAfterFirstRow(primary);
  await writer.run('INSERT INTO k.t (p, v) VALUES (1, 3)');
  setPhase(standby, 'following');
  step();
  expect(await ask('SELECT count(*) FROM k.w')).toBe('0');
  setPhase(standby, 'primary');
  await expect.poll(() => ask('SELECT count(*) FROM k.w'), PATIENCE).toBe('1');
});

it('takes the types of another history for a table whose record is the same', async () => {
  await writer.run('CREATE TYPE k.y (a int)', 'CREATE TABLE k.u (p int PRIMARY KEY, v frozen<y>)');
  step();
  await client.run('ALTER TYPE k.y ADD lost int');
  await writer.run('ALTER TYPE k.y ADD kept int', 'INSERT INTO k.u (p, v) VALUES (1, {kept: 2})');
  setPhase(standby, 'following');
  step();
  expect(await ask('SELECT v.kept FROM k.u')).toBe('2');
});

it.each([1, 3])(
  'does not answer a waiting read of partition %i from the table that another history has in its space',
  async (p) => {
    await client.run(KEYSPACE, TABLE.replace('k.t', 'k.lost'));
    await writer.run(batch('BATCH'));
    setPhase(standby, 'following');
    const { rig, door } = standby;
    const { requests } = door.statistics;
    for (const { id } of rig.tablets) rig.setLeader(id, 0);
    await rig.elected();
    const answer = ask(`SELECT v FROM k.lost WHERE p = ${p}`);
    await expect.poll(() => door.statistics.requests, PATIENCE).toBeGreaterThan(requests);
    step();
    await expect.poll(() => rig.stores.every(({ replica }) => replica.isIdle), PATIENCE).toBe(true);
    for (const { id } of rig.tablets) rig.setLeader(id, id);
    expect(await answer).toContain('table lost does not exist');
  },
);

it('finds the changed vector of a row with a long key', async () => {
  const put = (c: number, x: number): string =>
    `INSERT INTO k.n (p, c, n, v) VALUES (1, '${'c'.repeat(2_000)}${c}', ${c}, [${x}, 1])`;
  const nearest = 'SELECT n FROM k.n ORDER BY v ANN OF [0, 1] LIMIT 1';
  await writer.run(
    'CREATE TABLE k.n (p int, c text, n int, v vector<float, 2>, PRIMARY KEY (p, c))',
    "CREATE INDEX ON k.n (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean'}",
    ...Array.from({ length: 40 }, (_, c) => put(c, c + 1)),
  );
  setPhase(standby, 'following');
  step();
  expect(await ask(nearest)).toBe('0');
  await writer.run(put(39, 0));
  step();
  expect(await ask(nearest)).toBe('39');
});

it('notices a section that begins inside a tablet that stays', () => {
  const { rig, router } = standby;
  const slots = new TabletSlots(router);
  expect(slots.firstSlot(200)).toBe(0);
  rig.tablets = rig.tablets.map((tablet) => (tablet.id === 1 ? { ...tablet, sections: [100] } : tablet));
  rig.version += 1;
  expect(slots.firstSlot(200)).toBe(100);
});
