/**
 * The folders of a machine's processes. The first process has the data folder itself, and each further one an ordinary data folder
 * below it: `processes/2`. The supervisor holds the lock of `processes`.
 */
import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import { assert } from '../../base/assert.ts';
import { folderError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { PROCESSES_MAX } from '../../base/process-ports.ts';
import { isLockFile } from '../system/folder-lock.ts';
import { hasFiles, namesIn, removeTree } from '../system/mount-points.ts';
import { RealDisk } from '../system/real-disk.ts';

const IDENTITY = 'node.json';
/** The identity's name while the folder is emptied. */
const DISCARDED = 'node.removed';

export function processesFolder(dataFolder: string): string {
  return join(dataFolder, 'processes');
}

export function processFolder(dataFolder: string, number: number): string {
  return number === 1 ? dataFolder : join(processesFolder(dataFolder), String(number));
}

/** The numbers of the further processes that have a folder, ascending. An empty one, which a failed start leaves, does not count. */
export async function storedProcesses(dataFolder: string): Promise<number[]> {
  const stored: number[] = [];
  try {
    for (const number of await numbersIn(dataFolder)) {
      const folder = processFolder(dataFolder, number);
      if (!(await isDiscarded(folder)) && (await hasFiles(folder, isLockFile))) stored.push(number);
    }
  } catch (error) {
    throw folderError(error, dataFolder);
  }
  return stored;
}

/** For a process that the cluster has removed. Its identity is renamed first, so that no start takes half a folder for a process. */
export async function discardProcessFolder(dataFolder: string, number: number): Promise<void> {
  assert(number > 1, 'the data folder itself is never deleted');
  const folder = processFolder(dataFolder, number);
  await new RealDisk().rename(join(folder, IDENTITY), join(folder, DISCARDED));
  await emptyDiscarded(folder);
}

/** Ends what a crash or an error has interrupted. Returns the processes for which it has failed again. */
export async function finishDiscards(dataFolder: string, logger: Logger): Promise<number[]> {
  const failed: number[] = [];
  for (const number of await numbersIn(dataFolder)) {
    const folder = processFolder(dataFolder, number);
    if (!(await isDiscarded(folder))) continue;
    await emptyDiscarded(folder).catch((error: unknown) => {
      warnOfLeftovers(logger, folder, error);
      failed.push(number);
    });
  }
  // Release 0.6 renamed the folder.
  for (const name of await namesIn(processesFolder(dataFolder))) {
    const path = join(processesFolder(dataFolder), name);
    if (/^\d+\.removed$/.test(name)) await removeTree(path).catch((error) => warnOfLeftovers(logger, path, error));
  }
  return failed;
}

export function warnOfLeftovers(logger: Logger, path: string, error: unknown): void {
  logger.warn(
    { path, error: (error as Error).message },
    'the folder of a removed process could not be emptied, so no process uses it: empty it and restart the node',
  );
}

async function isDiscarded(folder: string): Promise<boolean> {
  const names = await namesIn(folder);
  return names.includes(DISCARDED) && !names.includes(IDENTITY);
}

async function emptyDiscarded(folder: string): Promise<void> {
  for (const name of await namesIn(folder)) if (name !== DISCARDED) await removeTree(join(folder, name));
  await new RealDisk().remove(join(folder, DISCARDED));
  // A link to another disk stays for the next process, as a mount point does.
  if ((await lstat(folder)).isDirectory()) await removeTree(folder);
}

async function numbersIn(dataFolder: string): Promise<number[]> {
  const names = await namesIn(processesFolder(dataFolder));
  const numbers = Array.from({ length: PROCESSES_MAX - 1 }, (_, at) => at + 2);
  return numbers.filter((number) => names.includes(String(number)));
}
