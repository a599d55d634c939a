/**
 * Gives a stopped node's folder back to the releases that keep LMDB. Each step leaves a state that a start of this release converts
 * again (migrations/lmdb/convert.ts), and older releases refuse the folder until the last one:
 *
 *  1. The LMDB file gets its name. The sorted files still count.
 *  2. An empty manifest replaces theirs. Now the LMDB file counts.
 *  3. The sorted files are removed, and when no store has any, `node.json` says so.
 */
import { join } from 'node:path';
import { isThere } from '../base/absence.ts';
import { FolkmootError } from '../base/errors.ts';
import { silentLogger } from '../base/log.ts';
import { FIRST_VERSION, releaseOf, SORTED_FILES_VERSION } from '../cluster/cluster-version.ts';
import { readIdentity, saveIdentity } from '../cluster/membership/identity.ts';
import { hasLmdbFile, needsConversion, type StoreFiles } from '../migrations/lmdb/convert.ts';
import { hasKeys, readProgress } from '../migrations/lmdb/progress.ts';
import { lmdbBytesOf, loadLmdb, writeLmdb } from '../migrations/lmdb/write-lmdb.ts';
import { DamagedError } from '../storage/errors.ts';
import { removeLsmStore } from '../storage/lsm/store-state.ts';
import { lookAtStore, openStore, SPARE_FOLDER, STORE_FOLDER } from './open-store.ts';
import { RealDisk } from './real-disk.ts';
import { needRoom } from './store-conversion.ts';

/** The caller holds the folder's lock. Resolves with the folder's cluster version. */
export async function downgradeFolder(dataFolder: string): Promise<number> {
  const disk = new RealDisk();
  const identity = await readIdentity(disk, dataFolder);
  const { epoch, clusterVersion = FIRST_VERSION } = identity;
  if (epoch === 0) {
    const cure = 'Give --data the folder that holds node.json.';
    throw new FolkmootError('FOLDER_UNUSABLE', `${dataFolder} is not the data folder of a node`, cure);
  }
  if (clusterVersion >= SORTED_FILES_VERSION) {
    throw new FolkmootError(
      'WRONG_VERSION',
      `${dataFolder} belongs to a cluster of version ${clusterVersion}, which never falls`,
      `Nothing was changed. ${releaseOf(clusterVersion)} opens the folder as it is, and no older release can.`,
    );
  }
  const folders: string[] = [];
  for (const name of [STORE_FOLDER, SPARE_FOLDER])
    if (await isThere(join(dataFolder, name))) folders.push(join(dataFolder, name));
  await writeStores(folders).catch((error: unknown) => {
    throw explained(error);
  });
  for (const folder of folders) await removeLsmStore(disk, folder);
  await saveIdentity(disk, dataFolder, { ...identity, hasSortedFiles: false });
  return clusterVersion;
}

async function writeStores(folders: readonly string[]): Promise<void> {
  const sorted: string[] = [];
  for (const folder of folders) if (await lookAtStore(folder, isInSortedFiles)) sorted.push(folder);
  if (sorted[0] === undefined) return;
  const lmdb = await loadLmdb();
  let needed_bytes = 0;
  for (const folder of sorted) {
    // Opening finishes a conversion that has removed its LMDB file, and removes the room that an earlier attempt has taken.
    if (await lookAtStore(folder, needsConversion)) await (await openStore(folder, false, silentLogger)).store.close();
    needed_bytes += (await lookAtStore(folder, async (files) => lmdbBytesOf(files.sorted))) ?? 0;
  }
  await needRoom(sorted[0], needed_bytes);
  for (const folder of sorted) await lookAtStore(folder, (files) => writeLmdb(lmdb, files));
}

/** False while the LMDB file is the whole store, as during a conversion, and for an empty store. */
async function isInSortedFiles({ disk, folder, sorted }: StoreFiles): Promise<boolean> {
  const progress = readProgress(sorted);
  if (progress === null) return hasKeys(sorted);
  return progress.writes > 0 || !(await hasLmdbFile(disk, folder));
}

function explained(error: unknown): unknown {
  const { message, cause, code } = error as Error & { code?: unknown };
  const unchanged = 'The store is as it was.';
  if (error instanceof DamagedError || cause instanceof DamagedError) {
    const cure = `${unchanged} Start the node with this release, wait until "folkmoot status" shows all replicas in place, and run this again.`;
    return new FolkmootError('DATA_DAMAGED', message, cure, { cause: error });
  }
  // The library gives the system's errors as numbers, and a write that a full disk has cut short as EIO.
  if (typeof code !== 'number') return error;
  const cure = `${unchanged} Free some space on that volume or check its disk, and run this again.`;
  return new FolkmootError('FOLDER_UNUSABLE', `the LMDB file cannot be written: ${message}`, cure, { cause: error });
}
