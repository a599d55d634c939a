/** Marks a data folder as one of the survivors that a cluster is to be recovered from. No process may use the folder. */
import type { Disk } from '../../../base/disk.ts';
import type { Metadata } from '../../metadata/metadata.ts';
import type { NodeId } from '../../view.ts';
import { derivedClusterId, leaveCluster } from '../clone.ts';
import type { Identity, Recovery } from '../identity.ts';
import type { Inventory } from './inventory.ts';

type Members = Pick<Metadata, 'cluster' | 'nodes'>;

/**
 * Folders of one cluster that are given the same `survivors`, ascending, get the same new cluster id, however far each
 * has got with an earlier recovery that named more of them.
 */
export function markSurvivor(
  disk: Disk,
  folder: string,
  identity: Identity,
  marks: { readonly survivors: readonly NodeId[]; readonly inventory: Inventory; readonly at_ms: number },
  metadata: Members,
): Promise<Identity> {
  const { recovery: last } = identity;
  const base = last !== undefined && continues(last, marks.survivors, metadata) ? last.base : identity.clusterId;
  const clusterId = derivedClusterId(base, `survivors ${marks.survivors.join(' ')}`);
  const staysInLast = last !== undefined && (!last.isDone || clusterId === identity.clusterId);
  const origin = staysInLast ? last.origin : identity.clusterId;
  return leaveCluster(disk, folder, { ...identity, recovery: { ...marks, origin, base, isDone: false } }, clusterId);
}

/** Whether another of the survivors may not have carried out the `last` recovery yet. */
function continues(last: Recovery, survivors: readonly NodeId[], metadata: Members): boolean {
  if (!last.isDone) return true;
  const areOfLast = (nodes: readonly NodeId[]): boolean => nodes.every((node) => last.survivors.includes(node));
  if (survivors.length < 2 || !areOfLast(survivors)) return false;
  // The same survivors keep their cluster's id, which would not keep out nodes that have joined since.
  return survivors.length < last.survivors.length || areOfLast(membersSince(last, metadata));
}

/** A survivor that has not been sent the recovered metadata has only its spare, which lists the lost nodes. */
function membersSince({ origin, survivors }: Recovery, { cluster, nodes }: Members): readonly NodeId[] {
  const isRecovered = cluster?.recoveries?.some(
    (each) => each.origin === origin && String(each.survivors) === String(survivors),
  );
  return isRecovered ? [...nodes.keys()] : survivors;
}
