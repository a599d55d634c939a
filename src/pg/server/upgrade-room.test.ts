import { mkdir, mkdtemp, rm, symlink, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { pretendFull } from '../../storage/free-space.ts';
import type { ServerFolders } from './folders.ts';
import { lackOfRoom } from './upgrade-room.ts';

test('an upgrade needs room for the data and its tablespaces, but not for the log', async () => {
  const top = await mkdtemp(join(tmpdir(), 'folkmoot-room-'));
  onTestFinished(() => rm(top, { recursive: true }));
  const folders = { root: join(top, 'pg'), data: join(top, 'pg/data') } as ServerFolders;
  const sizes_mib = { 'pg/data/base/5/1': 10, [`pg/data/pg_wal/${'0'.repeat(24)}`]: 16, 'space/5/2': 20 };
  for (const [name, size] of Object.entries(sizes_mib)) {
    await mkdir(dirname(join(top, name)), { recursive: true });
    await writeFile(join(top, name), '');
    await truncate(join(top, name), size * 1_024 * 1_024);
  }
  await mkdir(join(folders.data, 'pg_tblspc'));
  await symlink(join(top, 'space'), join(folders.data, 'pg_tblspc/1'));
  expect(await lackOfRoom(folders)).toBe('');
  pretendFull(join(top, 'space'), true);
  expect(await lackOfRoom(folders)).toMatch(/needs 159 MiB in .*space, and 0 MiB are free/);
  pretendFull(folders.root, true);
  expect(await lackOfRoom(folders)).toMatch(/needs 139 MiB in .*pg,/);
});
