import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MemoryStore } from '../memory-store.test-support.ts';
import { HashedKey } from './hashed-key.ts';
import { Overlay } from './overlay.ts';
import { RangeSet } from './range-set.ts';
import { type ReadCache, ReadCachePool } from './read-cache.ts';

const value = Buffer.from('value');
const hashed = new HashedKey();
const get = (cache: ReadCache, key: string) => cache.peek(hashed.of(key));
const add = (cache: ReadCache, key: string, bytes: Buffer) => get(cache, key) ?? cache.add(key, hashed, bytes);

describe('a read cache', () => {
  it('keeps what it has while many keys are read once', () => {
    const cache = new ReadCachePool(3_400).open();
    add(cache, 'hot', value);
    for (let i = 0; i < 1_000; i++) {
      add(cache, `cold${i}`, value);
      expect(get(cache, 'hot')).toEqual(value);
    }
    expect(get(cache, 'cold999')).toBeUndefined();
  });

  it('counts hits and misses, but no look ahead', () => {
    const pool = new ReadCachePool(3_400);
    const overlay = new Overlay(new MemoryStore(), 0, pool.open());
    for (let i = 0; i < 3; i++) overlay.getApplied('key');
    expect([overlay.getSettled(hashed.of('key')), overlay.getSettled(hashed.of('other'))]).toEqual([null, undefined]);
    expect([pool.hits, pool.misses]).toEqual([2, 1]);
  });

  it('takes little more than the bytes of keys and values', () => {
    const cache = new ReadCachePool(2_000_000).open();
    for (let i = 0; i < 10_000; i++) add(cache, String(i).padStart(23), Buffer.alloc(73));
    expect(cache.size).toBe(10_000);
  });

  it('tells an absent key from an empty value, until it is written', () => {
    const cache = new ReadCachePool(1_000_000).open();
    cache.add('a', hashed.of('a'), null);
    expect(get(cache, 'a')).toBeNull();
    cache.replace(hashed.of('a'), Buffer.alloc(0));
    expect(get(cache, 'a')).toHaveLength(0);
  });

  it('takes what is flushed only while it is read', () => {
    const cache = new ReadCachePool(1_000_000).open();
    cache.replace(hashed.of('a'), value);
    expect(get(cache, 'a')).toBeUndefined();
    cache.replace(hashed.of('a'), value);
    expect(get(cache, 'a')).toEqual(value);
  });

  it('gives the newest value of a key or none, never changes one that it gave, and stays within its memory', async () => {
    const step = fc.tuple(fc.nat(60), fc.option(fc.uint8Array({ maxLength: 200 })), fc.boolean());
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 500, size: 'max' }), fc.constantFrom(1_000, 1e6), (steps, bytes) => {
        const pool = new ReadCachePool(bytes);
        const cache = pool.open();
        const store = new Map<string, Buffer | null>();
        const [given, expected] = [[] as unknown[], [] as unknown[]];
        for (const [number, written, isWrite] of steps) {
          const key = `k${number}`;
          if (isWrite) store.set(key, written && Buffer.from(written));
          const stored = store.get(key) ?? null;
          if (isWrite) cache.replace(hashed.of(key), stored);
          else if (stored !== null) add(cache, key, stored);
          given.push(get(cache, key) ?? stored);
          expected.push(stored);
          expect(pool.values.heldBytes).toBeLessThanOrEqual(bytes);
        }
        expect(JSON.stringify(given)).toBe(JSON.stringify(expected));
        expect([...store.keys()].filter((key) => get(cache, key))).toHaveLength(cache.size);
        cache.close();
        expect(pool.values).toMatchObject({ heldBytes: 0, liveBytes: 0 });
      }),
      { numRuns: 40 },
    );
  });

  it('takes a key at its first reading while there is room, and at its second when there is little', () => {
    const cache = new ReadCachePool(3_400).open();
    add(cache, 'first', value);
    expect(get(cache, 'first')).toEqual(value);
    for (let i = 0; i < 200; i++) add(cache, `cold${i}`, value);
    add(cache, 'late', value);
    expect(get(cache, 'late')).toBeUndefined();
    add(cache, 'late', value);
    expect(get(cache, 'late')).toEqual(value);
    // What was seen long ago counts as new.
    add(cache, 'once', value);
    for (let i = 0; i < 80_000; i++) add(cache, `scan${i}`, value);
    add(cache, 'once', value);
    expect(get(cache, 'once')).toBeUndefined();
  });

  it('shares its memory with the others of the pool, and leaves it to them when it is not read or closed', () => {
    const pool = new ReadCachePool(3_400);
    const [read, idle, closed] = [pool.open(), pool.open(), pool.open()];
    for (let i = 0; i < 15; i++) for (const cache of [read, idle, closed]) add(cache, `a${i}`, value);
    expect(read.size + idle.size + closed.size).toBe(45);
    closed.close();
    expect(closed.size).toBe(0);
    // Asked for twice, as what has been forgotten once has to be.
    for (let i = 0; i < 200; i++) {
      add(read, `b${i}`, value);
      add(read, `b${i}`, value);
    }
    expect(idle.size).toBe(0);
    expect(read.size).toBeGreaterThan(20);
    expect(read.size).toBeLessThan(100);
    idle.clear();
    expect(get(read, 'b199')).toEqual(value);
  });

  it('forgets keys and ranges that the store changes', () => {
    const cache = new ReadCachePool(400).open();
    for (const key of ['a', 'b', 'c', 'd', 'e']) add(cache, key, value);
    for (const key of ['a', 'e']) cache.replace(hashed.of(key), null);
    const ranges = new RangeSet();
    ranges.add('b', 'c');
    ranges.add('d', 'e');
    Array.from(cache.deleteRanges(ranges));
    expect(['a', 'b', 'c', 'd', 'e'].filter((key) => get(cache, key) !== undefined)).toEqual(['c']);
  });

  it('caches nothing when it has no memory, and no value that would fill it', () => {
    const none = new ReadCachePool(0).open();
    add(none, 'a', value);
    expect(get(none, 'a')).toBeUndefined();
    const some = new ReadCachePool(1_000_000).open();
    add(some, 'large', Buffer.alloc(200_000));
    add(some, 'large', Buffer.alloc(200_000));
    add(some, 'small', value);
    expect(get(some, 'large')).toBeUndefined();
    expect(get(some, 'small')).toEqual(value);
  });
});

