import { expect, it } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { Prng } from '../../base/prng.ts';
import { Wal } from '../../storage/wal/wal.ts';
import { Outcome, put, Rig, type Station, TABLET } from '../host-rig.test-support.ts';
import { replicaId } from '../replica-id.ts';
import { encodeLostMeta, metaKey, readMetas } from '../tablet-meta.ts';

const VALUE = 'v'.repeat(16_000);

/** Station 1 leads TABLET, whose followers are gone, and the next tablet, which it has to itself. */
async function withoutMajority(rig: Rig): Promise<Station> {
  await rig.found([1, 2, 3]);
  const station = await rig.elect(1);
  const replica = replicaId(1, 1);
  void station.host.create([{ id: TABLET + 1, replica, founders: [replica] }]);
  await rig.until(() => station.host.get(TABLET + 1)?.serving === true);
  rig.crash(2);
  rig.crash(3);
  return station;
}

async function writeBeside(rig: Rig, station: Station, count: number): Promise<void> {
  for (let n = 0; n < count; n++) {
    const write = put('c', VALUE);
    station.host.get(TABLET + 1)?.submit(write);
    await rig.until(() => write.outcome === Outcome.done);
  }
}

it('entries that cannot commit do not hold the WAL, and are all there after a crash', async () => {
  const rig = new Rig(3);
  const station = await withoutMajority(rig);
  const before = station.tablet.raft.lastIndex;
  for (const key of ['a', 'b']) {
    station.tablet.submit(put(key, 'stuck'));
    await rig.pass(5);
  }
  expect(station.tablet.raft.lastIndex).toBe(before + 2);

  await writeBeside(rig, station, 60);
  await rig.until(() => (station.wal?.segmentCount ?? 0) <= 2, 5_000);
  const batches = station.wal?.durableBatch ?? 0;
  await rig.pass(2_000);
  expect(station.wal?.durableBatch).toBeLessThanOrEqual(batches + 3);

  rig.crash(1);
  await rig.start(station);
  expect([station.recovery?.damage, station.tablet.raft.lastIndex]).toEqual([[], before + 2]);
  await rig.start(rig.station(2));
  await rig.until(() => rig.appliedAt(2, 'a') === 'stuck' && rig.appliedAt(2, 'b') === 'stuck');
});

it('a tail is not moved into the last room of the WAL when that frees no segment', async () => {
  const rig = new Rig(3, { flushInterval_ms: 1_000 });
  const station = await withoutMajority(rig);
  station.store.capacity = 0;
  station.store.freeBytes = async () => Number.POSITIVE_INFINITY;
  station.disk.capacity = 2 * 64 * 1024;
  station.tablet.submit(put('a', VALUE));
  while (station.wal?.segmentCount === 1) await writeBeside(rig, station, 1);
  await rig.pass(100);
  const room = station.wal?.roomBytes ?? 0;
  await rig.pass(2_000);
  expect([station.wal?.segmentCount, station.host.fullReason]).toEqual([2, expect.stringContaining('WAL')]);
  expect(station.wal?.roomBytes).toBeGreaterThan(room - VALUE.length / 2);
});

it('a lost replica does not hold the WAL, which keeps the entries that only it has, also in the next life', async () => {
  const rig = new Rig(3);
  const station = await withoutMajority(rig);
  station.tablet.submit(put('a', 'stuck'));
  await rig.pass(5);
  const { lastIndex } = station.tablet.raft;
  rig.crash(1);
  station.store.entries.set(metaKey(TABLET), encodeLostMeta(readMetas(station.store).metas.get(TABLET) ?? null));
  for (let life = 0; life < 2; life++) {
    await rig.start(station);
    expect(station.host.lost.has(TABLET)).toBe(true);
    await rig.until(() => station.host.get(TABLET + 1)?.serving === true);
    await writeBeside(rig, station, 30);
    await rig.until(() => (station.wal?.segmentCount ?? 0) <= 2, 5_000);
    rig.crash(1);
  }
  const { recovery } = await Wal.open({ disk: station.disk, folder: '/wal', logger: silentLogger, prng: new Prng(1) });
  expect([recovery.damage, recovery.groups.get(TABLET)?.entries.at(-1)?.index]).toEqual([[], lastIndex]);
});

it('a replica that is lost with entries which the store lacks does not hold the WAL', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const station = rig.station(2);
  await rig.run(leader, put('a', 'unflushed'));
  await rig.until(() => rig.appliedAt(2, 'a') === 'unflushed');
  station.host.loseAll('a test says so');
  await station.host.recordLost();
  const replica = replicaId(2, 1);
  void station.host.create([{ id: TABLET + 1, replica, founders: [replica] }]);
  await rig.until(() => station.host.get(TABLET + 1)?.serving === true);
  await writeBeside(rig, station, 30);
  await rig.until(() => (station.wal?.segmentCount ?? 0) <= 2, 5_000);
});

/** Station 1 is cut off with a tail that fills its WAL and is too large to be moved, while the others write 640 kB. Its store has 1 MB. */
async function withUnmovableTail(
  beforeTail = (_: Station): void => undefined,
): Promise<{ rig: Rig; station: Station }> {
  const rig = new Rig(3, { retainedLogBytes: 1_024, flushInterval_ms: 1_000 });
  const station = await withoutMajority(rig);
  station.disk.capacity = 2 * 64 * 1024;
  station.store.capacity = 1024 * 1024;
  beforeTail(station);
  station.tablet.submit(put('a', VALUE.repeat(3)));
  await rig.pass(5);
  rig.partition([1], [2, 3]);
  while (station.wal?.segmentCount === 1) await writeBeside(rig, station, 1);
  await rig.until(() => station.host.fullReason.includes('WAL'));

  await rig.start(rig.station(2));
  await rig.start(rig.station(3));
  await rig.until(() => !station.tablet.serving);
  const leader = await rig.elect();
  for (let n = 0; n < 40; n++) await rig.run(leader, put(`b${n}`, VALUE));
  await rig.pass(2_500);
  expect(station.host.fullReason).toContain('WAL');
  return { rig, station };
}

it('a tail that is too large to be moved gives way to a snapshot, which needs room only in the store', async () => {
  const { rig, station } = await withUnmovableTail();
  rig.heal();
  await rig.until(() => station.host.fullReason === '', 10_000);
  await rig.until(() => rig.appliedAt(1, 'b39') === VALUE);
  expect([rig.appliedAt(1, 'a'), station.failures]).toEqual([undefined, []]);
});

it('that snapshot leaves its share of the store to another holder of the segment', async () => {
  const { rig, station } = await withUnmovableTail(({ wal, tablet }) =>
    wal?.appendEntry(TABLET + 2, tablet.raft.entryAt(tablet.raft.lastIndex)),
  );
  rig.heal();
  await rig.pass(5_000);
  expect([station.tablet.installing, station.host.counters.snapshotsInstalled]).toEqual([false, 0]);
});

it('that snapshot does not take the room that a stalled WAL waits for', async () => {
  const { rig, station } = await withUnmovableTail();
  station.wal?.appendSnapshotBase(TABLET + 2, 1, 1, Buffer.alloc(60_000));
  station.wal?.flush();
  await rig.until(() => station.wal?.isStalled === true);
  rig.heal();
  await rig.pass(5_000);
  expect([station.tablet.installing, station.host.counters.snapshotsInstalled]).toEqual([false, 0]);
});
