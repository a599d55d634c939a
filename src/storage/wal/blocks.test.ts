/** The log on what lies below files: blocks that are written whole, and a cache that keeps what the disk has refused. */
import { expect, it } from 'vitest';
import { MemoryDisk } from '../memory-disk.test-support.ts';
import { BLOCK_BYTES, SECTOR_BYTES } from './format.ts';
import { entry, indexes, openWal, SMALL_SEGMENT, turns } from './wal.test-support.ts';

function writeInFlight(disk: MemoryDisk): { visible: Buffer; position: number; data: Buffer } {
  for (const { visible, inFlight } of disk.files.values()) if (inFlight !== null) return { visible, ...inFlight };
  throw new Error('nothing is being written');
}

it.each([
  ['this version', BLOCK_BYTES],
  ['version 0.1', SECTOR_BYTES],
])('a power cut that garbles the block being written spares what %s made durable', async (_, blockBytes) => {
  const disk = new MemoryDisk();
  const before = await openWal(disk, 1, SMALL_SEGMENT, blockBytes);
  for (const index of [1, 2, 3]) {
    before.wal.appendEntry(1, entry(index));
    await before.durable();
  }
  await before.wal.close();
  const { wal } = await openWal(disk, 2, SMALL_SEGMENT, BLOCK_BYTES);
  wal.appendEntry(1, entry(4));
  wal.flush();
  const { visible, position } = writeInFlight(disk);
  disk.crash(() => 'old');
  const block = position - (position % BLOCK_BYTES);
  visible.fill(0xa5, block, block + BLOCK_BYTES);
  const { recovery } = await openWal(disk);
  expect([indexes(recovery, 1), [...recovery.groups.keys()], recovery.damage]).toEqual(['1.1 2.1 3.1', [1], []]);
});

it('batches of any length end where a block ends', async () => {
  const disk = new MemoryDisk();
  const { wal, durable } = await openWal(disk, 1, SMALL_SEGMENT, BLOCK_BYTES);
  const sizes = [0, 443, 444, 445, 3_515, 3_516, 3_517, 4_027, 4_028, 4_029, 70_000, 1];
  for (const [at, size] of sizes.entries()) {
    wal.appendEntry(1, entry(at + 1, 1, size));
    await durable();
    expect(wal.roomBytes % BLOCK_BYTES).toBe(0);
  }
  const { recovery } = await openWal(disk.clone());
  expect(recovery.groups.get(1)?.entries.map(({ data }) => data.length)).toEqual(sizes);
});

it.each([0, 2])('a write that fails after %i others is not read from the cache by the next process', async (count) => {
  const disk = new MemoryDisk();
  const { wal, durable, errors } = await openWal(disk);
  for (let index = 1; index <= count; index++) {
    wal.appendEntry(1, entry(index));
    await durable();
  }
  disk.failNextWrite = 'EIO';
  wal.appendEntry(1, entry(count + 1));
  wal.flush();
  const { visible, position, data } = writeInFlight(disk);
  data.copy(visible, position);
  while (errors.length === 0) await turns(1);
  const { recovery } = await openWal(disk.clone());
  expect([recovery.groups.get(1)?.entries.length ?? 0, recovery.damage]).toEqual([count, []]);
});
