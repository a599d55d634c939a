import { crc32 } from 'node:zlib';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { checksumOf } from './value-checksum.ts';

it('is the CRC-32 of key and value', () => {
  const bytes = fc.uint8Array({ minLength: 1, maxLength: 200, size: 'max' });
  fc.assert(
    fc.property(bytes, bytes, (key, value) => {
      const expected = crc32(Buffer.concat([key, value.subarray(1)]));
      expect(checksumOf(Buffer.from(key).toString('latin1'), value, 1, value.length) >>> 0).toBe(expected);
    }),
  );
});
