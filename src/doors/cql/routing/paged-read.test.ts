import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { startDoor, type TestDoor } from '../conformance/test-door.test-support.ts';
import type { WireClient } from '../conformance/wire-client.test-support.ts';
import { Answer } from '../session/answer.ts';
import type { Cell } from '../types/composite.ts';
import { PagedRead } from './paged-read.ts';

const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);
const PARTITIONS = upTo(20);
const ROWS = upTo(50);

let door: TestDoor;
let client: WireClient;
beforeAll(async () => {
  door = await startDoor(8, undefined, 2);
  client = await door.connect();
  await client.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await client.query('CREATE TABLE k.t (p int, c int, v int, PRIMARY KEY (p, c))');
  for (const p of PARTITIONS) await client.query(`UPDATE k.t SET v = 1 WHERE p = ${p} AND c IN (${ROWS})`);
  for (const { id } of door.rig.tablets) door.rig.setLeader(id, 2);
  await door.rig.elected();
});
afterEach(() => vi.restoreAllMocks());
afterAll(() => door.stop());

test('paging through wide partitions of another node reads each row about once', async () => {
  const parts = vi.spyOn(PagedRead.prototype, 'partRead');
  let state: Cell = null;
  do {
    ({ pagingState: state } = await client.page(`SELECT * FROM k.t WHERE p IN (${PARTITIONS})`, 10, state));
  } while (state !== null);
  const read = parts.mock.calls.reduce((sum, [, { page }]) => sum + (page?.rowCount ?? 0), 0);
  const times = read / (PARTITIONS.length * ROWS.length);
  expect(times).toBeGreaterThanOrEqual(1);
  expect(times).toBeLessThan(1.4);
});

test.each(['SELECT count(*) FROM k.t', 'SELECT * FROM k.t WHERE v = 2 ALLOW FILTERING'])(
  '%s ends when its client has gone',
  async (text) => {
    const leaving = await door.connect();
    const started = vi.spyOn(PagedRead.prototype, 'start');
    const parts = vi.spyOn(PagedRead.prototype, 'partRead');
    const failed = vi.spyOn(Answer.prototype, 'error');
    door.rig.isDelayed = () => true;
    leaving.query(text).catch(() => undefined);
    await expect.poll(() => started).toHaveBeenCalled();
    leaving.close();
    await expect.poll(() => client.query('SELECT count(*) FROM system_views.clients')).toContain('= 1');
    door.rig.isDelayed = () => false;
    await expect.poll(() => failed).toHaveBeenCalled();
    expect(parts.mock.contexts.filter((read) => read === started.mock.contexts[0])).toHaveLength(1);
  },
);
