import { expect, test } from 'vitest';
import { copyBytes } from './copy-bytes.ts';

test.each([30, 73, 300, 2_048, 2_049])('copies any part of %i bytes, and nothing beside it', (length) => {
  const source = Buffer.from(Array.from({ length }, (_, index) => 1 + (index % 251)));
  for (let size = 0; size <= Math.min(length, 300); size += 1) {
    for (const start of [0, (length - size) >> 1, length - size]) {
      const target = Buffer.alloc(size + 2);
      expect(copyBytes(source, start, start + size, target, 1)).toBe(size + 1);
      expect(target.toString('hex')).toBe(`00${source.toString('hex', start, start + size)}00`);
    }
  }
});
