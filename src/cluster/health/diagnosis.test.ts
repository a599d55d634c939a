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

test('links and witnesses count by machines', () => {
  // The nodes from 10 on are processes of machine 1.
  const machineOf = (node: number): number => (node >= 10 ? 1 : node);
  const cut = (...unreachable: number[]): Vitals => ({ unreachable, lossy: [], sync_ms: 1 });
  const siblings = [10, 11, 12];
  const peers = new Map([[2, cut(1, ...siblings)], [3, cut()], ...siblings.map((node) => [node, cut(2)] as const)]);
  expect(diagnose(1, cut(2), peers, String, machineOf)).toMatchObject({ kind: 'outage', witnesses: [3] });
  expect(findLossyPeers(1, { unreachable: [], lossy: [2] }, peers, 3, machineOf).size).toBe(0);
});
