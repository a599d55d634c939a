import { expect, test } from 'vitest';
import type { Asker } from '../cluster/backup/messages.ts';
import { Pace } from './pace.ts';

async function restOf(percent: number, steps_ms: number[], utilization: (rested_ms: number) => number) {
  let rested_ms = 0;
  const ask = async (_name: string, { over_ms }: { over_ms: number }) => {
    rested_ms += over_ms;
    return { result: utilization(rested_ms) };
  };
  const pace = new Pace({ ask } as Asker, percent);
  for (const step_ms of steps_ms) await pace.restAfter(step_ms);
  return rested_ms;
}

test('beside busy nodes a copy takes its share of the time, however small its steps', async () => {
  expect(await restOf(10, [300], () => 0.9)).toBe(2_700);
  expect(await restOf(10, Array(30).fill(10), () => 0.9)).toBe(2_700);
  expect(await restOf(100, [300], () => 0.9)).toBe(0);
});

test('a rest ends when the nodes have room', async () => {
  expect(await restOf(10, [300], () => 0.1)).toBe(15);
  expect(await restOf(10, [300], (rested_ms) => (rested_ms < 100 ? 0.9 : 0.1))).toBe(315);
});

test('a minute of waiting for a dead node is not paid for with nine of rest', async () => {
  expect(await restOf(10, [60_000], () => 0.9)).toBe(9_000);
});
