import { expect, test } from 'vitest';
import { slotRanges as tabletRanges } from '../../../cluster/routing/key-spaces.ts';
import { homeSlot, slotOfDatabase } from './databases.ts';
import {
  countKey,
  elementPrefix,
  FIELD_MOMENTS,
  KEY_MOMENTS,
  longKeyEntry,
  metaKey,
  momentKey,
  reclaimKey,
  slotRanges,
} from './key-layout.ts';

const NOTHING = { firstKey: () => undefined };
const ID = '0123456789';

test.each([0, 77, 16_383, slotOfDatabase(15)])(
  'everything that belongs to slot %i lies within what its tablet owns and FLUSHALL removes',
  (slot) => {
    const keys = [
      metaKey(slot, 'key'),
      metaKey(slot, '\xff\xff'),
      `${elementPrefix(slot, ID)}d\xff\xff`,
      momentKey(KEY_MOMENTS, slot, 2 ** 53 - 1, '\xff'),
      momentKey(FIELD_MOMENTS, slot, 2 ** 53 - 1, '\xff'),
      reclaimKey(slot, '\xff'.repeat(10)),
      countKey(slot),
      longKeyEntry(slot, '\xff'),
    ];
    for (const ranges of [tabletRanges(homeSlot(slot), homeSlot(slot), NOTHING), slotRanges(slot, slot)]) {
      for (const key of keys) expect(ranges.filter(({ lo, hi }) => lo <= key && key < hi)).toHaveLength(1);
    }
  },
);
