/**
 * Keeps `--keep` from deleting a chain that is being restored or verified. A restore may have no right to write, and goes on without a claim then.
 * The name of a claim says it all: `readers/CHAIN.TIME.RANDOM`.
 */
import { randomBytes } from 'node:crypto';
import type { Target } from './target.ts';

const FOLDER = 'readers';
const RENEW_MS = 60_000;
/** Far beyond the renewal, since the clocks of two machines are compared. */
const CLAIM_MS = 900_000;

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
    const [old, next] = [name, `${FOLDER}/${chain}.${Date.now()}.${randomBytes(4).toString('hex')}`];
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

/** By the writer, who could not look into a folder that a restore has made under another account. */
export function prepareClaims(target: Target): Promise<void> {
  return target.makeFolder(FOLDER);
}

/** Also removes the claims that have run out. */
export async function claimedChains(target: Target): Promise<string[]> {
  const names = await target.list(FOLDER);
  const chains: string[] = [];
  for (const name of names.keys()) {
    const [, chain, time] = /^readers\/([\w-]+)\.(\d+)\.[0-9a-f]+$/.exec(name) ?? [];
    if (chain === undefined) continue;
    if (Date.now() - Number(time) < CLAIM_MS) chains.push(chain);
    else await target.remove(name).catch(() => undefined);
  }
  return chains;
}
