/** What reads by indexes cost, counted in keys, and where they go on. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { ColdRig } from '../../../cluster/routing/cold-rig.test-support.ts';
import { TABLE_SPACE_FIRST } from '../../../cluster/routing/key-spaces.ts';
import { startDoor, type TestDoor } from '../conformance/test-door.test-support.ts';
import type { WireClient } from '../conformance/wire-client.test-support.ts';
import { spaceOfKey } from '../rows/layout.ts';
import { keysRead } from './keys-read.test-support.ts';

const ROWS = 3_000;

let door: TestDoor;
let client: WireClient;

async function run(text: string): Promise<string[]> {
  const [head, ...rows] = await client.query(text);
  expect(head).not.toMatch(/^(error|warning)/);
  return rows;
}

beforeAll(async () => {
  door = await startDoor(1);
  client = await door.connect();
  await run("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await run('USE ks');
  await run('CREATE TABLE t (k int, c int, s int static, common int, rare int, odd int, n int, PRIMARY KEY (k, c))');
  for (const column of ['c', 's', 'common', 'rare', 'odd', 'n']) await run(`CREATE INDEX ON t (${column}) USING 'sai'`);
  for (let k = 0; k < 10; k += 1) {
    const inserts = Array.from({ length: ROWS / 10 }, (_, at) => 10 * at + k).map(
      (n) => `INSERT INTO t (k, c, s, common, rare, odd, n) VALUES (${[k, n, k, 1, Math.floor(n / 10), n % 2, n]})`,
    );
    await client.batch(inserts);
  }
});
afterAll(() => door.stop());

it.each([
  ['rare = 7 AND common = 1', 10, 200],
  ['common = 1 AND rare = 7', 10, 200],
  ['common = 1 AND odd = 1 AND rare = 7', 5, 300],
  ['s = 3 AND rare = 7', 1, 50],
  ['common = 1 AND s = 99', 0, 50],
  ['n >= 100 AND n < 110', 10, 100],
  ['c >= 100 AND c < 110', 10, 100],
  ['k = 3 AND n > 2980', 2, 100],
  ['common > 0 AND n > 2989', 10, 100],
  ['common = 1 AND n > 2989', 10, 400],
  ['s > 9', 0, 50],
  ['rare = 7 AND n > 0', 10, 100],
  ['n >= 0 LIMIT 5', 5, 50],
  ['n >= 0', ROWS, 1.02 * ROWS],
  ['n < 1500', ROWS / 2, 1.02 * ROWS],
])('%s gives %i rows for at most %i keys', async (where, rows, keys) => {
  // Each query is one transaction. Those of the background are not added to it.
  const { most } = await keysRead(async () => expect(await run(`SELECT c FROM t WHERE ${where}`)).toHaveLength(rows));
  expect(most).toBeLessThanOrEqual(keys);
});

it('rows whose values change places within a range between pages are given once', async () => {
  const text = 'SELECT k, c FROM t WHERE n >= 2000 AND n < 2020';
  const all = await run(text);
  const { lines, pagingState } = await client.page(text, 10, null);
  for (let c = 2_000; c < 2_020; c += 1) await run(`UPDATE t SET n = ${4_019 - c} WHERE k = ${c % 10} AND c = ${c}`);
  const rest = await client.page(text, 100, pagingState);
  expect([...lines.slice(1), ...rest.lines.slice(1)]).toEqual(all);
});

it('an intersection that needs the disk at every leap does not hold the thread', async () => {
  const disk = new ColdRig(door.rig);
  const { overlay } = door.rig.storeOf(0).replica;
  const { scan } = overlay;
  onTestFinished(() => void Object.assign(overlay, { scan }));
  let sought: string | undefined;
  overlay.scan = (lo, ...rest) => {
    sought = spaceOfKey(lo) >= TABLE_SPACE_FIRST ? lo : undefined;
    scan(lo, ...rest);
  };
  await run('CREATE TABLE u (k int PRIMARY KEY, a int, b int)');
  for (const column of 'ab') await run(`CREATE INDEX ON u (${column}) USING 'sai'`);
  await client.batch(Array.from({ length: ROWS }, (_, k) => `UPDATE u SET ${k % 30 ? 'a' : 'b'} = 1 WHERE k = ${k}`));
  disk.isCold = (key) => key === sought && !disk.asked.has(key);
  expect(await run('SELECT k FROM u WHERE a = 1 AND b = 1')).toEqual([]);
  expect(disk.misses).toBeGreaterThan(40);
  expect(disk.stalls).toBe(0);
});
