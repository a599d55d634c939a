import { expect, test, vi } from 'vitest';
import { LocalRunner } from '../storage/lsm/local-runner.ts';
import { STORE_SIZES } from '../storage/lsm/lsm-store.ts';
import { keyOf, StoreRig } from '../storage/lsm/store-rig.test-support.ts';
import { Overlay } from '../storage/overlay/overlay.ts';
import type { StoreThreadCode } from '../storage/thread/thread-code.ts';
import { encodeWriteBatch } from '../storage/write-batch.ts';
import { isLargeMerge, StoreThread } from './store-thread.ts';

test.each([
  [10, 100, false],
  [5_000, 0, true],
  [100, 10_000, true],
])(
  'a merge of %i values of %i bytes that compress well leaves the serving thread: %s',
  async (count, bytes, isLarge) => {
    const rig = await new StoreRig(STORE_SIZES).open();
    await rig.write({ entries: Array.from({ length: count }, (_, at) => [keyOf(0, 0, `${at}`), 'v'.repeat(bytes)]) });
    expect(isLargeMerge(rig.store.stripes.flatMap(({ runs }) => runs))).toBe(isLarge);
  },
);

test('a small flush lets the event loop turn between its steps', async () => {
  const rig = new StoreRig(STORE_SIZES);
  const nextTurn = vi.fn(() => Promise.resolve());
  await rig.open({ runner: new StoreThread({} as StoreThreadCode, new LocalRunner(rig.disk, nextTurn)) });
  const overlay = new Overlay(rig.store);
  const entries = Array.from({ length: 700 }, (_, at) => ({ key: keyOf(0, 0, `${at}`) }));
  overlay.applyEncoded(
    encodeWriteBatch(
      [],
      entries,
      entries.map(() => Buffer.alloc(100)),
    ),
    1,
  );
  await rig.store.write([], overlay.beginFlush()?.entries() ?? [], []);
  expect(nextTurn).toHaveBeenCalledTimes(5);
});
