/** An operator switches a machine off as soon as any node says that it has been removed. */
import type { Cluster } from '../../src/cluster/cluster.ts';
import { METADATA_TABLET } from '../../src/cluster/metadata/metadata.ts';
import { nodeOf } from '../../src/tablet/replica-id.ts';
import { Violation } from './violation.ts';

export function checkRemovals({ metadata, host }: Cluster): void {
  if (metadata.removed.size === 0) return;
  const group = host?.get(METADATA_TABLET);
  if (group?.serving !== true) return;
  const { voters, votersOutgoing } = group.confState;
  const voter = [...voters, ...votersOutgoing].find((replica) => metadata.removed.has(nodeOf(replica)));
  if (voter === undefined) return;
  throw new Violation('removed-voter', `node ${nodeOf(voter)} has been removed, and the metadata counts on its vote`);
}
