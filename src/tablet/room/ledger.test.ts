/** A node whose WAL and store share one volume. */
import { expect, it, vi } from 'vitest';
import { ConfChangeType } from '../../raft/types.ts';
import { isSpareName } from '../../storage/wal/format.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import { Outcome, Probe, put, Rig, type Station, turns } from '../host-rig.test-support.ts';
import { replicaId } from '../replica-id.ts';
import type { Tablet } from '../tablet.ts';

const KIB = 1024;
const MIB = KIB * KIB;
const SEGMENT_BYTES = 64 * KIB;
const VALUE = 'v'.repeat(8 * KIB);

function sum(buffers: Iterable<Buffer>): number {
  return [...buffers].reduce((bytes, { length }) => bytes + length, 0);
}

/** Returns what is free. The store leaves `mergeBytes` of that alone. */
function shareVolume({ disk, store }: Station, volumeBytes: number, mergeBytes = 0): () => number {
  const logBytes = () => sum([...disk.files.values()].map(({ visible }) => visible));
  store.sizeBytes = () => sum(store.entries.values());
  Object.defineProperty(disk, 'capacity', { get: () => volumeBytes - store.sizeBytes() });
  Object.defineProperty(store, 'capacity', { get: () => volumeBytes - mergeBytes - logBytes() });
  return () => volumeBytes - logBytes() - store.sizeBytes();
}

async function alone(segmentBytes = SEGMENT_BYTES) {
  const rig = new Rig(1, { segmentBytes });
  await rig.found([1]);
  return { rig, station: await rig.elect(1) };
}

/** The clock all but stands still, as it seems to for an event loop under load. */
async function burst(rig: Rig, station: Station): Promise<number> {
  for (let count = 0; ;) {
    const write = put(`k${count}`, VALUE);
    station.tablet.submit(write);
    while (write.outcome === null) {
      rig.clock.advance(0.01);
      await turns(1);
    }
    if (write.outcome === Outcome.full) return count;
    if (write.outcome === Outcome.done) count += 1;
  }
}

it('takes no more of a burst than the store has room for, and the WAL then gives its room back', async () => {
  const { rig, station } = await alone();
  shareVolume(station, MIB);
  await rig.pass(1_100);
  const count = await burst(rig, station);
  expect(count * VALUE.length).toBeGreaterThan(MIB / 4);
  await rig.until(() => station.store.count('k', 'l') === count, 3_000);
  await rig.until(() => station.disk.files.size <= 3, 3_000);
  expect(station.host.counters.flushesAborted).toBe(0);
});

it('the WAL leaves the room that the store keeps for its merges', async () => {
  const { rig, station } = await alone(256 * KIB);
  const free = shareVolume(station, 2 * MIB + 200 * KIB, MIB);
  station.store.write = () => new Promise(() => undefined);
  await rig.pass(300);
  // Overwrites fill the WAL, and owe the store next to nothing.
  while ((await rig.run(station, put('k', VALUE))).outcome === Outcome.done);
  expect(free()).toBeGreaterThanOrEqual(MIB);
});

it('the WAL gives up its last spare segment when another program has filled the volume', async () => {
  const { rig, station } = await alone();
  const spares = async () => (await station.disk.list('/wal')).filter(isSpareName).length;
  for (let n = 0; n < 30; n++) await rig.run(station, put('k', VALUE));
  await rig.pass(500);
  expect(await spares()).toBeGreaterThan(0);
  station.store.capacity = 0;
  await rig.pass(1_100);
  expect([await spares(), station.wal?.spaceError]).toEqual([0, null]);
});

it('a full follower stops before its headroom is gone', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const small = rig.station(3);
  const free = shareVolume(small, MIB);
  for (let n = 0; n < 140; n++) {
    await rig.run(leader, put(`k${n}`, VALUE));
    await rig.pass(25);
  }
  expect([small.host.fullReason, small.host.counters.flushesAborted]).toEqual([expect.stringContaining('full'), 0]);
  expect(free()).toBeGreaterThan(MIB / 64);
});

/** All are led by node 1. */
async function threeTablets() {
  const ids = [11, 12, 13];
  const rig = new Rig(3, { rangesOf: (id) => [{ lo: `k${id}`, hi: `k${id}~` }] });
  await rig.found([1, 2, 3]);
  const founders = rig.stations.map((station) => replicaId(station.node, 1));
  for (const { host, node } of rig.stations)
    void host.create(ids.map((id) => ({ id, replica: replicaId(node, 1), founders })));
  await rig.until(() => rig.stations.every(({ host }) => ids.every((id) => host.get(id) !== undefined)));
  const { host } = rig.station(1);
  const tablets = ids.map((id) => host.get(id) as Tablet);
  for (const tablet of tablets) {
    tablet.raft.campaign();
    host.markDirty(tablet);
  }
  await rig.until(() => tablets.every(({ serving }) => serving));
  return { rig, tablets };
}

