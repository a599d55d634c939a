/** A node that starts is sent all that it has missed at once. */
import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { MemoryDisk } from '../../storage/memory-disk.test-support.ts';
import { openWal, SMALL_SEGMENT, turns } from '../../storage/wal/wal.test-support.ts';
import { Rig } from '../host-rig.test-support.ts';
import { DiskRoom } from './disk-room.ts';
import { RoomWaits } from './room-waits.ts';

async function roomWith(free_bytes: number, waitingBytes = () => 0, rig = new Rig(1)): Promise<DiskRoom> {
  const { store } = rig.station(1);
  store.capacity = free_bytes;
  return new DiskRoom({
    clock: rig.clock,
    wal: (await openWal(new MemoryDisk())).wal,
    store,
    waits: new RoomWaits(),
    logger: silentLogger,
    waitingBytes,
    polled: () => undefined,
    changed: () => undefined,
  });
}

test('the log counts on no new file until the disk has said what is free', async () => {
  const room = await roomWith(100 * SMALL_SEGMENT);
  room.start();
  expect([room.logTakes(100, 0), room.logTakes(2 * SMALL_SEGMENT, 0)]).toEqual([true, false]);
  expect([room.spareBytes, room.roomBytes]).toEqual([0, 0]);
  await turns(1);
  expect(room.logTakes(2 * SMALL_SEGMENT, 0)).toBe(true);
});

test('a node that starts on a full disk knows it before any time has passed', async () => {
  const room = await roomWith(0);
  room.start();
  await turns(1);
  expect([room.isFull, room.logTakes(2 * SMALL_SEGMENT, 0)]).toEqual([true, false]);
});

test('a node that starts within the margin above its headroom counts as full, as it may have before', async () => {
  const room = await roomWith(SMALL_SEGMENT / 2);
  room.start();
  await turns(1);
  expect([room.isFull, room.spareBytes]).toEqual([true, 0]);
});

test.each([0, 300])('what is replayed %i ms after the first poll is owed to the store', async (delay_ms) => {
  let replayed = 0;
  const rig = new Rig(1);
  const room = await roomWith(100 * SMALL_SEGMENT, () => replayed, rig);
  room.start();
  rig.clock.advance(delay_ms);
  await turns(1);
  replayed = 99 * SMALL_SEGMENT;
  expect(room.logTakes(2 * SMALL_SEGMENT, 0)).toBe(false);
});
