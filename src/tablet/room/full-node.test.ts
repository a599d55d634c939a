import { expect, it, onTestFinished, vi } from 'vitest';
import { ConfChangeType, EntryType } from '../../raft/types.ts';
import { get, Outcome, Probe, put, Rig, type Station, TABLET, turns } from '../host-rig.test-support.ts';
import { replicaId } from '../replica-id.ts';
import { SnapshotSender } from '../snapshots/sender.ts';

const VALUE = 'v'.repeat(4_000);
const KEYS = 60;
const SMALL_STORE_BYTES = (KEYS / 3) * VALUE.length;

const deleteAll = (): Probe => new Probe((transaction) => void transaction.deleteRange('k', 'l'));

const removal = (key: string): Probe =>
  Object.assign(new Probe((transaction) => void transaction.delete(key)), { usesReserve: true });

async function writeKeys(rig: Rig, leader: Station): Promise<void> {
  for (let n = 0; n < KEYS; n++) expect((await rig.run(leader, put(`k${n}`, VALUE))).outcome).toBe(Outcome.done);
}

function tellWhoIsFull(rig: Rig): void {
  const stations = rig.stations.filter(({ isUp }) => isUp);
  const nodes = stations.filter(({ host }) => host.fullReason !== '').map(({ node }) => node);
  for (const { host, node } of stations) host.fullNodes = new Set(nodes.filter((other) => other !== node));
}

/** Station 1 leads and has stored `a`. Then another program fills the disks of `full`, and all nodes hear of it. */
async function withFilledDisks(rig: Rig, full: readonly number[]): Promise<Station> {
  await rig.found(rig.stations.map(({ node }) => node));
  const leader = await rig.elect(1);
  await rig.run(leader, put('a', 'kept'));
  await rig.until(() => rig.stations.every(({ store }) => store.count('a', 'b') === 1));
  for (const node of full) {
    rig.station(node).store.capacity = 0;
    rig.station(node).disk.capacity = 2 * 64 * 1024;
  }
  await rig.until(() => full.every((node) => rig.station(node).host.fullReason !== ''));
  tellWhoIsFull(rig);
  return leader;
}

/** Station 3 has no room for most of what the others have committed, in its store or its log. */
async function withFullFollower(rig: Rig): Promise<{ leader: Station; small: Station }> {
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const small = rig.station(3);
  small.store.capacity = SMALL_STORE_BYTES;
  small.disk.capacity = 2 * 64 * 1024;
  await rig.run(leader, put('a', 'kept'));
  await writeKeys(rig, leader);
  await rig.until(() => small.host.fullReason !== '');
  expect(small.tablet.raft.lastIndex).toBeLessThan(leader.tablet.raft.commitIndex);
  return { leader, small };
}

it.each([
  ['has the log that it lacks', 64 * 1024 * 1024],
  ['has that log no more', 1_024],
])(
  'a full follower keeps its state until the data is deleted, then catches up: the leader %s',
  async (_, retainedLogBytes) => {
    const rig = new Rig(3, { retainedLogBytes });
    const { leader, small } = await withFullFollower(rig);
    await rig.pass(3_000);
    expect([small.tablet.installing, rig.appliedAt(3, 'k0')]).toEqual([false, VALUE]);

    await rig.run(leader, deleteAll());
    await rig.until(() => small.host.fullReason === '');
    rig.crash(2);
    expect((await rig.run(leader, put('b', 'new'))).outcome).toBe(Outcome.done);
    rig.crash(3);
    await rig.start(small);
    await rig.until(() => rig.appliedAt(3, 'b') === 'new');
    expect([rig.appliedAt(3, 'a'), rig.appliedAt(3, 'k0'), small.failures]).toEqual(['kept', undefined, []]);
  },
);

