import * as fc from 'fast-check';
import { expect, it, onTestFinished, vi } from 'vitest';
import { HashedKey } from './hashed-key.ts';
import { kindOf, RangeFilter } from './range-filter.ts';
import { RangeSet } from './range-set.ts';
import { ReadCachePool } from './read-cache.ts';

const hashed = new HashedKey();

it('passes every key that lies in a range', async () => {
  const tail = fc.string({ unit: fc.constantFrom('\0', 'a', '\xff'), maxLength: 5 });
  const family = fc.tuple(fc.nat(40), fc.array(tail, { minLength: 2, maxLength: 8 }));
  await fc.assert(
    fc.property(fc.array(family, { maxLength: 4 }), (families) => {
      const keys = families.map(([length, tails]) => tails.map((each) => 'k\0\xfe'.repeat(14).slice(0, length) + each));
      const ranges = new RangeSet();
      for (const [lo, hi] of keys) ranges.add(lo as string, hi as string);
      const filter = new RangeFilter(ranges.toArray());
      const record = new Int32Array(20);
      for (const key of keys.flat().filter((each) => ranges.has(each))) {
        hashed.of(key).writeTo(record, 1);
        expect([filter.mayHave(record, 1), filter.mayHaveKinds(kindOf(hashed))]).toEqual([true, true]);
      }
    }),
    { numRuns: 2_000 },
  );
});

it('spares a flush the search among its ranges for nearly all cached keys outside of them', () => {
  const cache = new ReadCachePool(10_000_000).open();
  const ranges = new RangeSet();
  const collection = (id: number): string => `\0\0\0\0\0\0e${String(id).padStart(9, '0')}`;
  for (let id = 0; id < 10_000; id += 1) {
    for (const key of [`\0\0\0\0\0\0mkey${id}`, `${collection(id)}0element`])
      cache.add(key, hashed.of(key), Buffer.of(1));
    if (id % 20 === 0) ranges.add(`${collection(id)}0`, `${collection(id)}1`);
  }
  const searches = vi.spyOn(ranges, 'hasBytes');
  onTestFinished(() => searches.mockRestore());
  Array.from(cache.deleteRanges(ranges));
  expect(cache.size).toBe(19_500);
  expect(searches.mock.calls.length).toBeLessThan(2_000);
});

it('lets a flush pass the keys of other kinds unseen, also after a compaction has moved them', () => {
  const pool = new ReadCachePool(16_000);
  pool.limitTo(1e9);
  const cache = pool.open();
  const ranges = new RangeSet();
  ranges.add('prefixe0', 'prefixe9');
  Array.from(cache.deleteRanges(ranges));
  for (let id = 0; id < 5_000; id += 1) {
    const key = id % 50 === 0 ? `prefixe1${id}` : `prefixm${id}`;
    cache.add(key, hashed.of(key), Buffer.of(1));
  }
  for (let round = 0; round < 50_000; round += 1) cache.replace(hashed.of('prefixm1'), Buffer.of(2));
  const looks = vi.spyOn(RangeFilter.prototype, 'mayHave');
  onTestFinished(() => looks.mockRestore());
  Array.from(cache.deleteRanges(ranges));
  expect([cache.size, looks.mock.calls.length]).toEqual([4_900, 100]);
});
