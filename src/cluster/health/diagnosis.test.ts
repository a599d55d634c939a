import { expect, test } from 'vitest';
import { diagnose, findLossyPeers, type Vitals } from './diagnosis.ts';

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

test('a peer is lossy by the word of a majority with good links among them', () => {
  const drops = (...nodes: number[]) => ({ unreachable: [], lossy: nodes });
  const found = (own: number[], ofSecond: number[], members = 3) => [
    ...findLossyPeers(1, drops(...own), new Map([[2, drops(...ofSecond)]]), members),
  ];
  expect(found([3], [3])).toEqual([[3, [1, 2]]]);
  expect(found([3], [])).toEqual([]);
  expect(found([3], [3], 4)).toEqual([]);
  expect(found([2, 3], [3])).toEqual([]);
  expect(found([3], [1, 3])).toEqual([]);
});
