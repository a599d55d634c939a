import { expect, test } from 'vitest';
import { compare, type Sortable } from './order.ts';

const ASCENDING = ['-9007199254740993', '-9007199254740992', '-2', '0.25', '0.5', 9, '10', 'user:2', 'user:10'];

const sorted = (values: Sortable[], isDescending: boolean) => values.toSorted((a, b) => compare(a, b, isDescending));

test('numbers are sorted by value, also as text and beyond 2^53, and what is missing stays last', () => {
  expect(sorted([null, ...ASCENDING.toReversed()], false)).toEqual([...ASCENDING, null]);
  expect(sorted([null, ...ASCENDING], true)).toEqual([...ASCENDING.toReversed(), null]);
});
