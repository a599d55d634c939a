/** A run that connections share has to cost and count as their own runs do, which is all that portable links have. */
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { BACKENDS, useBackend } from '../../../base/link/ends.test-support.ts';
import type { RigTablet } from '../../../cluster/routing/rig-tablets.test-support.ts';
import { ReadCache } from '../../../storage/overlay/read-cache.ts';
import { startDoors } from '../door.test-support.ts';
import { Evaluator } from '../execution/evaluator.ts';
import { CommandOperation } from '../execution/operation.ts';
import { encode, type RawClient } from '../raw-client.test-support.ts';

async function start(count: number) {
  const doors = await startDoors(1, 1);
  onTestFinished(() => {
    vi.restoreAllMocks();
    return doors.stop();
  });
  const clients: RawClient[] = [];
  for (let each = 0; each < count; each += 1) clients.push(await doors.single());
  await Promise.all(clients.map((each) => each.line('PING')));
  const { replica } = doors.cluster.stores[0] as RigTablet;
  /** Runs `read` while `write` is in flight, until a read has become an operation. */
  async function behind<Result>(write: string, read: () => Promise<Result>): Promise<Result> {
    replica.backup.isHeld = true;
    const written = (await doors.single()).line(write);
    await vi.waitUntil(() => replica.hasOpenBatch);
    const submit = vi.spyOn(CommandOperation.prototype, 'submit');
    const result = read();
    await vi.waitUntil(() => submit.mock.calls.length > 0);
    replica.backup.isHeld = false;
    doors.cluster.host.tick();
    await Promise.all([written, (await doors.single()).line('SET other v')]);
    return result;
  }
  return { clients: clients as [RawClient, RawClient, ...RawClient[]], replica, behind };
}

describe.each(BACKENDS)('with %s links', (backend) => {
  beforeEach(() => useBackend(backend));

  test('no read begins once the budget of the turn is spent', async () => {
    const { clients } = await start(50);
    await clients[0].line('RPUSH l v');
    const { evaluate } = Evaluator.prototype;
    let late = 0;
    vi.spyOn(Evaluator.prototype, 'evaluate').mockImplementation(function (this: Evaluator, ...parts) {
      if (this.turn.isSpent) late += 1;
      const messages = evaluate.apply(this, parts);
      // As a long list would.
      this.turn.spend(0, 50);
      return messages;
    });
    expect(await Promise.all(clients.map((each) => each.line('LRANGE l 0 -1')))).toEqual(clients.map(() => ['v']));
    expect(late).toBe(0);
  });

  test('a read that has to wait is tried at once only once', async () => {
    const { clients, replica, behind } = await start(2);
    await clients[0].line(`RPUSH l${' v'.repeat(1_000)}`);
    const readNow = vi.spyOn(replica, 'readNow');
    await behind('LSET l -1 w', () => Promise.all([clients[0].line('LRANGE l 0 -1'), clients[1].line('PING')]));
    expect(readNow.mock.results.filter(({ value }) => value === false)).toHaveLength(1);
  });

  test('a read that goes back to its connection counts as one hit of the read cache', async () => {
    const { clients, behind } = await start(2);
    const key = 'k'.repeat(100);
    const peek = vi
      .spyOn(ReadCache.prototype, 'peek')
      .mockImplementation(({ length }) => (length > key.length ? null : undefined));
    let hits = 0;
    vi.spyOn(ReadCache.prototype, 'countHit').mockImplementation(() => {
      hits += 1;
    });
    const lines = [['GET', 'held'], ...new Array<string[]>(50).fill(['GET', key])];
    await behind('SET held w', () => {
      clients[0].write(Buffer.concat(lines.map(encode)));
      return Promise.all([...lines.map(() => clients[0].next()), clients[1].line('PING')]);
    });
    expect(peek).toHaveBeenCalled();
    expect(hits).toBe(50);
  });
});
