import { expect, test } from 'vitest';
import { recordEnd } from './record-end.ts';

test.each([
  ['within a page', 40n, 160n],
  ['at the end of a page', 8_072n, 8_192n],
  ['behind the header of the next page', 8_080n, 8_224n],
  ['behind the longer header of the next segment', 16_376n, 16_536n],
])('a record of 114 bytes ends %s', (_where, start, end) =>
  expect(recordEnd(start, 114n, { page: 8_192n, segment: 16_384n })).toBe(end),
);
