import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { replicaId } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { NEWEST_VERSION } from '../cluster-version.ts';
import { EMPTY_METADATA, METADATA_TABLET } from '../metadata/metadata.ts';
import type { ServiceHandler } from '../transport/calls.ts';
import { Rpc } from '../transport/rpc.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { GOOD_STANDING } from './standing.ts';
import { TabletDrain } from './tablet-drain.ts';

/** Three voters of one tablet, whose announcements are slow to arrive. Its `leader` never gets rid of it. */
function threeNodes({ leader = 0, silent = 0, full = 0, hasHeir = (): boolean => true } = {}) {
  const clock = new ManualClock();
  const handlers = new Map<number, ServiceHandler>();
  const voters = [1, 2, 3].map((node) => replicaId(node, 1));
  const nodeOf = (id: number) => {
    const tablet = { id: METADATA_TABLET, replica: replicaId(id, 1), confState: { voters } } as unknown as Tablet;
    const news = { draining: false, announce: () => undefined };
    const rpc = new Rpc({
      clock,
      self: () => id,
      versionOf: () => NEWEST_VERSION,
      calls: {
        serve: (_service, handler) => handlers.set(id, handler),
        call: async (node, _service, request, onReply) => {
          await Promise.resolve();
          if (node !== silent)
            handlers.get(node)?.(id, Buffer.from(request), (reply) => onReply(Buffer.from(reply), true));
        },
      },
    });
    const drain = new TabletDrain({
      clock,
      rpc,
      news,
      self: () => id,
      host: () => ({ all: () => [tablet], markDirty: () => undefined }) as unknown as TabletHost,
      metadata: () => EMPTY_METADATA,
      leaders: {
        led: () => (id === leader ? [tablet] : []),
        hasHeir,
        handOver: () => false,
        standingOf: (node) => ({ ...GOOD_STANDING, isFull: node === full }),
      },
    });
    return { drain, news };
  };
  return { clock, ...nodeOf(1), second: nodeOf(2), third: nodeOf(3) };
}

it('a node that was drained leads again when it is told to', async () => {
  const { drain, news } = threeNodes();
  await drain.leadNothing(1_000);
  expect(news.draining).toBe(true);
  drain.leadAgain();
  expect(news.draining).toBe(false);
});

it('a node that stops is given nothing back, whoever asks for that meanwhile', async () => {
  const { drain, news } = threeNodes();
  await drain.beforeStop(1_000);
  drain.leadAgain();
  expect(news.draining).toBe(true);
});

it('a drain whose last heir goes meanwhile says so, and not that its time ran out', async () => {
  const answers = [true];
  const { drain } = threeNodes({ leader: 1, hasHeir: () => answers.pop() ?? false });
  await expect(drain.leadNothing(1_000)).rejects.toMatchObject({
    code: 'CONFLICT',
    cure: expect.stringMatching(/^The node had begun to hand over, and leads again/),
  });
});

it('an undo ends the handing over of tablets', async () => {
  const { drain, clock } = threeNodes({ leader: 1 });
  const drained = drain.leadNothing(1_000);
  await nextTurn();
  drain.leadAgain();
  clock.advance(1_000);
  await expect(drained).resolves.toBeUndefined();
});

it('a drain that times out does not undo an earlier one', async () => {
  const { drain, news } = threeNodes({ leader: 1 });
  news.draining = true;
  await expect(drain.leadNothing(0)).rejects.toThrow('the node stays drained');
  expect(news.draining).toBe(true);
});

it('two nodes can be drained at once, but not the last two', async () => {
  const { drain, news, second, third } = threeNodes();
  const both = () => Promise.allSettled([drain.leadNothing(1_000), second.drain.leadNothing(1_000)]);
  await both();
  expect([news.draining, second.news.draining]).toEqual([true, true]);
  drain.leadAgain();
  second.drain.leadAgain();
  await third.drain.leadNothing(1_000);
  expect(await both()).toContainEqual({ status: 'rejected', reason: expect.objectContaining({ code: 'CONFLICT' }) });
  expect([news.draining, second.news.draining]).toContain(false);
});

it('a drain neither waits for a silent peer that it does not need, nor relies on one', async () => {
  const { drain, second, clock } = threeNodes({ silent: 3 });
  await second.drain.leadNothing(1_000);
  const drained = drain.leadNothing(1_000);
  clock.advance(60_000);
  await expect(drained).rejects.toMatchObject({ code: 'CONFLICT' });
});

it('a full node does not count as the one that is left to lead', async () => {
  const { drain, second } = threeNodes({ full: 3 });
  await second.drain.leadNothing(1_000);
  await expect(drain.leadNothing(1_000)).rejects.toMatchObject({ code: 'CONFLICT' });
});
