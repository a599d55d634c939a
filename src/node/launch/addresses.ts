/**
 * Loopback addresses and ports for nodes on one machine. Every node has the same ports on an address of its own, because
 * that is what drivers expect of a cluster; where the system has one loopback address only (macOS), ports differ instead.
 */
import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';
import { FolkmootError, listenError } from '../../base/errors.ts';
import { type NodePorts, portsBy, portsIn } from '../../base/ports.ts';

export interface NodeAddress {
  readonly host: string;
  readonly ports: NodePorts;
  /** A command that runs the node's command, where the address is not to be had without: `['ip', 'netns', 'exec', 'a']`. */
  readonly launcher?: readonly string[];
}

const PORT_STEP = 100;

/** 127.0.0.1, 127.0.0.2, ... with the given ports. Where there is only the first, each further node's ports are 100 higher. */
export async function standardAddresses(count: number, ports: NodePorts): Promise<NodeAddress[]> {
  const isOne = await onlyOneLoopback();
  const hosts = Array.from({ length: count }, (_, index) => `127.0.0.${isOne ? 1 : index + 1}`);
  return withPorts(
    hosts.map((host) => ({ host, ports })),
    ports,
  );
}

/** Gives all nodes these ports in place of their own. Where they share one address, each further node's are 100 higher. */
export function withPorts(addresses: readonly NodeAddress[], ports: Partial<NodePorts>): NodeAddress[] {
  return addresses.map((address, index) => {
    const shift = address.host === addresses[0]?.host ? index * PORT_STEP : 0;
    const shifted = Object.entries(ports).map(([name, port]) => [name, port && port + shift]);
    return { ...address, ports: { ...address.ports, ...Object.fromEntries(shifted) } };
  });
}

/** Rejects with the error of the first port that cannot be had; binds and lets go. */
export async function checkAddresses(addresses: readonly NodeAddress[]): Promise<void> {
  for (const { host, ports } of addresses) {
    for (const { port, option } of portsIn(ports)) await tryListen(host, port, option);
  }
}

/** Below the range from which systems take ports for outgoing connections (Linux: 32768). */
const PORT_FIRST = 10_000;
const PORT_LAST = 30_000;

/**
 * A block of addresses that nothing else uses, chosen at random so that clusters that start at the same moment do not meet.
 * `spare` addresses more than `count` are checked too, for nodes that join later.
 */
export async function freeAddresses(count: number, spare = 0, hasSentinel = false): Promise<NodeAddress[]> {
  let last: unknown;
  for (let attempt = 0; attempt < 50; attempt++) {
    const addresses = randomBlock(count + spare, attempt >= 25 || (await onlyOneLoopback()), hasSentinel);
    try {
      await checkAddresses(addresses);
      return addresses;
    } catch (error) {
      last = error;
    }
  }
  throw new FolkmootError('PORT_TAKEN', 'found no free ports on loopback in 50 attempts', 'Stop what listens there.', {
    cause: last,
  });
}

function randomBlock(count: number, oneAddress: boolean, hasSentinel: boolean): NodeAddress[] {
  const base = randomInt(PORT_FIRST, PORT_LAST - PORT_STEP * count);
  // 127.0.x.y is left to people, 127.255.255.255 is a broadcast address to some systems.
  const net = `127.${randomInt(1, 255)}.${randomInt(0, 255)}`;
  return Array.from({ length: count }, (_, index) => {
    const sentinel = oneAddress ? base + PORT_STEP * index : base;
    // The peer port is the last, as the ports of further processes follow it.
    let port = sentinel + 1;
    const ports = { ...portsBy(() => port++), ...(hasSentinel && { sentinel }) };
    return { host: oneAddress ? '127.0.0.1' : `${net}.${index + 1}`, ports };
  });
}

function onlyOneLoopback(): Promise<boolean> {
  return tryListen('127.0.0.2', 0, '').then(
    () => false,
    () => true,
  );
}

function tryListen(host: string, port: number, option: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', (error) => reject(listenError(error, host, port, option)));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve()));
  });
}
