/** What a recovered cluster says to a node that still belongs to the cluster it was recovered from. */

import { FolkmootError } from '../../../base/errors.ts';
import { shellLine } from '../../../base/shell-line.ts';
import type { Metadata } from '../../metadata/metadata.ts';
import type { IdentifyRequest } from '../cluster-messages.ts';
import type { Identity } from '../identity.ts';

/** Null for a node of any other cluster. Left alone, old members could form a majority and serve beside the new cluster. */
export function oldMemberError(
  { clusterId, node }: IdentifyRequest,
  { recovery }: Identity,
  { cluster }: Metadata,
): FolkmootError | null {
  const left = [...(cluster?.recoveries ?? []), recovery].find((each) => each?.origin === clusterId);
  if (left === undefined) return null;
  const when = new Date(left.at_ms).toISOString();
  if (left.survivors.includes(node)) {
    return new FolkmootError(
      'WRONG_CLUSTER',
      `the cluster was recovered at ${when} with node ${node} as a survivor, but not in this data folder`,
      `Run "folkmoot recover ${shellLine(...left.survivors)}" on this folder too, then start the node.`,
    );
  }
  return new FolkmootError(
    'NODE_REMOVED',
    `the cluster was recovered without node ${node} at ${when}`,
    'This folder is unchanged, and may hold writes that the cluster lacks. To use the machine again, start it with an empty data folder: it joins as a new node.',
  );
}
