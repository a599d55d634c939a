/** Marks a data folder as one of the survivors that a cluster is to be recovered from. No process may use the folder. */
import type { Disk } from '../../../base/disk.ts';
import type { NodeId } from '../../view.ts';
import { derivedClusterId, leaveCluster } from '../clone.ts';
import type { Identity } from '../identity.ts';
import type { Inventory } from './inventory.ts';

/** Folders of one cluster that are given the same `survivors`, ascending, get the same new cluster id. */
export function markSurvivor(
  disk: Disk,
  folder: string,
  identity: Identity,
  marks: { readonly survivors: readonly NodeId[]; readonly inventory: Inventory; readonly at_ms: number },
): Promise<Identity> {
  const origin = identity.recovery?.isDone === false ? identity.recovery.origin : identity.clusterId;
  const clusterId = derivedClusterId(origin, `survivors ${marks.survivors.join(' ')}`);
  return leaveCluster(disk, folder, { ...identity, recovery: { ...marks, origin, isDone: false } }, clusterId);
}
