import { expect, it } from 'vitest';
import { Outcome, Probe, Rig } from './host-rig.test-support.ts';

it('a long read that began under a lease is answered, though the lease has ended meanwhile', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const write = new Probe((transaction) => {
    for (let n = 0; n < 2_000; n++) transaction.put(`k${n}`, Buffer.from('v'));
    return undefined;
  });
  await rig.run(leader, write);
  const read = (): Probe =>
    new Probe((transaction) => {
      transaction.scan('k', 'l', false, () => true);
      rig.cut.add('1-2').add('1-3');
      rig.endSupport(2, 1);
      rig.endSupport(3, 1);
      return undefined;
    });
  const [first, second] = [read(), read()];
  leader.tablet.submit(first);
  leader.tablet.submit(second);
  await rig.until(() => first.outcome !== null && second.outcome !== null);
  expect([first.outcome, second.outcome]).toEqual([Outcome.done, Outcome.notLeader]);
});
