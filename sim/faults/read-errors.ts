/** Reads fail for a while, on one machine or on several at once, while writes work and no byte changes. */
import { Prng } from '../../src/base/prng.ts';
import type { Fault } from './fault.ts';
import type { Injection } from './injection.ts';

const CODES = ['EIO', 'EIO', 'EIO', 'ENOENT', 'ESTALE', 'ENOMEM', 'EMFILE'];

export function failReads(injection: Injection, { machine: first, other, amount, for_ms }: Fault): void {
  const prng = new Prng(amount);
  const code = prng.pick(CODES);
  const share = prng.pick([1, 1, 0.3]);
  const struck = prng.pick([null, null, [first, other], [first]]);
  for (const machine of injection.world.machines) {
    if (struck?.includes(machine.number) === false) continue;
    machine.hadReadErrors = true;
    machine.failReads(() => (prng.chance(share) ? code : null));
    injection.later(for_ms, () => machine.failReads(null));
  }
}
