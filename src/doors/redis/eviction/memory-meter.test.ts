import { expect, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { TestClock } from '../../../base/test-clock.test-support.ts';
import type { Topology } from '../execution/topology.ts';
import { MemoryMeter } from './memory-meter.ts';
import type { EvictionPolicy } from './policy.ts';

/** On a node that leads nothing. */
function meterOf(...spans: [number, number][]) {
  const topology = {
    layout: spans,
    view: () => ({ self: 1, tablets: topology.layout.map(([slotFirst, slotLast]) => ({ slotFirst, slotLast })) }),
    tabletOf: (slot: number) => topology.view().tablets.findLast(({ slotFirst }) => slotFirst <= slot),
  };
  const clock = new TestClock();
  const meter = new MemoryMeter({
    settings: { eviction: { bytes_max: 1e6 } as EvictionPolicy, databaseEviction: [] },
    topology: topology as unknown as Topology,
    prng: new Prng(1),
    clock,
    numberOf: (physical) => physical,
    evicted: () => undefined,
  });
  return { meter, clock, topology, used: () => meter.segments && meter.bytesOfDatabase(0) };
}

test('no byte counts twice while the halves of a tablet are reported one by one, or its old size comes late', () => {
  const { meter, topology, used } = meterOf([0, 99]);
  meter.takeReport([0, 1_000, 0, 99]);
  topology.layout = [
    [0, 49],
    [50, 99],
  ];
  meter.takeReport([50, 900, 0, 99]);
  meter.takeReport([0, 1_000, 0, 99]);
  expect(used()).toBe(900);
  meter.takeReport([0, 100, 0, 49]);
  expect(used()).toBe(1_000);
  topology.layout = [[0, 99]];
  expect(used()).toBe(1_000);
});

test('writers that have waited in vain wait again only when the evictor has caught up', () => {
  const { meter, clock } = meterOf([0, 99]);
  const pressureAt = (share: number): string => {
    meter.takeReport([0, share * 1e6, 0, 99]);
    return meter.limitOf(0).pressure();
  };
  expect([1.05, 1.2].map(pressureAt)).toEqual(['none', 'wait']);
  clock.monotonicOffset_ms += 2_000;
  expect([1.2, 1.09, 1.2, 1, 1.2].map(pressureAt)).toEqual(['evict', 'none', 'evict', 'none', 'wait']);
});
