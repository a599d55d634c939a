/** Makes a copy of a data folder a member of a new cluster (docs/internals/copies.md). No process may use the folder. */
import { createHash } from 'node:crypto';
import type { Disk } from '../../base/disk.ts';
import { FolkmootError } from '../../base/errors.ts';
import { type Identity, readIdentity, saveIdentity } from './identity.ts';
import { LINEAGE_FILE } from './lineage-file.ts';

/** Copies of one cluster that are given the same `name` get the same new id. Doing it twice before a start is harmless. */
export async function cloneFolder(disk: Disk, folder: string, name: string): Promise<Identity> {
  const identity = await readIdentity(disk, folder);
  if (identity.node === 0) {
    throw new FolkmootError(
      'FOLDER_UNUSABLE',
      `${folder} is not the data folder of a cluster's node`,
      'Give --data the folder that holds node.json.',
    );
  }
  const origin = identity.cloning?.origin ?? identity.clusterId;
  const clusterId = createHash('sha256').update(`${origin} ${name}`).digest('hex').slice(0, 32);
  const cloned = { ...identity, clusterId, cloning: { origin } };
  // The copies are of different moments, and would take each other for rolled back.
  await disk.remove(`${folder}/${LINEAGE_FILE}`);
  await saveIdentity(disk, folder, cloned);
  return cloned;
}
