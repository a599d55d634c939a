import { expect, test } from 'vitest';
import { Budget } from './budget.ts';

/** How many keys a piece handles when each takes 1/64 ms. */
function keysOfPiece(backlog_ms: number, puts: number): number {
  let keys = 0;
  const budget = new Budget({ monotonic_ms: () => keys / 64 }, backlog_ms, puts);
  do keys += 1;
  while (budget.spend());
  return keys;
}

test('a piece stays short without a backlog, and without writers', () => {
  expect(keysOfPiece(0, 10_000)).toBe(64);
  expect(keysOfPiece(60_000, 0)).toBeLessThanOrEqual(4 * 64);
});

test.each([100, 1_000, 5_000])('a sweep catches up with writers who leave %d keys between two pieces', (puts) => {
  let garbage = 0;
  let backlog_ms = 0;
  do {
    garbage += puts - keysOfPiece(backlog_ms, puts);
    backlog_ms += 50;
  } while (garbage > 0 && backlog_ms < 20_000);
  expect(garbage).toBeLessThanOrEqual(0);
});
