/**
 * The folders of a machine's processes. The first process has the data folder itself, and each further one an ordinary data folder
 * below it: `processes/2`. The supervisor holds the lock of `processes`.
 */
import { open, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessAbsent } from '../../base/absence.ts';
import { assert } from '../../base/assert.ts';
import { folderError } from '../../base/errors.ts';
import { PROCESSES_MAX } from '../../base/process-ports.ts';
import { isLockFile } from '../folder-lock.ts';

const DISCARDED = '.removed';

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
    const names = await namesIn(processesFolder(dataFolder));
    for (let number = 2; number <= PROCESSES_MAX; number++) {
      const contents = names.includes(String(number)) ? await namesIn(processFolder(dataFolder, number)) : [];
      if (!contents.every(isLockFile)) stored.push(number);
    }
  } catch (error) {
    throw folderError(error, dataFolder);
  }
  return stored;
}

/** For a process that the cluster has removed. The rename comes first, so that no start finds half a folder. */
export async function discardProcessFolder(dataFolder: string, number: number): Promise<void> {
  assert(number > 1, 'the data folder itself is never deleted');
  const folder = processFolder(dataFolder, number);
  await rm(`${folder}${DISCARDED}`, { recursive: true, force: true });
  await rename(folder, `${folder}${DISCARDED}`);
  const parent = await open(processesFolder(dataFolder), 'r');
  await parent.sync().finally(() => parent.close());
  await rm(`${folder}${DISCARDED}`, { recursive: true, force: true });
}

/** Ends what a crash has interrupted. */
export async function finishDiscards(dataFolder: string): Promise<void> {
  for (const name of await namesIn(processesFolder(dataFolder))) {
    if (/^\d+\.removed$/.test(name)) await rm(join(processesFolder(dataFolder), name), { recursive: true });
  }
}

async function namesIn(folder: string): Promise<string[]> {
  return (await unlessAbsent(folder, () => readdir(folder))) ?? [];
}
