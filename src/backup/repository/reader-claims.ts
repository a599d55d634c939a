/**
 * Keeps `--keep` from deleting a chain that is being restored or verified. A restore may have no right to write, and goes on without a claim then.
 * The name of a claim says it all: `readers/CHAIN.TIME.RANDOM`. That of a standby ends in `.onward`, and holds for all later chains too.
 */
import { randomBytes } from 'node:crypto';
import type { Target } from './target.ts';

const FOLDER = 'readers';
const RENEW_MS = 60_000;
/** Far beyond the renewal, since the clocks of two machines are compared. */
const CLAIM_MS = 900_000;
/** A standby may be down for a night without having to copy again. */
const STANDBY = { renew_ms: 600_000, claim_ms: 24 * 3_600_000 };

/** When the work fails its claim is left to run out, since a restore is resumed with the same chain. */
export async function whileClaimed<Result>(
  target: Target,
  chain: string,
  work: () => Promise<Result>,
): Promise<Result> {
  let name: string | undefined;
  const release = async (old: string | undefined): Promise<void> => {
    if (old !== undefined) await target.remove(old).catch(() => undefined);
  };
  const renew = async (): Promise<void> => {
    const [old, next] = [name, claimName(chain)];
    await target.write(next, Buffer.from('\n'));
    name = next;
    await release(old);
  };
  let renewing = renew().catch(() => undefined);
  await renewing;
  const timer = setInterval(() => {
    renewing = renewing.then(renew).catch(() => undefined);
  }, RENEW_MS).unref();
  const result = await work().finally(() => {
    clearInterval(timer);
    return renewing;
  });
  await release(name);
  return result;
}

/** Gives the function that moves and renews one standby's claim. Most calls ask nothing of the target. */
export function standbyClaim(target: Target): (chain: string) => Promise<void> {
  let name: string | undefined;
  let last = { chain: '', renew_ms: 0 };
  let renewing = Promise.resolve();
  const renew = async (chain: string): Promise<void> => {
    const [old, next] = [name, `${claimName(chain)}.onward`];
    await target.write(next, Buffer.from('\n'));
    name = next;
    if (old !== undefined) await target.remove(old);
  };
  return (chain) => {
    if (chain === last.chain && performance.now() < last.renew_ms) return renewing;
    last = { chain, renew_ms: performance.now() + STANDBY.renew_ms };
    renewing = renewing.then(() => renew(chain)).catch(() => undefined);
    return renewing;
  };
}

function claimName(chain: string): string {
  return `${FOLDER}/${chain}.${Date.now()}.${randomBytes(4).toString('hex')}`;
}

/** By the writer, who could not look into a folder that a restore has made under another account. */
export function prepareClaims(target: Target): Promise<void> {
  return target.makeFolder(FOLDER);
}

/** `all` are the target's chains, oldest first. Also removes the claims that have run out. */
export async function claimedChains(target: Target, all: readonly string[]): Promise<string[]> {
  const names = await target.list(FOLDER);
  const chains: string[] = [];
  for (const name of names.keys()) {
    const [, chain, time, onward] = /^readers\/([\w-]+)\.(\d+)\.[0-9a-f]+(\.onward)?$/.exec(name) ?? [];
    if (chain === undefined) continue;
    const claimed = onward && all.includes(chain) ? all.slice(all.indexOf(chain)) : [chain];
    if (Date.now() - Number(time) < (onward ? STANDBY.claim_ms : CLAIM_MS)) chains.push(...claimed);
    else await target.remove(name).catch(() => undefined);
  }
  return chains;
}