it.each([
  ['leader', 1],
  ['follower', 3],
])(
  'large entries of several tablets do not stall the log of a %s that has no room for another segment',
  async (_, node) => {
    const { rig, tablets } = await threeTablets();
    const small = rig.station(node);
    small.disk.capacity = 2 * SEGMENT_BYTES;
    small.store.freeBytes = async () => SEGMENT_BYTES - 1;
    await rig.pass(1_100);

    const value = 'v'.repeat(20 * KIB);
    const writes = new Map<Tablet, Probe>();
    await rig.until(() => {
      expect(small.wal?.isStalled).toBe(false);
      for (const tablet of tablets) {
        const outcome = writes.get(tablet)?.outcome;
        if (outcome === null || outcome === Outcome.done) continue;
        const write = put(`k${tablet.id}`, value);
        writes.set(tablet, write);
        tablet.submit(write);
      }
      return small.store.count('k', 'l') === tablets.length;
    });
  },
);

it('writes that a change of members overtakes as the disk fills do not pass for removals', async () => {
  const { tablet } = (await alone()).station;
  tablet.submit(put('k', VALUE));
  tablet.room.takesWrites = false;
  expect(
    tablet.proposeConfChange({ transition: 'auto', changes: [{ type: ConfChangeType.addLearner, replica: 2 }] }),
  ).toBe(true);
  const writeIndex = tablet.raft.lastIndex + 1;
  tablet.seal();
  tablet.submit(removalOf('k'));
  tablet.seal();
  expect([tablet.lastWriteIndex, tablet.raft.lastIndex]).toEqual([writeIndex, writeIndex + 1]);
});

/** Another program takes the volume, and the log has so much left. Of its reserve of 16 KiB, removals leave 8. */
async function fillVolume(rig: Rig, station: Station, logBytes: number): Promise<void> {
  const wal = station.wal as Wal;
  const { appendedBytes } = wal;
  vi.spyOn(wal, 'roomBytes', 'get').mockImplementation(() => logBytes - (wal.appendedBytes - appendedBytes));
  station.store.freeBytes = async () => 0;
  await rig.until(() => station.host.fullReason !== '');
}

function removalOf(...keys: string[]): Probe {
  return Object.assign(new Probe((transaction) => void keys.map((key) => transaction.delete(key))), {
    usesReserve: true,
  });
}

it('a removal in flight counts once against the reserve', async () => {
  const { rig, station } = await alone();
  await fillVolume(rig, station, 14 * KIB);
  station.tablet.submit(removalOf(...[...'klmn'].map((letter) => letter.repeat(1_000))));
  rig.clock.advance(0);
  expect(station.tablet.inFlightBytes).toBeGreaterThan(4_000);
  expect((await rig.run(station, removalOf('k'))).outcome).toBe(Outcome.done);
});

it('a write that still waits for the log when the disk fills leaves the reserve, and does not pass for a removal', async () => {
  const { rig, station } = await alone();
  const { tablet } = station;
  const stalled = [vi.spyOn(tablet, 'seal').mockReturnValue(), vi.spyOn(tablet, 'expire').mockReturnValue()];
  const write = put('k', 'v'.repeat(4 * KIB));
  tablet.submit(write);
  await fillVolume(rig, station, 18 * KIB);
  const removal = removalOf('l');
  tablet.submit(removal);
  for (const spy of stalled) spy.mockRestore();
  await rig.until(() => write.outcome !== null && tablet.serving);
  expect([write.outcome, removal.outcome]).toEqual([Outcome.notLeader, Outcome.notLeader]);
  expect((await rig.run(station, removalOf('l'))).outcome).toBe(Outcome.done);
});

it('the writes of several tablets in one turn leave the reserve together', async () => {
  const { rig, tablets } = await threeTablets();
  const station = rig.station(1);
  station.store.sizeBytes = () => 99 * MIB;
  await fillVolume(rig, station, 22 * KIB);
  const writes = tablets.map((tablet) => {
    const write = put(`k${tablet.id}`, 'v'.repeat(4 * KIB));
    tablet.submit(write);
    return write;
  });
  await rig.until(() => writes.every(({ outcome }) => outcome !== null));
  expect(writes.map(({ outcome }) => outcome)).toEqual([Outcome.done, Outcome.notLeader, Outcome.notLeader]);
});

it('a full node asks its store for room', async () => {
  const { rig, station } = await alone();
  const wantRoom = vi.fn();
  Object.assign(station.store, { wantRoom, capacity: 0 });
  await rig.pass(1_100);
  expect(wantRoom).toHaveBeenLastCalledWith(true);
  station.store.capacity = 99 * MIB;
  await rig.pass(1_100);
  expect(wantRoom).toHaveBeenLastCalledWith(false);
});

it('an entry that needs a WAL file of its own is refused where that has no room, and does not stall the log', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const small = rig.station(3);
  shareVolume(small, 400 * KIB);
  await rig.run(leader, put('a', 'kept'));
  await rig.pass(300);
  expect((await rig.run(leader, put('k', 'v'.repeat(500 * KIB)))).outcome).toBe(Outcome.done);
  await rig.until(() => small.host.fullReason !== '');
  expect(small.wal?.isStalled).toBe(false);

  await rig.run(leader, new Probe((transaction) => void transaction.delete('k')));
  await rig.until(() => small.tablet.raft.appliedIndex === leader.tablet.raft.appliedIndex);
  shareVolume(leader, 2 * MIB);
  await rig.pass(1_100);
  expect((await rig.run(leader, put('k', 'v'.repeat(1.5 * MIB)))).outcome).toBe(Outcome.full);
});
