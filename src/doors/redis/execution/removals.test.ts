import { expect, test } from 'vitest';
import { Request } from '../protocol/request.ts';
import { onlyRemoves } from './removals.ts';

test.each([
  ['flushdb', true],
  ['@EXEC 0 1 FLUSHDB', true],
  ['json.del k', true],
  ['JSON.DEL k $.a', false],
  ['@EXEC 0 2 JSON.DEL k 3 JSON.FORGET k $', true],
  ['@EXEC 0 3 JSON.DEL k a', false],
  ['@EXEC 0 1 FLUSHDB 3 SET k v', false],
])('whether a full disk takes %s from a script or transaction', (line, isTaken) => {
  expect(onlyRemoves(Request.from(line.split(' ')))).toBe(isTaken);
});