describe('large values', () => {
  const large = Buffer.alloc(100_001, 'large');

  it('get in at their second reading, and give their memory back when they are written', () => {
    const pool = new ReadCachePool(1_000_000);
    const cache = pool.open();
    add(cache, 'a', large);
    expect(get(cache, 'a')).toBeUndefined();
    add(cache, 'a', large);
    expect(get(cache, 'a')?.equals(large)).toBe(true);
    cache.replace(hashed.of('a'), Buffer.alloc(100_000));
    expect([get(cache, 'a'), pool.heldBytes]).toEqual([undefined, 0]);
  });

  it('stay out when more of them are read in turn than fit', () => {
    const cache = new ReadCachePool(1_000_000).open();
    for (let i = 0; i < 100; i++) add(cache, `k${i % 20}`, large);
    expect(cache.size).toBe(0);
  });

  it('keep within the pool, and leave half of it to small ones', () => {
    const pool = new ReadCachePool(1_000_000);
    const cache = pool.open();
    for (let i = 0; i < 2_000; i++) add(cache, `small${i}`, Buffer.alloc(100));
    for (let i = 0; i < 200; i++) {
      add(cache, `large${i >> 1}`, large);
      expect(pool.heldBytes).toBeLessThanOrEqual(1_000_000);
    }
    expect(cache.size).toBe(2_007);
    cache.close();
    expect(pool.values).toMatchObject({ heldBytes: 0, liveBytes: 0, largeBytes: 0 });
  });

  it('outlast the compaction of small ones without a copy, and go with their range', () => {
    const pool = new ReadCachePool(16_000);
    pool.limitTo(1e9);
    const cache = pool.open();
    for (const key of ['a', 'a', 'b', 'b']) add(cache, key, large);
    const memory = get(cache, 'a')?.buffer;
    for (let i = 0; i < 20_000; i++) cache.replace(hashed.of('hot'), Buffer.alloc(200));
    const ranges = new RangeSet();
    ranges.add('b', 'c');
    Array.from(cache.deleteRanges(ranges));
    expect([get(cache, 'a')?.buffer === memory, get(cache, 'b')]).toEqual([true, undefined]);
    expect(pool.heldBytes).toBeLessThan(400_000);
  });

  it('are kept in a run from its second reading on', () => {
    const store = new MemoryStore();
    store.apply(
      [],
      [
        ['row', large],
        ['row2', value],
        ['table', Buffer.alloc(600_000)],
      ],
    );
    const cache = new ReadCachePool(8_000_000).open();
    const scanned = (lo: string, hi: string): number => {
      const before = store.scanned;
      cache.scan(store, lo, hi, false, (key, found) => found.equals(store.get(key) as Buffer));
      return store.scanned - before;
    };
    expect([1, 2, 3].map(() => scanned('r', 's'))).toEqual([2, 2, 0]);
    expect([1, 2, 3].map(() => scanned('t', 'u'))).toEqual([1, 1, 1]);
  });
});

