/** Rows that the first version has stored before and after ALTER TYPE ADD, when that changed their keys (testdata/altered-type.json). */
import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type StoredData, startDoor, type TestDoor } from '../conformance/test-door.test-support.ts';
import type { WireClient } from '../conformance/wire-client.test-support.ts';
import { Space, tabletHead } from './tablet-keys.ts';

const stored: StoredData = JSON.parse(readFileSync(new URL('testdata/altered-type.json', import.meta.url), 'utf8'));

let door: TestDoor;
let client: WireClient;
beforeEach(async () => {
  door = await startDoor(2, stored);
  client = await door.connect();
  await client.query('USE ks');
});
afterEach(() => door.stop());

async function rows(query: string): Promise<string[]> {
  return (await client.query(query)).slice(1).map((line) => line.slice(2));
}

/** Until the background has been on both tablets. */
async function swept(): Promise<void> {
  await vi.waitFor(
    () => {
      for (const { slotFirst } of door.router.view().tablets) {
        const head = `${tabletHead(Space.records, slotFirst)}k`;
        expect(door.rig.storeOf(slotFirst).entries(head, `${head}\xff`).size).toBe(4);
      }
    },
    { timeout: 20_000 },
  );
}

test('are read at any time', async () => {
  // A row that was written anew under its later key is two until the sweep has been there.
  expect((await rows('SELECT u.x, u.y, u.z, c, v FROM first')).length).toBeGreaterThanOrEqual(5);
  expect((await rows('SELECT u.x, u.y, u.z, v FROM last')).length).toBeGreaterThanOrEqual(4);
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
