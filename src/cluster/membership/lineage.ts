/**
 * Tells a data folder from an older copy of it (docs/internals/copies.md). A node tells its peers which incarnations
 * its folder has been through, and how far its log is durable. A folder that does not contain what a peer remembers
 * has been rolled back: it may lack votes and entries that it acknowledged.
 */
import { count, flag, listOf, recordOf, type TypeOf } from '../../base/shape.ts';

/** One run of the process. `id` is random; the log ended at `firstBatch` when it began. */
const incarnation = recordOf({ id: count, epoch: count, firstBatch: count, hasServed: flag });
export type Incarnation = TypeOf<typeof incarnation>;

/** `generation` is that of the metadata replica, which rises when the node is rebuilt; 0 while it has none. */
export const lineage = recordOf({ generation: count, batch: count, incarnations: listOf(incarnation) });
export type Lineage = TypeOf<typeof lineage>;

/** What a node remembers of its peers. */
export const peerLineages = listOf(recordOf({ node: count, lineage }));
export type PeerLineages = TypeOf<typeof peerLineages>;

/**
 * `rolledBack`: the node has to be rebuilt. `diverged`: it is too late for that. It has helped to elect leaders while
 * the witness was down, so the witness may hold acknowledged writes that the cluster has gone on without.
 */
export type Finding = 'sound' | 'rolledBack' | 'diverged';

export function compareLineage(remembered: Lineage | undefined, told: Lineage, witnessHasServed: boolean): Finding {
  if (remembered === undefined || !hasForgotten(remembered, told)) return 'sound';
  const oldest = remembered.incarnations[0]?.epoch ?? 0;
  const since = told.incarnations.filter(
    (each) => each.epoch >= oldest && !remembered.incarnations.some((known) => isSame(known, each)),
  );
  return !witnessHasServed && since.some(({ hasServed }) => hasServed) ? 'diverged' : 'rolledBack';
}

function hasForgotten(remembered: Lineage, { generation, batch, incarnations }: Lineage): boolean {
  // It has given up all replicas since, and with them what they promised.
  if (generation === 0 || generation > remembered.generation) return false;
  const last = remembered.incarnations.at(-1);
  if (last === undefined) return false;
  const at = incarnations.findIndex((each) => isSame(each, last));
  // Unless it is so long ago that the list does not reach back.
  if (at < 0) return last.epoch >= (incarnations[0]?.epoch ?? 0);
  return (incarnations[at + 1]?.firstBatch ?? batch) < remembered.batch;
}

function isSame(a: Incarnation, b: Incarnation): boolean {
  return a.id === b.id && a.epoch === b.epoch;
}