describe('runs of entries', () => {
  const keys = Array.from({ length: 40 }, (_, index) => String.fromCharCode(97 + (index >> 3), 97 + (index & 7)));

  function filled(): MemoryStore {
    const store = new MemoryStore();
    store.apply(
      [],
      keys.map((key) => [key, Buffer.from(`of ${key}`)] as const),
    );
    return store;
  }

  function read(
    cache: ReadCache,
    store: MemoryStore,
    lo: string,
    hi: string,
    reverse: boolean,
    limit: number,
  ): string[] {
    const seen: string[] = [];
    cache.scan(store, lo, hi, reverse, (key, found) => {
      seen.push(`${key}: ${found.toString()}`);
      return seen.length < limit;
    });
    return seen;
  }

  it('are those of the store, however far each reading goes', async () => {
    const store = filled();
    const key = fc.constantFrom('', ...keys, 'aa\0', 'zz');
    const reading = fc.tuple(key, key, fc.boolean(), fc.integer({ min: 1, max: 50 }));
    await fc.assert(
      fc.property(fc.array(reading, { maxLength: 30 }), fc.constantFrom(0, 2_000, 1_000_000), (readings, bytes_max) => {
        const cache = new ReadCachePool(bytes_max).open();
        const without = new ReadCachePool(0).open();
        for (const [lo, hi, reverse, limit] of readings) {
          expect(read(cache, store, lo, hi, reverse, limit)).toEqual(read(without, store, lo, hi, reverse, limit));
        }
      }),
    );
  });

  it('are read from the store once, but for what comes after them', () => {
    const store = filled();
    const cache = new ReadCachePool(1_000_000).open();
    const scanned = (lo: string, hi: string, reverse: boolean, limit: number): number => {
      const before = store.scanned;
      read(cache, store, lo, hi, reverse, limit);
      return store.scanned - before;
    };
    for (const reverse of [false, true]) {
      expect(scanned('ba', 'ea', reverse, 5)).toBe(5);
      expect(scanned('ba', 'ea', reverse, 5)).toBe(0);
      expect(scanned('ba', 'ea', reverse, 7)).toBe(2);
      expect(scanned('ba', 'ea', reverse, 50)).toBe(17);
      expect(scanned('ba', 'ea', reverse, 50)).toBe(0);
    }
    expect(scanned('ba', 'bc', false, 50)).toBe(0);
    expect(scanned('dh', 'ea', true, 50)).toBe(0);
    cache.flushed();
    expect(scanned('ba', 'ea', false, 50)).toBe(24);
  });

  it('that are long, or were read once when there is no room for all, are not kept', () => {
    const store = new MemoryStore();
    const many = Array.from({ length: 300 }, (_, index) => [`k${1_000 + index}`, Buffer.from('v')] as const);
    store.apply([], many);
    const cache = new ReadCachePool(1_000_000).open();
    read(cache, store, 'k', 'l', false, 1_000);
    expect(cache.size).toBe(0);
    store.apply([], [['large', Buffer.alloc(70_000)]]);
    read(cache, store, 'large', 'm', false, 1);
    expect(cache.size).toBe(0);
    const small = new ReadCachePool(4_000).open();
    for (const [key] of many) read(small, store, key, 'l', false, 1);
    const before = store.scanned;
    read(small, store, 'k1000', 'l', false, 1);
    read(small, store, 'k1000', 'l', false, 1);
    read(small, store, 'k1000', 'l', false, 1);
    expect(store.scanned - before).toBe(2);
  });

  it('keep nothing of the buffer pool that the store has read into', () => {
    const [store, cache] = [filled(), new ReadCachePool(1_000_000).open()];
    const memory: ArrayBufferLike[] = [];
    for (const _ of [1, 2]) cache.scan(store, 'aa', 'ab', false, (_key, found) => memory.push(found.buffer) > 0);
    expect(new Set(memory).size).toBe(2);
  });

  it('give back their memory when the store has changed', () => {
    const store = filled();
    const pool = new ReadCachePool(8_000);
    const [cache, other] = [pool.open(), pool.open()];
    add(other, 'kept', value);
    for (let round = 0; round < 50; round++) {
      read(cache, store, 'aa', 'ab', false, 10);
      cache.flushed();
    }
    expect(get(other, 'kept')).toEqual(value);
    expect(cache.size).toBe(0);
    add(cache, 'late', value);
    expect(get(cache, 'late')).toEqual(value);
  });
});

