/** Long runs of changes to a list in each format, beside an array, and what a push writes. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { shrinkThresholds } from '../../../base/thresholds.ts';
import { sizeOfKey } from '../eviction/policy.ts';
import { ElementSpace } from './element-space.ts';
import type { RedisList } from './list.ts';
import { readEndsHead } from './list-pages.ts';
import { openList } from './open.ts';
import { packedTextBytes } from './payload.ts';
import { CollectionRig } from './rig.test-support.ts';
import { buildSinglePages } from './single-pages.test-support.ts';

const DEFAULT_LIMITS = { packedEntries_max: 128, packedBytes_max: 4_096 };

class ListRig extends CollectionRig {
  /** One command. */
  run<T>(act: (list: RedisList) => T): T {
    const list = openList(this.begin(), 1, 'k');
    const result = act(list);
    list.save();
    return result;
  }

  get stored(): Buffer {
    return this.begin().keyspace.findStored(1, 'k') as Buffer;
  }
}

function textsFrom(list: RedisList, index: number, reverse: boolean, limit = Number.POSITIVE_INFINITY): string[] {
  const texts: string[] = [];
  list.visit(index, reverse, (buffer, start, end) => texts.push(buffer.latin1Slice(start, end)) < limit);
  return texts;
}

function changeBoth(list: RedisList, model: string[], random: Prng, isGrowing: boolean): void {
  const word = (): string => `${random.below(60)}`.padEnd(random.chance(0.03) ? 700 : random.below(3) * 20, '.');
  const left = random.chance(0.5);
  const place = random.below(model.length + 1) % Math.max(1, model.length);
  const kind = model.length === 0 ? 0 : random.below(100);
  if (kind < (isGrowing ? 50 : 20)) {
    for (let count = 1 + random.below(12); count > 0; count -= 1) {
      const value = word();
      list.push(value, left);
      model.splice(left ? 0 : model.length, 0, value);
    }
  } else if (kind < 70) {
    for (let count = Math.min(model.length, 1 + random.below(9)); count > 0; count -= 1)
      expect(list.pop(left)).toBe(left ? model.shift() : model.pop());
  } else if (kind < 77) {
    model[place] = word();
    list.set(place, model[place]);
  } else if (kind < 89) {
    const [pivot, value] = [model[place] as string, word()];
    expect(list.insert(pivot, value, left)).toBe(true);
    model.splice(model.indexOf(pivot) + (left ? 0 : 1), 0, value);
  } else if (kind < 95) {
    const gone: (string | number)[] = [];
    const sought = model[place];
    list.visit(left ? 0 : model.length - 1, !left, (buffer, start, end, reference) => {
      if (buffer.latin1Slice(start, end) === sought) gone.push(reference);
      return true;
    });
    list.removeAll(gone);
    model.splice(0, model.length, ...model.filter((each) => each !== sought));
  } else {
    const few = (): number => random.below(kind === 99 && !isGrowing ? model.length : 10);
    const from = Math.min(few(), model.length - 1);
    const to = Math.max(from + 1, model.length - few());
    list.trim(from, to);
    model.splice(0, model.length, ...model.slice(from, to));
  }
}

test.each([null, 1, 2, 3, 4, 5, 6, 7, 8, 9])('a list agrees with an array, with the thresholds of seed %s', (seed) => {
  shrinkThresholds(seed);
  onTestFinished(() => shrinkThresholds(null));
  const random = new Prng(seed ?? 0);
  const rig = new ListRig(DEFAULT_LIMITS);
  const model: string[] = [];
  const endOldFormat = (seed ?? 0) % 3 === 1 ? buildSinglePages() : undefined;
  for (let step = 0; step < 2_400; step += 1) {
    if (step === 200) endOldFormat?.();
    if (random.chance(0.1)) rig.keyspace.indexes.clear();
    rig.run((list) => changeBoth(list, model, random, step % 600 < 400));
    const list = openList(rig.begin(), 1, 'k');
    expect(list.count).toBe(model.length);
    if (model.length === 0) continue;
    const place = random.pick([
      0,
      model.length - 1,
      random.below(model.length),
      random.below(Math.min(40, model.length)),
    ]);
    const { buffer, start, end } = list.at(place);
    expect(buffer.latin1Slice(start, end)).toBe(model[place]);
    const limit = step % 10 === 0 ? model.length : 40;
    expect(textsFrom(list, place, false, limit).join()).toBe(model.slice(place, place + limit).join());
    expect(textsFrom(list, place, true, limit).join()).toBe(
      model
        .slice(0, place + 1)
        .reverse()
        .slice(0, limit)
        .join(),
    );
    if (list.isLarge && readEndsHead(rig.stored) === undefined) continue;
    expect(list.bytes).toBe(model.reduce((sum, each) => sum + packedTextBytes(each), 0));
  }
});

