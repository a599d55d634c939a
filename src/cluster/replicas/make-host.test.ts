import { expect, test } from 'vitest';
import { silenceAtStart_ms } from './make-host.ts';

test.each([
  { isTorn: false, support_ms: 1_000, silence_ms: 1_100 },
  { isTorn: true, support_ms: 1_000, silence_ms: 2_500 },
  { isTorn: true, support_ms: 10_000, silence_ms: 11_000 },
])('a restart outlasts its promise, and a torn log never shortens that: %j', ({ isTorn, support_ms, silence_ms }) => {
  expect(silenceAtStart_ms(support_ms, isTorn)).toBeCloseTo(silence_ms);
});
