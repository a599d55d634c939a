import { expect, test } from 'vitest';
import type { GroupRecord } from './group-record.ts';
import { withSlots } from './slot-rules.ts';

test('a slot is lost when a later primary lacks it, and stays so when it is made anew', () => {
  const dropped = withSlots(withSlots({ epoch: 1 } as GroupRecord, ['a', 'b', 'c'], 0), ['a', 'b'], 1);
  expect(dropped.lostSlots).toEqual([]);
  expect(withSlots(dropped, ['a', 'b'], 2)).toBe(dropped);
  const lost = withSlots({ ...dropped, epoch: 2 }, ['a'], 3);
  expect(withSlots(lost, ['a', 'b'], 4).lostSlots).toEqual([{ name: 'b', at_ms: 3 }]);
});
