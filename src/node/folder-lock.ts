/**
 * One process per data folder. The system's lock on the file `process.lock` tells who has the folder: it ends with its process, however
 * that ends, and holds between containers that share a volume, where neither host names nor process ids say who is who.
 *
 * The file also names its holder, for people. Where the system has no such lock (file-lock.ts), and for a holder that has taken none,
 * a socket (lock-socket.ts) or else a name has to do: the process id and, where /proc tells, when that process started. A holder that is gone, or whose id now
 * belongs to another process, does not count.
 */

import { constants } from 'node:fs';
import { type FileHandle, mkdir, open, readFile, rm, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { errnoOf, FolkmootError, folderError } from '../base/errors.ts';
import { lockFile } from './file-lock.ts';
import { type LockSocket, lockSocketAnswers, openLockSocket } from './lock-socket.ts';
import { PASSABLE, PRIVATE_FILE } from './private-folder.ts';

const LOCK_FILE = 'process.lock';
const ATTEMPTS = 10;

interface Holder {
  readonly pid: number;
  readonly host: string;
  /** Clock ticks since boot; empty where the system does not tell. */
  readonly started: string;
  /** It has the system's lock for as long as it lives. */
  readonly isLocked?: boolean;
  /** Or a socket in the folder, under this kernel. */
  readonly boot?: string | undefined;
}

export interface FolderLock {
  release(): Promise<void>;
}

/** Makes the folder when it is missing. Rejects with FOLDER_IN_USE, FOLDER_UNUSABLE, DISK_FULL or DISK_FAILED. */
export async function lockFolder(folder: string, lock = lockFile): Promise<FolderLock> {
  const path = join(folder, LOCK_FILE);
  try {
    await mkdir(folder, { recursive: true, mode: PASSABLE });
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const opened = await openFile(path);
      if (opened === null) continue;
      const { file } = opened;
      const taken = await take(folder, path, opened, lock).catch(async (error: unknown) => {
        await file.close();
        throw error;
      });
      if (taken !== null) return { release: () => release(path, file, taken.socket) };
      await file.close();
    }
  } catch (error) {
    throw folderError(error, folder);
  }
  throw new FolkmootError('FOLDER_IN_USE', `another process is just taking ${folder}`, 'Start one process per folder.');
}

/** Whether a name in a folder is that of its lock, or of the lock's socket. */
export function isLockFile(name: string): boolean {
  return name.startsWith('process.');
}

interface OpenedFile {
  readonly file: FileHandle;
  /** Nobody else can have made it. */
  readonly isNew: boolean;
}

/** Null when others make and remove it at the same time. */
async function openFile(path: string): Promise<OpenedFile | null> {
  const { O_RDWR, O_CREAT, O_EXCL } = constants;
  try {
    return { file: await open(path, O_RDWR | O_CREAT | O_EXCL, PRIVATE_FILE), isNew: true };
  } catch (error) {
    if (errnoOf(error) !== 'EEXIST') throw error;
  }
  try {
    return { file: await open(path, O_RDWR), isNew: false };
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT') throw error;
    return null;
  }
}

/** Null when it has to be tried again with another file. Rejects when somebody has the folder. */
async function take(
  folder: string,
  path: string,
  { file, isNew }: OpenedFile,
  tryLock: typeof lockFile,
): Promise<{ readonly socket: LockSocket | null } | null> {
  const lock = tryLock(file.fd);
  const isLocked = lock === 'taken';
  const holder = isNew ? undefined : await readHolder(file);
  if (lock === 'refused') throw inUse(folder, holder, true);
  const isOver = holder === undefined || (isLocked && holder.isLocked === true) || !(await isAlive(folder, holder));
  if (!isOver) throw inUse(folder, holder, false);
  if (isLocked ? !(await isSame(path, file)) : !isNew) {
    // Locked, but removed by its last holder; or left behind, where only who makes the file has it.
    if (!isLocked) await rm(path, { force: true });
    return null;
  }
  const self: Holder = { pid: process.pid, host: hostname(), started: await startOf(process.pid), isLocked };
  await file.truncate(0);
  await file.write(JSON.stringify(self), 0);
  const socket = isLocked ? null : await openLockSocket(folder);
  if (socket !== null) await file.write(JSON.stringify({ ...self, boot: socket.boot }), 0);
  return { socket };
}

/** Removed before the lock ends, so that whoever gets the lock afterwards sees that the file is no longer the one to lock. */
async function release(path: string, file: FileHandle, socket: LockSocket | null): Promise<void> {
  await socket?.close();
  await rm(path, { force: true });
  await file.close();
}

async function isSame(path: string, file: FileHandle): Promise<boolean> {
  const [there, here] = await Promise.all([stat(path).catch(() => null), file.stat()]);
  return there !== null && there.ino === here.ino && there.dev === here.dev;
}

/** undefined when a crash has torn what it says. */
async function readHolder(file: FileHandle): Promise<Holder | undefined> {
  try {
    const holder = JSON.parse(await file.readFile('utf8')) as Holder;
    return Number.isSafeInteger(holder.pid) && holder.pid > 0 ? holder : undefined;
  } catch {
    return undefined;
  }
}

async function isAlive(folder: string, holder: Holder): Promise<boolean> {
  const answers = holder.boot === undefined ? null : await lockSocketAnswers(folder, holder.boot);
  if (answers !== null) return answers;
  // On a shared disk another machine's process cannot be seen; it is taken to live.
  if (holder.host !== hostname()) return true;
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    if (errnoOf(error) === 'ESRCH') return false;
  }
  const started = await startOf(holder.pid);
  return started === '' || holder.started === '' || started === holder.started;
}

/** Field 22 of /proc/PID/stat. The command's name before it may hold spaces and brackets. */
async function startOf(pid: number): Promise<string> {
  try {
    const stat = await readFile(`/proc/${pid}/stat`, 'utf8');
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19] ?? '';
  } catch {
    return '';
  }
}

/** `isCertain`: the system says that it lives. */
function inUse(folder: string, holder: Holder | undefined, isCertain: boolean): FolkmootError {
  const isHere = holder === undefined || holder.host === hostname();
  const who = holder === undefined ? 'another process' : `process ${holder.pid}${isHere ? '' : ` on ${holder.host}`}`;
  const stop = 'Stop that process, or choose another folder with --data.';
  return new FolkmootError(
    'FOLDER_IN_USE',
    `${folder} is in use by ${who}`,
    isHere || isCertain ? stop : `Stop it; if ${holder.host} is gone for good, remove ${join(folder, LOCK_FILE)}.`,
  );
}
