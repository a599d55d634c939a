/** A planned handover gives back nothing that was evaluated: its client's later commands may have run on other tablets. */
import { expect, it } from 'vitest';
import { get, Outcome, put, Rig } from './host-rig.test-support.ts';

async function withLeader() {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const { tablet } = await rig.elect(1);
  await rig.run(rig.leader(), put('k', 'old'));
  const heir = rig.station(2).tablet;
  await rig.until(() => heir.raft.appliedIndex === tablet.raft.lastIndex);
  return { rig, tablet, heir };
}

it('waits for a write that a backup holds back', async () => {
  const { rig, tablet, heir } = await withLeader();
  const write = put('k', 'new');
  tablet.backup.isHeld = true;
  tablet.submit(write);
  expect([tablet.transferLeadership(heir.replica), tablet.serving]).toEqual([true, false]);
  await rig.pass(100);
  tablet.backup.isHeld = false;
  await rig.until(() => write.outcome !== null && heir.serving);
  expect([write.outcome, rig.appliedAt(2, 'k')]).toEqual([Outcome.done, 'new']);
});

it('waits for the confirmation of a read that ran without a lease', async () => {
  const { rig, tablet, heir } = await withLeader();
  rig.endSupport(2, 1);
  rig.endSupport(3, 1);
  rig.cut.add('1-3');
  const read = get('k');
  tablet.submit(read);
  tablet.transferLeadership(heir.replica);
  await rig.until(() => read.outcome !== null && heir.serving);
  expect(read).toMatchObject({ outcome: Outcome.done, seen: 'old' });
});

it('can be taken back while it waits', async () => {
  const { tablet, heir } = await withLeader();
  tablet.backup.isHeld = true;
  tablet.submit(put('k', 'new'));
  tablet.transferLeadership(heir.replica);
  expect([tablet.transferLeadership(tablet.replica), tablet.serving]).toEqual([false, true]);
});