it('a full follower whose snapshot waits for its turn catches up from the log when it gets room', async () => {
  const rig = new Rig(3);
  const { leader, small } = await withFullFollower(rig);
  const queued = vi.spyOn(SnapshotSender.prototype, 'start').mockReturnValue();
  onTestFinished(() => queued.mockRestore());
  await rig.run(leader, deleteAll());
  await rig.until(() => queued.mock.calls.length > 0);
  small.store.capacity = Number.POSITIVE_INFINITY;
  small.disk.capacity = Number.POSITIVE_INFINITY;
  await rig.until(() => small.tablet.raft.appliedIndex === leader.tablet.raft.lastIndex, 5_000);
});

it('a replica is removed while its flush has no room, and the node is full no more', async () => {
  const rig = new Rig(3);
  const { small } = await withFullFollower(rig);
  await rig.until(() => small.host.counters.flushesAborted > 0);
  const removed = small.host.remove(TABLET);
  await rig.until(() => small.host.fullReason === '');
  await removed;
  expect(small.store.count('a', 'z')).toBe(0);
});

it('a snapshot without room leaves nothing behind, and is sent again only when it fits', async () => {
  const rig = new Rig(2);
  await rig.found([1]);
  const leader = await rig.elect(1);
  await writeKeys(rig, leader);
  await rig.run(leader, put('a', 'kept'));
  const small = rig.station(2);
  small.store.capacity = SMALL_STORE_BYTES;
  const replica = replicaId(2, 1);
  void small.host.create([{ id: TABLET, replica, founders: null }]);
  await rig.until(() => small.host.get(TABLET) !== undefined);
  leader.tablet.proposeConfChange({ transition: 'auto', changes: [{ type: ConfChangeType.addLearner, replica }] });
  await rig.until(() => small.tablet.installing);
  await rig.pass(3_000);
  const opened = rig.snapshotsOpened;
  await rig.pass(3_000);
  expect([rig.snapshotsOpened, small.store.count('a', 'z')]).toEqual([opened, 0]);
  // So the planner calls the copy off.
  expect(small.host.fullReason).toContain('no room for a copy');

  await rig.run(leader, deleteAll());
  await rig.until(() => rig.appliedAt(2, 'a') === 'kept');
  expect(small.host.fullReason).toBe('');
});

it('a node counts as full while it has no room for the state of a voter', async () => {
  const rig = new Rig(3, { retainedLogBytes: 1_024 });
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const small = rig.station(3);
  small.store.capacity = SMALL_STORE_BYTES;
  rig.partition([1, 2], [3]);
  await writeKeys(rig, leader);
  await rig.until(() => leader.tablet.raft.firstIndex > KEYS);
  rig.heal();
  await rig.until(() => small.host.fullReason.includes('no room for a copy of tablet'));
  expect(small.host.roomBytes).toBe(0);

  small.store.capacity = Number.POSITIVE_INFINITY;
  await rig.until(() => rig.appliedAt(3, `k${KEYS - 1}`) === VALUE);
  expect(small.host.fullReason).toBe('');
});

it('elections do not use up the log of a full follower, which needs its end to get out', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const small = rig.station(3);
  // Another program fills the disk of a large store. The writes of its grace then hold all of the log.
  Object.assign(small.store, { capacity: 0, sizeBytes: () => 2 ** 30 });
  small.disk.capacity = 2 * 64 * 1024;
  await writeKeys(rig, leader);
  for (let n = 0; n < 30; n++) {
    const heir = rig.station(3 - rig.leader().node);
    rig.leader().tablet.transferLeadership(replicaId(heir.node, 1));
    await rig.until(() => heir.tablet.serving);
    await rig.pass(100);
  }
  await rig.run(rig.leader(), deleteAll());
  small.store.capacity = 2 ** 30;
  await rig.until(() => small.host.fullReason === '');
  await rig.run(rig.leader(), put('b', 'new'));
  await rig.until(() => rig.appliedAt(3, 'b') === 'new');
});

