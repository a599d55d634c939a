import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { shrinkThresholds } from '../../../base/thresholds.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { openTransaction } from '../../../tablet/transactions.test-support.ts';
import { CountedIndex, LEAF_MAX } from './counted-index.ts';
import { FAN_MAX } from './counted-tree.ts';
import { ElementSpace } from './element-space.ts';
import { IndexTree } from './index-cache.ts';

const EMPTY = Buffer.alloc(0);

/** An index beside the plain sorted array that it has to agree with. */
class Pair {
  readonly space: ElementSpace;
  readonly index: CountedIndex;
  model: string[] = [];
  writes = 0;

  constructor() {
    const transaction = openTransaction();
    const counting: Transaction = {
      now_ms: 0,
      term: 1,
      sequence: 1,
      get: (key) => transaction.get(key),
      put: (key, value) => {
        this.writes += 1;
        transaction.put(key, value);
      },
      delete: (key) => {
        this.writes += 1;
        transaction.delete(key);
      },
      deleteRange: (lo, hi) => transaction.deleteRange(lo, hi),
      scan: (lo, hi, reverse, visit) => transaction.scan(lo, hi, reverse, visit),
      count: (lo, hi) => transaction.count(lo, hi),
      keyAt: (lo, hi, index) => transaction.keyAt(lo, hi, index),
    };
    this.space = new ElementSpace(counting, 7, '0123456789');
    this.index = new CountedIndex(this.space, new IndexTree(undefined), 's', 0, 0);
  }

  insert(key: string): void {
    const at = this.model.findIndex((each) => each >= key);
    if (this.model[at] === key) return;
    this.model.splice(at < 0 ? this.model.length : at, 0, key);
    this.space.put(`s${key}`, EMPTY);
    this.index.inserted(key);
  }

  remove(key: string): void {
    const at = this.model.indexOf(key);
    if (at < 0) return;
    this.model.splice(at, 1);
    this.space.delete(`s${key}`);
    this.index.removed(key);
  }

  /** As a score is changed. */
  move(from: string, to: string): void {
    if (!this.model.includes(from) || this.model.includes(to)) return;
    this.remove(from);
    this.insert(to);
  }

  build(keys: readonly string[]): void {
    this.model = [...new Set(keys)].sort();
    for (const key of this.model) this.space.put(`s${key}`, EMPTY);
    this.index.build(this.model);
  }

  /** The invariants at the head of counted-tree.ts, and agreement with the model at a few places. */
  check(): void {
    const { model, index } = this;
    expect(index.count).toBe(model.length);
    const levels: { key: string; count: number }[][] = [];
    this.space.scan('i', 'j', false, (key, value) => {
      const level = key.charCodeAt(1);
      levels[level] ??= [];
      levels[level].push({ key: key.slice(2), count: value.readUIntBE(0, 6) });
      return true;
    });
    expect(Math.max(0, levels.length - 1)).toBe(index.levels);
    if (index.levels === 0) expect(model.length).toBeLessThanOrEqual(LEAF_MAX.value);
    for (let level = 1; level <= index.levels; level += 1) {
      const entries = levels[level] as { key: string; count: number }[];
      expect(entries[0]?.key).toBe('');
      if (level === index.levels) {
        expect(entries.length).toBeGreaterThan(1);
        expect(entries.length).toBeLessThanOrEqual(FAN_MAX.value);
      }
      const below = levels[level - 1];
      for (const [at, { key, count }] of entries.entries()) {
        const end = entries[at + 1]?.key;
        const inRange = (other: string): boolean => other >= key && (end === undefined || other < end);
        expect(count).toBe(model.filter(inRange).length);
        if (level === 1) expect(count).toBeLessThanOrEqual(LEAF_MAX.value);
        else {
          expect(below?.some((child) => child.key === key)).toBe(true);
          expect(below?.filter((child) => inRange(child.key)).length).toBeLessThanOrEqual(FAN_MAX.value);
        }
      }
    }
    expect(index.end(false)).toBe(model[0]);
    expect(index.end(true)).toBe(model[model.length - 1]);
    // What the tree in memory says, and what the entries say.
    for (const reader of [
      index,
      new CountedIndex(this.space, new IndexTree(undefined), 's', index.count, index.levels),
    ]) {
      for (const part of [0, 0.3, 0.7, 1]) {
        const rank = Math.floor(part * (model.length - 1));
        const key = model[rank];
        expect(reader.at(rank)).toBe(key);
        if (key === undefined) continue;
        expect(reader.rankOf(key)).toBe(rank);
        expect(reader.rankOf(`${key}\0`)).toBe(rank + 1);
      }
      expect(reader.at(-1)).toBeUndefined();
      expect(reader.at(model.length)).toBeUndefined();
    }
  }
}

const key = fc.oneof(
  fc.integer({ min: 0, max: 3_000 }).map((value) => value.toString(36).padStart(3, '0')),
  fc.string({ maxLength: 4 }).map((text) => Buffer.from(text, 'utf8').latin1Slice()),
);

