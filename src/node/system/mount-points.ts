/** Any folder of a node may be a disk of its own. It then cannot be renamed or removed, and may hold the file system's `lost+found`. */
import { lstat, readdir, rm, rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessAbsent } from '../../base/absence.ts';
import { errnoOf } from '../../base/errors.ts';

const LOST_AND_FOUND = 'lost+found';

/** What we may have put into a folder; nothing if it is missing. */
export async function namesIn(folder: string): Promise<string[]> {
  const names = (await unlessAbsent(folder, () => readdir(folder))) ?? [];
  return names.filter((name) => name !== LOST_AND_FOUND);
}

/** Whether a file lies anywhere below. Folders do not count, since they may be disks that wait to be used. */
export async function hasFiles(folder: string, isIgnored = (_name: string): boolean => false): Promise<boolean> {
  for (const name of await namesIn(folder)) {
    if (isIgnored(name)) continue;
    const path = join(folder, name);
    const found = await unlessAbsent(path, () => stat(path));
    if (found !== null && (!found.isDirectory() || (await hasFiles(path)))) return true;
  }
  return false;
}

/** As `rm -rf`, but a mount point is emptied and stays, with the folders above it. */
export async function removeTree(path: string): Promise<void> {
  const found = await unlessAbsent(path, () => lstat(path));
  if (found?.isDirectory() !== true) return await rm(path, { force: true });
  for (const name of await namesIn(path)) await removeTree(join(path, name));
  await rmdir(path).catch((error: unknown) => {
    if (!['EBUSY', 'ENOTEMPTY'].includes(errnoOf(error))) throw error;
  });
}
