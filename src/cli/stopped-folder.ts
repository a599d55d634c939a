/** For commands that work on the data folder of a node that does not run. */
import { access } from 'node:fs/promises';
import { isThere } from '../base/absence.ts';
import { errnoOf, FolkmootError, folderError } from '../base/errors.ts';
import { readIdentity } from '../cluster/membership/identity.ts';
import { processesFolder, processFolder, storedProcesses } from '../node/machine/process-folders.ts';
import { type FolderLock, lockFolder } from '../node/system/folder-lock.ts';
import { keepOwner } from '../node/system/folder-owner.ts';
import { RealDisk } from '../node/system/real-disk.ts';

/**
 * Rejects while a process uses the folder, and keeps any from starting on it meanwhile. `siblings` are the folders of the machine's further
 * processes that belong to a cluster; they are locked too.
 */
export async function withStoppedFolder<T>(
  data: string | undefined,
  work: (folder: string, siblings: readonly string[]) => Promise<T>,
): Promise<T> {
  if (data === undefined) {
    throw new FolkmootError('OPTION_INVALID', '--data is missing', 'Name the data folder: --data=DIR.');
  }
  const locks: FolderLock[] = [];
  let giveBack: (() => Promise<void>) | undefined;
  try {
    await requireFolder(data);
    giveBack = await keepOwner(data);
    locks.push(await lockFolder(data));
    if (await isThere(processesFolder(data))) locks.push(await lockFolder(processesFolder(data)));
    const siblings: string[] = [];
    for (const number of await storedProcesses(data)) {
      const folder = processFolder(data, number);
      locks.push(await lockFolder(folder));
      if ((await readIdentity(new RealDisk(), folder)).node !== 0) siblings.push(folder);
    }
    return await work(data, siblings);
  } catch (error) {
    throw folderError(error, data);
  } finally {
    for (const lock of locks) await lock.release();
    await giveBack?.();
  }
}

async function requireFolder(data: string): Promise<void> {
  try {
    await access(data);
  } catch (cause) {
    if (errnoOf(cause) !== 'ENOENT') throw cause;
    const cure = 'Give --data the folder that holds node.json, and check that its disk is mounted.';
    throw new FolkmootError('FOLDER_UNUSABLE', `there is no folder ${data}`, cure, { cause });
  }
}
