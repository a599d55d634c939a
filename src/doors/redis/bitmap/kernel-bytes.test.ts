import { expect, test } from 'vitest';
import { kernelBytesOf } from '../../common/wasm/built-modules.test-support.ts';

test('the module is built from its text', async () => {
  await expect(await kernelBytesOf(import.meta.url, { ONES_WASM: 'ones.wat' })).toMatchFileSnapshot('kernel-bytes.ts');
});
