import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { expect, test } from 'vitest';
import { folderError } from '../base/errors.ts';
import { isDiskFull } from './errors.ts';

test.skipIf(process.platform === 'win32').each([
  ['ENOSPC', true],
  ['EDQUOT', true],
  ['EIO', false],
] as const)('%s, under the name that Node.js gives it, is a full disk: %s', (name, isFull) => {
  const error = Object.assign(new Error(name), { code: getSystemErrorName(-constants.errno[name]) });
  expect([isDiskFull(error), /is full/.test(String(folderError(error, '/data')))]).toEqual([isFull, isFull]);
});
