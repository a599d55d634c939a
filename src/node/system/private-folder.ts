/**
 * What a node stores is for its own user: passwords' verifiers, keys and rows are in it. New files are made so; this closes
 * what an older version, a copy by hand or a volume's group has left open.
 *
 * Only the node's own: a data folder may also be a disk with its `lost+found`, or the home of the node's user with programs in it.
 */
import type { Stats } from 'node:fs';
import { chmod, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { errnoOf } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';

/** The folder of PostgreSQL has another user, who looks after it. */
const OWN_ENTRIES = [
  'node.json',
  'peer-secret',
  'process.lock',
  'scrub-position',
  'store',
  'store.damaged',
  'store.spare',
  'wal',
];
export const PRIVATE_FILE = 0o600;
const PRIVATE_FOLDER = 0o700;
/** Others may pass, as the user of PostgreSQL has to, and see nothing. */
export const PASSABLE = 0o711;
const STICKY = 0o1000;

/** Takes rights away, and gives none. Links are followed: the log may be on a disk of its own. */
export async function closeToOthers(folder: string, logger: Logger, entries = OWN_ENTRIES): Promise<void> {
  const open: string[] = [];
  // A sticky one is everybody's, as /tmp is.
  if (((await stat(folder)).mode & STICKY) === 0) await restrict(folder, PASSABLE, open);
  for (const name of entries) await restrictEntry(join(folder, name), open);
  if (open.length === 0) return;
  logger.warn(
    { path: open[0], paths: open.length },
    'other users of this machine may read data of this node, since the files belong to another user: change their owner',
  );
}

async function restrictEntry(path: string, open: string[]): Promise<void> {
  const found = await statOf(path);
  if (found?.isFile()) await restrict(path, PRIVATE_FILE, open);
  if (!found?.isDirectory()) return;
  await restrict(path, PRIVATE_FOLDER, open);
  for (const entry of await readdir(path, { withFileTypes: true })) {
    if (entry.isFile()) await restrict(join(path, entry.name), PRIVATE_FILE, open);
  }
}

async function statOf(path: string): Promise<Stats | null> {
  try {
    return await stat(path);
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT') throw error;
    return null;
  }
}

async function restrict(path: string, allowed: number, open: string[]): Promise<void> {
  const mode = (await stat(path)).mode & 0o7777;
  const wanted = mode & (allowed | 0o7000);
  if (mode === wanted) return;
  try {
    await chmod(path, wanted);
  } catch (error) {
    // A volume of a container may belong to root, and be ours by its group.
    if (errnoOf(error) !== 'EPERM') throw error;
    open.push(path);
  }
}
