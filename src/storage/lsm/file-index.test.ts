import { expect, test } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { FileIndex, IndexBuilder } from './file-index.ts';
import { KeyBytes } from './key-bytes.ts';

test('the block of a key is the first whose last key is not before it', () => {
  const prng = new Prng(1);
  const piece = () => prng.pick(['', '\0', '\0\0\0\0', 'a', 'b', 'common', '\x80', '\xff', '\xff\xff\xff\xff']);
  const randomKey = () => Array.from({ length: prng.below(7) }, piece).join('');
  const sought = new KeyBytes();
  for (let round = 0; round < 100; round += 1) {
    const keys = [...new Set(Array.from({ length: prng.pick([0, 1, 17, 40, 600]) }, randomKey))].sort();
    const builder = new IndexBuilder();
    for (const key of keys) builder.addBlock(key, key, { bytes: 0, rawBytes: 0, entries: 0, tombstones: 0 });
    const index = new FileIndex(builder.finish([]));
    const probes = [...keys, ...Array.from({ length: 100 }, randomKey)];
    expect(probes.map((key) => index.blockFrom(sought.of(key)))).toEqual(
      probes.map((key) => keys.filter((each) => each < key).length),
    );
  }
});