test.each([20, 60, 2_000])(
  'a push to %i elements writes less than a kilobyte, in little more than one entry',
  (length) => {
    const rig = new ListRig(DEFAULT_LIMITS);
    const push = (): void => rig.run((list) => list.push('x'.repeat(64), true));
    for (let count = 0; count < length; count += 1) push();
    const put = vi.spyOn(ElementSpace.prototype, 'put');
    onTestFinished(() => put.mockRestore());
    let bytes = 0;
    for (let count = 0; count < 28; count += 1) {
      push();
      bytes += rig.stored.length;
    }
    for (const [, value] of put.mock.calls) bytes += value.length;
    expect(bytes / 28).toBeLessThan(500);
    expect(put.mock.calls.length).toBeLessThan(14);
  },
);

test('a stored list with one element in each page has no ends, and keeps its format', () => {
  const rig = new ListRig(DEFAULT_LIMITS);
  const endOldFormat = buildSinglePages();
  for (let count = 0; count < 70; count += 1) rig.run((list) => list.push('x'.repeat(64), false));
  endOldFormat();
  expect(rig.run((list) => [list.push('y', true), list.isLarge])).toEqual([undefined, true]);
  expect(readEndsHead(rig.stored)).toBeUndefined();
});

test('a short queue of large jobs stays one value', () => {
  const rig = new ListRig(DEFAULT_LIMITS);
  for (let count = 0; count < 4; count += 1) rig.run((list) => list.push('x'.repeat(1_000), false));
  expect(rig.run((list) => list.isLarge)).toBe(false);
});

test('a list that one command has made stays one value', () => {
  const rig = new ListRig(DEFAULT_LIMITS);
  rig.run((list) => {
    for (let count = 0; count < 50; count += 1) list.push('x'.repeat(64), false);
  });
  expect(rig.run((list) => list.isLarge)).toBe(false);
});

test('reads and pops of a list of a few pages need no scan', () => {
  const rig = new ListRig(DEFAULT_LIMITS);
  for (let count = 0; count < 50; count += 1) rig.run((list) => list.push('x'.repeat(64), false));
  const scan = vi.spyOn(ElementSpace.prototype, 'scan');
  onTestFinished(() => scan.mockRestore());
  rig.run((list) => [list.at(25), textsFrom(list, 0, false), textsFrom(list, 30, true)]);
  for (let count = 0; count < 40; count += 1) rig.run((list) => list.pop(count % 2 === 0));
  expect(scan).not.toHaveBeenCalled();
});

test('for maxmemory, a list in pages is little larger than its elements', () => {
  const rig = new ListRig(DEFAULT_LIMITS);
  for (let count = 0; count < 50; count += 1) rig.run((list) => list.push('x'.repeat(64), false));
  expect(sizeOfKey('k', rig.stored)).toBeLessThan(1.3 * 50 * 64);
});

test('a stack that grows and shrinks writes its pages to the same keys', () => {
  const rig = new ListRig(DEFAULT_LIMITS);
  const put = vi.spyOn(ElementSpace.prototype, 'put');
  onTestFinished(() => put.mockRestore());
  for (let count = 0; count < 30; count += 1) rig.run((list) => list.push('x'.repeat(64), true));
  for (let round = 0; round < 100; round += 1) {
    for (let count = 0; count < 20; count += 1) rig.run((list) => list.push('x'.repeat(64), round % 2 === 0));
    for (let count = 0; count < 20; count += 1) rig.run((list) => list.pop(round % 2 === 0));
  }
  expect(new Set(put.mock.calls.map(([key]) => key)).size).toBeLessThan(20);
});

test.each([20, 100, 400])('among %i large elements, one is found without reading the others', (length) => {
  const rig = new ListRig(DEFAULT_LIMITS);
  const element = (index: number): string => `${index}`.padEnd(20_000, '.');
  for (let index = 0; index < length; index += 1) rig.run((list) => list.push(element(index), false));
  let bytes = 0;
  const { get, scan } = ElementSpace.prototype;
  vi.spyOn(ElementSpace.prototype, 'get').mockImplementation(function (this: ElementSpace, key) {
    const value = get.call(this, key);
    bytes += value?.length ?? 0;
    return value;
  });
  vi.spyOn(ElementSpace.prototype, 'scan').mockImplementation(function (this: ElementSpace, lo, hi, reverse, visit) {
    scan.call(this, lo, hi, reverse, (key, value) => {
      bytes += value.length;
      return visit(key, value);
    });
  });
  onTestFinished(() => void vi.restoreAllMocks());
  for (const index of [length - 1, length - 2, length / 2]) {
    bytes = 0;
    expect(rig.run((list) => textsFrom(list, index, false, 1))).toEqual([element(index)]);
    expect(bytes).toBeLessThan(4 * 20_000);
  }
});
