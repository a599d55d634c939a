import { expect, test } from 'vitest';
import { sectionsOf } from '../cluster/view.ts';
import { joinSections, replaceLost } from './followed-tablets.ts';

const span = (id: number, slotFirst: number, slotLast: number) => ({ id, slotFirst, slotLast });
const EARLIER = [span(2, 0, 9), span(3, 10, 19), span(4, 20, 29)];
/** Tablet 3 was split, and its first half merged with tablet 2. Tablet 4 was split. */
const LATER = [span(7, 0, 14), span(6, 15, 19), span(9, 20, 24), span(10, 25, 29)];

test('a lost tablet takes along only those that share slots with its replacements', () => {
  expect(replaceLost(EARLIER, LATER, (id) => id === 2).map(({ id }) => id)).toEqual([7, 6, 4]);
  expect(replaceLost(EARLIER, LATER, (id) => id === 4).map(({ id }) => id)).toEqual([2, 3, 9, 10]);
});

test('a node that lags does not bring sources back', () => {
  expect(replaceLost(LATER, EARLIER, () => true)).toEqual(LATER);
});

test('the tablets of a seal get their sections back', () => {
  const tablets = [{ ...span(7, 0, 14), sections: [5, 10] }, span(6, 15, 19)];
  expect(joinSections(tablets.flatMap(sectionsOf))).toEqual(tablets);
});
