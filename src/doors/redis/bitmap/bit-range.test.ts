import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { countOnes, countOnesOfBits, findBit } from './bit-range.ts';

/** Runs of equal bytes, so that words are skipped, at any alignment. */
const runs = fc
  .array(fc.tuple(fc.constantFrom(0, 255, 1, 128, 90), fc.integer({ min: 0, max: 20 })), { maxLength: 5 })
  .map((parts) => Buffer.concat(parts.map(([byte, length]) => Buffer.alloc(length, byte))));
const placed = fc.tuple(fc.integer({ min: 0, max: 7 }), runs).map(([before, bytes]) => {
  const all = Buffer.concat([Buffer.alloc(before, 0xa5), bytes, Buffer.alloc(3, 0xa5)]);
  return { range: { bytes: all, start: before, end: before + bytes.length }, bits: bitsOf(bytes) };
});
const placedWithBits = placed
  .filter(({ bits }) => bits.length > 0)
  .chain((each) => {
    const position = fc.integer({ min: 0, max: each.bits.length - 1 });
    return fc.tuple(fc.constant(each), position, position);
  });

function bitsOf(bytes: Buffer): string {
  return [...bytes].map((byte) => byte.toString(2).padStart(8, '0')).join('');
}

const onesIn = (bits: string): number => bits.replaceAll('0', '').length;

describe('bits of a range', () => {
  test.each([63, 64, 127, 2_047, 2_049, 65_536, 65_537, 140_001])(
    'are counted and found behind %i equal bytes',
    (length) => {
      const bytes = Buffer.alloc(length + 300, 0xff).fill(0xef, length + 1, length + 2);
      const range = { bytes, start: 1, end: length + 2 };
      expect([countOnes(range), findBit(range, 0, 0, length * 8 + 7)]).toEqual([length * 8 + 7, length * 8 + 3]);
      expect(findBit({ ...range, end: length + 1 }, 0, 0, length * 8 - 1)).toBe(-1);
      bytes.fill(0, 1, length + 1);
      expect([countOnes(range), findBit(range, 1, 0, length * 8 + 7)]).toEqual([7, length * 8]);
    },
  );

  test('are counted as one by one, at every alignment', async () => {
    await fc.assert(
      fc.property(placed, ({ range, bits }) => {
        expect(countOnes(range)).toBe(onesIn(bits));
      }),
      { numRuns: 500 },
    );
  });

  test('from one bit to another are counted as one by one', async () => {
    await fc.assert(
      fc.property(placedWithBits, ([{ range, bits }, one, other]) => {
        const [first, last] = [Math.min(one, other), Math.max(one, other)];
        expect(countOnesOfBits(range, first, last)).toBe(onesIn(bits.slice(first, last + 1)));
      }),
      { numRuns: 500 },
    );
  });

  test('are found as one by one, the first of each kind', async () => {
    await fc.assert(
      fc.property(placedWithBits, fc.constantFrom(0, 1), ([{ range, bits }, one, other], wanted) => {
        const [first, last] = [Math.min(one, other), Math.max(one, other)];
        const found = bits.slice(first, last + 1).indexOf(String(wanted));
        expect(findBit(range, wanted, first, last)).toBe(found < 0 ? -1 : first + found);
      }),
      { numRuns: 500 },
    );
  });
});
