import { expect, test } from 'vitest';
import { supportSteps } from './support-rule.ts';

const SELF = 1;
const NOW_MS = 60_000;

test.each([
  { voterCount: 3, silentAgo_ms: 10_000, isMuted: true },
  { voterCount: 3, silentAgo_ms: 9_000, isMuted: false },
  { voterCount: 2, silentAgo_ms: 10_000, isMuted: false },
])(
  'an isolated node falls silent rarely, and never in a pair, where each silence would cause the next (%o)',
  ({ voterCount, silentAgo_ms, isMuted }) => {
    const steps = supportSteps({
      now_ms: NOW_MS,
      self: SELF,
      isIsolated: true,
      hasBadNetwork: true,
      lossyPeers: [],
      tablets: [{ id: 2, leader: 0, isVacated: true, voterCount }],
      isNeeded: () => false,
      endedAt_ms: new Map([[SELF, NOW_MS - silentAgo_ms]]),
      awaited: new Map(),
    });
    expect([...steps].some((step) => step.do === 'mute')).toBe(isMuted);
  },
);
