/** From the options of a machine to those of one of its processes. Pure. */
import { isWildcard } from '../../base/address.ts';
import { formatAddress } from '../../base/network.ts';
import { NO_PORTS, type NodePorts } from '../../base/ports.ts';
import { mappedPortsOf, ownPortsOf } from '../../base/process-ports.ts';
import type { Self } from '../../cluster/membership/cluster-options.ts';
import { addressOf, nameOf } from '../node-address.ts';
import type { Announce, NodeOptions } from '../node-api.ts';
import type { ProcessPlace } from './messages.ts';
import { processFolder } from './process-folders.ts';

export function processName(machine: string, number: number): string {
  return number === 1 ? machine : `${machine}/${number}`;
}

/** The first process is the node that the options describe. */
export function optionsOfProcess(machine: NodeOptions, number: number): NodeOptions {
  if (number === 1) return machine;
  const { host, ports, announce, dataFolder, adminNames = [] } = machine;
  const first = isWildcard(host)
    ? formatAddress(addressOf(machine), announce?.ports?.peer ?? ports.peer)
    : formatAddress(host, ports.peer);
  return {
    ...machine,
    name: processName(nameOf(machine), number),
    adminNames: [...adminNames, nameOf(machine)],
    dataFolder: processFolder(dataFolder, number),
    ports: { ...NO_PORTS, redisSingle: ports.redisSingle, cql: ports.cql, ...ownPortsOf(ports.peer, number) },
    announce: announce && announceOfProcess(announce, ports, number),
    join: [first, ...machine.join.filter((member) => member !== first)],
    autoInit: false,
    postgres: 'off',
  };
}

/** What a process tells the cluster of its machine. Nothing for a node that is alone on it. */
export function machineFieldsOf(place: ProcessPlace | undefined): Pick<Self, 'sibling' | 'processes'> {
  if (place === undefined) return {};
  const { number, wanted, machine } = place;
  if (number > 1) return { sibling: { machine, number } };
  return wanted > 1 ? { processes: wanted } : {};
}

function announceOfProcess({ host, ports = {} }: Announce, listening: NodePorts, number: number): Announce {
  const { redisSingle, cql } = ports;
  return {
    host,
    ports: {
      ...(redisSingle !== undefined && { redisSingle }),
      ...(cql !== undefined && { cql }),
      ...mappedPortsOf(listening, ports, number),
    },
  };
}
