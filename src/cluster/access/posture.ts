/** What a node goes by when a caller at its admin port or its peer port has no login. */
import type { AccessControl } from './access-control.ts';
import type { Openness } from './well-known-logins.ts';

/** `unformed`: the node belongs to no cluster yet. `unknown`: it has not read the users of its cluster yet. */
export type Posture = Openness | 'unformed' | 'unknown';

/** What a node knows at the moment. */
export interface Knowledge {
  /** It has read whether it belongs to a cluster. */
  readonly hasIdentity: boolean;
  /** Empty before the cluster is formed. */
  readonly clusterId: string;
  /** It has caught up with the changes that it missed. */
  readonly isCurrent: boolean;
}

/** Without a majority, it is that of the stored users: the peers that could bring newer ones have to get in first. */
export function postureOf(access: AccessControl, { hasIdentity, clusterId, isCurrent }: Knowledge): Posture {
  if (!hasIdentity) return 'unknown';
  if (clusterId === '') return 'unformed';
  // Without records, a cluster with users would read as one that asks nobody.
  return isCurrent || access.version > 0 ? access.openness : 'unknown';
}
