import { expect, test } from 'vitest';
import { put, Rig } from '../../tablet/host-rig.test-support.ts';
import { knownLagOf } from './replica-progress.ts';

test('the lag of a dead leader counts from the election of the next', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const first = await rig.elect(1);
  for (let key = 0; key < 50; key += 1) await rig.run(first, put(`before ${key}`, '1'));
  rig.crash(1);
  const next = await rig.elect();
  for (let key = 0; key < 3; key += 1) await rig.run(next, put(`after ${key}`, '1'));
  // The new leader's empty entry, and the three writes.
  expect(knownLagOf(next.tablet.raft)).toBe(4);
});
