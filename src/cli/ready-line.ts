/** The one line that scripts wait for. It begins with `ready`; what follows is for people. */
import { formatAddress } from '../base/network.ts';
import { allPorts, type NodePorts, portsIn } from '../base/ports.ts';
import type { NodeAddress } from '../node/launch/addresses.ts';

export function readyLine(what: string, nodes: readonly NodeAddress[], hasTls: boolean): string {
  const open = allPorts.filter(([name]) => name !== 'peer' && nodes.some(({ ports }) => (ports[name] ?? 0) !== 0));
  const places = open.map(([name, { option }]) => {
    const scheme = name === 'admin' ? `${hasTls ? 'https' : 'http'}://` : '';
    const places = nodes.map(({ host, ports }) => `${scheme}${formatAddress(host, ports[name] ?? 0)}`);
    return `${option.replace(/-port$/, '')}=${places.join(',')}`;
  });
  return `ready ${what} ${places.join(' ')}`;
}

/** Where a node listens. The cluster knows which doors have stayed closed, but has the announced ports of the others. */
export function openPorts(wanted: NodePorts, known: NodePorts = wanted): NodePorts {
  return { ...wanted, ...Object.fromEntries(portsIn(wanted).flatMap(({ name }) => (known[name] ? [] : [[name, 0]]))) };
}
