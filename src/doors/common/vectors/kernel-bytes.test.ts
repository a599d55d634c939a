import { expect, test } from 'vitest';
import { kernelBytesOf } from '../wasm/built-modules.test-support.ts';

test('the modules are built from their text', async () => {
  const files = { PRODUCTS_WASM: 'products.wat', DIFFERENT_BITS_WASM: 'different-bits.wat' };
  await expect(await kernelBytesOf(import.meta.url, files)).toMatchFileSnapshot('kernel-bytes.ts');
});
