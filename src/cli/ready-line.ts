/** The one line that scripts wait for. It begins with `ready`; what follows is for people. */
import { formatAddress } from '../base/network.ts';
import { allPorts } from '../base/ports.ts';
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
