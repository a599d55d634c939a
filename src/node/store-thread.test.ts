import { expect, test } from 'vitest';
import { STORE_SIZES } from '../storage/lsm/lsm-store.ts';
import { keyOf, StoreRig } from '../storage/lsm/store-rig.test-support.ts';
import { isLargeMerge } from './store-thread.ts';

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
