/** Rows that release 0.1 has stored before and after ALTER TYPE ADD, when that changed their keys (testdata/altered-type.json). */
import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type StoredData, startDoor, type TestDoor } from '../../doors/cql/conformance/test-door.test-support.ts';
import type { WireClient } from '../../doors/cql/conformance/wire-client.test-support.ts';
import type { RowChange } from '../../doors/cql/rows/commands.ts';
import { Space, tabletHead } from '../../doors/cql/rows/tablet-keys.ts';
import { serveSchema } from '../../doors/cql/schema/ddl.ts';
import { newSpace } from '../../doors/cql/schema/ddl-tables.ts';
import { CQL_SECTION } from '../../doors/cql/schema/records.ts';
import { KeySweep } from './key-sweep.ts';
import { countOf, planWrite, restored } from './old-schema.test-support.ts';

const stored: StoredData = JSON.parse(readFileSync(new URL('testdata/altered-type.json', import.meta.url), 'utf8'));

let door: TestDoor;
let client: WireClient;

async function start(data: StoredData): Promise<void> {
  door = await startDoor(2, data);
  // The sample lacks the counter of spaces, without which a new table would get the rows of an old one.
  door.catalog.serve(CQL_SECTION, (request, records) => {
    for (let used = 0; used < 10; used += 1) newSpace(records);
    return serveSchema(request, records);
  });
  client = await door.connect();
  await client.query('USE ks');
}

/** Starts anew, without a sweep. */
async function restartUnswept(data: StoredData): Promise<void> {
  await door.stop();
  vi.spyOn(KeySweep.prototype, 'run').mockReturnValue();
  await start(data);
}

beforeEach(() => start(stored));
afterEach(() => {
  vi.restoreAllMocks();
  return door.stop();
});

async function rows(query: string): Promise<string[]> {
  return (await client.query(query)).slice(1).map((line) => line.slice(2));
}

/** Until the background has been on both tablets. */
async function swept(tables = 4): Promise<void> {
  await vi.waitFor(
    () => {
      for (const { slotFirst } of door.router.view().tablets) {
        const head = `${tabletHead(Space.records, slotFirst)}k`;
        expect(door.rig.storeOf(slotFirst).entries(head, `${head}\xff`).size).toBe(tables);
      }
    },
    { timeout: 20_000 },
  );
}

const A = "SELECT v FROM last WHERE p = 1 AND u = {x: 'a'}";

async function expectDone(...statements: string[]): Promise<void> {
  for (const text of statements) expect((await client.query(text)).join(), text).not.toMatch(/^error/);
}

test('are refused until the sweep has been there', async () => {
  await restartUnswept(stored);
  const others = ['SELECT * FROM first', 'SELECT * FROM elements', "SELECT p FROM indexed WHERE u = {x: 'a'}"];
  for (const text of [A, "DELETE FROM last WHERE p = 1 AND u = {x: 'a'}", ...others])
    expect((await client.query(text)).join(), text).toMatch(/^error 1000 .*keys of ks\.\w+ hold user types.*try again/);
});

test('are not refused by a node that starts after the sweep', async () => {
  await swept();
  const keys = [...door.rig.entries()].map(
    ([key, value]) => [Buffer.from(key, 'latin1').toString('hex'), value.toString('hex')] as const,
  );
  await restartUnswept({ records: stored.records, keys });
  expect(await rows(A)).toEqual(['10']);
});

test('a new or truncated table of such a type waits for no sweep', async () => {
  await restartUnswept(stored);
  await expectDone('CREATE TABLE fresh (p int, u frozen<u>, v int, PRIMARY KEY (p, u))', 'TRUNCATE last');
  for (const table of ['fresh', 'last']) {
    await expectDone(`SELECT * FROM ${table}`, `INSERT INTO ${table} (p, u, v) VALUES (1, {x: 'a'}, 1)`);
    expect(await rows(`SELECT v FROM ${table}`)).toEqual(['1']);
  }
});

test('nor does a table that gets a column of such a type', async () => {
  await expectDone('CREATE TABLE plain (p int PRIMARY KEY)', 'INSERT INTO plain (p) VALUES (1)');
  await swept(5);
  vi.spyOn(KeySweep.prototype, 'run').mockReturnValue();
  await expectDone('ALTER TABLE plain ADD s set<frozen<u>>');
  expect(await rows('SELECT p FROM plain')).toEqual(['1']);
});

