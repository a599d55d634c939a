import { expect, test } from 'vitest';
import { Request } from '../protocol/request.ts';
import { onlyRemoves } from './removals.ts';

test.each([
  ['flushdb', true],
  ['@EXEC 0 1 FLUSHDB', true],
  ['@EXEC 0 1 FLUSHDB 3 SET k v', false],
])('whether a full disk takes %s from a script or transaction', (line, isTaken) => {
  expect(onlyRemoves(Request.from(line.split(' ')))).toBe(isTaken);
});
