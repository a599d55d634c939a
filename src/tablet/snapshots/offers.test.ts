/** How a follower answers the offer of a snapshot that comes at an awkward moment. */
import { expect, test } from 'vitest';
import { newMessage } from '../../raft/messages.ts';
import { MessageType } from '../../raft/types.ts';
import { put, RANGE, Rig, type RigOptions, type Station, TABLET } from '../host-rig.test-support.ts';
import { RaftFrameWriter, readRaftFrame } from '../peers/raft-frame.ts';
import { replicaId } from '../replica-id.ts';

async function formGroup(options: RigOptions = {}): Promise<{ rig: Rig; leader: Station; follower: Station }> {
  const rig = new Rig(3, options);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  await rig.run(leader, put('first', '1'));
  await rig.until(() => rig.appliedAt(2, 'first') === '1');
  return { rig, leader, follower: rig.station(2) };
}

/** Offers a snapshot at `index` in the name of the leader, and returns whether the follower takes it. */
function offer({ host, tablet }: Station, index: number): boolean {
  const { term } = tablet.raft;
  const message = newMessage(MessageType.snapshot, replicaId(1, 1), tablet.replica, term);
  message.snapshot = { index, term, confState: tablet.confState };
  const header = new RaftFrameWriter();
  header.add(TABLET, message);
  return host.receiveSnapshot(1, Buffer.from(header.bytes())) !== null;
}

test('a follower that has all of a snapshot says so, or the leader would offer it for ever', async () => {
  const { rig, leader, follower } = await formGroup();
  await rig.pass(1_000);
  const acknowledged: number[] = [];
  leader.host.receive = (_, frame) =>
    readRaftFrame(frame, (_tablet, { type, reject, index }) => {
      if (type === MessageType.appendResponse && !reject) acknowledged.push(index);
    });
  const { commitIndex } = follower.tablet.raft;
  expect(offer(follower, commitIndex)).toBe(false);
  await rig.pass(20);
  expect(acknowledged).toEqual([commitIndex]);
});

test('a snapshot is refused until the metadata says which keys the tablet has', async () => {
  let isKnown = true;
  const { follower } = await formGroup({ rangesOf: () => (isKnown ? [RANGE] : null) });
  const index = follower.tablet.raft.lastIndex + 10;
  isKnown = false;
  expect([offer(follower, index), follower.tablet.installing]).toEqual([false, false]);
  isKnown = true;
  expect([offer(follower, index), follower.tablet.installing]).toEqual([true, true]);
});

test('entries that commit in the turn in which an install begins are not applied to the state that it replaces', async () => {
  const { rig, leader, follower } = await formGroup();
  const { host, tablet } = follower;
  const { appliedIndex } = tablet.raft;
  const receive = host.receive.bind(host);
  host.receive = (from, frame) => {
    receive(from, frame);
    if (tablet.raft.commitIndex > appliedIndex && !tablet.installing) offer(follower, appliedIndex + 10);
  };
  await rig.run(leader, put('second', '2'));
  await rig.until(() => tablet.installing);
  await rig.pass(100);
  expect([tablet.raft.appliedIndex, follower.failures]).toEqual([appliedIndex, []]);
});
