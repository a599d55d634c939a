/** A container's name may appear in DNS only some seconds after its process has begun. */
import { lookup } from 'node:dns/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from '../base/log.ts';

const TIMEOUT_MS = 60_000;
const RETRY_MS = 500;

/** Also resolves when the time is up or the node is stopped: listening then says what is wrong. */
export async function untilNameResolves(host: string, logger: Logger, isStopped: () => boolean): Promise<void> {
  const resolves = (): Promise<boolean> =>
    lookup(host).then(
      () => true,
      () => false,
    );
  if (await resolves()) return;
  logger.warn({ host }, `the name in --listen does not resolve yet; waiting up to ${TIMEOUT_MS / 1_000} s`);
  for (
    const end_ms = performance.now() + TIMEOUT_MS;
    performance.now() < end_ms && !isStopped();
    await sleep(RETRY_MS)
  ) {
    if (await resolves()) return;
  }
}
