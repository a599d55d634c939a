import { expect, test } from 'vitest';
import { NewestTerms, spanCode } from './newest-terms.ts';

test('a message of a tablet is overtaken by those of its successors, which do not overtake each other', () => {
  const span = (slotFirst: number, slotLast: number) => spanCode({ slotFirst, slotLast });
  const [whole, first, second] = [span(0, 99), span(0, 49), span(50, 99)];
  const terms = new NewestTerms();
  expect([terms.admit(whole, 3), terms.admit(first, 110), terms.admit(second, 104)]).toEqual([true, true, true]);
  expect([terms.admit(whole, 3), terms.admit(first, 109), terms.admit(second, 104)]).toEqual([false, false, true]);
  expect([terms.admit(whole, 211), terms.admit(second, 104), terms.admit(span(100, 199), 2)]).toEqual([
    true,
    false,
    true,
  ]);
});
