/** Snapshots while something else happens to the replicas: what was acknowledged stays, and somebody leads. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { newMessage } from '../../raft/messages.ts';
import { ConfChangeType, MessageType, Role } from '../../raft/types.ts';
import { StoreFullError, StoreWriteError } from '../../storage/errors.ts';
import type { OrderedStore } from '../../storage/ordered-store.ts';
import { StoreQueue } from '../flush/store-queue.ts';
import { get, Outcome, Probe, put, Rig, type Station, TABLET, turns } from '../host-rig.test-support.ts';
import { RaftFrameWriter, readRaftFrame } from '../peers/raft-frame.ts';
import { replicaId } from '../replica-id.ts';
import { decodeTabletMeta } from '../tablet-meta.ts';
import { SNAPSHOT_WANTED } from './traffic.ts';

/** Steps small enough to come between a message and its answer. */
async function moments(rig: Rig, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    rig.clock.advance(1);
    await turns(3);
    rig.clock.advance(0);
    await turns(2);
  }
}

async function submitNow(rig: Rig, station: Station, probe: Probe): Promise<Probe> {
  station.tablet.submit(probe);
  rig.clock.advance(0);
  await turns(3);
  return probe;
}

/** So many writes that the leader's log begins after what the others have confirmed. */
async function writeMuch(rig: Rig): Promise<void> {
  for (let i = 0; i < 40; i++) {
    for (let j = 0; j < 10; j++) rig.leader().tablet.submit(put(`k${i}-${j}`, 'x'.repeat(4_000)));
    await rig.pass(20);
  }
  await rig.until(() => rig.leader().tablet.openOperationCount === 0);
  await rig.pass(200);
}

function letDiskGoOn({ disk }: Station): void {
  disk.holdWrites = false;
  while (disk.heldWrites > 0) disk.completeWrite();
}

async function threeOfWhichOneIsSlow(): Promise<{ rig: Rig; one: Station; two: Station; three: Station }> {
  const rig = new Rig(3, { retainedLogBytes: 1, flushInterval_ms: 20 });
  await rig.found([1, 2, 3]);
  await rig.elect(1);
  const [one, two, three] = [rig.station(1), rig.station(2), rig.station(3)];
  await rig.run(one, put('first', '1'));
  two.disk.holdWrites = true;
  await writeMuch(rig);
  expect(two.tablet.raft.stableIndex).toBeLessThan(one.tablet.raft.firstIndex);
  return { rig, one, two, three };
}

it.each(['after a snapshot', 'before a snapshot has ended'])(
  'a write that a slow follower has acknowledged outlives a leader that ends %s',
  async (moment) => {
    const { rig, one, two, three } = await threeOfWhichOneIsSlow();
    three.disk.holdWrites = true;
    await submitNow(rig, one, put('before', '1'));
    await moments(rig, 1);
    rig.cut.add('1-3');
    // Only the slow follower is sent this one.
    const write = await submitNow(rig, one, put('w', 'acknowledged'));
    letDiskGoOn(three);
    await moments(rig, 3);
    expect(two.tablet.raft.lastIndex).toBe(one.tablet.raft.commitIndex + 1);
    const isMeanwhile = moment !== 'after a snapshot';
    rig.chunkDelay_ms = () => (isMeanwhile ? 50 : 1);
    one.host.peerDown(2);
    await rig.until(() => rig.snapshotsOpened > 0);
    letDiskGoOn(two);
    await rig.until(() => write.outcome !== null);
    expect(write.outcome).toBe(Outcome.done);
    if (!isMeanwhile) await rig.until(() => !two.tablet.installing);
    rig.crash(1);
    rig.cut.clear();
    await rig.until(() => two.tablet.serving || three.tablet.serving);
    expect((await rig.run(rig.leader(), get('w'))).seen).toBe('acknowledged');
    expect([two.failures, three.failures]).toEqual([[], []]);
  },
);

/** Leaders of 0.1 see of a replica that wants a snapshot only how far that has to reach. */
function leadAsVersion0_1({ host }: Station): void {
  const receive = host.receive.bind(host);
  host.receive = (from, frame) => {
    const seen = new RaftFrameWriter();
    readRaftFrame(frame, (group, message) => {
      const isOnlyHint = message.type === MessageType.appendResponse && message.context === SNAPSHOT_WANTED;
      seen.add(group, isOnlyHint ? { ...message, logTerm: 0, commit: 0 } : message);
    });
    receive(from, Buffer.from(seen.bytes()));
  };
}

