import { expect, test } from 'vitest';
import type { PoolContext } from './pool-context.ts';
import type { Answered } from './questions.ts';
import { QuorumWait } from './quorum-wait.ts';

test('a wait that was queued for a replaced primary asks it nothing, and holds up no later one', async () => {
  const asked: { node: number; done: Answered }[] = [];
  const line = {
    ask: (node: number, _sql: string, done: Answered) => asked.push({ node, done }),
    leadsTo: () => false,
  };
  const routes = { epoch: 1 };
  const quorum = new QuorumWait({ routes, questions: { line: () => line } } as unknown as PoolContext, 'committed');
  const wait = (node: number) => new Promise((resolve) => quorum.wait({ node, epoch: routes.epoch }, resolve));
  const waits = [wait(1), wait(1)];
  routes.epoch = 2;
  asked[0]?.done(null);
  waits.push(wait(2));
  await Promise.resolve();
  expect(asked.map(({ node }) => node)).toEqual([1, 2]);
  asked[1]?.done([]);
  expect(await Promise.all(waits)).toEqual([false, false, true]);
});
