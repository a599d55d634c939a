import { expect, test } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { FileBuilder } from './file-builder.ts';
import type { FileIndex } from './file-index.ts';
import { KeyBytes } from './key-bytes.ts';
import { checkedIndex } from './scrub.ts';

test('the block of a key is the first whose last key is not before it', () => {
  const prng = new Prng(1);
  const piece = () => prng.pick(['', '\0', '\0\0\0\0', 'a', 'b', 'common', '\x80', '\xff', '\xff\xff\xff\xff']);
  const randomKey = () => `k${Array.from({ length: prng.below(7) }, piece).join('')}`;
  const sought = new KeyBytes();
  for (let round = 0; round < 100; round += 1) {
    const keys = [...new Set(Array.from({ length: prng.pick([0, 1, 32, 33, 600]) }, randomKey))].sort();
    const builder = new FileBuilder('1-0.run', 1);
    for (const key of keys) builder.add(key, Buffer.of(1));
    const { file, pieces } = builder.finish([{ lo: 'a', hi: 'b' }]);
    const index = checkedIndex(file, Buffer.concat(pieces).subarray(file.indexAt)) as FileIndex;
    expect(keys.map((_, block) => [index.firstKey(block), index.valuesOf(0, block)])).toEqual(
      keys.map((key, block) => [key, block]),
    );
    const probes = [...keys, ...Array.from({ length: 100 }, randomKey)];
    expect(probes.map((key) => index.blockFrom(sought.of(key)))).toEqual(
      probes.map((key) => keys.filter((each) => each < key).length),
    );
  }
});
