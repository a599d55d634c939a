/** In the order of arrival, a logged batch whose parts come late has the effect that it would have had in time. */
import { expect, it, onTestFinished } from 'vitest';
import { startDoor } from '../conformance/test-door.test-support.ts';
import { DELETIONS_KEPT_MS } from '../rows/recent-deletions.ts';
import { recentDeletionsHead } from '../rows/tablet-keys.ts';
import { afterPrefix } from '../types/key-format.ts';
import { RowOperation } from './row-operation.ts';

const ROW = 'WHERE k = 1 AND c = 1';
const INSERT = 'INSERT INTO t (k, c, s, v, l, m, e, u) VALUES (1, 1, 1, 1, [1], {1: 1, 2: 2}, {1, 2}, {a: 1, b: 2})';

async function start() {
  const door = await startDoor(16);
  onTestFinished(() => door.stop());
  const [client, batcher] = [await door.connect(), await door.connect()];
  await client.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await client.query("UPDATE system_views.settings SET value = 'arrival' WHERE name = 'write_order'");
  for (const each of [client, batcher]) await each.query('USE ks');
  await client.query('CREATE TYPE pair (a int, b int)');
  await client.query(
    'CREATE TABLE t (k int, c int, s int STATIC, v int, l list<int>, m map<int, int>, e set<int>, u pair, PRIMARY KEY (k, c))',
  );
  const pass = (ms: number): void => {
    door.clock.offset_ms += ms;
    door.clock.monotonicOffset_ms += ms;
  };
  return { rig: door.rig, router: door.router, client, batcher, pass };
}

it.each([
  `DELETE FROM t ${ROW}`,
  'DELETE FROM t WHERE k = 1',
  'DELETE FROM t WHERE k = 1 AND c >= 1',
  'DELETE FROM t WHERE k = 1 AND c > 1',
  'DELETE FROM t WHERE k = 1 AND c < 2',
  'DELETE FROM t WHERE k = 1 AND c = 2',
  'DELETE s FROM t WHERE k = 1',
  `DELETE FROM t USING TIMESTAMP 5 ${ROW}`,
  `DELETE FROM t ${ROW} IF v = 7`,
  `DELETE v, l, m[1], u.a FROM t ${ROW}`,
  `UPDATE t SET l = [9], e = e - {2}, m[2] = null ${ROW}`,
  `UPDATE t SET e = e + {1, 3} ${ROW}`,
  INSERT,
])('overtaken by %s', async (statement) => {
  const { router, client, batcher, pass } = await start();
  await client.query(INSERT);
  await client.query(statement);
  const inTime = await client.query('SELECT * FROM t WHERE k = 1');
  // This one is before the batch, and takes nothing from it.
  await client.query('DELETE FROM t WHERE k = 1');
  pass(10_000);

  const submit = router.submit.bind(router);
  const held = new Promise<RowOperation>((resolve) => {
    router.submit = (operation) =>
      operation instanceof RowOperation && operation.command.kind === 'part' ? resolve(operation) : submit(operation);
  });
  const answered = batcher.query(`BEGIN BATCH INSERT INTO t (k, c) VALUES (3, 1); ${INSERT}; APPLY BATCH`);
  const part = await held;
  pass(10_000);
  await client.query(statement);
  pass(10_000);
  submit(part);
  await answered;
  expect(await client.query('SELECT * FROM t WHERE k = 1')).toEqual(inTime);
});

it('records of deletions go when no late part needs them', async () => {
  const { rig, router, client, pass } = await start();
  const count = (): number =>
    router.view().tablets.reduce((sum, { slotFirst }) => {
      const head = recentDeletionsHead(slotFirst);
      return sum + rig.storeOf(slotFirst).entries(head, afterPrefix(head)).size;
    }, 0);
  await client.query(`UPDATE t SET v = 1, l = l + [1], e = e + {1} ${ROW}`);
  expect(count()).toBe(0);
  await client.query(`DELETE FROM t ${ROW}`);
  expect(count()).toBe(1);
  const later = (): number => {
    pass(DELETIONS_KEPT_MS);
    return count();
  };
  await expect.poll(later, { timeout: 60_000 }).toBe(0);
});
