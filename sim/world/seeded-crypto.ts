/** Doors take ids and secrets from `node:crypto`, not from an injected generator. During a run these follow from the seed, too. */
import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { Prng } from '../../src/base/prng.ts';

export function withSeededCrypto<T>(seed: number, run: () => T): T {
  const real = { randomBytes: crypto.randomBytes, randomUUID: crypto.randomUUID };
  const prng = new Prng(seed);
  const randomBytes = (length: number): Buffer => Buffer.from(Array.from({ length }, () => prng.below(256)));
  const randomUUID = (): string =>
    'xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx'.replaceAll('x', () => prng.below(16).toString(16));
  Object.assign(crypto, { randomBytes, randomUUID });
  syncBuiltinESMExports();
  try {
    return run();
  } finally {
    Object.assign(crypto, real);
    syncBuiltinESMExports();
  }
}
