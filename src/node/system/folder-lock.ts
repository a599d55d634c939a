/**
 * One process per data folder. The system's lock on the file `process.lock` tells who has the folder: it ends with its process, however
 * that ends, and holds between containers that share a volume, where neither host names nor process ids say who is who.
 *
 * The file also names its holder, for people. Release 0.6 reads it too, and ran without the lock on musl, which it noted there.
 */

import { constants } from 'node:fs';
import { type FileHandle, mkdir, open, rm, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { FolkmootError, folderError } from '../../base/errors.ts';
import { lockFile } from './file-lock.ts';
import { PASSABLE, PRIVATE_FILE } from './private-folder.ts';

const LOCK_FILE = 'process.lock';
const ATTEMPTS = 10;

interface Holder {
  readonly pid: number;
  readonly host: string;
  /** Always empty. Without it, release 0.6 on musl would take a living holder for another process with its id. */
  readonly started: string;
  /** It has the system's lock for as long as it lives. */
  readonly isLocked?: boolean;
}

export interface FolderLock {
  release(): Promise<void>;
}

/** Makes the folder when it is missing. Rejects with FOLDER_IN_USE, FOLDER_UNUSABLE, DISK_FULL or DISK_FAILED. */
export async function lockFolder(folder: string): Promise<FolderLock> {
  const path = join(folder, LOCK_FILE);
  try {
    await mkdir(folder, { recursive: true, mode: PASSABLE });
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const file = await open(path, constants.O_RDWR | constants.O_CREAT, PRIVATE_FILE);
      const isTaken = await take(folder, path, file).catch(async (error: unknown) => {
        await file.close();
        throw error;
      });
      if (isTaken) return { release: () => release(path, file) };
      await file.close();
    }
  } catch (error) {
    throw folderError(error, folder);
  }
  throw new FolkmootError('FOLDER_IN_USE', `another process is just taking ${folder}`, 'Start one process per folder.');
}

/** Whether a name in a folder is that of its lock, or of the socket that release 0.6 kept beside it on musl. */
export function isLockFile(name: string): boolean {
  return name.startsWith('process.');
}

/** False when its last holder has removed the file meanwhile. Rejects when somebody has the folder. */
async function take(folder: string, path: string, file: FileHandle): Promise<boolean> {
  const isLocked = lockFile(file.fd, path);
  const holder = await readHolder(file);
  if (!isLocked) throw inUse(folder, holder, 'Stop that process, or choose another folder with --data.');
  if (!(await isSame(path, file))) return false;
  // Nothing tells whether a holder without the lock lives.
  if (holder?.isLocked === false) throw inUse(folder, holder, `Stop that process. If it has ended, remove ${path}.`);
  const self: Holder = { pid: process.pid, host: hostname(), started: '', isLocked };
  await file.truncate(0);
  await file.write(JSON.stringify(self), 0);
  return true;
}

/** Removed before the lock ends, so that whoever gets the lock afterwards sees that the file is no longer the one to lock. */
async function release(path: string, file: FileHandle): Promise<void> {
  await rm(path, { force: true });
  await file.close();
}

async function isSame(path: string, file: FileHandle): Promise<boolean> {
  const [there, here] = await Promise.all([stat(path).catch(() => null), file.stat()]);
  return there !== null && there.ino === here.ino && there.dev === here.dev;
}

/** undefined when the file is new, or a crash has torn what it says. */
async function readHolder(file: FileHandle): Promise<Holder | undefined> {
  try {
    const holder = JSON.parse(await file.readFile('utf8')) as Holder;
    return Number.isSafeInteger(holder.pid) && holder.pid > 0 ? holder : undefined;
  } catch {
    return undefined;
  }
}

function inUse(folder: string, holder: Holder | undefined, cure: string): FolkmootError {
  const isHere = holder === undefined || holder.host === hostname();
  const who = holder === undefined ? 'another process' : `process ${holder.pid}${isHere ? '' : ` on ${holder.host}`}`;
  return new FolkmootError('FOLDER_IN_USE', `${folder} is in use by ${who}`, cure);
}
