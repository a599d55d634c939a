import { expect, test, vi } from 'vitest';
import type { MayRest, OrderedStore } from '../../storage/ordered-store.ts';
import { Outcome, Probe, put, Rig, TABLET } from '../host-rig.test-support.ts';
import { replicaId } from '../replica-id.ts';

const KIB = 1024;

async function leader() {
  const rig = new Rig(1, { overlayBytesMax: 16 * KIB * KIB });
  await rig.found([1]);
  const station = await rig.elect(1);
  const write = async (key: string, bytes: number) => {
    const probe = put(key, 'v'.repeat(bytes));
    station.tablet.submit(probe);
    await rig.until(() => probe.outcome === Outcome.done);
  };
  const pass = async (ms: number) => {
    const until_ms = rig.clock.monotonic_ms() + ms;
    await rig.until(() => rig.clock.monotonic_ms() >= until_ms, 2 * ms);
  };
  await pass(1_000);
  return { rig, station, write, pass };
}

/** A flush of 1 MiB that does not end. */
async function duringFlush() {
  const all = await leader();
  const store: OrderedStore = all.station.store;
  const written = vi
    .spyOn(store, 'write')
    .mockImplementation((...args) => (args[4] === undefined ? Promise.resolve() : new Promise(() => undefined)));
  await all.write('first', KIB * KIB);
  await all.rig.until(() => written.mock.lastCall?.[4] !== undefined);
  return { ...all, mayRest: written.mock.lastCall?.[4] as MayRest };
}

test('a flush rests only while it frees memory faster than writers take it', async () => {
  const { write, mayRest } = await duringFlush();
  expect(mayRest(0)).toBe(true);
  await write('second', 256 * KIB);
  expect([mayRest(0), mayRest(2)]).toEqual([false, true]);
  await write('third', KIB * KIB);
  expect(mayRest(2)).toBe(false);
});

test('a flush does not rest for ever', async () => {
  const { pass, mayRest } = await duringFlush();
  await pass(29_000);
  expect(mayRest(0)).toBe(true);
  await pass(2_000);
  expect(mayRest(0)).toBe(false);
});

test('the store is told for how long changes have waited, until they are stored', async () => {
  const { station, write, pass } = await leader();
  const setWriteLag = vi.fn();
  Object.assign(station.store, { setWriteLag });
  await write('k', 1);
  await pass(1_000);
  expect(Math.max(...setWriteLag.mock.calls.flat())).toBeGreaterThan(0);
  expect(setWriteLag).toHaveBeenLastCalledWith(0);
});

test('that time goes on during their flush, but not for ever', async () => {
  const { station, pass } = await duringFlush();
  const setWriteLag = vi.fn();
  Object.assign(station.store, { setWriteLag });
  await pass(10_000);
  expect(setWriteLag.mock.lastCall?.[0]).toBeGreaterThan(9_000);
  await pass(50_000);
  expect(setWriteLag.mock.lastCall?.[0]).toBeLessThan(31_000);
});

test('the flusher sleeps when all is stored, and a write wakes it', async () => {
  const { rig, station, write, pass } = await leader();
  const timers = vi.spyOn(rig.clock, 'every');
  for (const key of ['k', 'l']) {
    timers.mockClear();
    await write(key, 1);
    expect(timers).toHaveBeenCalled();
    await rig.until(() => station.store.get(key) !== undefined);
    await pass(1_000);
  }
});

/** A node with the tablet of the rig and a second one. */
async function twoTablets(rig: Rig) {
  await rig.found([1]);
  const station = await rig.elect(1);
  const replica = replicaId(1, 1);
  void station.host.create([{ id: TABLET + 1, replica, founders: [replica] }]);
  await rig.until(() => station.host.get(TABLET + 1)?.serving === true);
  return { station, writeQuiet: () => station.host.get(TABLET + 1)?.submit(put('quiet', 'v')) };
}

test('whoever holds the oldest segment of a WAL that is past its bound is flushed', async () => {
  const rig = new Rig(1, { flushInterval_ms: 60_000, walBytesMax: 4 * 64 * KIB });
  const { station, writeQuiet } = await twoTablets(rig);
  writeQuiet();
  let most = 0;
  for (let n = 0; n < 60; n++) {
    await rig.run(station, put('busy', 'v'.repeat(16 * KIB)));
    await rig.pass(40);
    most = Math.max(most, station.wal?.segmentCount ?? 0);
  }
  expect([most, station.store.get('quiet')?.toString()]).toEqual([6, 'v']);
  expect(station.host.counters.flushes).toBeLessThan(6);
});

test('a quiet tablet is flushed beside one that keeps the store busy', async () => {
  const rig = new Rig(1);
  const { station, writeQuiet } = await twoTablets(rig);
  const { store } = station;
  const write = store.write.bind(store);
  const writeMany = () =>
    station.tablet.submit(
      new Probe((transaction) => {
        for (let n = 0; n <= 10_000; n++) transaction.delete(`k${n}`);
        return undefined;
      }),
    );
  store.write = async (...change) => {
    writeMany();
    await new Promise<void>((resolve) => rig.clock.after(100, resolve));
    await write(...change);
  };
  writeMany();
  await rig.pass(200);
  writeQuiet();
  await rig.until(() => store.get('quiet') !== undefined, 1_500);
});