it.each(['this version', 'version 0.1'])(
  'a leader that dies while it sends a snapshot is replaced by one of %s, although that knows less to be committed',
  async (version) => {
    const { rig, one, two, three } = await threeOfWhichOneIsSlow();
    if (version === 'version 0.1') leadAsVersion0_1(three);
    three.disk.holdWrites = true;
    await submitNow(rig, one, put('before', '1'));
    await moments(rig, 1);
    rig.cut.add('1-2');
    // Only the third node is sent this one; it does not hear that it is committed.
    const write = await submitNow(rig, one, put('w', 'acknowledged'));
    await moments(rig, 1);
    letDiskGoOn(three);
    for (let i = 0; i < 10 && write.outcome === null; i++) await moments(rig, 1);
    expect(write.outcome).toBe(Outcome.done);
    rig.cut.delete('1-2');
    rig.cut.add('1-3');
    one.host.peerDown(2);
    one.tablet.submit(put('after', '1'));
    for (let i = 0; i < 10 && !two.tablet.installing; i++) await moments(rig, 1);
    expect(two.tablet.installing).toBe(true);
    expect(three.tablet.raft.appliedIndex).toBeLessThan(two.tablet.raft.lastIndex);
    letDiskGoOn(two);
    rig.crash(1);
    rig.cut.clear();
    await rig.until(() => two.tablet.serving || three.tablet.serving);
    expect((await rig.run(rig.leader(), get('w'))).seen).toBe('acknowledged');
    await rig.until(() => rig.appliedAt(2, 'w') === 'acknowledged');
  },
);

/** Ends the node when a snapshot is whole in its store, before its log knows of it. */
async function crashWhenStored(rig: Rig, station: Station): Promise<void> {
  const { store } = station;
  const write = store.write.bind(store);
  let crashed = false;
  store.write = async (ranges, entries, trailer) => {
    await write(ranges, entries, trailer);
    if (crashed || trailer.length !== 1 || !station.tablet.installing) return;
    if (decodeTabletMeta(Buffer.from(trailer[0]?.[1] ?? []))?.installing !== false) return;
    crashed = true;
    rig.crash(station.node);
    // The dead process hears of it no more.
    await new Promise(() => undefined);
  };
  await rig.until(() => crashed);
}

it('what follows a snapshot stays, when a crash has left the log of another history behind it', async () => {
  const rig = new Rig(3, { retainedLogBytes: 1, flushInterval_ms: 200 });
  await rig.found([1, 2, 3]);
  await rig.elect(1);
  const one = rig.station(1);
  rig.partition([1], [2, 3]);
  for (let i = 0; i < 100; i++) await submitNow(rig, one, put('lost', String(i)));
  await rig.until(() => rig.station(2).tablet.serving || rig.station(3).tablet.serving);
  const next = rig.station(2).tablet.serving ? rig.station(2) : rig.station(3);
  one.tablet.abandon();
  await writeMuch(rig);
  expect(one.tablet.raft.stableIndex).toBeGreaterThan(next.tablet.raft.lastIndex);
  rig.heal();
  await crashWhenStored(rig, one);
  // The next leader finds out that the snapshot has arrived, and has the entries that follow it.
  for (const { store } of rig.stations) store.write = () => new Promise(() => undefined);
  const last = rig.station(next.node === 2 ? 3 : 2);
  next.tablet.transferLeadership(last.tablet.replica);
  await rig.until(() => last.tablet.serving);
  await rig.start(one);
  one.store.write = () => new Promise(() => undefined);
  await rig.run(last, put('w', 'acknowledged'));
  const { lastIndex } = last.tablet.raft;
  await rig.until(() => one.tablet.raft.stableIndex === lastIndex);
  rig.crash(1);
  await rig.start(one);
  expect(one.tablet.raft.lastIndex).toBe(lastIndex);
});

function keysOf(station: Station): string[] {
  const keys: string[] = [];
  station.tablet.readLocal((transaction) =>
    transaction.scan('a', 'z', false, (key) => {
      keys.push(key);
      return true;
    }),
  );
  return keys;
}

/** Node 1 sends a long snapshot to node 3, and node 2 leads. */
async function fourWithASlowSnapshot(): Promise<Rig> {
  const rig = new Rig(4, { retainedLogBytes: 400_000, flushInterval_ms: 20 });
  await rig.found([1, 2, 3]);
  await rig.elect(1);
  rig.crash(3);
  await writeMuch(rig);
  rig.chunkDelay_ms = (from, to) => (from === 1 && to === 3 ? 400 : 1);
  await rig.start(rig.station(3));
  await rig.until(() => rig.station(3).tablet.installing);
  rig.station(1).tablet.transferLeadership(replicaId(2, 1));
  await rig.until(() => rig.station(2).tablet.serving);
  return rig;
}

