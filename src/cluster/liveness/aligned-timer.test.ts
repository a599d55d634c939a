import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { everyAligned } from './aligned-timer.ts';

const BEGIN_MS = 10_000_000;

beforeEach(() => void vi.useFakeTimers({ now: BEGIN_MS }));
afterEach(() => void vi.useRealTimers());

test('timers that began at different moments are called together', () => {
  const calls: number[] = [];
  for (const after_ms of [13, 58]) {
    vi.advanceTimersByTime(after_ms);
    everyAligned(100, () => calls.push(Date.now() - BEGIN_MS));
  }
  vi.advanceTimersByTime(200);
  expect(calls).toEqual([100, 100, 200, 200]);
});

test.each([-3_600_030, -1, 3_600_030])('a step of the clock by %i ms neither stops nor doubles the calls', (by_ms) => {
  const callback = vi.fn();
  const timer = everyAligned(100, callback);
  vi.setSystemTime(BEGIN_MS + by_ms);
  vi.advanceTimersByTime(202);
  timer.cancel();
  expect([callback.mock.calls.length, vi.getTimerCount()]).toEqual([2, 0]);
});
