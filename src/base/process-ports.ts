/**
 * The ports of a machine's further processes (`--processes`). They follow the peer port in three blocks, so that a firewall can open
 * each kind by one range. With the peer port 7071, process 2 has 7072, 7104 and 7136.
 */
import type { NodePorts, PortName } from './ports.ts';

export const PROCESSES_MAX = 32;

/** In the order of their blocks. */
export const OWN_PORTS = ['peer', 'redis', 'admin'] as const satisfies readonly PortName[];
export type OwnPorts = Pick<NodePorts, (typeof OWN_PORTS)[number]>;

/** The supervisor listens on these, and hands their connections to all processes in turn. */
export const SHARED_PORTS = ['redisSingle', 'cql'] as const satisfies readonly PortName[];
export type SharedPort = (typeof SHARED_PORTS)[number];

/** Of process `number`, from 2, on the machine with that peer port. */
export function ownPortsOf(peerPort: number, number: number): OwnPorts {
  const ports = OWN_PORTS.map((name, block) => [name, peerPort + block * PROCESSES_MAX + number - 1]);
  return Object.fromEntries(ports) as OwnPorts;
}

/**
 * Those of its own ports that process `number` is reached at through a mapping. `mapped`: the machine's ports that have one. The mapping
 * of the peer port moves all three blocks; without it, each block moves as far as the machine's port of its kind.
 */
export function mappedPortsOf(listening: OwnPorts, mapped: Partial<OwnPorts>, number: number): Partial<OwnPorts> {
  if (mapped.peer !== undefined) return ownPortsOf(mapped.peer, number);
  const own = ownPortsOf(listening.peer, number);
  return Object.fromEntries(
    OWN_PORTS.flatMap((name) =>
      mapped[name] === undefined ? [] : [[name, own[name] + mapped[name] - listening[name]]],
    ),
  );
}
