import { expect, it } from 'vitest';
import { Outcome, put, Rig, TABLET } from './host-rig.test-support.ts';
import { replicaId } from './replica-id.ts';

const VALUE = 'v'.repeat(16_000);

it('entries that cannot commit do not hold the WAL, and are all there after a crash', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const station = await rig.elect(1);
  const replica = replicaId(1, 1);
  void station.host.create([{ id: TABLET + 1, replica, founders: [replica] }]);
  await rig.until(() => station.host.get(TABLET + 1)?.serving === true);
  rig.crash(2);
  rig.crash(3);
  const before = station.tablet.raft.lastIndex;
  for (const key of ['a', 'b']) {
    station.tablet.submit(put(key, 'stuck'));
    await rig.pass(5);
  }
  expect(station.tablet.raft.lastIndex).toBe(before + 2);

  for (let n = 0; n < 60; n++) {
    const write = put('c', VALUE);
    station.host.get(TABLET + 1)?.submit(write);
    await rig.until(() => write.outcome === Outcome.done);
  }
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
