import { expect, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { BIT_OPERATIONS, type BitOperation, type BitSource, combine, WINDOW_BYTES } from './bit-operations.ts';

/** From the bit of the first source, how many of the others have it, and how many others there are. */
const DEFINITIONS: Record<BitOperation, (first: number, others: number, count: number) => boolean> = {
  AND: (first, others, count) => first === 1 && others === count,
  OR: (first, others) => first + others > 0,
  XOR: (first, others) => (first + others) % 2 === 1,
  NOT: (first) => first === 0,
  DIFF: (first, others) => first === 1 && others === 0,
  DIFF1: (first, others) => first === 0 && others > 0,
  ANDOR: (first, others) => first === 1 && others > 0,
  ONE: (first, others) => first + others === 1,
};

test.each(BIT_OPERATIONS)('%s gives each bit as it is defined, for sources of unequal lengths', (operation) => {
  const random = new Prng(1);
  for (const lengths of [[1], [5, 7], [9, 0, 2], [WINDOW_BYTES + 3, WINDOW_BYTES + 6, WINDOW_BYTES - 1, 70]]) {
    const strings = lengths
      .slice(0, operation === 'NOT' ? 1 : undefined)
      .map((length) => Buffer.alloc(length).map(() => random.fraction() * 256));
    const expected = Buffer.alloc(Math.max(...strings.map(({ length }) => length))).map((_, at) => {
      let byte = 0;
      for (let bit = 0; bit < 8; bit += 1) {
        const [first = 0, ...others] = strings.map((string) => ((string[at] ?? 0) >> bit) & 1);
        byte |= Number(DEFINITIONS[operation](first, others.filter(Boolean).length, others.length)) << bit;
      }
      return byte;
    });
    const sources = strings.map((string) => ({
      copyTo: (window: Buffer, start: number) => window.fill(0).set(string.subarray(start, start + window.length)),
    }));
    const result = combine(operation, expected.length, sources[0] as BitSource, sources.slice(1));
    expect(result.equals(expected), String(lengths)).toBe(true);
  }
});
