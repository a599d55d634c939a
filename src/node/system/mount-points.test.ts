/** Folders of a node that are disks of their own. Mounting needs root; the cases without a mount run everywhere. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, type TestContext, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { discardProcessFolder, finishDiscards, processFolder, storedProcesses } from '../machine/process-folders.ts';
import { openStore } from '../open-store.ts';

function newFolder(): string {
  const root = mkdtempSync(join(tmpdir(), 'folkmoot-mounts-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  return root;
}

function mountDisk(path: string, { skip }: TestContext): void {
  mkdirSync(path, { recursive: true });
  skip(spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=64m', 'folkmoot-test', path]).status !== 0, 'cannot mount');
  onTestFinished(() => void execFileSync('umount', [path]));
  mkdirSync(join(path, 'lost+found'));
}

function fillProcess(folder: string): void {
  mkdirSync(join(folder, 'wal'), { recursive: true });
  for (const name of ['node.json', 'wal/wal-1.log']) writeFileSync(join(folder, name), 'x');
}

test('the lost+found of a new disk is no process', async () => {
  const data = newFolder();
  mkdirSync(join(processFolder(data, 2), 'lost+found'), { recursive: true });
  mkdirSync(join(processFolder(data, 3), 'wal/lost+found'), { recursive: true });
  fillProcess(processFolder(data, 4));
  expect(await storedProcesses(data)).toEqual([4]);
});

test.for(['', 'wal'])('a process with a disk at "%s" is emptied in place', async (below, context) => {
  const data = newFolder();
  const disk = join(processFolder(data, 2), below);
  mountDisk(disk, context);
  fillProcess(processFolder(data, 2));
  await discardProcessFolder(data, 2);
  expect([readdirSync(disk), await storedProcesses(data)]).toEqual([['lost+found'], []]);
});

test('a discard that has failed leaves no process, and the next start ends it', async (context) => {
  const data = newFolder();
  const folder = processFolder(data, 2);
  const remount = (mode: string): unknown => execFileSync('mount', ['-o', `remount,${mode}`, join(folder, 'wal')]);
  mountDisk(join(folder, 'wal'), context);
  fillProcess(folder);
  remount('ro');
  await expect(discardProcessFolder(data, 2)).rejects.toMatchObject({ code: 'EROFS' });
  expect([await storedProcesses(data), await finishDiscards(data, silentLogger)]).toEqual([[], [2]]);
  remount('rw');
  expect([await finishDiscards(data, silentLogger), readdirSync(folder)]).toEqual([[], ['wal']]);
});

test('a damaged store on a disk of its own is put aside within that disk', async (context) => {
  const folder = join(newFolder(), 'store');
  mountDisk(folder, context);
  for (const text of ['first damage', 'second damage']) {
    writeFileSync(join(folder, 'manifest'), text);
    await (await openStore(folder, true, silentLogger)).store.close();
  }
  expect(readdirSync(join(folder, 'damaged'))).toEqual(['manifest']);
  const { store, discardDamaged } = await openStore(folder, true, silentLogger);
  await discardDamaged();
  await store.close();
  expect([existsSync(join(folder, 'damaged')), existsSync(join(folder, 'lost+found'))]).toEqual([false, true]);
});