test('a backup from after the sweep is restored without a refusal, and one from before it is swept', async () => {
  await swept();
  expect(await countOf(await restored(door.rig, door.catalog, door.clock), A)).toBe(1);
  await restartUnswept(stored);
  const target = await restored(door.rig, door.catalog, door.clock);
  expect(await countOf(target, A)).toMatch(/hold user types/);
  vi.restoreAllMocks();
  await expect.poll(() => target.settle(2).then(() => countOf(target, A)), { timeout: 20_000 }).toBe(1);
});

test('are found by their values when the sweep has been there', async () => {
  await swept();
  expect(await rows('SELECT u.x, u.y, u.z, v, w FROM last')).toEqual([
    "'a' | null | null | 10 | 1",
    "'a' | 5 | null | 11 | null",
    "'b' | null | null | 2 | null",
    "'c' | null | 'z' | 12 | null",
  ]);
  expect(await rows("SELECT v, w FROM last WHERE p = 1 AND u = {x: 'a'}")).toEqual(['10 | 1']);
  expect(await rows('SELECT u.x, u.y, u.z, c, v, s FROM first')).toEqual([
    "'c' | null | null | 2 | 6 | null",
    "'b' | null | null | 3 | 2 | {2}",
    "'a' | 7 | null | 1 | 5 | {5}",
    "'a' | null | null | 0 | 3 | {3}",
    "'a' | null | null | 1 | 4 | {1, 4}",
  ]);
  await client.query("DELETE FROM first WHERE p = 1 AND u = {x: 'a'}");
  expect(await rows('SELECT v FROM first')).toEqual(['6', '2', '5']);
  expect(await rows("SELECT v FROM first WHERE p = 1 AND u = {x: 'b'} AND c = 3")).toEqual(['2']);
});

test('elements and entries of indexes are those of their values', async () => {
  await swept();
  expect(await rows("SELECT s[{x: 'b'}].x, m[{x: 'b'}], m[{x: 'a'}] FROM elements")).toEqual(["'b' | 20 | 1"]);
  await client.query("UPDATE elements SET s = s - {{x: 'a'}, {x: 'b'}}, m = m - {{x: 'a'}} WHERE p = 1");
  const [json] = await rows('SELECT toJson(s) FROM elements');
  expect(json).toBe(`'[{"x": "c", "y": null, "z": null}]'`);
  expect(await rows("SELECT p FROM indexed WHERE u = {x: 'a'}")).toEqual(['1', '2']);
  expect(await rows("SELECT p FROM indexed WHERE s CONTAINS {x: 'a'}")).toEqual(['1', '2']);
});

test('a type that gets another field afterwards leaves them as they are', async () => {
  await swept();
  await client.query('ALTER TYPE u ADD more int');
  expect(await rows("SELECT v, w FROM last WHERE p = 1 AND u = {x: 'a'}")).toEqual(['10 | 1']);
  await client.query("INSERT INTO last (p, u, v) VALUES (1, {x: 'a', more: 1}, 13)");
  expect(await rows("SELECT v FROM last WHERE p = 1 AND u >= {x: 'a'} AND u < {x: 'b'}")).toEqual(['10', '13', '11']);
});

test('a part of a batch that was logged before the type got its fields writes the present key', async () => {
  await swept();
  const cluster = await restored(door.rig, door.catalog, door.clock);
  const { write, slot } = planWrite(cluster.rig.schema, "INSERT INTO last (p, u, v) VALUES (1, {x: 'q'}, 1)");
  // Each of the two null fields is one byte.
  const shortened = (change: RowChange): RowChange =>
    change.kind === 'upsert' ? { ...change, clustering: change.clustering?.slice(0, -2) ?? null } : change;
  const mutations = write.mutations.map((each) => ({ ...each, changes: each.changes.map(shortened) }));
  const batch = { log: 0, id: 'i'.repeat(16), open: '' };
  await cluster.node(1).execute({ kind: 'part', batch, index: 1, age_ms: 0, write: { ...write, mutations } }, slot);
  expect(await countOf(cluster, "SELECT v FROM last WHERE p = 1 AND u = {x: 'q'}")).toBe(1);
});
