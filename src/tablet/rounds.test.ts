import { expect, it, vi } from 'vitest';
import { Rounds } from './rounds.ts';

function begin(utilization: number) {
  const clock = { now_ms: 1_000, monotonic_ms: () => clock.now_ms, after: vi.fn() };
  const wake = vi.fn();
  const rounds = new Rounds(clock, () => clock.now_ms * utilization, wake);
  const tablets = [1, 2].map(() => ({ commitIndex: 1, lastIndex: 2 }));
  for (const tablet of tablets) rounds.add(tablet);
  return { clock, wake, rounds, tablets };
}

it('a busy node begins a round when all tablets have committed the last one', () => {
  const { rounds, tablets } = begin(0.9);
  for (const tablet of tablets) {
    expect(rounds.mustWait()).toBe(true);
    tablet.commitIndex = 2;
  }
  expect(rounds.mustWait()).toBe(false);
});

it('a node with time to spare does not wait', () => {
  expect(begin(0.3).rounds.mustWait()).toBe(false);
});

it('a round that does not commit ends by itself, and its tablets hold up no other', () => {
  const { rounds, clock, wake, tablets } = begin(0.9);
  expect([rounds.mustWait(), rounds.mustWait()]).toEqual([true, true]);
  expect(clock.after).toHaveBeenCalledOnce();
  const [delay_ms, fire] = clock.after.mock.lastCall ?? [];
  clock.now_ms += delay_ms;
  fire();
  expect(wake).toHaveBeenCalledOnce();
  expect(rounds.mustWait()).toBe(false);
  for (const tablet of tablets) rounds.add(tablet);
  expect(rounds.mustWait()).toBe(false);
});
