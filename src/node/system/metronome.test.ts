import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Metronome } from './metronome.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

test('timers that began at different moments fall into phase and share their wake-ups', () => {
  const metronome = new Metronome();
  const calls = [50, 100, 250].map((interval_ms) => {
    vi.advanceTimersByTime(7);
    const at: number[] = [];
    metronome.every(interval_ms, () => at.push(performance.now()));
    return at;
  });
  vi.advanceTimersByTime(540);
  expect(calls).toEqual([
    [100, 150, 200, 250, 300, 350, 400, 450, 500, 550],
    [150, 200, 300, 400, 500],
    [300, 500],
  ]);
});

test('a timer that is cancelled by another in the same beat is not called, and the last one frees the process', () => {
  const metronome = new Metronome();
  const second = vi.fn();
  const timers = [metronome.every(50, () => timers.map((timer) => timer.cancel())), metronome.every(50, second)];
  vi.advanceTimersByTime(50);
  expect(second).not.toHaveBeenCalled();
  expect(vi.getTimerCount()).toBe(0);
});

test('it goes on while timers are faked, and after', async () => {
  vi.useRealTimers();
  let onBeat = () => {};
  const timer = new Metronome().every(25, () => onBeat());
  const beat = () => new Promise<void>((resolve) => (onBeat = resolve));
  vi.useFakeTimers();
  await beat();
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
  await beat();
  timer.cancel();
});

test('a beat that is overdue asks for no negative delay, of which Node.js warns', () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const timeouts = vi.spyOn(globalThis, 'setTimeout');
  new Metronome().every(50, () => now.mockReturnValue(104));
  vi.advanceTimersToNextTimer();
  const delays_ms = timeouts.mock.calls.map(([, delay_ms]) => delay_ms);
  vi.restoreAllMocks();
  expect(delays_ms).toEqual([50, 0]);
});
