import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { sandbox } from '../src/doors/cql/planning/routines/sandbox.ts';
import { focusNameOf } from './focus.ts';
import { MUTATIONS } from './mutation-list.ts';
import { runSeed } from './run.ts';
import { drawScenario } from './scenario.ts';
import { shrink } from './shrink.ts';

/** Twelve seeds, each of another focus. */
const SEEDS = [4, 5, 8, 10, 11, 15, 16, 18, 19, 22, 24, 42];

test('a seed run twice does the same, event for event, and different seeds do different things', async () => {
  const hashes = new Set<string>();
  for (const seed of SEEDS) {
    const first = await runSeed({ seed });
    const second = await runSeed({ seed });
    expect(first.failure).toBeNull();
    expect(first.events).toBeGreaterThan(500);
    expect({ hash: second.hash, events: second.events }).toEqual({ hash: first.hash, events: first.events });
    hashes.add(first.hash);
  }
  expect(hashes.size).toBe(SEEDS.length);
});

test('leaving faults out changes the run and nothing of the swarm', async () => {
  const full = await runSeed({ seed: 8 });
  const none = await runSeed({ seed: 8, schedule: [] });
  expect(full.schedule.length).toBeGreaterThan(0);
  expect(none.swarm).toEqual(full.swarm);
  expect(none.hash).not.toBe(full.hash);
});

test('schedules are made before the run and lie in the time of the safety phase', () => {
  for (let seed = 1; seed <= 200; seed += 1) {
    const { swarm, schedule } = drawScenario(seed);
    for (const fault of schedule) {
      expect(fault.at_ms).toBeGreaterThanOrEqual(swarm.faultsFrom_ms);
      expect(fault.at_ms).toBeLessThan(swarm.faultsFrom_ms + swarm.safety_ms);
      expect(fault.machine).toBeLessThanOrEqual(swarm.nodes);
      expect(fault.other).toBeLessThanOrEqual(swarm.nodes);
    }
  }
});

test('shrinking keeps a schedule when nothing shorter fails', async () => {
  const result = await runSeed({ seed: 8 });
  const schedule = result.schedule;
  expect(schedule.length).toBeGreaterThan(0);
  // A failure that no run shows.
  const failed = { ...result, failure: { rule: 'made-up', text: 'made up' } };
  const least = await shrink(failed, () => undefined);
  expect(least.schedule).toEqual(schedule);
});

test('every mutation can be made: the text that it replaces is there once', () => {
  for (const { name, edits } of MUTATIONS) {
    for (const { file, find } of edits) {
      const text = readFileSync(new URL(`../${file}`, import.meta.url), 'utf8');
      expect(text.split(find).length - 1, `${name} in ${file}`).toBe(1);
    }
  }
});

test('the doors of a seed that has ended do not keep its cluster in memory', async () => {
  expect((await runSeed({ seed: 15, schedule: [] })).acknowledged).toBeGreaterThan(0);
  expect([focusNameOf(15), sandbox.onWork.size]).toEqual(['cql', 0]);
});