it('a snapshot whose sender is removed meanwhile is not taken for whole', async () => {
  const rig = await fourWithASlowSnapshot();
  const [one, two, three] = [rig.station(1), rig.station(2), rig.station(3)];
  const fourth = replicaId(4, 1);
  const created = rig.station(4).host.create([{ id: TABLET, replica: fourth, founders: null }]);
  await rig.until(() => rig.station(4).host.get(TABLET) !== undefined);
  await created;
  two.tablet.proposeConfChange({ transition: 'auto', changes: [{ type: ConfChangeType.addLearner, replica: fourth }] });
  await rig.until(() => rig.appliedAt(4, 'k39-9') !== undefined);
  const changes = [
    { type: ConfChangeType.addVoter, replica: fourth },
    { type: ConfChangeType.remove, replica: one.tablet.replica },
  ];
  two.tablet.proposeConfChange({ transition: 'auto', changes });
  await rig.until(
    () => two.tablet.confState.votersOutgoing.length === 0 && two.tablet.confState.voters.includes(fourth),
  );
  expect(three.tablet.installing).toBe(true);
  await one.host.remove(TABLET);
  await rig.run(two, put('later', 'v'));
  await rig.until(() => rig.appliedAt(3, 'later') === 'v');
  expect(keysOf(three)).toEqual(keysOf(two));
});

it('a replica stands by its leader after a snapshot as before', async () => {
  const rig = new Rig(3, { retainedLogBytes: 1, flushInterval_ms: 20 });
  await rig.found([1, 2, 3]);
  await rig.elect(1);
  const [one, two, three] = [rig.station(1), rig.station(2), rig.station(3)];
  rig.crash(2);
  await writeMuch(rig);
  await rig.start(two);
  await rig.until(() => two.host.counters.snapshotsInstalled === 1);
  expect(two.tablet.raft.promisedTo).toBe(one.tablet.replica);
  // Their nodes hear each other, and the connection between them hangs; the third has lost the leader.
  rig.cut.add('1-2').add('2-1');
  rig.partition([1], [3]);
  for (let i = 0; i < 100; i++) {
    await rig.pass(50);
    expect(one.tablet.raft.hasLease() && (two.tablet.serving || three.tablet.serving)).toBe(false);
  }
  rig.endSupport(2, 1);
  await rig.until(() => two.tablet.serving || three.tablet.serving);
});

it('a replica that has voted in a later term while it had no state gets a snapshot all the same', async () => {
  const rig = new Rig(3, { retainedLogBytes: 1, flushInterval_ms: 20 });
  await rig.found([1, 2, 3]);
  await rig.elect(1);
  const [one, two, three] = [rig.station(1), rig.station(2), rig.station(3)];
  rig.crash(2);
  await writeMuch(rig);
  // It breaks off at its second chunk, after all that follows.
  rig.breakSnapshotAfter = 1;
  rig.chunkDelay_ms = () => 2_000;
  await rig.start(two);
  await rig.until(() => two.tablet.installing);
  // The third node loses the leader, which the second one has not heard since its support for it was renewed.
  const { term } = one.tablet.raft;
  rig.partition([1], [3]);
  rig.support.set('2-1', 2);
  await rig.until(() => two.tablet.raft.term > term);
  rig.crash(3);
  rig.heal();
  expect([one.tablet.raft.role, one.tablet.raft.term, three.isUp]).toEqual([Role.leader, term, false]);
  rig.breakSnapshotAfter = Number.POSITIVE_INFINITY;
  rig.chunkDelay_ms = () => 1;
  await rig.until(() => !two.tablet.installing);
  await rig.until(() => one.tablet.serving || two.tablet.serving);
  expect((await rig.run(rig.leader(), put('later', 'v'))).outcome).toBe(Outcome.done);
});

/** Node 1 leads, and node 3, which is down, will need a snapshot. */
async function threeOfWhichOneIsBehind(): Promise<Rig> {
  const rig = new Rig(3, { retainedLogBytes: 1, flushInterval_ms: 20 });
  await rig.found([1, 2, 3]);
  await rig.elect(1);
  rig.crash(3);
  await writeMuch(rig);
  return rig;
}

