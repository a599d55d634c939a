import { expect, test } from 'vitest';
import type { GroupPoint } from '../../pg/feed/sql-point.ts';
import type { Seal } from '../repository/types.ts';
import { placeParts, planStep } from './follow-plan.ts';

const BEFORE = { part: 3, base: 2, end: '100' } as GroupPoint;

/** Each piece has ten bytes. */
function seal(...pieces: (number | 'base')[]): Seal {
  const contents = pieces.map((at) => (at === 'base' ? { archive: at } : { lsn: String(at) }));
  const detail = { server: {}, mark: '1', hasBase: pieces.includes('base'), contents };
  return { parts: { sql: { objects: pieces.map(() => ({ bytes: 10 })), detail } } } as unknown as Seal;
}

test.each([
  ['log that overlaps', [seal(100), seal(85, 95, 105), seal(115)], [2, '125', 3]],
  ['a new base', [seal(100), seal('base', 40), seal(50)], [7, '60', 3]],
  ['a gap', [seal(101)], null],
])('a step over %s', (_name, seals, expected) => {
  const step = planStep(7, seals, 1, BEFORE);
  expect(step && [step.point.base, step.point.end, step.pieces.length]).toEqual(expected);
});

test('a part stays in its group when another one comes or goes', () => {
  expect(Object.fromEntries(placeParts([1, 3, 5], [1, 2, 4], { 4: BEFORE }))).toEqual({ 1: 1, 4: 3, 2: 5 });
});
