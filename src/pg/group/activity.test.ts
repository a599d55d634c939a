import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { TestClock } from '../../base/test-clock.test-support.ts';
import { Activity, LOOK_MS } from './activity.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function asleep() {
  const activity = new Activity(new TestClock());
  const group = { isSettled: true };
  const tick = vi.fn();
  const timer = activity.every(25, tick);
  activity.start(() => group.isSettled);
  const ticksIn = (duration_ms: number): number => {
    tick.mockClear();
    vi.advanceTimersByTime(duration_ms);
    return tick.mock.calls.length;
  };
  ticksIn(1_000);
  return { activity, group, timer, ticksIn };
}

test('the timers of a settled group run once a second', () => {
  expect(asleep().ticksIn(5_000)).toBe(5);
});

test('after a change they run at once, and at their own pace for a second', () => {
  const { activity, ticksIn } = asleep();
  activity.wake();
  expect([ticksIn(0), ticksIn(900)]).toEqual([1, 36]);
  ticksIn(100);
  expect(ticksIn(900)).toBe(0);
});

test('a group wakes at the first look that finds it unsettled, and stays awake', () => {
  const { group, ticksIn } = asleep();
  group.isSettled = false;
  expect([ticksIn(LOOK_MS + 1), ticksIn(5_000)]).toEqual([1, 200]);
});

test('a timer that is cancelled in its sleep does not come back', () => {
  const { activity, timer, ticksIn } = asleep();
  timer.cancel();
  activity.wake();
  expect(ticksIn(3_000)).toBe(0);
});
