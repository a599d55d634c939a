/** The end of the demo: a fourth node joins while clients write. */

import { dirname, join } from 'node:path';
import type { ClusterStatus } from '../../admin/cluster-status.ts';
import { TABLETS_A_NODE } from '../../cluster/placement/spread.ts';
import { freeAddresses, type NodeAddress } from '../../node/launch/addresses.ts';
import { ChildNode } from '../../node/launch/child-node.ts';

/** A node that joins these when it is started. It has no PostgreSQL server: they have theirs. */
export async function joiningNode(nodes: readonly ChildNode[]): Promise<ChildNode> {
  const { options } = nodes[0] as ChildNode;
  const name = `node-${nodes.length + 1}`;
  const [address] = (await freeAddresses(1)) as [NodeAddress];
  const flags = [...options.flags.filter((flag) => !/^--(auto-init|postgres=)/.test(flag)), '--postgres=off'];
  return new ChildNode({ ...options, ...address, name, flags, dataFolder: join(dirname(options.dataFolder), name) });
}

/** Whether the node has joined, each leads about its share, and nothing is on its way any more. */
export function hasItsShare({ nodes, tablets }: ClusterStatus, name: string): boolean {
  const isAtRest = tablets.every(({ leader, rebuilding, leaving }) => leader !== 0 && !rebuilding?.length && !leaving);
  const isEven = nodes.every(({ id }) => tablets.filter(({ leader }) => leader === id).length >= TABLETS_A_NODE - 1);
  return (
    nodes.some((node) => node.name === name) && isAtRest && isEven && tablets.length >= TABLETS_A_NODE * nodes.length
  );
}

export function describeShares({ nodes, tablets }: ClusterStatus): string {
  const led = nodes.map(({ id }) => tablets.filter(({ leader }) => leader === id).length);
  return `${tablets.length} tablets, of which the nodes lead ${led.join(', ')}`;
}
