import { afterEach, expect, test, vi } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { shrinkThresholds } from '../../../base/thresholds.ts';
import { Overlay } from '../../../storage/overlay/overlay.ts';
import { SortedStore } from '../../../storage/sorted-store.test-support.ts';
import { LeaderTransaction } from '../../../tablet/tablet-transaction.ts';
import { CacheBudget } from '../cache-budget.ts';
import { compile, PRODUCTS, plainProducts } from './kernels.ts';
import { type Metric, normalized, QuantizedQuery, QuantizedVectors } from './quantization.ts';
import { shortlist } from './shortlist.ts';
import { VectorBlock } from './vector-block.ts';
import { vectorMemory } from './vector-cache.ts';

const METRICS = ['L2', 'IP', 'COSINE'] as const;
const PREFIX = '\0\0\x01\0\0\0';
const { limit_bytes } = vectorMemory;

afterEach(() => {
  shrinkThresholds(null);
  vectorMemory.limit_bytes = limit_bytes;
});

function distance(metric: Metric, a: Float64Array, b: Float64Array): number {
  const sum = (of: (x: number, y: number) => number) => a.reduce((total, x, at) => total + of(x, b[at] as number), 0);
  if (metric === 'L2') return sum((x, y) => (x - y) ** 2);
  const lengths = metric === 'IP' ? 1 : Math.sqrt(sum((x) => x * x) * sum((_, y) => y * y));
  return 1 - sum((x, y) => x * y) / (lengths || 1);
}

function boundsOf(metric: Metric, query: Float64Array, vectors: readonly Float64Array[]): Float64Array {
  const bounds = new Float64Array(vectors.length);
  const block = VectorBlock.of([['k', vectors.map((vector) => normalized(vector.slice(), metric))]], query.length);
  block.vectors.bounds(new QuantizedQuery(query, metric), bounds, 0);
  return bounds;
}

test('the vector instructions give the plain products', () => {
  const [prng, products] = [new Prng(1), compile(PRODUCTS)];
  for (const [length, rows] of [
    [32, 0],
    [32, 1],
    [384, 300],
    [32_768, 3],
  ] as const) {
    const query = Int16Array.from({ length }, () => prng.below(65_535) - 32_767);
    const codes = Int8Array.from({ length: length * rows }, () => prng.below(255) - 127);
    expect(products(query, codes)).toEqual(plainProducts(query, codes));
  }
});

test.for(METRICS)('no bound is above the distance by %s, at any magnitude', (metric) => {
  const prng = new Prng(2);
  const magnitude = () => prng.pick([1, 1, 1, 0, 1e-3, 1e5, 1e-14, 1e14, 1e-40, 1e38, 1e200, Number.NaN]);
  for (let round = 0; round < 1_500; round += 1) {
    const length = round % 300 === 0 ? 4_000 : prng.pick([1, 2, 3, 33]);
    const [offset, usual] = [prng.chance(0.5) ? 0 : magnitude(), magnitude()];
    const draw = () => {
      const [scale, same] = [prng.chance(0.9) ? usual : magnitude(), prng.pick([0, 0, 1, -1])];
      return Float64Array.from({ length }, () => offset + scale * (same || prng.fraction() - 0.5));
    };
    const vectors = Array.from({ length: 1 + prng.below(8) }, draw);
    const query = prng.chance(0.3) ? prng.pick(vectors) : draw();
    const exact = vectors
      .map((vector) => distance(metric, query, vector))
      .map((each) => Math.min(each, Math.fround(each)));
    expect(
      [...boundsOf(metric, query, vectors)].filter((bound, at) => bound > (exact[at] as number)),
      `round ${round}`,
    ).toEqual([]);
  }
});

test.for(METRICS)('bounds by %s are close, also where all vectors share one large element', (metric) => {
  const prng = new Prng(3);
  const draw = () => Float64Array.from({ length: 384 }, (_, at) => (at === 0 ? 0.8 : (prng.fraction() - 0.5) / 10));
  const [query, vectors] = [draw(), Array.from({ length: 100 }, draw)];
  const gaps = boundsOf(metric, query, vectors).map(
    (bound, at) => distance(metric, query, vectors[at] as Float64Array) - bound,
  );
  expect(Math.max(...gaps)).toBeLessThan(0.006);
});

function tablet(metric: Metric, dimensions = 3, isApproximate = false) {
  const overlay = new Overlay(new SortedStore());
  const transaction = new LeaderTransaction(overlay, { wall_ms: () => 0 });
  transaction.begin();
  const vectorsOf = (value?: Buffer) =>
    (JSON.parse(String(value ?? '[]')) as number[][]).map((each) => Float64Array.from(each));
  const source = { prefix: PREFIX, name: '', dimensions, metric, vectorsOf };
  const distanceOf = (key: string, query: Float64Array) =>
    Math.min(...vectorsOf(transaction.get(key)).map((each) => distance(metric, query, each)));
  const ranked = (keys: string[], query: Float64Array, count: number) =>
    keys
      .map((key) => [distanceOf(key, query), key] as const)
      .filter(([each]) => Number.isFinite(each))
      .sort(([a], [b]) => a - b)
      .slice(0, count);
  const listed = (lo: string, hi: string, query: Float64Array, count: number, isSpent = () => false): string[] => {
    const target = new QuantizedQuery(query, metric, isApproximate);
    const measure = (key: string) => ranked([key], query, 1)[0]?.[0];
    const { keys, next } = shortlist(
      transaction,
      source,
      { lo, hi },
      { target, count, bound: 1e9, isSpent, measure, readsOf: () => [] },
    );
    return [...keys, ...(next === undefined ? [] : listed(next, hi, query, count, isSpent))];
  };
  return { overlay, transaction, ranked, listed };
}

