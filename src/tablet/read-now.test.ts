/** A read that is answered at once waits for nothing, so it has to decline whatever it cannot vouch for. */
import { expect, test } from 'vitest';
import { get, put, Rig, type RigOptions, type Station } from './host-rig.test-support.ts';

async function leaderWithOneKey(options: RigOptions = {}): Promise<{ rig: Rig; leader: Station }> {
  const rig = new Rig(3, options);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  await rig.run(leader, put('k', 'committed'));
  return { rig, leader };
}

test('a leader without a lease answers no read at once', async () => {
  const { leader } = await leaderWithOneKey({ support: false });
  expect(leader.tablet.readNow(get('k'))).toBe(false);
});

test('a key whose write has not committed is not read at once', async () => {
  const { rig, leader } = await leaderWithOneKey();
  expect(leader.tablet.readNow(get('k'))).toBe(true);
  const write = put('k', 'in flight');
  leader.tablet.submit(write);
  expect(leader.tablet.readNow(get('k'))).toBe(false);
  await rig.until(() => write.outcome !== null);
  expect(leader.tablet.readNow(get('k'))).toBe(true);
});
