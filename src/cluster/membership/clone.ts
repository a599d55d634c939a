/** Makes a copy of a data folder a member of a new cluster (docs/internals/copies.md). No process may use the folder. */
import { createHash } from 'node:crypto';
import type { Disk } from '../../base/disk.ts';
import { FolkmootError } from '../../base/errors.ts';
import { type Identity, readIdentity, saveIdentity } from './identity.ts';
import { LINEAGE_FILE } from './lineage-file.ts';

/** Copies of one cluster that are given the same `name` get the same new id. Doing it twice before a start is harmless. */
export async function cloneFolder(disk: Disk, folder: string, name: string): Promise<Identity> {
  const identity = await readMember(disk, folder);
  const origin = identity.cloning?.origin ?? identity.clusterId;
  const clonedAs = derivedClusterId(origin, name);
  return await leaveCluster(disk, folder, { ...identity, clonedAs }, clonedAs);
}

export async function readMember(disk: Disk, folder: string): Promise<Identity> {
  const identity = await readIdentity(disk, folder);
  if (identity.node !== 0) return identity;
  throw new FolkmootError(
    'FOLDER_UNUSABLE',
    `${folder} is not the data folder of a cluster's node`,
    'Give --data the folder that holds node.json.',
  );
}

export function derivedClusterId(origin: string, name: string): string {
  return createHash('sha256').update(`${origin} ${name}`).digest('hex').slice(0, 32);
}

/** The folder belongs to the cluster `clusterId` from now on. */
export async function leaveCluster(
  disk: Disk,
  folder: string,
  identity: Identity,
  clusterId: string,
): Promise<Identity> {
  const moved = { ...identity, clusterId, cloning: identity.cloning ?? { origin: identity.clusterId } };
  // The folders are of different moments, and would take each other for rolled back.
  await disk.remove(`${folder}/${LINEAGE_FILE}`);
  await saveIdentity(disk, folder, moved);
  return moved;
}
