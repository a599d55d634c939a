/**
 * The ports of a machine's further processes (`--processes`). They follow the peer port in three blocks, so that a firewall can open
 * each kind by one range. With the peer port 7071, process 2 has 7072, 7104 and 7136.
 */
import type { NodePorts, PortName } from './ports.ts';

export const PROCESSES_MAX = 32;

/** In the order of their blocks. */
const OWN_PORTS = ['peer', 'redis', 'admin'] as const satisfies readonly PortName[];
export type OwnPorts = Pick<NodePorts, (typeof OWN_PORTS)[number]>;

/** The supervisor listens on these, and hands their connections to all processes in turn. */
export const SHARED_PORTS = ['redisSingle', 'cql'] as const satisfies readonly PortName[];
export type SharedPort = (typeof SHARED_PORTS)[number];

/** Of process `number`, from 2, on the machine with that peer port. */
export function ownPortsOf(peerPort: number, number: number): OwnPorts {
  const ports = OWN_PORTS.map((name, block) => [name, peerPort + block * PROCESSES_MAX + number - 1]);
  return Object.fromEntries(ports) as OwnPorts;
}
