/** Root may work on the data folder of a node that runs as another account, which could not open the files that root has made. */
import { constants } from 'node:fs';
import { lstat, open, readdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { errnoOf, folderError } from '../../base/errors.ts';
import { identityPath } from '../../cluster/membership/identity.ts';

/** Some file systems round their times down to two seconds. */
const SLACK_MS = 2_000;

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * Resolves with what to call afterwards. That gives all that root has made in the folder since to the node's account. The process does
 * not become that account instead, which may be unable to read this program, or to reach the folder where it lies now.
 */
export async function keepOwner(folder: string): Promise<(() => Promise<void>) | undefined> {
  if (process.getuid?.() !== 0) return undefined;
  // The folder itself may be a volume of another account than the node's.
  const owner = await lstat(identityPath(folder)).catch(() => undefined);
  if (owner === undefined || owner.uid === 0) return undefined;
  const since_ms = Date.now() - SLACK_MS;
  return async () => {
    try {
      await give(await realpath(folder), owner, since_ms, true);
    } catch (error) {
      throw folderError(error, folder);
    }
  };
}

/** Through handles, since the folder's account could put a link in the place of a file, or of a folder above it. */
async function give(path: string, owner: Owner, since_ms: number, isTop = false): Promise<void> {
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK).catch(nullIfReplaced);
  if (file === null) return;
  try {
    const found = await file.stat();
    // A file with a second name may be one from outside.
    const isInside = found.isDirectory() ? !isTop : found.nlink === 1;
    if (isInside && found.uid === 0 && found.mtimeMs >= since_ms) await file.chown(owner.uid, owner.gid);
    if (!found.isDirectory()) return;
    const opened = process.platform === 'linux' ? `/proc/self/fd/${file.fd}` : path;
    for (const entry of await readdir(opened, { withFileTypes: true })) {
      if (entry.isFile() || entry.isDirectory()) await give(join(opened, entry.name), owner, since_ms);
    }
  } finally {
    await file.close();
  }
}

function nullIfReplaced(error: unknown): null {
  if (['ELOOP', 'ENOENT'].includes(errnoOf(error))) return null;
  throw error;
}
