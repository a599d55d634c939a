import { it } from 'vitest';
import { RandomReads } from './random-reads.test-support.ts';
import { seedsToRun } from './seeds.test-support.ts';
import { withShrunkDoor } from './test-door.test-support.ts';

it.each(seedsToRun(6))('a read gives every row at every page size, seed %i', (seed) =>
  withShrunkDoor(seed, async (door) => new RandomReads(await door.connect(), seed).check()),
);
