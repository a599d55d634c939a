import { expect, it } from 'vitest';
import type { Column, Index } from '../schema/model.ts';
import { encodeText } from '../types/constant.ts';
import { Native } from '../types/data-type.ts';
import { encodeKeyPart } from '../types/key-format.ts';
import { entriesWithin } from './index-entries.ts';
import { boundedPart, PART_BYTES_KEPT } from './layout.ts';
import { compares } from './predicates.ts';
import { tabletHead } from './tablet-keys.ts';

const INDEX = { space: 300 } as Index;
const longs = (start: string): string[] =>
  [190, 196, 198, 226, 410, 412, 414, 416, 600].flatMap((length) =>
    ['', '00', '01'].map((end) => start + '7'.repeat(length) + end),
  );

it.each([
  ['decimal', ['', '-1.50', '-1.5', '0', '0.00', '1.5', '1.50', '1.51', '1e1', '10', ...longs('1.'), ...longs('-1.')]],
  ['varint', ['', '-129', '-1', '0', '128', ...longs(''), ...longs('-')]],
  ['blob', ['', '00', '0000', 'ff', ...longs('')]],
  ['double', ['', '-Infinity', '-0.0', '0.0', 'Infinity', 'NaN']],
  ['date', ['0', '2020-01-01', '4294967295']],
] as const)('the entries within a bound of a %s are those of the values that pass it', (name, texts) => {
  const type = Native[name];
  const values = texts.map((text) => encodeText(name, text));
  for (const operator of ['<', '<=', '>', '>='] as const) {
    for (const bound of values) {
      const [lo, hi] = entriesWithin(
        INDEX,
        [{ column: { type } as Column, operator, element: null, values: [bound] }],
        0,
      );
      const isExact = encodeKeyPart(type, bound).length <= PART_BYTES_KEPT;
      const wrong = values.filter((value) => {
        const entry = `${tabletHead(INDEX.space, 0)}${boundedPart(encodeKeyPart(type, value))}row`;
        const isWithin = lo <= entry && entry < hi;
        return compares(type, value, operator, [bound]) ? !isWithin : isWithin && isExact;
      });
      expect(wrong, `${operator} ${bound.toString('hex')}`).toEqual([]);
    }
  }
});