it('a full leader whose majority has room refuses no write, and leaves its reserve until it has handed over', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  leader.store.capacity = 0;
  leader.disk.capacity = 2 * 64 * 1024;
  let write = put('k', VALUE);
  // Less time passes than two polls are apart.
  for (let n = 0; leader.tablet.serving; n++) {
    write = put(`k${n}`, VALUE);
    leader.tablet.submit(write);
    while (write.outcome === null && leader.tablet.serving) {
      rig.clock.advance(0.5);
      await turns(1);
    }
    expect([Outcome.done, null]).toContain(write.outcome);
  }
  expect(leader.wal?.roomBytes).toBeGreaterThan(14 * 1024);
  leader.tablet.transferLeadership(replicaId(2, 1));
  await rig.until(() => rig.station(2).tablet.serving);
  expect(write.outcome).toBe(Outcome.notLeader);
});

it('a full leader that has no heir refuses writes, and takes removals', async () => {
  const rig = new Rig(3, { hasHeir: false });
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  leader.store.capacity = 0;
  await rig.until(() => leader.host.fullReason !== '');
  expect((await rig.run(leader, put('k', VALUE))).outcome).toBe(Outcome.full);
  expect((await rig.run(leader, Object.assign(deleteAll(), { usesReserve: true }))).outcome).toBe(Outcome.done);
});

it('a full follower that restarts keeps its state until it has polled its disk', async () => {
  const rig = new Rig(3, { retainedLogBytes: 1_024 });
  const { leader, small } = await withFullFollower(rig);
  await rig.until(() => leader.tablet.raft.firstIndex > KEYS);
  rig.crash(3);
  small.store.freeBytes = () => new Promise(() => undefined);
  const offered = rig.snapshotsOpened;
  await rig.start(small);
  await rig.until(() => rig.snapshotsOpened > offered);
  await rig.pass(100);
  expect([small.tablet.installing, rig.appliedAt(3, 'k0')]).toEqual([false, VALUE]);
});

it('a follower whose disk another program has filled still reaches a deletion', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const small = rig.station(3);
  await writeKeys(rig, leader);
  await rig.until(() => small.store.count('k', 'l') === KEYS);
  small.store.capacity = KEYS * VALUE.length;
  await rig.until(() => small.host.fullReason !== '');
  await rig.run(leader, put('a', 'late'));
  await rig.run(leader, new Probe((transaction) => void transaction.deleteRange('k1', 'k2')));
  await rig.until(() => small.store.count('k1', 'k2') === 0 && rig.appliedAt(3, 'a') === 'late');
  expect(rig.snapshotsOpened).toBe(0);
});

it.each([
  ['removals that free nothing', false],
  ['changes of the metadata', true],
])('%s leave room for an election', async (_, isMetadata) => {
  const rig = new Rig(1, { isMetadata: () => isMetadata, segmentBytes: 256 * 1024 });
  await rig.found([1]);
  const station = await rig.elect(1);
  station.disk.capacity = 2 * 256 * 1024;
  station.store.capacity = 0;
  await rig.run(station, put('a', 'kept'));
  await rig.until(() => station.host.fullReason !== '');
  for (let n = 0; (await rig.run(station, removal('b'))).outcome !== Outcome.full; n++) {
    expect(n).toBeLessThan(2_000);
    await rig.until(() => station.tablet.serving);
  }
  for (let restarts = 0; restarts < 3; restarts++) {
    rig.crash(1);
    rig.silentUntil_ms = rig.clock.monotonic_ms() + 600;
    await rig.start(station);
    await rig.until(() => station.tablet.serving);
  }
  expect([station.host.fullReason, rig.appliedAt(1, 'a')]).toEqual([expect.stringContaining('full'), 'kept']);
});

