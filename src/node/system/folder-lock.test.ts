import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { lockFolder } from './folder-lock.ts';

let folder = '';
let lockFile = '';

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'folkmoot-lock-'));
  lockFile = join(folder, 'process.lock');
});

afterEach(() => rm(folder, { recursive: true }));

test('a folder is locked once, and free again after the release', async () => {
  const lock = await lockFolder(folder);
  await expect(lockFolder(folder)).rejects.toMatchObject({
    code: 'FOLDER_IN_USE',
    message: `${folder} is in use by process ${process.pid}`,
  });
  await lock.release();
  await (await lockFolder(folder)).release();
});

test('a folder that is missing is made', async () => {
  const lock = await lockFolder(join(folder, 'a', 'b'));
  await lock.release();
});

test('a lock that was torn by a crash does not count', async () => {
  await writeFile(lockFile, '{"pid":');
  const lock = await lockFolder(folder);
  expect(JSON.parse(await readFile(lockFile, 'utf8'))).toMatchObject({ pid: process.pid });
  await lock.release();
});

test('a holder that had the lock of the system and is gone does not count, wherever it was', async () => {
  await writeFile(lockFile, JSON.stringify({ pid: process.pid, host: 'elsewhere', started: '', isLocked: true }));
  await (await lockFolder(folder)).release();
  expect(await readdir(folder)).toEqual([]);
});

test('the lock of the system counts, whatever the file says', async () => {
  const lock = await lockFolder(folder);
  await writeFile(lockFile, JSON.stringify({ pid: 2 ** 22 + 1, host: 'elsewhere', started: '1' }));
  await expect(lockFolder(folder)).rejects.toMatchObject({
    message: `${folder} is in use by process 4194305 on elsewhere`,
    cure: 'Stop that process, or choose another folder with --data.',
  });
  await lock.release();
});

test('of many that want a folder at once, one has it at a time', async () => {
  let holders = 0;
  const use = async (): Promise<number> => {
    const lock = await lockFolder(folder).catch(() => null);
    if (lock === null) return 0;
    holders += 1;
    expect(holders).toBe(1);
    await readdir(folder);
    holders -= 1;
    await lock.release();
    return 1;
  };
  let used = 0;
  for (let round = 0; round < 20; round++) {
    for (const count of await Promise.all(Array.from({ length: 5 }, use))) used += count;
  }
  expect(used).toBeGreaterThan(0);
});

test('a holder that took no lock, as release 0.6 on musl, counts, and the cure says what to remove', async () => {
  await writeFile(lockFile, JSON.stringify({ pid: 1, host: 'elsewhere', started: '', isLocked: false }));
  await expect(lockFolder(folder)).rejects.toMatchObject({ cure: expect.stringContaining(lockFile) });
});

test('a path that is no folder is an error with the path', async () => {
  const path = join(folder, 'file');
  await writeFile(path, '');
  await expect(lockFolder(path)).rejects.toMatchObject({ code: 'FOLDER_UNUSABLE', message: `${path} is not a folder` });
  await mkdir(join(folder, 'x'));
});

test.runIf(process.platform === 'linux')('the lock is of the kind that earlier releases take', async () => {
  const lock = await lockFolder(folder);
  const { ino } = await stat(lockFile);
  expect(await readFile('/proc/locks', 'utf8')).toMatch(new RegExp(`OFDLCK +ADVISORY +WRITE .*:${ino} 0 EOF`));
  await lock.release();
});
