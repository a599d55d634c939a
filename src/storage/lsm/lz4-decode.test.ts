import { compressSync } from 'lz4-napi';
import { expect, test } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { LZ4_HEADER_BYTES } from './block.ts';
import { decodeLz4, LZ4_SLACK_BYTES } from './lz4-decode.ts';

test('decodes what the library has compressed, and touches nothing beyond its slack', () => {
  const prng = new Prng(1);
  const noise = (length: number) => Buffer.from(Array.from({ length }, () => prng.below(256)));
  // Around the lengths at which another byte is needed, and with repetitions that overlap their source.
  const length = () => prng.pick([0, 15, 19, 270, 274, 529]) + prng.below(5) + prng.pick([0, -2]) + 2;
  for (let round = 0; round < 500; round += 1) {
    const parts = Array.from({ length: 1 + prng.below(6) }, () =>
      prng.chance(0.5) ? noise(length() - 2) : Buffer.alloc(length(), noise(1 + prng.below(10))),
    );
    const plain = Buffer.concat(parts);
    const packed = compressSync(plain);
    const source = new Uint8Array([...packed, ...noise(LZ4_SLACK_BYTES)]);
    const target = new Uint8Array(3 + plain.length + LZ4_SLACK_BYTES);
    const end = decodeLz4(new DataView(source.buffer), LZ4_HEADER_BYTES, packed.length, new DataView(target.buffer), 3);
    expect(Buffer.from(target.subarray(0, end)).toString('hex')).toBe(`000000${plain.toString('hex')}`);
  }
});
