/** Root may work on the data folder of a node that runs as another account, which could not open the files that root has made. */
import { constants } from 'node:fs';
import { lstat, open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { folderError } from '../base/errors.ts';
import { identityPath } from '../cluster/membership/identity.ts';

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
  return () =>
    giveEntries(folder, owner, since_ms).catch((error: unknown) => Promise.reject(folderError(error, folder)));
}

async function giveEntries(folder: string, owner: Owner, since_ms: number): Promise<void> {
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (!entry.isFile() && !entry.isDirectory()) continue;
    const path = join(folder, entry.name);
    if ((await lstat(path)).uid === 0) await give(path, owner, since_ms);
    if (entry.isDirectory()) await giveEntries(path, owner, since_ms);
  }
}

/** Through a handle, since the folder's account could put a link in the file's place. */
async function give(path: string, { uid, gid }: Owner, since_ms: number): Promise<void> {
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const found = await file.stat();
    if (found.uid === 0 && found.mtimeMs >= since_ms) await file.chown(uid, gid);
  } finally {
    await file.close();
  }
}
