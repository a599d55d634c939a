import { expect, it, onTestFinished, vi } from 'vitest';
import { ColdRig } from '../../../cluster/routing/cold-rig.test-support.ts';
import { startDoor } from '../conformance/test-door.test-support.ts';
import { RowOperation } from './row-operation.ts';

async function start() {
  const door = await startDoor(1);
  onTestFinished(() => door.stop());
  const query = async (text: string) => (await (await door.connect()).query(text)).slice(1).map((row) => row.slice(2));
  await query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await query('CREATE TABLE ks.t (k int, c text, v int, PRIMARY KEY (k, c))');
  return { query, disk: new ColdRig(door.rig) };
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
  const { query, disk } = await start();
  await query('CREATE INDEX ON ks.t (v)');
  await query(batch(...Array.from({ length: 300 }, (_, k) => set(k, 'cold', 1))));
  const count = () => query('SELECT count(*) FROM ks.t WHERE v = 1');
  await expect.poll(count).toEqual(['300']);
  const rows = new Set<string>();
  disk.prefetch = (key) => !key.includes('cold') || !/cold\0+.$/s.test(key) || rows.size === rows.add(key).size;
  expect([await count(), rows.size, disk.stalls]).toEqual([['300'], 300, 0]);
  expect(disk.waits).toBeLessThan(5);
});
