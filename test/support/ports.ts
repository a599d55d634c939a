/**
 * Ports for tests whose servers listen on 127.0.0.1 or on all addresses, where they could meet those of any other test.
 *
 * They come from a range that neither `freeAddresses` (below 30,000) nor the system (from 32,768) hands out. A process claims a block
 * by listening on its first port until it ends, so no other test gets the block, also not while its servers are down.
 */
import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';
import { type NodePorts, portList, portsBy } from '../../src/base/ports.ts';
import { checkAddresses, freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';

const FIRST = 30_000;
const END = 32_768;
const BLOCK = portList.length + 1;
const BLOCKS = Math.floor((END - FIRST) / BLOCK);

/** Free on every address. */
export async function freePorts(): Promise<NodePorts> {
  const start = randomInt(BLOCKS);
  for (let tried = 0; tried < BLOCKS; tried += 1) {
    let port = FIRST + ((start + tried) % BLOCKS) * BLOCK;
    if (!(await claim(port))) continue;
    const ports = portsBy(() => ++port);
    try {
      await checkAddresses([{ host: '0.0.0.0', ports }]);
      return ports;
    } catch {
      // A server that an earlier run has left behind.
    }
  }
  throw new Error(`all ports from ${FIRST} to ${END} are taken`);
}

/** For a node that listens on all addresses and announces this one. */
export async function addressWithOwnPorts(): Promise<NodeAddress> {
  const [{ host }] = (await freeAddresses(1)) as [NodeAddress];
  return { host, ports: await freePorts() };
}

function claim(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy()).unref();
    server.once('error', () => resolve(false));
    server.listen({ host: '127.0.0.1', port, exclusive: true }, () => resolve(true));
  });
}