it('the snapshot of a leader that has fallen silent does not hold up that of its successor', async () => {
  const rig = await threeOfWhichOneIsBehind();
  rig.chunkDelay_ms = (from) => (from === 1 ? 60_000 : 1);
  await rig.start(rig.station(3));
  await rig.until(() => rig.station(3).tablet.installing);
  rig.partition([1], [2, 3]);
  await rig.until(() => rig.station(2).tablet.serving, 2_000);
});

it('a snapshot of a mixture is known as one by its receiver', async () => {
  const rig = await threeOfWhichOneIsBehind();
  const { tablet } = rig.station(1);
  // As a new leader that has had a snapshot itself, and needs the receiver to commit what that showed.
  Object.defineProperty(tablet, 'consistentIndex', { value: tablet.raft.lastIndex + 5 });
  await rig.start(rig.station(3));
  await rig.until(() => rig.station(3).host.counters.snapshotsInstalled === 1);
  expect(rig.station(3).tablet.consistentIndex).toBe(tablet.consistentIndex);
});

it('a mixture stays known as one when a crash cuts off its flush on a full disk', async () => {
  const rig = await threeOfWhichOneIsBehind();
  const two = rig.station(2);
  const consistentIndex = two.tablet.raft.lastIndex + 5;
  Object.defineProperty(two.tablet, 'consistentIndex', { value: consistentIndex });
  const write = two.store.write.bind(two.store);
  two.store.write = (...[ranges, entries, trailer, inSteps]: Parameters<OrderedStore['write']>) => {
    if (ranges.length === 0) return write(ranges, entries, trailer);
    if (!inSteps) return Promise.reject(new StoreFullError('store', 1));
    rig.crash(2);
    return new Promise(() => undefined);
  };
  rig.leader().tablet.submit(new Probe((transaction) => void transaction.deleteRange('k1', 'k2')));
  await rig.until(() => !two.isUp);
  await rig.start(two);
  expect(two.tablet.consistentIndex).toBe(consistentIndex);
});

it('a leader that is sent a snapshot in the turn in which it was to send one sends none', async () => {
  const rig = await threeOfWhichOneIsBehind();
  const { tablet, host } = rig.station(1);
  const { raft, replica, confState } = tablet;
  await rig.start(rig.station(3));
  raft.step(newMessage(MessageType.heartbeatResponse, replicaId(3, 1), replica, raft.term));
  const offer = newMessage(MessageType.snapshot, replicaId(2, 1), replica, raft.term + 1);
  offer.snapshot = { index: raft.lastIndex + 10, term: offer.term, confState };
  const header = new RaftFrameWriter();
  header.add(TABLET, offer);
  expect(host.receiveSnapshot(2, Buffer.from(header.bytes()))).not.toBeNull();
  await moments(rig, 1);
  expect(rig.snapshotsOpened).toBe(0);
});

it('a node that is short of memory does not spin on a replica that waits for a snapshot', async () => {
  const rig = new Rig(3, { flushInterval_ms: 20_000 });
  await rig.found([1, 2, 3]);
  await rig.run(await rig.elect(1), put('unflushed', 'v'));
  await rig.until(() => rig.appliedAt(3, 'unflushed') === 'v');
  const { tablet, host } = rig.station(3);
  await host.create([{ id: TABLET + 1, replica: tablet.replica, founders: null }]);
  const offer = newMessage(MessageType.snapshot, replicaId(1, 1), tablet.replica, tablet.raft.term);
  offer.snapshot = { index: tablet.raft.lastIndex + 10, term: offer.term, confState: tablet.confState };
  const header = new RaftFrameWriter();
  header.add(TABLET, offer);
  expect(host.receiveSnapshot(1, Buffer.from(header.bytes()))).not.toBeNull();
  await rig.pass(100);

  Object.defineProperty(host.get(TABLET + 1)?.overlay, 'heldBytes', { value: 2 ** 30 });
  // A chain of promises starves all timers, that of this test included, so it is cut off.
  const JOBS_MAX = 100;
  let jobs = 0;
  const { run } = StoreQueue.prototype;
  const spy = vi.spyOn(StoreQueue.prototype, 'run').mockImplementation(function (this: StoreQueue, job) {
    return ++jobs < JOBS_MAX ? run.call(this, job) : new Promise(() => undefined);
  });
  onTestFinished(() => spy.mockRestore());
  await rig.pass(2_000);
  expect(jobs).toBeLessThan(JOBS_MAX);
});

