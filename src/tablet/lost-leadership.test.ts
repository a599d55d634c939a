import { expect, it } from 'vitest';
import { ConfChangeType } from '../raft/types.ts';
import { Outcome, type Probe, put, Rig, type Station, TABLET } from './host-rig.test-support.ts';
import { replicaId } from './replica-id.ts';

/** One log entry each, on this node only. */
function propose(station: Station, name: string): Probe[] {
  const probes = Array.from({ length: 8 }, (_, i) => put(`${name}${i}`, '1'));
  for (const probe of probes) {
    station.tablet.submit(probe);
    station.tablet.seal();
    station.host.markDirty(station.tablet);
  }
  return probes;
}

it('what a lost leadership has proposed is given back, though the log never gets that far', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const one = await rig.elect(1);
  rig.partition([1], [2, 3]);
  const first = propose(one, 'a');
  const firstEnd = one.tablet.raft.lastIndex;
  await rig.until(() => rig.station(2).tablet.serving || rig.station(3).tablet.serving);
  const next = rig.station(2).tablet.serving ? rig.station(2) : rig.station(3);
  rig.heal();
  // The new leader's log has replaced what this node alone had.
  await rig.until(() => one.tablet.raft.lastIndex === next.tablet.raft.lastIndex);
  next.tablet.raft.transferLeader(one.tablet.replica);
  next.host.markDirty(next.tablet);
  await rig.until(() => one.tablet.serving);
  expect(first.map((probe) => probe.outcome)).toEqual(first.map(() => Outcome.notLeader));
  rig.partition([1], [2, 3]);
  const second = propose(one, 'b');
  expect(one.tablet.raft.lastIndex - second.length).toBeLessThan(firstEnd);
  await rig.until(() => !one.tablet.serving);
  rig.heal();
  await rig.until(() => [...first, ...second].every((probe) => probe.outcome !== null));
  expect([...first, ...second].map((probe) => probe.outcome)).not.toContain(Outcome.done);
});

it('an entry that the only voter has lost in a crash does not live on in a learner', async () => {
  const rig = new Rig(2);
  await rig.found([1]);
  const [one, two] = [await rig.elect(1), rig.station(2)];
  const replica = replicaId(2, 1);
  await two.host.create([{ id: TABLET, replica, founders: null }]);
  one.tablet.proposeConfChange({ transition: 'auto', changes: [{ type: ConfChangeType.addLearner, replica }] });
  await rig.run(one, put('key', 'kept'));
  await rig.until(() => rig.appliedAt(2, 'key') === 'kept');
  one.disk.holdWrites = true;
  one.tablet.submit(put('key', 'torn'));
  await rig.until(() => two.tablet.raft.stableIndex > one.tablet.raft.stableIndex);
  rig.crash(1);
  one.disk.holdWrites = false;
  await rig.start(one);
  await rig.run(await rig.elect(), put('later', 'v'));
  await rig.until(() => rig.appliedAt(2, 'later') === 'v');
  expect(rig.appliedAt(2, 'key')).toBe('kept');
});
