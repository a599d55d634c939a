import { expect, test } from 'vitest';
import type { Clock } from '../../base/clock.ts';
import { MemoryStore } from '../../storage/memory-store.test-support.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import type { Metadata } from '../metadata/metadata.ts';
import { SlotLoad } from '../routing/slot-load.ts';
import { Rpc } from '../transport/rpc.ts';
import { LOAD_WINDOW_MS } from '../view.ts';
import { SizeSurvey } from './size-survey.ts';

const RATE = 10;

function surveyOf(clock: Clock, host: object, store: MemoryStore, load: SlotLoad): SizeSurvey {
  return new SizeSurvey({
    clock,
    rpc: new Rpc({
      clock,
      calls: { call: () => undefined, serve: () => undefined },
      self: () => 1,
      versionOf: () => 0,
    }),
    host: () => host as TabletHost,
    store: () => store,
    metadata: () => ({ tablets: new Map([[2, { slotFirst: 0, slotLast: 9 }]]) }) as unknown as Metadata,
    load,
    livingNodes: () => [1],
  });
}

test('a new leader reports the whole of a steady load, or none yet', async () => {
  // The worst moment: just before a window ends.
  let now_ms = LOAD_WINDOW_MS - 1_000;
  const clock = { monotonic_ms: () => now_ms, after: () => ({ cancel: () => undefined }) } as unknown as Clock;
  const tablet = { id: 2, raft: { isLeader: true, term: 1 }, overlay: {} };
  const load = new SlotLoad();
  const survey = surveyOf(clock, { all: () => [tablet], roomBytes: 0 }, new MemoryStore(), load);
  const rates = new Set<number | undefined>();
  for (; now_ms < 5 * LOAD_WINDOW_MS; now_ms += 1_000) {
    if (now_ms % LOAD_WINDOW_MS === 0) load.nextWindow(now_ms);
    for (let slot = 0; slot < RATE; slot++) load.count(slot);
    rates.add((await survey.ask()).loads?.get(2)?.rate);
  }
  expect([...rates]).toEqual([undefined, RATE]);
});

test('a long estimate holds no answer up, is made once, and is told later', async () => {
  const timers = new Map<number, () => void>();
  const after = (delay_ms: number, callback: () => void) => {
    timers.set(delay_ms, callback);
    return { cancel: () => undefined };
  };
  const clock = { monotonic_ms: () => 0, after } as unknown as Clock;
  const tablet = { id: 2, raft: { isLeader: true, term: 1 }, overlay: { flushedIndex: 1 }, ranges: () => [] };
  const ends: ((bytes: number) => void)[] = [];
  const store = Object.assign(new MemoryStore(), { estimateBytes: () => new Promise((end) => ends.push(end)) });
  const host = { all: () => [tablet], roomBytes: 7, snapshotBytesSent: () => 0 };
  const survey = surveyOf(clock, host, store, new SlotLoad());
  for (const _survey of [1, 2]) {
    const asked = survey.ask();
    await new Promise((resolve) => setImmediate(resolve));
    timers.get(Math.min(...timers.keys()))?.();
    expect(await asked).toMatchObject({ free: new Map([[1, 7]]), tablets: new Map() });
  }
  expect(ends).toHaveLength(1);
  ends[0]?.(100);
  expect((await survey.ask()).tablets.get(2)).toBe(100);
});
