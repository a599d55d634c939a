/** When a new cluster makes its tablets, and how many, as pure functions. */
import { byMachine } from '../machines.ts';
import type { ClusterRecord, Metadata } from '../metadata/metadata.ts';
import { defaultTabletCount } from './spread.ts';

/** A process that takes longer after the last one may never come. If it does, it gets its share as any later one. */
export const PROCESS_PATIENCE_MS = 20_000;

/** `quiet_ms`: for how long no node has joined. */
export function isReadyForTablets({ cluster, nodes, tablets }: Metadata, quiet_ms: number): boolean {
  if (cluster === null || tablets.size > 0) return false;
  const machines = [...byMachine(nodes.values())];
  if (machines.length < cluster.initialNodes) return false;
  const areAllThere = machines.every(([first, { length }]) => length >= (nodes.get(first)?.processes ?? 1));
  return areAllThere || quiet_ms >= PROCESS_PATIENCE_MS;
}

/** Why a new cluster has no tablets yet. */
export function whyNoTablets({ cluster, nodes }: Metadata): string {
  const [joined, wanted] = [[...byMachine(nodes.values())].length, cluster?.initialNodes ?? 0];
  return joined < wanted
    ? `the new cluster waits for all nodes of --join, and has ${joined} of ${wanted}`
    : 'the new cluster has not made its tablets yet';
}

/** The founder knew only the number of machines. `isCountChosen`: an operator has said how many tablets there are to be. */
export function withInitialProcesses(
  cluster: ClusterRecord,
  { nodes }: Metadata,
  isCountChosen: boolean,
): ClusterRecord {
  const siblings = [...nodes.values()].filter(({ sibling }) => sibling !== undefined).length;
  if (siblings === 0) return cluster;
  const initialProcesses = cluster.initialNodes + siblings;
  const isDefault = !isCountChosen && cluster.tabletCount === defaultTabletCount(cluster.initialNodes);
  return { ...cluster, initialProcesses, ...(isDefault && { tabletCount: defaultTabletCount(initialProcesses) }) };
}
