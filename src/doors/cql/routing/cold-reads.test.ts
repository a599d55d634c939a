import { expect, it, onTestFinished, vi } from 'vitest';
import { ColdRig } from '../../../cluster/routing/cold-rig.test-support.ts';
import { slotKey, TABLE_SPACE_FIRST } from '../../../cluster/routing/key-spaces.ts';
import { startDoor } from '../conformance/test-door.test-support.ts';
import { RowOperation } from './row-operation.ts';

async function start(tablets = 1) {
  const door = await startDoor(tablets);
  onTestFinished(() => door.stop());
  const query = async (text: string) => {
    const [head, ...rows] = await (await door.connect()).query(text);
    expect(head).not.toMatch(/^error/);
    return rows.filter((row) => row[0] === '=').map((row) => row.slice(2));
  };
  await query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await query('CREATE TABLE ks.t (k int, c text, v int, PRIMARY KEY (k, c))');
  return { query, clock: door.clock, rig: door.rig, disk: new ColdRig(door.rig) };
}

const set = (k: number, c: string, v: number) => `UPDATE ks.t SET v = ${v} WHERE k = ${k} AND c = '${c}'`;
const batch = (...statements: string[]) => `BEGIN UNLOGGED BATCH ${statements.join('; ')} APPLY BATCH`;

it('what reaches a partition behind a write that waits for the disk stays behind it', async () => {
  const { query, disk } = await start();
  await query("UPDATE system_views.settings SET value = 'arrival' WHERE name = 'write_order'");
  const release = disk.hold((key) => key.includes('cold'));
  const arrived = vi.spyOn(RowOperation.prototype, 'execute');
  onTestFinished(() => arrived.mockRestore());
  const answers: Promise<string[]>[] = [];
  for (const text of [
    batch(set(1, 'warm', 1), set(1, 'cold', 1)),
    batch(set(1, 'warm', 2), set(2, 'warm', 2)),
    set(2, 'warm', 3),
    'SELECT v FROM ks.t WHERE k = 2',
  ]) {
    answers.push(query(text));
    await expect.poll(() => arrived.mock.calls.length).toBe(answers.length);
  }
  await query(set(3, 'warm', 4));
  release();
  expect((await Promise.all(answers)).at(-1)).toEqual(['3']);
  expect(await query('SELECT v FROM ks.t WHERE k IN (1, 2, 3)')).toEqual(['1', '2', '3', '4']);
  expect(disk.stalls).toBe(0);
});

it('the rows of an index are asked for many at once', async () => {
  const { query, disk, rig } = await start();
  await query('CREATE INDEX ON ks.t (v)');
  await query(batch(...Array.from({ length: 300 }, (_, k) => set(k, 'cold', 1))));
  const count = () => query('SELECT count(*) FROM ks.t WHERE v = 1');
  const stored = rig.storeOf(0).entries(slotKey(TABLE_SPACE_FIRST, 0), slotKey(TABLE_SPACE_FIRST + 1, 0));
  const rows = new Set<string>();
  disk.isCold = (key) => stored.has(key) && rows.size < rows.add(key).size;
  expect([await count(), rows.size, disk.stalls]).toEqual([['300'], 300, 0]);
  expect(disk.waits).toBeLessThan(5);
});

it('a part of a logged batch is not noted as done when it has to wait', async () => {
  const { query, disk } = await start(4);
  disk.areLikely = false;
  disk.isCold = (key) => key.includes('cold') && !disk.asked.has(key);
  await query(
    batch(...[1, 2, 3, 4].map((k) => set(k, 'cold', k)))
      .replace('UNLOGGED', '')
      .replace('BATCH', 'BATCH USING TIMESTAMP 1'),
  );
  expect(await query('SELECT v FROM ks.t WHERE k IN (1, 2, 3, 4)')).toEqual(['1', '2', '3', '4']);
});

it('expiry waits for its rows without the thread', async () => {
  const { query, clock, disk, rig } = await start();
  await query(batch(...Array.from({ length: 300 }, (_, k) => set(k, 'cold', 1).replace('SET', 'USING TTL 1000 SET'))));
  const stored = () => rig.storeOf(0).entries(slotKey(TABLE_SPACE_FIRST, 0), slotKey(TABLE_SPACE_FIRST + 1, 0));
  const cold = new Set(stored().keys());
  expect(cold.size).toBe(300);
  disk.isCold = (key) => cold.delete(key);
  clock.offset_ms += 1_001_000;
  await expect.poll(() => cold.size).toBe(0);
  await expect.poll(() => stored().size).toBe(0);
  expect(disk.stalls).toBe(0);
});
