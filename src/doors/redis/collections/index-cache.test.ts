import { describe, expect, test } from 'vitest';
import { ValueType, writeHeader } from '../keys/value.ts';
import { IndexCache, type IndexTree } from './index-cache.ts';

const SLOT = 7;

/** The metadata of a collection after its write number `sequence`. */
function metadata(sequence: number): Buffer {
  const value = Buffer.alloc(20);
  writeHeader(value, ValueType.sortedSet, 0, 1, sequence, 0);
  return value;
}

describe('trees of counted indexes', () => {
  test('are found again at the metadata they are true for, and at no other', () => {
    const cache = new IndexCache();
    const tree = cache.open(SLOT, 'a', metadata(1));
    tree.head[0] = 'x';
    expect(cache.open(SLOT, 'a', metadata(1))).toBe(tree);
    expect(cache.open(SLOT + 1, 'a', metadata(1)).head[0]).toBeUndefined();
    expect(cache.open(SLOT, 'b', metadata(1)).head[0]).toBeUndefined();
    expect(cache.open(SLOT, 'a', metadata(2)).head[0]).toBeUndefined();
    // Nor the old one: another has taken its place.
    expect(cache.open(SLOT, 'a', metadata(1)).head[0]).toBeUndefined();
  });

  test('follow a writer when it saves, and are lost when it does not', () => {
    const cache = new IndexCache();
    const tree = cache.open(SLOT, 'a', metadata(1));
    tree.stamp = undefined;
    tree.head[0] = 'changed';
    cache.save(SLOT, 'a', tree, metadata(2));
    expect(cache.open(SLOT, 'a', metadata(2)).head[0]).toBe('changed');
    // A change that was never saved: the metadata stays what it was.
    tree.stamp = undefined;
    tree.head[0] = 'not saved';
    expect(cache.open(SLOT, 'a', metadata(2)).head[0]).toBeUndefined();
  });

  test('stay true through a change that touches no index', () => {
    const cache = new IndexCache();
    const tree = cache.open(SLOT, 'a', metadata(1));
    cache.saveUntouched(SLOT, 'a', metadata(1), metadata(2));
    expect(cache.open(SLOT, 'a', metadata(2))).toBe(tree);
    cache.saveUntouched(SLOT, 'a', metadata(3), metadata(4));
    expect(cache.open(SLOT, 'a', metadata(4))).not.toBe(tree);
  });

  test('are forgotten when they take too much, also those that were filled by one read', () => {
    const cache = new IndexCache(100_000);
    const open = (id: string): IndexTree => cache.open(SLOT, id, metadata(1));
    for (const id of ['a', 'b']) open(id).head = ['x'.repeat(20_000)];
    const used = open('used');
    for (let id = 0; id < 20; id += 1) {
      open(`once ${id}`).head = Array.from({ length: 16 }, () => 'x'.repeat(1_000));
      open('used');
    }
    expect(open('once 19').head).toHaveLength(16);
    expect(open('once 0').head).toHaveLength(0);
    expect(open('used')).toBe(used);
  });
});
