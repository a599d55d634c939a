import { expect, test } from 'vitest';
import type { GroupRecord } from '../group-record.ts';
import { changeGroup } from '../group-rules.ts';
import { withSlots } from './slot-rules.ts';

test('a slot is lost when a later primary lacks it, and stays so when it is made anew', () => {
  const dropped = withSlots(withSlots({ epoch: 1 } as GroupRecord, ['a', 'b', 'c'], 0), ['a', 'b'], 1);
  expect(dropped.lostSlots).toEqual([]);
  expect(withSlots(dropped, ['a', 'b'], 2)).toBe(dropped);
  const lost = withSlots({ ...dropped, epoch: 2 }, ['a'], 3);
  expect(withSlots(lost, ['a', 'b'], 4).lostSlots).toEqual([{ name: 'b', at_ms: 3 }]);
});

test('a slot is missed before its consumer can make it anew', () => {
  const formed = changeGroup(null, { type: 'form', voters: [{ node: 1, name: 'node-1' }] }, 0) as GroupRecord;
  const opening: GroupRecord = { ...withSlots(formed, ['a', 'b'], 0), epoch: 2, phase: 'opening' };
  const open = changeGroup(opening, { type: 'open', epoch: 2, node: 1, slots: ['a'] }, 1) as GroupRecord;
  expect(withSlots(open, ['a', 'b'], 2)).toMatchObject({ phase: 'serving', lostSlots: [{ name: 'b', at_ms: 1 }] });
});
