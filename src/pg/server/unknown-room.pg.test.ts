import { statfs } from 'node:fs/promises';
import { describe, expect, test, vi } from 'vitest';
import { NoRoom } from './local-server.ts';
import { binaries, needsPostgres, PATIENCE, useServers } from './postgres.test-support.ts';

// A test cannot count on mounting ZFS or FUSE, so only their answer to statfs is played.
vi.mock('node:fs/promises', async (original) => ({ ...(await original<object>()), statfs: vi.fn() }));

const EXT4 = 0xef53;
const ZFS = 0x2fc1_2fc1;
const FUSE = 0x6573_5546;

function reportNoRoom(type: number, blocks: number): void {
  vi.mocked(statfs).mockResolvedValue({ type, blocks, bsize: 4096, bavail: 0 } as Awaited<ReturnType<typeof statfs>>);
}

describe.skipIf(binaries === null)(`a file system that reports no room${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('gets a copy all the same if it may compress, or counts no blocks', async () => {
    const primary = await rig.primary('a');
    reportNoRoom(EXT4, 1_000);
    await expect(rig.standby('b', primary)).rejects.toBeInstanceOf(NoRoom);
    reportNoRoom(ZFS, 1_000);
    expect((await rig.standby('c', primary)).state).toBe('standby');
    reportNoRoom(FUSE, 0);
    expect((await rig.standby('d', primary)).state).toBe('standby');
    expect(await primary.roomForLog()).toBe(Number.POSITIVE_INFINITY);
  });
});