it('a snapshot that has waited for its turn is enough, although the log was dropped meanwhile', async () => {
  const rig = new Rig(7, { retainedLogBytes: 1, flushInterval_ms: 20 });
  await rig.found([1, 2, 3, 4, 5, 6, 7]);
  const leader = await rig.elect(1);
  rig.partition([1, 2, 3, 4], [5, 6, 7]);
  await writeMuch(rig);
  rig.chunkDelay_ms = () => 5_000;
  rig.heal();
  const asked = () => leader.tablet.raft.followers.filter(({ pendingSnapshot }) => pendingSnapshot > 0);
  await rig.until(() => asked().length === 3);
  const behind = [5, 6, 7].map((node) => rig.station(node));
  const waiting = behind.filter(({ tablet }) => !tablet.installing);
  expect(waiting).toHaveLength(1);
  const askedAt = leader.tablet.raft.appliedIndex;
  await writeMuch(rig);
  await rig.run(leader, put('last', '1'));
  expect([rig.snapshotsOpened, leader.tablet.raft.firstIndex > askedAt + 1]).toEqual([2, true]);
  rig.chunkDelay_ms = () => 1;
  await rig.until(() => behind.every(({ tablet }) => tablet.raft.appliedIndex === leader.tablet.raft.lastIndex));
  expect(waiting.map(({ node, host }) => [host.counters.snapshotsInstalled, rig.appliedAt(node, 'last')])).toEqual([
    [1, '1'],
  ]);
});

it('a replica that asks for a snapshot after one has broken off installs only that one', async () => {
  const rig = new Rig(3, { retainedLogBytes: 64 * 1024, flushInterval_ms: 20 });
  await rig.found([1, 2, 3]);
  const [leader, behind] = [await rig.elect(1), rig.station(3)];
  rig.partition([1, 2], [3]);
  await writeMuch(rig);
  rig.breakSnapshotAfter = 1;
  rig.chunkDelay_ms = () => 200;
  rig.heal();
  await rig.until(() => rig.snapshotsOpened === 1);
  rig.breakSnapshotAfter = Number.POSITIVE_INFINITY;
  await rig.until(() => rig.snapshotsOpened === 2);
  await rig.run(leader, put('last', '1'));
  await rig.until(() => behind.tablet.raft.appliedIndex === leader.tablet.raft.lastIndex);
  expect([behind.host.counters.snapshotsInstalled, rig.appliedAt(3, 'last')]).toEqual([1, '1']);
});

it('a replica that asks for a snapshot while entries are on their way to it installs only that one', async () => {
  const rig = new Rig(3, { retainedLogBytes: 64 * 1024, flushInterval_ms: 20 });
  await rig.found([1, 2, 3]);
  const [leader, behind] = [await rig.elect(1), rig.station(3)];
  await rig.run(leader, put('first', '1'));
  // The leader sends on, as it does to a follower that drops entries for want of room.
  rig.cut.add('1-3');
  await writeMuch(rig);
  behind.tablet.beginInstall();
  rig.chunkDelay_ms = () => 200;
  rig.cut.clear();
  await rig.until(() => rig.snapshotsOpened === 1);
  await rig.run(leader, put('last', '1'));
  await rig.until(() => rig.appliedAt(3, 'last') === '1');
  expect(behind.host.counters.snapshotsInstalled).toBe(1);
});

it('a store that breaks while the part of a snapshot is removed ends the node', async () => {
  const rig = await threeOfWhichOneIsBehind();
  const behind = rig.station(3);
  const { store } = behind;
  store.capacity = 100_000;
  await rig.start(behind);
  const write = store.write.bind(store);
  const broken = new StoreWriteError('memory', new Error('EIO'));
  store.write = (...change) => {
    if (!behind.host.fullReason.includes('no room for a copy')) return write(...change);
    store.write = write;
    return Promise.reject(broken);
  };
  await rig.until(() => behind.failures.length > 0, 3_000);
  expect(behind.failures).toEqual([broken]);
});

it('a snapshot that is under way when its node stops writes nothing afterwards', async () => {
  const rig = await threeOfWhichOneIsBehind();
  const three = rig.station(3);
  rig.chunkDelay_ms = () => 200;
  await rig.start(three);
  await rig.until(() => three.tablet.installing);
  await rig.pass(50);
  await three.host.stop();
  const stored = new Map(three.store.entries);
  await rig.pass(2_000);
  expect([three.host.counters.snapshotsInstalled, three.store.entries]).toEqual([0, stored]);
});
