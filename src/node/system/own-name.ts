/** What the host in `--listen` stands for. In a container its name may be unknown for some seconds, or have the address of its last life. */
import type { LookupAddress } from 'node:dns';
import { createServer, isIP } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from '../../base/log.ts';
import { addressesOf } from './shared-lookup.ts';

const TIMEOUT_MS = 60_000;
const RETRY_MS = 500;

/**
 * The address on which TCP will listen. Undefined when the time is up or the node is stopped: listening then says what is wrong.
 */
export async function ownAddress(host: string, logger: Logger, isStopped: () => boolean): Promise<string | undefined> {
  if (isIP(host) !== 0) return host;
  const end_ms = performance.now() + TIMEOUT_MS;
  for (let attempt = 0; performance.now() < end_ms && !isStopped(); attempt++) {
    const [first] = await addressesOf(host);
    if (first !== undefined && (await isOfThisMachine(first))) return first.address;
    if (attempt === 0) {
      const problem =
        first === undefined ? 'does not resolve yet' : `is ${first.address}, which this machine does not have`;
      logger.warn({ host }, `the name in --listen ${problem}; waiting up to ${TIMEOUT_MS / 1_000} s`);
    }
    await sleep(RETRY_MS);
  }
  return undefined;
}

/** Only a warning: the announced address may be that of a proxy. */
export async function warnOfOtherFamily(host: string, announced: string, logger: Logger): Promise<void> {
  if (host !== '0.0.0.0') return;
  const all = await addressesOf(announced);
  if (all.length > 0 && all.every(({ family }) => family === 6))
    logger.warn({ announced }, 'the announced host has only IPv6, and 0.0.0.0 takes only IPv4: use --listen=::');
}

function isOfThisMachine({ address }: LookupAddress): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'EADDRNOTAVAIL'));
    server.listen({ host: address, port: 0 }, () => server.close(() => resolve(true)));
  });
}
