import { expect, test } from 'vitest';
import { focusNameOf } from './focus.ts';
import { hasBackup } from './load/backup-load.ts';
import { runSeed } from './run.ts';
import { drawScenario } from './scenario.ts';

const SEEDS = Array.from({ length: 1_000 }, (_, at) => 1 + at)
  .filter((seed) => focusNameOf(seed) === 'reshapes' && hasBackup(seed))
  .slice(0, 8);

test('without other faults, a backup follows splits and merges and loses no log', async () => {
  let followed = 0;
  for (const seed of SEEDS) {
    const schedule = drawScenario(seed).schedule.filter(({ kind }) => kind === 'reshape');
    const { failure, backup } = await runSeed({ seed, schedule });
    expect({ seed, failure, backup }).toMatchObject({ seed, failure: null, backup: { lostLogs: 0 } });
    followed += backup?.followedSuccessors ?? 0;
  }
  expect(followed).toBeGreaterThan(SEEDS.length);
});
