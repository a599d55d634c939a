import * as fc from 'fast-check';
import { test } from 'vitest';
import { runWorld } from './world.test-support.ts';

test.each([1, 2, 4])(
  'the rules hold after every step, and the planner comes to rest with all in place: %i processes',
  async (processes) => {
    const seeds = fc.noShrink(fc.integer({ min: 1, max: 2 ** 30 }));
    await fc.assert(
      fc.property(seeds, fc.integer({ min: 1, max: 9 }), (seed, nodes) => runWorld(seed, nodes, 8, 40, processes)),
      { numRuns: 200 },
    );
  },
);

// Only computation, whose end `comeToRest` bounds in steps. A timeout could not interrupt it, and would only judge the machine.
test.each([1, 2, 3])('and with three machines of up to 32 processes: seed %i', { timeout: 0 }, (seed) =>
  runWorld(seed, 3, 384, 30, 32),
);
