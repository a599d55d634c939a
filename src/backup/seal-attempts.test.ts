import { expect, onTestFinished, test, vi } from 'vitest';
import { HOLD_TOO_SHORT } from '../cluster/backup/seal.ts';
import { SealAttempts } from './seal-attempts.ts';

/** The holds of the attempts at one seal, which takes so long. */
function holdsUntilSealed(attempts: SealAttempts, pause_ms: number): number[] {
  const holds = [attempts.begin()];
  while (attempts.begin() < pause_ms && holds.length < 6) {
    attempts.failed(new Error(HOLD_TOO_SHORT));
    holds.push(attempts.begin());
  }
  attempts.succeeded({ pause_ms });
  return holds;
}

test('the hold grows until it is long enough, stays so, and shrinks when the nodes are quick again', () => {
  const attempts = new SealAttempts();
  expect(holdsUntilSealed(attempts, 100)).toEqual([15, 30, 60, 120]);
  for (let seal = 0; seal < 50; seal += 1) expect(holdsUntilSealed(attempts, 130 - seal)).toHaveLength(1);
  for (let seal = 0; seal < 50; seal += 1) holdsUntilSealed(attempts, 2);
  expect(attempts.begin()).toBe(15);
});

test('it stays within the ceiling', () => {
  expect(holdsUntilSealed(new SealAttempts(40), 100)).toEqual([15, 30, 40, 40, 40, 40]);
  expect(new SealAttempts(5).begin()).toBe(5);
});

test('a collision leaves the hold as it is, and is followed by rests that differ', () => {
  const attempts = new SealAttempts();
  const rests = Array.from({ length: 10 }, () => attempts.failed(new Error('another seal is under way')));
  expect([attempts.begin(), new Set(rests).size]).toEqual([15, 10]);
});

test('one leader that stood still while it held does no more than double the hold', () => {
  const attempts = new SealAttempts();
  attempts.succeeded({ pause_ms: 1_900 });
  expect(attempts.begin()).toBe(30);
});

test('an attempt that has failed at once is not followed by the rest of a long hold', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const attempts = new SealAttempts();
  for (let failure = 0; failure < 10; failure += 1) attempts.failed(new Error(HOLD_TOO_SHORT));
  attempts.begin();
  expect(attempts.failed(new Error('tablet 2 has no leader'))).toBeLessThan(1_000);
});
