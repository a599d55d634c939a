import { expect, test } from 'vitest';
import { Prng } from '../src/base/prng.ts';
import { drawSchedule } from './faults/schedule.ts';
import { focusNameOf, focusOf } from './focus.ts';
import { hasBackup } from './load/backup-load.ts';
import { runSeed } from './run.ts';
import { drawStoreSizes, drawSwarm, LSM_SEED_FIRST } from './swarm.ts';

const SEEDS = Array.from({ length: 1_000 }, (_, at) => LSM_SEED_FIRST + at)
  .filter((seed) => focusNameOf(seed) === 'reshapes' && hasBackup(seed))
  .slice(0, 8);

test('without other faults, a backup follows splits and merges and loses no log', async () => {
  let followed = 0;
  for (const seed of SEEDS) {
    const prng = new Prng(seed);
    const storeSizes = drawStoreSizes(prng.fork());
    const swarm = { ...drawSwarm(prng.fork(), focusOf(seed).shape), storeSizes };
    const schedule = drawSchedule(prng.fork(), swarm, focusOf(seed)).filter(({ kind }) => kind === 'reshape');
    const { failure, backup } = await runSeed({ seed, schedule });
    expect({ seed, failure, backup }).toMatchObject({ seed, failure: null, backup: { lostLogs: 0 } });
    followed += backup?.followedSuccessors ?? 0;
  }
  expect(followed).toBeGreaterThan(SEEDS.length);
});
