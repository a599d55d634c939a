/** Operations that write nothing and see a write in flight, on a leader without a lease. */
import { expect, it } from 'vitest';
import { get, Outcome, Probe, put, Rig } from './host-rig.test-support.ts';

async function withWriteInFlight() {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const { tablet } = await rig.elect(1);
  await rig.run(rig.leader(), put('other', 'old'));
  rig.endSupport(2, 1);
  rig.endSupport(3, 1);
  const write = put('k', 'first');
  tablet.submit(write);
  tablet.seal();
  const pipeline = (...probes: Probe[]) => {
    for (const probe of probes) tablet.submit(probe);
    return rig.until(() => probes.every(({ outcome }) => outcome !== null));
  };
  return { rig, tablet, write, pipeline };
}

it('a read does not see the write that was sent behind it', async () => {
  const { pipeline } = await withWriteInFlight();
  const read = get('k');
  await pipeline(read, put('k', 'second'));
  expect(read).toMatchObject({ outcome: Outcome.done, seen: 'first' });
});

it('a deletion that found nothing does not remove the write that was sent behind it', async () => {
  const { rig, tablet, pipeline } = await withWriteInFlight();
  const remove = () =>
    new Probe((transaction) => {
      if (transaction.get('k') !== undefined) transaction.delete('k');
      return undefined;
    });
  tablet.submit(remove());
  tablet.seal();
  await pipeline(remove(), put('k', 'second'));
  expect(rig.appliedAt(1, 'k')).toBe('second');
});

it('votes for the write that were under way do not confirm the read', async () => {
  const { rig, tablet, write, pipeline } = await withWriteInFlight();
  await rig.until(() => rig.station(2).tablet.raft.lastIndex === tablet.raft.lastIndex);
  expect(write.outcome).toBe(null);
  rig.cut.add('1-2').add('1-3');
  const read = get('k');
  await pipeline(read);
  expect([write.outcome, read.outcome]).toEqual([Outcome.done, Outcome.notLeader]);
});

it('a confirmed read waits for the commit of what it saw, and other reads do not', async () => {
  const { rig, tablet, write, pipeline } = await withWriteInFlight();
  // The entry is lost on its way.
  rig.cut.add('1-2').add('1-3');
  await rig.pass(5);
  rig.cut.clear();
  const [read, other] = [get('k'), get('other')];
  tablet.submit(read);
  await pipeline(other);
  expect([other.outcome, write.outcome, read.outcome]).toEqual([Outcome.done, null, null]);
  rig.heal();
  await rig.until(() => read.outcome !== null);
  expect([write.outcome, read.outcome]).toEqual([Outcome.done, Outcome.done]);
});
