/**
 * A node that reaches no majority cannot tell a cluster that is down from one that serves without it. `doctor`, `status`, the
 * console and `/readyz/cluster` say that first, and nothing about the nodes and the data that it does not reach.
 */
import { LAST_RESORT } from '../base/last-resort.ts';
import { listed } from '../base/listed.ts';
import type { ClusterStatus } from './cluster-status.ts';
import { machinesOf, nodesThat } from './machine-status.ts';

type Members = Pick<ClusterStatus, 'nodes' | 'metadata'>;

export const CUT_OFF_EFFECT = 'It cannot tell whether those nodes are down or serve without it.';
export const CUT_OFF_CURE = `Run "folkmoot doctor" on them. If they serve, repair the network to this node; if they are down, start them. ${LAST_RESORT}`;

/** No node serves for long without the voters of the metadata, so theirs is the majority that counts. */
export function isCutOff({ nodes, metadata }: Members): boolean {
  const voters = metadata?.voters.length ? nodes.filter(({ id }) => metadata.voters.includes(id)) : machinesOf(nodes);
  return voters.length > 0 && 2 * voters.filter(({ alive }) => alive).length <= voters.length;
}

export function cutOffProblem({ nodes }: Members): string {
  const silent = nodesThat(nodes, ({ alive }) => !alive).map(({ name }) => name);
  return `this node reaches no majority (no answer from ${listed(silent)}): ask another node`;
}
