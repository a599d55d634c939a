/** The folder into which a restore unpacks a backup. One command at a time has it. */
import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readdir, rm, rmdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { errnoOf } from '../base/errors.ts';
import { isLockFile, lockFolder } from '../node/system/folder-lock.ts';

const PREFIX = 'folkmoot-restore-';

export interface Scratch {
  readonly path: string;
  /** Unless the restore is done, a folder that the next run can find is left for it. */
  release(isDone: boolean): Promise<void>;
}

/** Below `parent` the same `content` has the same folder, unless another command is using that. */
export async function takeScratch(parent: string | undefined, content: string): Promise<Scratch> {
  if (parent === undefined) return temporary(tmpdir());
  const path = join(parent, PREFIX + createHash('sha256').update(content).digest('hex').slice(0, 16));
  await mkdir(path, { recursive: true, mode: 0o700 });
  const lock = await lockFolder(path).catch((error: unknown) => {
    if (errnoOf(error) !== 'FOLDER_IN_USE') throw error;
  });
  if (lock === undefined) return temporary(parent);
  const release = async (isDone: boolean): Promise<void> => {
    // The lock goes last, or another command could open a store that is half deleted.
    const names = isDone ? (await readdir(path)).filter((name) => !isLockFile(name)) : [];
    for (const name of names) await rm(join(path, name), { recursive: true, force: true });
    await lock.release();
    if (isDone) await rmdir(path).catch(() => undefined);
  };
  return { path, release };
}

async function temporary(parent: string): Promise<Scratch> {
  const path = await mkdtemp(join(parent, PREFIX));
  return { path, release: () => rm(path, { recursive: true, force: true }) };
}
