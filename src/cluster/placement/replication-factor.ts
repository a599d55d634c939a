/** How many replicas a tablet has. */
import { countMachines } from '../machines.ts';
import type { Metadata, TabletRecord } from '../metadata/metadata.ts';

const REPLICATION_FACTOR_MAX = 7;

export function isReplicationFactor(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= REPLICATION_FACTOR_MAX;
}

/** The replicas that a tablet should have now: the factor, as far as there are machines for it, or were. */
export function replicasWanted({ cluster, nodes }: Metadata, { replicas, vacant = 0 }: TabletRecord): number {
  const factor = cluster?.replicationFactor ?? 0;
  const promised = replicas.length + vacant;
  // Every plan asks this of every tablet, and counting walks all nodes.
  return promised >= factor ? factor : Math.min(factor, Math.max(countMachines(nodes.values()), promised));
}
