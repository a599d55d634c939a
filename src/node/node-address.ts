/** The name and the addresses of a node, as its options give them. */

import { isWildcard, parseAddress } from '../base/address.ts';
import type { Announced, NodePorts } from '../cluster/view.ts';
import type { NodeOptions } from './node-api.ts';

export function nameOf(options: NodeOptions): string {
  return options.name ?? addressOf(options);
}

/** Where other nodes find this one. That it listens at all addresses does not say which one they can reach. */
export function addressOf({ host, announce }: NodeOptions): string {
  const isMapped = isWildcard(host) || announce?.ports?.peer !== undefined;
  return isMapped ? (announce?.host ?? host) : host;
}

/** A door that is closed here is closed there, too. */
export function announcedOf({ host, announce }: NodeOptions, open: NodePorts): Announced | undefined {
  if (announce === undefined) return undefined;
  const ports = Object.entries(announce.ports ?? {}).filter(([name]) => (open[name as keyof NodePorts] ?? 0) !== 0);
  return { host: announce.host ?? host, ports: { ...open, ...Object.fromEntries(ports) } };
}

export function parseMember(member: string, port: number): { host: string; port: number } {
  return parseAddress(member, port, 'join');
}