it('removals that free nothing leave room for a change of the metadata, such as a dropped table', async () => {
  let isMetadata = false;
  const rig = new Rig(1, { isMetadata: () => isMetadata });
  await rig.found([1]);
  const station = await rig.elect(1);
  station.disk.capacity = 2 * 64 * 1024;
  station.store.capacity = 0;
  await rig.run(station, put('a', 'kept'));
  await rig.until(() => station.host.fullReason !== '');
  while ((await rig.run(station, removal('b'))).outcome !== Outcome.full) await rig.until(() => station.tablet.serving);
  isMetadata = true;
  await rig.pass(300);
  expect((await rig.run(station, put('table', 'dropped'.repeat(100)))).outcome).toBe(Outcome.done);
});

it('a full node takes a snapshot of the metadata, from which it learns what it may remove', async () => {
  const rig = new Rig(3, { retainedLogBytes: 1_024, isMetadata: () => true });
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const small = rig.station(3);
  rig.crash(3);
  await writeKeys(rig, leader);
  await rig.until(() => leader.tablet.raft.firstIndex > KEYS);
  small.store.capacity = 0;
  rig.partition([1, 2], [3]);
  await rig.start(small);
  await rig.until(() => small.host.fullReason !== '');
  rig.heal();
  await rig.until(() => rig.appliedAt(3, `k${KEYS - 1}`) === VALUE, 5_000);
});

it.each([
  [3, [2, 3], []],
  [5, [3, 4, 5], []],
  [2, [2], []],
  [3, [2], [3]],
])(
  'of %i voters %j fill up with many writes in flight, %j are down, and a deletion commits',
  async (count, full, down) => {
    const segmentBytes = 256 * 1024;
    const rig = new Rig(count, { segmentBytes });
    await rig.found(rig.stations.map(({ node }) => node));
    const first = await rig.elect(1);
    await rig.run(first, put('a', 'kept'));
    for (const node of full) {
      rig.station(node).store.capacity = 4 * SMALL_STORE_BYTES;
      rig.station(node).disk.capacity = 2 * segmentBytes;
    }
    for (const node of down) rig.crash(node);
    const running = rig.stations.filter(({ isUp }) => isUp);
    // The leader has not heard yet that they are full.
    const writes: Probe[] = [];
    const small = VALUE.slice(0, 1_600);
    while (first.tablet.inFlightBytes < 80 * VALUE.length) {
      writes.push(put(`k${writes.length}`, small));
      first.tablet.submit(writes.at(-1) as Probe);
      await rig.pass(5);
    }
    const { term } = first.tablet.raft;
    await rig.until(() => {
      tellWhoIsFull(rig);
      return first.tablet.appliedTerm > term && first.tablet.serving;
    });
    for (const [n, { outcome }] of writes.entries()) {
      if (outcome === Outcome.done) expect(rig.appliedAt(1, `k${n}`)).toBe(small);
    }
    expect(rig.appliedAt(1, `k${writes.length - 1}`)).toBeUndefined();

    // The deletion is larger than what the writes have left outside the reserve.
    const deletion = new Probe((transaction) => {
      for (const end of 'lmno') transaction.deleteRange('k', end.repeat(1_000));
    });
    expect((await rig.run(first, Object.assign(deletion, { usesReserve: true }))).outcome).toBe(Outcome.done);
    await rig.until(() => {
      tellWhoIsFull(rig);
      return running.every(({ host }) => host.fullReason === '');
    });
    expect((await rig.run(rig.leader(), put('b', 'new'))).outcome).toBe(Outcome.done);
    await rig.until(() => running.every(({ node }) => rig.appliedAt(node, 'b') === 'new'));
    expect(running.map(({ node }) => rig.appliedAt(node, 'a'))).toEqual(Array(running.length).fill('kept'));
  },
);

