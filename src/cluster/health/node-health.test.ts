import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import type { Rpc } from '../transport/rpc.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { NodeHealth, type NodeHealthOptions } from './node-health.ts';

/** Node 1 of three, all healthy but for what is given. */
function rig(liveness: object = {}, options: Partial<NodeHealthOptions> = {}) {
  let now_ms = 0;
  let handler: (report: object, from: number) => void = () => undefined;
  const serve = (_procedure: unknown, given: typeof handler): void => {
    handler = given;
  };
  const healthy = { stats: () => ({ peers: [] }), supportFor: () => 1, supportFrom: () => 1, recentSync_ms: () => 1 };
  const health = new NodeHealth({
    machineOf: (node) => node,
    clock: Object.assign(new ManualClock(), { monotonic_ms: () => now_ms }),
    logger: silentLogger,
    rpc: { serve, call: () => undefined } as unknown as Rpc,
    liveness: { ...healthy, ...liveness } as unknown as NodeHealthOptions['liveness'],
    self: () => 1,
    peers: () => [2, 3],
    nameOf: String,
    isConnected: () => true,
    probe: () => Promise.resolve(true),
    readsFailedFor_ms: () => 0,
    isDeaf: () => undefined,
    ...options,
  });
  const hear = (from: number, lossy: number[] = [], unreachable: number[] = []) =>
    handler({ unreachable, lossy, sync_ms: 1, sickness: '' }, from);
  const run = (duration_ms: number, beforeStep: () => void = () => undefined): void => {
    for (const end_ms = now_ms + duration_ms; now_ms < end_ms; now_ms += 250) {
      beforeStep();
      health.step();
    }
  };
  return { health, hear, run };
}

test('a sick node is well once it is the only member', () => {
  let peers = [2];
  const { health, hear, run } = rig({ recentSync_ms: () => 900 }, { peers: () => peers });
  run(20_000, () => hear(2));
  expect(health.sicknessOf(1)).toBe('slow disk');
  peers = [];
  run(5_000);
  expect(health.sicknessOf(1)).toBe('');
});

test('a node is not isolated before it has reached its first peer', () => {
  let support = 0;
  const { health, run } = rig({ supportFor: () => support, supportFrom: () => support });
  const verdicts = [0, 1, 0].map((generation) => {
    support = generation;
    run(1_000);
    return health.isIsolated;
  });
  expect(verdicts).toEqual([false, false, true]);
});

test('a peer is no place to lead from while it reports loss that this node has not counted', () => {
  const { health, hear } = rig();
  const verdicts = [[], [1], [3]].map((lossy) => {
    hear(2, lossy);
    return health.isWell(2);
  });
  expect(verdicts).toEqual([true, false, true]);
});

test('the time in which a link has only lost packets does not confirm that it is down', () => {
  let sequenceGaps = 0;
  let isUp = true;
  const stats = () => ({ peers: [{ node: 2, sequenceGaps }] });
  const { health, hear, run } = rig({ stats }, { isConnected: (node) => isUp || node === 3 });
  const sicknessAfter = (duration_ms: number): string => {
    run(duration_ms, () => {
      sequenceGaps += 1;
      hear(3);
    });
    return health.sicknessOf(1);
  };
  expect(sicknessAfter(5_000)).toBe('');
  isUp = false;
  expect([sicknessAfter(500), sicknessAfter(250)]).toEqual(['', 'no link to 2']);
});

test('the second outage of a link is confirmed no sooner than the first', () => {
  let sequenceGaps = 0;
  let isUp = true;
  const stats = () => ({ peers: [{ node: 2, sequenceGaps }] });
  const { health, hear, run } = rig({ stats }, { isConnected: (node) => isUp || node === 3 });
  const sicknessAfter = (duration_ms: number, linkIsUp: boolean): string => {
    isUp = linkIsUp;
    run(duration_ms, () => {
      sequenceGaps += 1;
      hear(3);
    });
    return health.sicknessOf(1);
  };
  expect([sicknessAfter(3_000, true), sicknessAfter(250, false), sicknessAfter(3_000, true)]).toEqual(['', '', '']);
  expect([sicknessAfter(500, false), sicknessAfter(250, false)]).toEqual(['', 'no link to 2']);
});

test('the link to a new member has time to come up, since other peers may not know of it yet', () => {
  let peers = [3];
  const { health, hear, run } = rig({}, { peers: () => peers, isConnected: (node) => node === 3 });
  const sicknessAfter = (duration_ms: number): string => {
    run(duration_ms, () => hear(3));
    return health.sicknessOf(1);
  };
  expect(sicknessAfter(5_000)).toBe('');
  peers = [2, 3];
  expect([sicknessAfter(2_000), sicknessAfter(750)]).toEqual(['', 'no link to 2']);
});

test('a node that restarts with a broken link says so without that delay', () => {
  const { health, hear, run } = rig({}, { isConnected: (node) => node === 3 });
  run(750, () => hear(3));
  expect(health.sicknessOf(1)).toBe('no link to 2');
});

test('a new member that nobody reaches yet hides no other broken link', () => {
  let peers = [2, 3];
  const { health, hear, run } = rig({}, { peers: () => peers, isConnected: (node) => node === 3 });
  run(250, () => hear(3));
  peers = [2, 3, 4];
  run(500, () => hear(3, [], [4]));
  expect(health.sicknessOf(1)).toBe('no link to 2');
});
