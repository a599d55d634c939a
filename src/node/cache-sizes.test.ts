import { expect, test } from 'vitest';
import { ManualClock } from '../cluster/transport/world.test-support.ts';
import { CacheBudget } from '../doors/common/cache-budget.ts';
import { CacheSizes, loanChange_bytes } from './cache-sizes.ts';
import { MemoryBudget } from './memory-budget.ts';

const MIB = 1_024 * 1_024;

/** It fills at 100 MiB a second, and what it drops is garbage until the next collection. */
class ModelCache {
  held = 0;
  garbage = 0;
  largestDrop = 0;
  limit: number;
  readonly share_bytes: number;
  readonly bytes_max: number;

  constructor(share_mib: number, mib_max = share_mib) {
    this.share_bytes = this.limit = share_mib * MIB;
    this.bytes_max = mib_max * MIB;
  }

  held_bytes = () => this.held;

  limitTo(bytes: number): void {
    const dropped = Math.max(0, this.held - bytes);
    this.limit = bytes;
    this.held -= dropped;
    this.garbage += dropped;
    this.largestDrop = Math.max(this.largestDrop, dropped);
  }
}

/** Nodes on one machine, which have more to read than they can cache. */
function machineWith(count: number, machine_mib: number, budget_mib = machine_mib) {
  const clock = new ManualClock();
  const machine = { others_mib: 0, most_mib: 0 };
  const used = (): number => nodes.reduce((sum, node) => sum + node.used_bytes(), machine.others_mib * MIB);
  const nodes = Array.from({ length: count }, () => {
    const caches = [
      new ModelCache(Math.min(64, budget_mib / 32), 65_536),
      new ModelCache(Math.floor(budget_mib / 6)),
    ] as const;
    const own = { base_mib: 150, hasVectors: false };
    const used_bytes = () => caches.reduce((sum, { held, garbage }) => sum + held + garbage, own.base_mib * MIB);
    const collect = () =>
      void clock.after(100, () => {
        for (const cache of caches) cache.garbage = 0;
      });
    const sharedLevels = () => [{ total_bytes: machine_mib * MIB, left_bytes: machine_mib * MIB - used() }];
    const sizes = new CacheSizes(
      clock,
      { budget_bytes: budget_mib * MIB, sharedLevels, files_bytes: () => 0, collect },
      caches,
    );
    const budget = new MemoryBudget(clock, { limit_bytes: budget_mib * MIB, used_bytes, collect }, sizes);
    return { caches, own, used_bytes, budget, held_mib: () => caches.map(({ held }) => Math.round(held / MIB)) };
  });
  for (const { budget } of nodes) budget.start();
  const run = (seconds: number): void => {
    for (let step = 0; step < seconds * 100; step++) {
      for (const { caches, own } of nodes)
        for (const cache of caches.slice(0, own.hasVectors ? 2 : 1))
          cache.held = Math.min(cache.limit, cache.held + MIB);
      clock.advance(10);
      machine.most_mib = Math.max(machine.most_mib, used() / MIB);
    }
  };
  return { machine, nodes, node: nodes[0] as (typeof nodes)[number], run, used_mib: () => Math.round(used() / MIB) };
}

test.each([
  [512, 16],
  [1_024, 234],
  [8_192, 3_818],
])('with a budget of %d MiB the read cache grows to %d MiB', (budget_mib, expected) => {
  const { node, run } = machineWith(1, 65_536, budget_mib);
  run(60);
  expect(node.held_mib()).toEqual([expected, 0]);
});

test.each([3, 8])('%d nodes that each take the machine for theirs leave a quarter of it', (count) => {
  const { machine, run, used_mib } = machineWith(count, 8_192);
  run(60);
  expect(used_mib()).toBeGreaterThan(5_500);
  expect(machine.most_mib).toBeLessThan(8_192 * (13 / 16));
});

test('the read cache gives way to another program in small steps, no further than it must, and grows back', () => {
  const { machine, node, run } = machineWith(1, 8_192);
  run(60);
  machine.others_mib = 4_000;
  run(10);
  expect(node.held_mib()).toEqual([8_192 * (3 / 4) - 128 - 4_000 - 150, 0]);
  expect(node.caches[0].largestDrop).toBeLessThanOrEqual(17 * MIB);
  machine.others_mib = 7_500;
  run(10);
  expect(node.held_mib()).toEqual([64, 0]);
  machine.others_mib = 0;
  run(60);
  expect(node.held_mib()).toEqual([3_818, 0]);
});

test('caches shrink below their shares, the cheapest first, so that no client is slowed or closed', () => {
  const { node, run } = machineWith(1, 65_536, 512);
  node.own.hasVectors = true;
  run(5);
  expect(node.held_mib()).toEqual([16, 85]);
  node.own.base_mib = 260;
  run(5);
  expect([...node.held_mib(), node.budget.isShort]).toEqual([0, 60, false]);
  // With the caches this is above the point at which clients are closed, also after a collection.
  node.own.base_mib = 400;
  for (let step = 0; step < 500; step++) {
    run(0.01);
    expect(node.budget.excess_bytes).toBe(0);
  }
  expect(node.held_mib()).toEqual([0, 0]);
  node.own.base_mib = 150;
  run(5);
  expect(node.held_mib()).toEqual([16, 85]);
});

test('no client is closed while a large cache is being dropped', () => {
  const { node, run } = machineWith(1, 65_536, 8_192);
  run(60);
  node.own.base_mib = 4_300;
  for (let step = 0; step < 500; step++) {
    run(0.01);
    expect(node.budget.excess_bytes).toBe(0);
  }
  expect([...node.held_mib(), node.budget.isShort]).toEqual([64, 0, false]);
});

test('the page cache keeps room for the files of a large store', () => {
  const budget = { total_bytes: 8_192 * MIB, left_bytes: 7_168 * MIB };
  const loans = [0, 4_096, 5_000, 100_000].map(
    (mib) => loanChange_bytes({ budget, shared: [], files_bytes: mib * MIB, pending_bytes: 0 }) / MIB,
  );
  expect(loans).toEqual([1_472, 1_472, 1_020, 448]);
});

test('a budget that is lowered evicts what was used least recently, even if it is not idle', () => {
  const [budget, evicted] = [new CacheBudget(30, 1_000), [] as number[]];
  for (const id of [1, 2, 3]) budget.take({ evict: () => evicted.push(id) }, 10, 0);
  budget.limitTo(15);
  expect([evicted, budget.used_bytes]).toEqual([[1, 2], 10]);
});
