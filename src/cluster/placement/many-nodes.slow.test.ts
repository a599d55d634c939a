import { test } from 'vitest';
import { runWorld } from './world.test-support.ts';

// Only computation, whose end `comeToRest` bounds in steps. A timeout could not interrupt it, and would only judge the machine.
test.each([1, 2, 3])(
  'the rules hold, and the planner comes to rest, with 100 nodes and 2,000 tablets: seed %i',
  { timeout: 0 },
  (seed) => runWorld(seed, 100, 2_000, 30),
);
