/** A node that starts is sent all that it has missed at once. */
import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { TestClock } from '../../base/test-clock.test-support.ts';
import { MemoryDisk } from '../../storage/memory-disk.test-support.ts';
import { openWal, SMALL_SEGMENT, turns } from '../../storage/wal/wal.test-support.ts';
import { Rig } from '../host-rig.test-support.ts';
import { DiskRoom } from './disk-room.ts';
import { RoomWaits } from './room-waits.ts';

async function roomWith(free_bytes: number, waitingBytes = () => 0): Promise<DiskRoom> {
  const { store } = new Rig(1).station(1);
  store.capacity = free_bytes;
  return new DiskRoom({
    clock: new TestClock(),
    wal: (await openWal(new MemoryDisk())).wal,
    store,
    waits: new RoomWaits(),
    logger: silentLogger,
    waitingBytes,
    looked: () => undefined,
    changed: () => undefined,
  });
}

test('the log counts on no new file until the disk has said what is free', async () => {
  const room = await roomWith(100 * SMALL_SEGMENT);
  room.start();
  expect([room.logTakes(100), room.logTakes(2 * SMALL_SEGMENT)]).toEqual([true, false]);
  expect(room.spareBytes).toBe(0);
  await turns(1);
  expect(room.logTakes(2 * SMALL_SEGMENT)).toBe(true);
});

test('a node that starts on a full disk knows it before any time has passed', async () => {
  const room = await roomWith(0);
  room.start();
  await turns(1);
  expect([room.isFull, room.logTakes(2 * SMALL_SEGMENT)]).toEqual([true, false]);
});

test('what is replayed after the first look is owed to the store', async () => {
  let replayed = 0;
  const room = await roomWith(100 * SMALL_SEGMENT, () => replayed);
  room.start();
  await turns(1);
  replayed = 99 * SMALL_SEGMENT;
  expect(room.logTakes(2 * SMALL_SEGMENT)).toBe(false);
});
