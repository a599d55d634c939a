/** Addresses that the cluster gives to clients for more than one node. A port mapping can lead to only one of them. */
import { formatAddress } from '../base/network.ts';
import { type PortName, type PortOption, portsIn } from '../base/ports.ts';
import { SHARED_PORTS } from '../base/process-ports.ts';
import type { NodeStatus } from './cluster-status.ts';

export interface SharedAddress {
  readonly address: string;
  /** Two or more. */
  readonly uses: readonly { readonly node: NodeStatus; readonly port: PortName; readonly option: PortOption }[];
}

/** A dead node does not count, since its successor may have its address. */
export function sharedAddresses(nodes: readonly NodeStatus[]): SharedAddress[] {
  const uses = nodes
    .filter(({ alive }) => alive)
    .flatMap((node) =>
      portsIn(node.ports)
        .filter(({ name, port }) => port !== 0 && isOwnClientPort(node, name))
        .map(({ name, option, port }) => ({ node, port: name, option, address: formatAddress(node.host, port) })),
    );
  return [...Map.groupBy(uses, ({ address }) => address)]
    .filter(([, same]) => new Set(same.map(({ node }) => node)).size > 1)
    .map(([address, same]) => ({ address, uses: same }));
}

/** The peer port need not be at the announced host, and a further process has its machine's shared ports. */
function isOwnClientPort({ sibling }: NodeStatus, port: PortName): boolean {
  return port !== 'peer' && !(sibling !== undefined && SHARED_PORTS.some((shared) => shared === port));
}
