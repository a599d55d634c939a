import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { StagedLog } from './staged-log.ts';

test('a staged log whose range is listed but answers ENOENT is not taken for an empty one', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'folkmoot-staged-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  expect((await StagedLog.open(folder)).end).toBe(0n);
  await symlink('away', join(folder, 'range'));
  await expect(StagedLog.open(folder)).rejects.toMatchObject({ code: 'ESTALE' });
});
