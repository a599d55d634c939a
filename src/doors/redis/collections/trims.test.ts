/** Long ranges are removed while the background tidies up after earlier ones, beside a twin that does all at once. */
import { expect, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import type { RedisList } from './list.ts';
import { openList, openSortedSet } from './open.ts';
import { nextExpiryOf } from './payload.ts';
import { CollectionRig, PACKED_LIMITS } from './rig.test-support.ts';
import { buildSinglePages } from './single-pages.test-support.ts';
import type { RedisSortedSet } from './sorted-set.ts';

function twins<T extends RedisList | RedisSortedSet>(open: (rig: CollectionRig, slot: number, key: string) => T) {
  const [eager, deferring] = [new CollectionRig(PACKED_LIMITS[0]), new CollectionRig(PACKED_LIMITS[0])];
  const both = (act: (collection: T) => unknown): void => {
    const [expected, actual] = [eager, deferring].map((rig) => {
      const collection = open(rig.begin(), 1, 'k');
      if (rig === eager) Object.assign(collection, { defers: () => false });
      const result = act(collection);
      collection.save();
      return result;
    });
    expect(actual).toEqual(expected);
  };
  /** False when there was nothing to do. */
  const tidy = (): boolean => {
    const isDue = nextExpiryOf(deferring.begin().keyspace.findStored(1, 'k') as Buffer) !== 0;
    if (isDue) open(deferring, 1, 'k').tidy();
    return isDue;
  };
  return { both, tidy };
}

test.each(['PACKED', 'SINGLE'])(
  'the size of a list is exact after changes on both sides of its recount (%s)',
  (format) => {
    if (format === 'SINGLE') buildSinglePages();
    const { both, tidy } = twins(openList);
    const random = new Prng(1);
    both((list) => list.replace(Array.from({ length: 14_000 }, (_, at) => 'x'.repeat(at >> 9))));
    both((list) => list.trim(6_000, 13_900));
    let steps = 0;
    for (; tidy(); steps += 1) {
      const at = random.below(5_000);
      both((list) => [list.set(at, 'other'), list.push('new', at % 2 === 0), list.pop(at % 3 === 0)]);
      if (steps % 10 === 5) both((list) => list.trim(200, list.count - 100));
    }
    expect(steps).toBeGreaterThan(10);
    both(({ count, bytes }) => [count, bytes]);
  },
);

test('members of a sorted set come back, move and go again while stale ones are removed', () => {
  const { both, tidy } = twins(openSortedSet);
  const random = new Prng(1);
  both((set) => set.replace(Array.from({ length: 4_000 }, (_, at) => ({ member: `m${at}`, score: at >> 3 }))));
  for (let step = 0; step < 1_000; step += 1) {
    const at = random.below(4_000);
    const member = `m${at}`;
    if (step % 250 === 0) both((set) => set.deleteRanks(at >> 2, (at >> 2) + 600));
    both((set) => {
      const before = set.score(member);
      if (before !== undefined && step % 3 === 0) set.delete(member, before);
      else set.set(member, step % 2 === 0 ? at >> 3 : step, before);
      return before;
    });
    if (step % 20 === 0) expect(tidy()).toBe(true);
  }
  while (tidy());
  both((set) => {
    const members: string[] = [];
    set.visit((member, score) => members.push(`${member} ${score} ${set.rankOf(member, score)}`) > 0);
    return [set.bytes, members];
  });
});
