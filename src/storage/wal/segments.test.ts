import { expect, test, vi } from 'vitest';
import type { Disk } from '../../base/disk.ts';
import { MemoryDisk } from '../memory-disk.test-support.ts';
import { isSpareName } from './format.ts';
import { entry, FOLDER, indexes, openWal, SMALL_SEGMENT } from './wal.test-support.ts';

async function open() {
  const disk = new MemoryDisk();
  const { wal, durable } = await openWal(disk);
  let index = 0;
  const append = async (bytes: number) => {
    wal.appendEntry(1, { ...entry(++index, 1), data: Buffer.alloc(bytes) });
    await durable();
  };
  return { disk, wal, append, release: () => wal.releaseThrough(1, index), created: vi.spyOn(disk as Disk, 'create') };
}

test('the next segment is filled with rests only while it is well ahead of the log, and nobody waits', async () => {
  const { wal, append, created } = await open();
  created.mockImplementation(() => new Promise(() => undefined));
  await append(1);
  await expect.poll(() => created.mock.calls.length).toBe(1);
  const mayRest = created.mock.lastCall?.[2];
  expect(mayRest?.(SMALL_SEGMENT / 8)).toBe(true);
  await append(SMALL_SEGMENT / 4);
  expect([mayRest?.(SMALL_SEGMENT / 8), mayRest?.(SMALL_SEGMENT)]).toEqual([false, true]);
  void wal.close();
  await expect.poll(() => mayRest?.(10 * SMALL_SEGMENT)).toBe(false);
});

test('a busy log uses its freed segments again, and a quiet one gives them back', async () => {
  const { disk, wal, append, release, created } = await open();
  const spares = async () => (await disk.list(FOLDER)).filter(isSpareName).length;
  wal.keepSpares(32);
  for (const segments of [14, 10]) {
    created.mockClear();
    for (let count = 0; count < segments; count++) await append(SMALL_SEGMENT * 0.75);
    release();
    await append(1);
    await expect.poll(spares).toBeGreaterThan(10);
  }
  expect(created).not.toHaveBeenCalled();
  wal.keepSpares(2);
  await expect.poll(spares).toBe(2);
  await wal.close();
});

test('a start keeps no entry of older segments that the store has, and the next one misses none', async () => {
  const { disk, wal, append, release } = await open();
  wal.appendEntry(2, entry(1));
  for (let count = 0; count < 8; count++) await append(SMALL_SEGMENT * 0.75);
  release();
  for (let count = 0; count < 2; count++) await append(SMALL_SEGMENT * 0.75);
  await wal.close();
  const second = await openWal(disk);
  expect([indexes(second.recovery, 1), indexes(second.recovery, 2)]).toEqual(['9.1 10.1', '1.1']);
  second.wal.releaseThrough(2, 1);
  await second.durable();
  await expect.poll(() => second.wal.segmentCount).toBe(2);
  await second.wal.close();
  const { recovery } = await openWal(disk);
  expect([recovery.damage, indexes(recovery, 1)]).toEqual([[], '9.1 10.1']);
});

test('a log at rest frees the segments that are released', async () => {
  const { wal, append, release } = await open();
  for (let count = 0; count < 3; count++) await append(SMALL_SEGMENT * 0.75);
  wal.settle();
  await expect.poll(() => wal.isWriting).toBe(false);
  release();
  wal.settle();
  await expect.poll(() => wal.segmentCount).toBe(1);
  await wal.close();
});