describe('a pool whose limit changes', () => {
  const large = Buffer.alloc(200);
  const drain = (steps: Generator<void>) => [...steps];

  function grown(keys: number) {
    const pool = new ReadCachePool(16_000);
    pool.limitTo(1e9);
    const cache = pool.open();
    for (let i = 0; i < keys; i++) add(cache, `k${i}`, large);
    return { pool, cache };
  }

  it('holds more values when it has grown, and forgets the oldest when it shrinks', () => {
    const { pool, cache } = grown(2_000);
    expect(cache.size).toBe(2_000);
    pool.limitTo(100_000);
    expect(pool.heldBytes).toBeLessThanOrEqual(100_000);
    expect([get(cache, 'k0'), get(cache, 'k1999')]).toEqual([undefined, large]);
    pool.limitTo(0);
    expect([cache.size, pool.heldBytes]).toEqual([0, 0]);
  });

  it('grows no further than its data when a few keys are overwritten, and keeps the others', () => {
    const { pool, cache } = grown(2_000);
    const { liveBytes } = pool.values;
    for (let i = 0; i < 50_000; i++) cache.replace(hashed.of(`k${i % 10}`), Buffer.alloc(200, i));
    expect(pool.heldBytes).toBeLessThan(2 * liveBytes);
    expect([cache.size, pool.values.liveBytes]).toEqual([2_000, liveBytes]);
    expect([get(cache, 'k9'), get(cache, 'k1000')]).toEqual([Buffer.alloc(200, 49_999), large]);
  });

  it('moves no key out of the way of a range that is being deleted', () => {
    const { cache } = grown(2_000);
    add(cache, 'hot', large);
    const ranges = new RangeSet();
    ranges.add('k', 'l');
    const steps = cache.deleteRanges(ranges);
    steps.next();
    for (let i = 0; i < 5_000; i++) cache.replace(hashed.of('hot'), large);
    drain(steps);
    expect(cache.size).toBe(1);
  });

  it('gives runs no more of the heap than at first, and takes it back too', () => {
    const { pool, cache } = grown(0);
    const store = new MemoryStore();
    for (let i = 0; i < 2_000; i++) cache.scan(store, `k${i}`, 'z', false, () => true);
    expect(pool.heldBytes).toBeGreaterThan(0);
    expect(pool.heldBytes).toBeLessThanOrEqual(8_000);
    pool.limitTo(0);
    expect([cache.size, pool.heldBytes]).toEqual([0, 0]);
  });
});
