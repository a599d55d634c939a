import { expect, test } from 'vitest';
import { replicaId } from '../../tablet/replica-id.ts';
import { Attempt, type AttemptOptions } from './attempt.ts';
import { Preparation, type Slow } from './source-leaders.ts';

/** A split whose source answers so, once a second. Rejects after ten minutes at the latest. */
function split(preparation: number | Slow, isFull: (now_ms: number) => boolean): Promise<unknown> {
  let now_ms = 0;
  const replicas = [replicaId(1, 1)];
  const record = { id: 2, slotFirst: 0, slotLast: 9, replicas, confirmed: replicas };
  const state = { cluster: {}, nodes: new Map([[1, { name: 'db-1' }]]), tablets: new Map([[2, record]]) };
  const transaction = { get: () => undefined, put: () => undefined };
  const options = {
    clock: { monotonic_ms: () => now_ms },
    metadata: {
      state,
      leading: true,
      write: async (change: (...args: unknown[]) => unknown) => change(transaction, state),
    },
    leaders: { get: () => ({ node: 1, term: 1 }) },
    rpc: {
      call: async () => {
        now_ms += 1_000;
        return preparation;
      },
    },
    isAlive: () => true,
    isFull: () => isFull(now_ms),
    isStopped: () => now_ms > 600_000,
  };
  return new Attempt(options as unknown as AttemptOptions, { sources: [2], at: 5 }, true).run();
}

test('a split is given up when a replica does not catch up', async () => {
  await expect(split({ slow: [1] }, () => false)).rejects.toThrow('db-1 is too slow');
});

test('a division may take long, but ends when a disk is full', async () => {
  await expect(split(Preparation.dividing, (now_ms) => now_ms > 300_000)).rejects.toThrow(/db-1.* has a full disk/);
});
