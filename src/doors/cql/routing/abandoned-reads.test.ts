import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { Service } from '../../../cluster/view.ts';
import { startDoor, type TestDoor } from '../conformance/test-door.test-support.ts';
import { RowOperation } from './row-operation.ts';

const WAIT = { timeout: 20_000 };
const READS = 20;
let door: TestDoor;
/** Forwarded reads that wait behind replies at their leader. */
let waiting: RowOperation[];

beforeEach(async () => {
  door = await startDoor(1, undefined, 2);
  const client = await door.connect();
  await client.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await client.query('CREATE TABLE ks.t (k int PRIMARY KEY)');
  for (const { id } of door.rig.tablets) door.rig.setLeader(id, 2);
  waiting = [];
  vi.spyOn(RowOperation.prototype, 'awaitsBacklog').mockImplementation(function (this: RowOperation) {
    return this.command.kind === 'read' && waiting.push(this) > 0;
  });
});
afterEach(() => {
  vi.restoreAllMocks();
  return door.stop();
});

async function sendAndLeave(text: string): Promise<void> {
  const client = await door.connect();
  const submitted = vi.spyOn(RowOperation.prototype, 'submit');
  void client.queryTogether(...new Array<string>(READS).fill(text)).catch(() => undefined);
  await expect.poll(() => waiting.length, WAIT).toBe(READS);
  const first = (submitted.mock.contexts as RowOperation[]).find(({ command }) => command.kind === 'read');
  client.close();
  await expect.poll(() => first?.isAbandoned, WAIT).toBe(true);
}

test.each(['SELECT k FROM ks.t WHERE k = 1', 'SELECT count(*) FROM ks.t'])(
  'a leader evaluates no more of "%s" for a client that has gone, but does for others',
  async (text) => {
    await sendAndLeave(text);
    const answer = (await door.connect()).query('SELECT count(*) FROM ks.t');
    await expect.poll(() => waiting.length, WAIT).toBe(READS + 1);
    waiting.shift()?.proceed();
    await expect.poll(() => waiting[0]?.isAbandoned, WAIT).toBe(true);
    for (const read of waiting) read.proceed();
    expect((await answer).at(-1)).toBe('= 0');
    expect(waiting.filter(({ page }) => page !== null)).toHaveLength(1);
  },
);

test('at version 6 leaders get only plain requests, and a read that comes back is not sent again', async () => {
  door.rig.upgrade = { from: ClusterVersion.v0_6, waitsFor: ['n2'], older: ['n2'] };
  door.rig.version += 1;
  const calls = vi.spyOn(door.router, 'call');
  const finished = vi.spyOn(RowOperation.prototype, 'finish');
  await sendAndLeave('SELECT k FROM ks.t WHERE k = 1');
  for (const read of waiting.splice(0)) read.elsewhere(1);
  const ownReads = () => (finished.mock.contexts as RowOperation[]).filter((read) => read.isAbandoned);
  await expect.poll(() => ownReads().length, WAIT).toBe(READS);
  const versions = calls.mock.calls.filter(([, service]) => service === Service.cqlRows).map((call) => call[2][0]);
  expect(versions).toEqual(new Array(READS).fill(1));
});
