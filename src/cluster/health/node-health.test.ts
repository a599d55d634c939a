import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import type { Rpc } from '../transport/rpc.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { NodeHealth, type NodeHealthOptions } from './node-health.ts';

test('a sick node is well once it is the only member', () => {
  let now_ms = 0;
  let peers = [2];
  let hear: (report: object, from: number) => void = () => undefined;
  const serve = (_procedure: unknown, handler: typeof hear): void => {
    hear = handler;
  };
  const liveness = {
    stats: () => ({ peers: [] }),
    supportFor: () => 1,
    supportFrom: () => 1,
    recentSync_ms: () => 900,
  };
  const health = new NodeHealth({
    clock: Object.assign(new ManualClock(), { monotonic_ms: () => now_ms }),
    logger: silentLogger,
    rpc: { serve, call: () => undefined } as unknown as Rpc,
    liveness: liveness as unknown as NodeHealthOptions['liveness'],
    self: () => 1,
    peers: () => peers,
    nameOf: String,
    isConnected: () => true,
    probe: () => Promise.resolve(true),
    isDeaf: () => undefined,
  });
  for (; now_ms < 20_000; now_ms += 250) {
    hear({ unreachable: [], lossy: [], sync_ms: 1, sickness: '' }, 2);
    health.step();
  }
  expect(health.sicknessOf(1)).toBe('slow disk');
  peers = [];
  now_ms += 5_000;
  health.step();
  expect(health.sicknessOf(1)).toBe('');
});

test('a node is not isolated before it has reached its first peer', () => {
  let now_ms = 0;
  let support = 0;
  const liveness = {
    stats: () => ({ peers: [] }),
    supportFor: () => support,
    supportFrom: () => support,
    recentSync_ms: () => 1,
  };
  const health = new NodeHealth({
    clock: Object.assign(new ManualClock(), { monotonic_ms: () => now_ms }),
    logger: silentLogger,
    rpc: { serve: () => undefined, call: () => undefined } as unknown as Rpc,
    liveness: liveness as unknown as NodeHealthOptions['liveness'],
    self: () => 1,
    peers: () => [2, 3],
    nameOf: String,
    isConnected: () => true,
    probe: () => Promise.resolve(true),
    isDeaf: () => undefined,
  });
  const verdicts = [0, 1, 0].map((generation) => {
    support = generation;
    for (const end_ms = now_ms + 1_000; now_ms < end_ms; now_ms += 250) health.step();
    return health.isIsolated;
  });
  expect(verdicts).toEqual([false, false, true]);
});

test('a peer is no place to lead from while it reports loss that this node has not counted', () => {
  let hear: (report: object, from: number) => void = () => undefined;
  const serve = (_procedure: unknown, handler: typeof hear): void => {
    hear = handler;
  };
  const health = new NodeHealth({
    clock: new ManualClock(),
    logger: silentLogger,
    rpc: { serve } as unknown as Rpc,
    liveness: {} as NodeHealthOptions['liveness'],
    self: () => 1,
    peers: () => [2, 3],
    nameOf: String,
    isConnected: () => true,
    probe: () => Promise.resolve(true),
    isDeaf: () => undefined,
  });
  const verdicts = [[], [1], [3]].map((lossy) => {
    hear({ unreachable: [], lossy, sync_ms: 1, sickness: '' }, 2);
    return health.isWell(2);
  });
  expect(verdicts).toEqual([true, false, true]);
});

test('the time in which a link has only lost packets does not confirm that it is down', () => {
  let now_ms = 0;
  let sequenceGaps = 0;
  let isUp = true;
  let hear: (report: object, from: number) => void = () => undefined;
  const serve = (_procedure: unknown, handler: typeof hear): void => {
    hear = handler;
  };
  const liveness = {
    stats: () => ({ peers: [{ node: 2, sequenceGaps }] }),
    supportFor: () => 1,
    supportFrom: () => 1,
    recentSync_ms: () => 1,
  };
  const health = new NodeHealth({
    clock: Object.assign(new ManualClock(), { monotonic_ms: () => now_ms }),
    logger: silentLogger,
    rpc: { serve, call: () => undefined } as unknown as Rpc,
    liveness: liveness as unknown as NodeHealthOptions['liveness'],
    self: () => 1,
    peers: () => [2, 3],
    nameOf: String,
    isConnected: (node) => isUp || node === 3,
    probe: () => Promise.resolve(true),
    isDeaf: () => undefined,
  });
  const sicknessAfter = (duration_ms: number): string => {
    for (const end_ms = now_ms + duration_ms; now_ms < end_ms; now_ms += 250) {
      sequenceGaps += 1;
      hear({ unreachable: [], lossy: [], sync_ms: 1, sickness: '' }, 3);
      health.step();
    }
    return health.sicknessOf(1);
  };
  expect(sicknessAfter(5_000)).toBe('');
  isUp = false;
  expect([sicknessAfter(500), sicknessAfter(250)]).toEqual(['', 'no link to 2']);
});
