import { expect, it } from 'vitest';
import { MemoryStore } from '../../storage/memory-store.test-support.ts';
import { Overlay } from '../../storage/overlay/overlay.ts';
import { encodeWriteBatch } from '../../storage/write-batch.ts';
import { FlushSchedule } from './flush-schedule.ts';

/** One tablet, written in rounds of half a second. */
function scheduled({
  id = 0,
  node = 0,
  isShortOfDisk = false,
  overlayBytesMax = 2 ** 28,
  isDelete = false,
  keyOf = (n: number) => `${n % 997}:::::${n}`,
} = {}) {
  let now_ms = 0;
  let keys = 0;
  const overlay = new Overlay(new MemoryStore());
  const tablet = { id, overlay, installing: false };
  const schedule = new FlushSchedule({
    node,
    clock: { monotonic_ms: () => now_ms },
    flushInterval_ms: 10_000,
    busyFlushInterval_ms: 60_000,
    flushChangesMax: 5_000,
    limits: { overlayBytesMax },
  });
  schedule.add(tablet);
  /** Seconds until the tablet is due, when each round brings so many new keys. */
  const dueAt = (changesAt: (second: number) => number) => {
    do {
      now_ms += schedule.round_ms;
      const entries = Array.from({ length: changesAt(now_ms / 1_000) }, () => ({ key: keyOf(keys++) }));
      const values = entries.map(() => (isDelete ? null : Buffer.alloc(8)));
      if (entries.length > 0) overlay.applyEncoded(encodeWriteBatch([], entries, values), overlay.appliedIndex + 1);
      schedule.noteRound([tablet]);
    } while (schedule.takeDue([tablet], { heldBytes: overlay.heldBytes, isShortOfDisk, holders: [] }).length === 0);
    return now_ms / 1_000;
  };
  return { schedule, dueAt };
}

it('lets a tablet that is written without a pause wait longer, until it pauses', () => {
  expect(scheduled().dueAt(() => 100)).toBe(60);
  expect(scheduled().dueAt((second) => (second <= 20 ? 100 : 0))).toBe(20.5);
  expect(scheduled().dueAt(() => 1)).toBe(10);
});

it('spreads busy tablets, and the replicas of each, over the longer interval, which then keeps its length', () => {
  const ids = Array.from({ length: 12 }, (_, at) => 2 + at);
  const times = ids.map((id) => scheduled({ id, node: 1 }).dueAt(() => 100));
  expect(new Set(times.map((second) => Math.floor(second / 10))).size).toBeGreaterThanOrEqual(5);
  const [first = 0, ...others] = [1, 2, 3].map((node) => scheduled({ id: 2, node }).dueAt(() => 100));
  for (const other of others) expect(Math.abs(other - first)).toBeGreaterThan(5);
  const { dueAt } = scheduled({ id: 2, node: 1 });
  expect([dueAt(() => 100), dueAt(() => 100)]).toEqual([first, first + 60]);
});

it('does not wait longer on a small disk, with little memory, or with many changes that a scan would stall on', () => {
  expect(scheduled({ isShortOfDisk: true }).dueAt(() => 100)).toBe(0.5);
  expect(scheduled({ overlayBytesMax: 2 ** 20 }).dueAt(() => 100)).toBeLessThan(10);
  expect(scheduled({ keyOf: (n) => `oneset${n}` }).dueAt(() => 100)).toBe(25);
  expect(scheduled({ isDelete: true }).dueAt(() => 100)).toBe(25);
  expect(scheduled().dueAt(() => 1_000)).toBe(12.5);
});

it('begins no long flush between the two flushes of a split', () => {
  const { schedule, dueAt } = scheduled();
  const changesAt = (second: number) => {
    if (second === 9.5) schedule.keepStoreFree();
    return second < 10 ? 500 : 0;
  };
  expect(dueAt(changesAt)).toBe(11.5);
});

it('flushes only the largest tablets when memory is short, and does not count on what is in flight', () => {
  const takenOf = (applied: number[], inFlight = 0) => {
    const options = { node: 0, clock: { monotonic_ms: () => 0 }, flushInterval_ms: 10_000, flushChangesMax: 5_000 };
    const schedule = new FlushSchedule({ ...options, limits: { overlayBytesMax: 1_600 } });
    const tablets = applied.map((appliedBytes, id) => {
      const overlay = { appliedBytes, heldBytes: appliedBytes + inFlight, cellCount: 1, scanWork: 0 } as Overlay;
      return { id, overlay, installing: false };
    });
    for (const tablet of tablets) schedule.add(tablet);
    const heldBytes = tablets.reduce((sum, { overlay }) => sum + overlay.heldBytes, 0);
    return schedule.takeDue(tablets, { heldBytes, isShortOfDisk: false, holders: [] }).map(({ id }) => id);
  };
  expect(takenOf([150, 150, 190, 150, 150, 150, 150])).toEqual([]);
  expect(takenOf([150, 150, 190, 150, 150, 150, 150, 150])).toEqual([2]);
  expect(takenOf(Array(8).fill(10), 150)).toHaveLength(8);
});
