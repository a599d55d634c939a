import { expect, test } from 'vitest';
import { BaseLoading } from './base-loading.ts';
import { ChunkQueue } from './chunk-queue.ts';

/** A follower of one section, whose store takes files if the section still wants them. */
function follower() {
  const stored = new Map();
  const state = { term: 1, get: stored.get.bind(stored), put: stored.set.bind(stored) };
  const tablet = { replica: 7, raft: { appliedIndex: 10, term: 1 } };
  const files = {
    take: async (_tablet: unknown, _slices: unknown, isWanted: (state: unknown) => boolean) => isWanted(state),
  };
  const handlers = new Map();
  const node = { clock: { monotonic_ms: () => 0 }, host: { get: () => tablet, files } };
  new BaseLoading({
    node,
    serve: (name: string, _shape: unknown, handler: never) => handlers.set(name, handler),
  } as never);
  const span = { id: 2, slotFirst: 0, slotLast: 16_383 };
  const takes = async (step: number, round: number): Promise<boolean> => {
    const request = { span, step, round, replica: 7, term: 1, index: 10, lengths: [1] };
    return (await handlers.get('base-take')(request, Buffer.alloc(1))).result;
  };
  return { queue: new ChunkQueue(state as never, 0), takes };
}

test('a follower refuses files that come after their round, their base or their step', async () => {
  const { queue, takes } = follower();
  queue.begin(1);
  queue.openBase(1);
  expect(await takes(1, 1)).toBe(true);

  queue.add(1, 1, [], false);
  expect([await takes(1, 1), await takes(1, 2)]).toEqual([false, true]);

  queue.closeBase();
  expect(await takes(1, 2)).toBe(false);

  queue.begin(2);
  queue.openBase(1);
  expect([await takes(1, 2), await takes(2, 1)]).toEqual([false, true]);
});