describe('the counted index', () => {
  test('agrees with an array under random insertions, removals and moves in runs', async () => {
    const kind = fc.constantFrom('insert', 'remove', 'move');
    const run = fc.record({ kind, keys: fc.array(key, { minLength: 1, maxLength: 400 }) });
    await fc.assert(
      fc.property(fc.array(key, { maxLength: 2_000 }), fc.array(run, { maxLength: 12 }), (first, runs) => {
        const pair = new Pair();
        if (first.length % 2 === 0) pair.build(first);
        else for (const each of first) pair.insert(each);
        pair.check();
        for (const { kind, keys } of runs) {
          for (const [at, each] of keys.entries()) {
            if (kind === 'remove') pair.remove(each);
            else if (kind === 'insert' || at === 0) pair.insert(each);
            else pair.move(keys[at - 1] as string, each);
          }
          pair.check();
        }
      }),
      { numRuns: 60 },
    );
  });

  test.each(['ascending', 'descending', 'random'])('grows to several levels and shrinks to nothing, %s', (order) => {
    const pair = new Pair();
    const keys = Array.from({ length: 20_000 }, (_, index) => index.toString().padStart(6, '0'));
    if (order === 'descending') keys.reverse();
    if (order === 'random') keys.sort((a, b) => hash(a) - hash(b));
    for (const each of keys) {
      pair.model.push(each);
      pair.space.put(`s${each}`, EMPTY);
      pair.index.inserted(each);
    }
    pair.model.sort();
    expect(pair.index.levels).toBeGreaterThan(1);
    pair.check();
    for (const [at, each] of keys.entries()) {
      pair.space.delete(`s${each}`);
      pair.index.removed(each);
      if (at % 4_000 === 0) {
        const gone = new Set(keys.slice(0, at + 1));
        pair.model = keys.filter((one) => !gone.has(one)).sort();
        pair.check();
      }
    }
    expect(pair.index.count).toBe(0);
    expect(pair.index.levels).toBe(0);
    expect(pair.space.first('i', 'j', false)).toBeUndefined();
  });

  test('stays balanced when ranges of any length are deleted', () => {
    onTestFinished(() => shrinkThresholds(null));
    for (let seed = 0; seed < 40; seed += 1) {
      shrinkThresholds(seed);
      const random = new Prng(seed);
      const pair = new Pair();
      const draw = (): string => String(random.below(100_000));
      pair.build(Array.from({ length: 600 }, draw));
      for (let round = 0; round < 6; round += 1) {
        for (let added = 0; added < 100; added += 1) pair.insert(draw());
        const { length } = pair.model;
        const count = Math.min(length, Math.ceil((1.5 * length) ** Math.sqrt(random.fraction())));
        const from = [0, length - count][random.below(4)] ?? random.below(length - count + 1);
        pair.index.deleteRanks(from, from + count);
        pair.model.splice(from, count);
        for (const each of pair.model.slice(from, from + random.below(3))) pair.remove(each);
        pair.check();
      }
    }
  });

  test('does not read its levels again after a range is deleted, which would pass all that was deleted before', () => {
    const pair = new Pair();
    pair.build(Array.from({ length: 20_000 }, (_, index) => index.toString().padStart(6, '0')));
    const scan = vi.spyOn(pair.space, 'scan');
    for (let count = 20_000; count > 200; count -= 200) pair.index.deleteRanks(count - 200, count);
    const ofLevels = scan.mock.calls.filter(([lo]) => lo.startsWith('i')).map(([lo]) => lo);
    expect(ofLevels).toEqual([...new Set(ofLevels)]);
    pair.model.length = 200;
    pair.check();
  });

  test('writes a few counters for an insertion, whatever the size', () => {
    const pair = new Pair();
    pair.build(Array.from({ length: 100_000 }, (_, index) => index.toString().padStart(6, '0')));
    pair.writes = 0;
    for (let index = 0; index < 1_000; index += 1) pair.insert(`${String(index * 97).padStart(6, '0')}x`);
    // The element itself, and one counter on each level.
    expect(pair.index.levels).toBe(3);
    expect(pair.writes).toBeLessThan(1_000 * 4 + 200);
    expect(pair.index.rankOf('050000')).toBe(
      50_000 + pair.model.filter((each) => each.endsWith('x') && each < '050000').length,
    );
  });
});

function hash(text: string): number {
  return Math.imul(Number(text) + 1, 0x9e3779b1) >>> 0;
}

test('knows both ends while elements come, move and go near them', async () => {
  const key = fc.stringMatching(/^[a-h]{2}$/);
  const steps = fc.array(fc.tuple(fc.nat(4), key, key), { minLength: 60 });
  await fc.assert(
    fc.property(fc.array(key, { minLength: 40 }), steps, (keys, steps) => {
      const pair = new Pair();
      pair.build(keys);
      for (const [kind, one, other] of steps) {
        if (kind < 2) pair.remove(pair.model.at(-kind) ?? one);
        else if (kind === 2) pair.insert(one);
        else if (kind === 3) pair.remove(one);
        else pair.move(one, other);
        expect([pair.index.end(false), pair.index.end(true)]).toEqual([pair.model[0], pair.model.at(-1)]);
      }
    }),
    { numRuns: 30 },
  );
});
