import { expect, test } from 'vitest';
import { growthPercent, Releases } from './garbage.ts';

const MIB = 1024 * 1024;

// What lives grows by so much before V8 marks its heap.
test('up to 64 MiB of garbage may lie, but not many times what is alive, and V8 has its way with a large heap', () => {
  expect([5, 16, 21, 64, 120, 150, 4_000].map((used) => growthPercent(used * MIB))).toEqual([
    400, 400, 300, 100, 50, 0, 0,
  ]);
});

test('memory is given back only after a node has grown and become quiet', () => {
  const releases = new Releases();
  const count = (mib: number, isQuiet: boolean) =>
    Array.from({ length: 50 }, () => releases.isDue(mib * MIB, isQuiet)).filter(Boolean).length;
  expect([count(80, true), count(400, false), count(200, true), count(210, true), count(300, true)]).toEqual([
    0, 0, 3, 0, 3,
  ]);
});
