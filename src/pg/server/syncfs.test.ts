import { expect, test } from 'vitest';
import { trustsSyncfs } from './syncfs.ts';

test('syncfs is used only where it reports write errors', () => {
  const kernels = ['4.18.0-553.el8', '5.4.0', '5.8-rc1', '5.15.0-91-generic', '6.1.0'];
  expect(kernels.map((kernel) => trustsSyncfs('linux', kernel))).toEqual([false, false, true, true, true]);
  expect(trustsSyncfs('darwin', '23.1.0')).toBe(false);
});
