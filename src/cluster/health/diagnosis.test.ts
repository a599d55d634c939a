import { expect, test } from 'vitest';
import { diagnose, type Vitals } from './diagnosis.ts';

test('a dead node does not make one lossy link count as two', () => {
  const confirmAfter_ms = (dead: number[]) => {
    const vitals = (...lossy: number[]): Vitals => ({ unreachable: dead, lossy, sync_ms: 1 });
    const peers = new Map([
      [2, vitals(1)],
      [3, vitals()],
      [4, vitals()],
    ]);
    return diagnose(1, vitals(2), peers, String)?.confirmAfter_ms;
  };
  expect(confirmAfter_ms([])).toBeGreaterThan(0);
  expect(confirmAfter_ms([5])).toBe(confirmAfter_ms([]));
});