it('full voters that cannot reach each other do not use up their reserve with elections', async () => {
  const segmentBytes = 512 * 1024;
  const rig = new Rig(3, { segmentBytes });
  await rig.found([1, 2, 3]);
  const first = await rig.elect(1);
  for (const node of [2, 3]) {
    rig.station(node).store.capacity = SMALL_STORE_BYTES;
    rig.station(node).disk.capacity = 2 * segmentBytes;
  }
  rig.partition([2], [3]);
  for (let n = 0; first.tablet.inFlightBytes < 50 * VALUE.length; n++) {
    first.tablet.submit(put(`k${n}`, VALUE));
    await rig.pass(5);
  }
  // A leader that was elected with the writes in its log cannot drop them, and abdicates.
  first.tablet.renewAbove(0);
  tellWhoIsFull(rig);
  await rig.pass(90_000);
  rig.heal();
  await rig.until(() => rig.stations.some(({ tablet }) => tablet.serving), 90_000);
  rig.leader().tablet.transferLeadership(replicaId(1, 1));
  await rig.until(() => first.tablet.serving);
  expect((await rig.run(first, Object.assign(deleteAll(), { usesReserve: true }))).outcome).toBe(Outcome.done);
});

it.each([1, 2, 3])('the leader of %i voters serves reads while a full disk has stopped its log', async (count) => {
  const rig = new Rig(count);
  const leader = await withFilledDisks(rig, []);
  // A file system that copies what it writes has no room even within a file.
  for (const { disk } of rig.stations) {
    Object.defineProperty(disk, 'failNextWrite', { get: () => 'ENOSPC', set: () => undefined });
  }
  leader.tablet.submit(put('k', VALUE));
  await rig.until(() => rig.stations.every(({ host }) => host.fullReason !== ''));
  tellWhoIsFull(rig);
  await rig.pass(6_000);
  expect((await rig.run(leader, get('a'))).seen).toBe('kept');
});

it('a removal that is too large for the full followers makes way for a smaller one, however often it is sent', async () => {
  const rig = new Rig(3);
  const leader = await withFilledDisks(rig, [2, 3]);
  const { term } = leader.tablet.raft;
  for (let outcome: Outcome | null = null; outcome !== Outcome.unknown;) {
    expect(leader.tablet.raft.term).toBeLessThan(term + 4);
    const large = new Probe((transaction) => {
      for (let n = 0; n < 700; n++) transaction.delete('k'.repeat(100) + n);
      return undefined;
    });
    ({ outcome } = await rig.run(leader, Object.assign(large, { usesReserve: true })));
    await rig.until(() => leader.tablet.serving && leader.tablet.inFlightBytes === 0);
  }
  expect((await rig.run(leader, removal('a'))).outcome).toBe(Outcome.done);
});

it('a leader serves reads when removals have used up their part of the reserve, on its followers first', async () => {
  const rig = new Rig(3);
  const leader = await withFilledDisks(rig, [1, 2, 3]);
  // Another tablet holds the logs, and has used more of the followers'.
  for (const { wal, node } of rig.stations) {
    const data = Buffer.alloc(node === 1 ? 1 : 3_000);
    wal?.appendEntry(TABLET + 1, { index: 1, term: 1, type: EntryType.normal, data });
  }
  for (let n = 0; n < 200; n++) {
    leader.tablet.submit(removal('k'.repeat(700) + n));
    await rig.pass(50);
  }
  await rig.until(() => leader.tablet.serving);
  expect((await rig.run(leader, get('a'))).seen).toBe('kept');
});

it('a follower whose store is slow takes no more than its memory holds, also while the majority is full', async () => {
  const overlayBytesMax = 32 * 1024;
  const rig = new Rig(3, { overlayBytesMax });
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const slow = rig.station(2);
  slow.store.write = () => new Promise(() => undefined);
  for (let n = 0; n < 200; n++) {
    while ((await rig.run(leader, put(`k${n}`, VALUE))).outcome !== Outcome.done) await rig.pass(50);
  }
  const { heldBytes } = slow.tablet.overlay;
  expect(heldBytes).toBeLessThan(100 * VALUE.length);
  slow.host.fullNodes = new Set([1, 3]);
  await rig.pass(3_000);
  expect(slow.tablet.overlay.heldBytes).toBe(heldBytes);
});
