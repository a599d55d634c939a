import { expect, it } from 'vitest';
import { freeSpace } from './free-space.ts';

it.runIf(process.platform === 'linux')('a file system that counts no blocks is not full', async () => {
  expect((await freeSpace('/proc')).bytes).toBe(Number.POSITIVE_INFINITY);
});
