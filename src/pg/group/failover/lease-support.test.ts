import { expect, test } from 'vitest';
import { LeaseSupport } from './lease-support.ts';

test('a lease rests only on the generation in which the voter has stood by the primary', () => {
  let generation = 1;
  const support = new LeaseSupport(() => generation);
  expect(support.stands(2, 7, 7)).toBe(true);
  expect(support.carriesLeaseOf(2)).toBe(true);
  generation = 0;
  expect(support.carriesLeaseOf(2)).toBe(false);
  generation = 2;
  expect(support.stands(2, 7, 8)).toBe(false);
  expect(support.carriesLeaseOf(2)).toBe(false);
});

test('in each election the answer to a demand is awaited for a second, unless the node is hard to reach', () => {
  const support = new LeaseSupport(() => 1);
  expect([5_000, 5_999, 6_000].map((now_ms) => support.givesUpWaiting(8, now_ms, false))).toEqual([false, false, true]);
  expect(support.givesUpWaiting(9, 7_000, false)).toBe(false);
  expect(support.givesUpWaiting(9, 7_000, true)).toBe(true);
});
