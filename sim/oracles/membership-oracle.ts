/** When a node or a replica may leave its groups. */

import type { Cluster } from '../../src/cluster/cluster.ts';
import { METADATA_TABLET } from '../../src/cluster/metadata/metadata.ts';
import { nodeOf } from '../../src/tablet/replica-id.ts';
import type { Machine } from '../cluster/machine.ts';
import type { DurableLog } from './durable-log.ts';
import { Violation } from './violation.ts';

/** An operator switches a machine off as soon as any node says that it has been removed. */
export function checkRemovals({ metadata, host }: Cluster): void {
  if (metadata.removed.size === 0) return;
  const group = host?.get(METADATA_TABLET);
  if (group?.serving !== true) return;
  const { voters, votersOutgoing } = group.confState;
  const voter = [...voters, ...votersOutgoing].find((replica) => metadata.removed.has(nodeOf(replica)));
  if (voter === undefined) return;
  throw new Violation('removed-voter', `node ${nodeOf(voter)} has been removed, and the metadata counts on its vote`);
}

/** For a node that starts on sound disks, or whose reads have failed for a while. A rebuild would hide that this has cost it a replica. */
export function checkNothingLost({ host, identity }: Cluster, log: DurableLog): void {
  for (const [tablet, { reason }] of host?.lost ?? []) {
    // What a crash in the middle of its removal leaves, also at the starts after the first.
    if (reason === 'the log has lost it' || log.group(tablet) === undefined) continue;
    throw new Violation('lost-without-damage', `node ${identity.node} gives up tablet ${tablet}: ${reason}`);
  }
}

/** When the node votes in this tablet, and at the end. */
export function checkNotForgotten({ process, forgotten, number }: Machine, tablet: number): void {
  const here = process?.cluster.host?.get(tablet)?.replica;
  if (!forgotten.some((each) => each.tablet === tablet && each.replica === here)) return;
  throw new Violation(
    'forgotten-replica',
    `machine ${number} goes on in tablet ${tablet} with less than it acknowledged`,
  );
}

/** A rebuild would also hide an acknowledgement that was given before its entry was durable. */
export function checkNotAccused({ process, wasDamaged, number }: Machine): void {
  if (wasDamaged || process?.cluster.host?.lost.has(METADATA_TABLET) !== true) return;
  throw new Violation('lost-without-damage', `machine ${number} gives up its replicas, and its disks are sound`);
}
