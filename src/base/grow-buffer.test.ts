import { expect, test } from 'vitest';
import { growBuffer } from './grow-buffer.ts';

test.each([
  { needed: 7, bytes_max: 100, size: 12 },
  { needed: 50, bytes_max: 100, size: 50 },
  { needed: 7, bytes_max: 9, size: 9 },
])('six bytes grow to $size for $needed of at most $bytes_max', ({ needed, bytes_max, size }) => {
  const grown = growBuffer(Buffer.from('abcdef'), 4, needed, bytes_max);
  expect([grown.length, grown.toString('latin1', 0, 4)]).toEqual([size, 'abcd']);
});
