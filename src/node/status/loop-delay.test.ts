import { expect, test } from 'vitest';
import { LoopDelay } from './loop-delay.ts';

/** A loop with one timer, whose time passes by `round`. */
function rig() {
  const loop = { now_ms: 0, worked_ms: 0, interval_ms: 0, fire: (): void => undefined };
  const every = (interval_ms: number, fire: () => void) => {
    Object.assign(loop, { interval_ms, fire });
    return { cancel: () => undefined };
  };
  const delay = new LoopDelay({ every, monotonic_ms: () => loop.now_ms }, () => loop.worked_ms);
  const round = (share: number, late_ms = 0): void => {
    loop.now_ms += loop.interval_ms + late_ms;
    loop.worked_ms += share * loop.interval_ms + late_ms;
    loop.fire();
  };
  const second = (share: number): void => {
    for (const end_ms = loop.now_ms + 1_000; loop.now_ms < end_ms;) round(share);
  };
  delay.start();
  return { loop, round, second, longest_ms: () => Math.round(delay.take().max / 1e6) };
}

test('an idle loop is woken seldom, and a busy one is watched closely', () => {
  const { loop, second, longest_ms } = rig();
  second(0.02);
  expect(loop.interval_ms).toBe(50);
  second(0.5);
  expect(loop.interval_ms).toBe(10);
  expect(longest_ms()).toBe(10);
});

test.each([0, 0.5])('a pause of a loop that works %s of its time is told once', (share) => {
  const { round, second, longest_ms } = rig();
  second(share);
  round(share, 300);
  expect(longest_ms()).toBe(310);
  expect(longest_ms()).toBe(10);
});
