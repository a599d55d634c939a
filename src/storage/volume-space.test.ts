import { execFileSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { expect, it } from 'vitest';
import { spaceOf, volumeSpace } from './volume-space.ts';

/** As a bind mount of Docker Desktop answers. */
const VIRTIOFS = { type: 0x6573_5546, bsize: 1024 * 1024, blocks: 1_000, bfree: 100, bavail: 100 };
const onLinux = it.runIf(process.platform === 'linux');

it('counts blocks in frsize', () => {
  expect(spaceOf({ ...VIRTIOFS, frsize: 4_096 })).toMatchObject({
    free_bytes: 409_600,
    size_bytes: 4_096_000,
  });
});

onLinux('agrees with df', async () => {
  const line = execFileSync('df', ['-Pk', tmpdir()], { encoding: 'utf8' }).split('\n')[1] ?? '';
  const [used, free] = line.split(/\s+/).slice(2, 4).map(Number) as [number, number];
  expect(((await volumeSpace(tmpdir()))?.size_bytes ?? 0) / 1024 / (used + free)).toBeCloseTo(1, 1);
});