test.for([1, 2, 3, 4, 5, 6, 7, 8, 9])(
  'shortlists have the nearest keys under writes, with any room, seed %i',
  (seed) => {
    shrinkThresholds(seed);
    const prng = new Prng(seed);
    const { transaction, ranked, listed } = tablet(prng.pick(METRICS));
    vectorMemory.limit_bytes = [limit_bytes, 8_000, 0][seed % 3] as number;
    const keys = Array.from({ length: 120 }, (_, at) => PREFIX + at).sort();
    const range = () => [prng.pick(keys), `${prng.pick(keys)}\0`].sort() as [string, string];
    const draw = () => [1, 2, 3].map(() => prng.below(9) - 4);
    for (let round = 0; round < 150; round += 1) {
      for (let writes = prng.pick([0, 1, 3, 60]); writes > 0; writes -= 1) {
        if (prng.chance(0.2)) transaction.delete(prng.pick(keys));
        else transaction.put(prng.pick(keys), Buffer.from(JSON.stringify(Array.from({ length: prng.below(3) }, draw))));
      }
      transaction.now_ms += prng.pick([0, 0, 70_000]);
      if (prng.chance(0.1)) transaction.deleteRange(...range());
      const [[lo, hi], query, count] = [range(), Float64Array.from(draw()), 1 + prng.below(5)];
      const found = listed(lo, hi, query, count, () => prng.chance(0.02));
      expect(found).toEqual([...new Set(found)].sort());
      expect(ranked(found, query, count)).toEqual(
        ranked(
          keys.filter((key) => lo <= key && key < hi),
          query,
          count,
        ),
      );
      expect(vectorMemory.used_bytes).toBeLessThanOrEqual(vectorMemory.limit_bytes);
    }
    transaction.endLineage();
    expect(vectorMemory.used_bytes).toBe(0);
  },
);

test.for(METRICS)('an approximate search by %s finds nearly all, and compares few codes', (metric) => {
  const prng = new Prng(4);
  const { transaction, ranked, listed } = tablet(metric, 100, true);
  const centres = Array.from({ length: 40 }, () => Array.from({ length: 100 }, () => prng.below(100) - 45));
  const draw = () => prng.pick(centres).map((element) => element + prng.below(30));
  const keys = Array.from({ length: 1_000 }, (_, at) => PREFIX + at);
  const write = (key: string) => transaction.put(key, Buffer.from(JSON.stringify([draw()])));
  for (const key of keys) write(key);
  const compared = vi.spyOn(QuantizedVectors.prototype, 'likelyBounds');
  let found = 0;
  for (let round = 0; round < 10; round += 1) {
    write(prng.pick(keys));
    const query = Float64Array.from(draw());
    const list = listed(PREFIX, `${PREFIX}z`, query, 10);
    found += ranked(keys, query, 10).filter(([, key]) => list.includes(key)).length;
  }
  expect(found).toBeGreaterThanOrEqual(95);
  expect(compared.mock.calls.reduce((sum, [, , { length }]) => sum + length, 0)).toBeLessThan(5_000);
  compared.mockRestore();
  transaction.endLineage();
});

test('a search waits for a write in flight that only the cache tells it of', () => {
  const { overlay, transaction, listed } = tablet('L2');
  const nearest = () => {
    transaction.begin();
    return [listed(PREFIX, `${PREFIX}z`, new Float64Array(3), 1), overlay.dependsOn];
  };
  const commit = () => {
    transaction.batch?.seal();
    overlay.commit(transaction.batch as never, transaction.batchSequence);
    transaction.batch = null;
  };
  for (const at of [1, 2]) transaction.put(PREFIX + at, Buffer.from(`[[${at},0,0]]`));
  commit();
  transaction.delete(`${PREFIX}1`);
  for (const _ of [1, 2]) expect(nearest()).toEqual([[`${PREFIX}2`], 2]);
  commit();
  expect(nearest()).toEqual([[`${PREFIX}2`], 0]);
  transaction.endLineage();
});

test('a full budget evicts what is idle, and nothing that is in use', () => {
  const budget = new CacheBudget(10, 100);
  const [busy, idle, late] = [{ evict: vi.fn() }, { evict: vi.fn() }, { evict: vi.fn() }];
  expect([busy, idle, late].map((each) => budget.take(each, 4, 0))).toEqual([true, true, false]);
  budget.use(busy, 90);
  expect([budget.take(late, 4, 150), budget.take(late, 4, 150), budget.used_bytes]).toEqual([true, false, 8]);
  expect([busy, idle].map(({ evict }) => evict.mock.calls.length)).toEqual([0, 1]);
});
