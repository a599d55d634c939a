import { afterEach, describe, expect, test, vi } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { shrinkThresholds } from '../../../base/thresholds.ts';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { copyElements } from './copy.ts';
import { hashOfSuffix, isStandIn, memberSuffix, SCORE_BYTES, wordBytes } from './element-keys.ts';
import { ElementSpace } from './element-space.ts';
import { entriesIn } from './entry-page.ts';
import { bucketAt, bucketOf, PREFIX_RANGE, prefixOf } from './hash-buckets.ts';
import { openHash, openSet, openSortedSet } from './open.ts';
import { readLayout } from './page-layout.ts';
import { collectionIdOf, nextExpiryOf, readLargeHead } from './payload.ts';
import { CollectionRig, PACKED_LIMITS } from './rig.test-support.ts';
import { compare, type ScoredMember } from './sorted-set.ts';

const [SLOT, KEY] = [5, 'key'];
const SEEDS = Number(process.env['PAGE_SEEDS'] ?? 25);

afterEach(() => {
  shrinkThresholds(null);
  vi.restoreAllMocks();
});

function rigAt(version: ClusterVersion): CollectionRig {
  return Object.assign(new CollectionRig(PACKED_LIMITS[0]), { version });
}

function stored(rig: CollectionRig) {
  const raw = rig.begin().keyspace.findStored(SLOT, KEY) as Buffer;
  const space = new ElementSpace(rig.keyspace.transaction, SLOT, collectionIdOf(raw));
  const entries = (order: string): [string, Buffer][] => {
    const found: [string, Buffer][] = [];
    space.scan(
      order,
      `${order}\xff\xff\xff\xff\xff\xff\xff\xff\xff`,
      false,
      (key, value) => found.push([key.slice(1), value]) > 0,
    );
    return found;
  };
  return { raw, layout: readLayout(raw), head: readLargeHead(raw), entries };
}

/** The invariants at the heads of member-pages.ts and score-pages.ts, from the entries alone. */
function checkEntries(rig: CollectionRig, isSorted: boolean): void {
  const raw = rig.begin().keyspace.findStored(SLOT, KEY);
  if (raw === undefined || !openSortedOrSet(rig, isSorted).isLarge) return;
  const { layout, head, entries } = stored(rig);
  if (layout === undefined) {
    expect([entries('p'), entries('q')]).toEqual([[], []]);
    return;
  }
  const paged = entries('p').flatMap(([bucket, page]) => entriesIn(page).map(({ key }) => ({ key, bucket })));
  const singles = entries('d').map(([key]) => key);
  expect(paged.filter(({ key, bucket }) => wordBytes(bucketOf(prefixOf(key), layout.pages)) !== bucket)).toEqual([]);
  expect([paged.length, singles.length]).toEqual([layout.inPages, layout.singles]);
  expect(entries('p').reduce((sum, [, page]) => sum + page.length, 0)).toBe(layout.pageBytes);
  expect(new Set([...paged.map(({ key }) => key), ...singles]).size).toBe(head.count + (isSorted ? head.expiring : 0));
  if (!isSorted) expect(entries('i')).toEqual([]);
  else {
    const separators = head.levels === 0 ? [''] : entries('i\x01').map(([key]) => key.slice(1));
    expect(entries('q').filter(([separator]) => !separators.includes(separator))).toEqual([]);
    const inPages = entries('q').flatMap(([, page]) => entriesIn(page).map(({ key }) => key));
    const single = entries('s').map(([key]) => key);
    expect(new Set([...inPages, ...single]).size).toBe(head.count);
    if (layout.scoreCursor === undefined)
      expect(single).toEqual(inPages.filter((key) => isStandIn(key.slice(SCORE_BYTES))));
  }
}

function openSortedOrSet(rig: CollectionRig, isSorted: boolean): { isLarge: boolean } {
  return isSorted ? openSortedSet(rig, SLOT, KEY) : openHash(rig, SLOT, KEY);
}

function scanAll(scanFrom: (cursor: number) => number): void {
  for (let cursor = scanFrom(0); cursor !== 0; cursor = scanFrom(cursor));
}

/** Half of the seeds begin at version 6, and all but the first have small pages. It grows, shrinks and grows again. */
function* steps(seed: number, rig: CollectionRig): Generator<{ random: Prng; isGrowing: boolean; isChecked: boolean }> {
  const random = new Prng(seed);
  for (let step = 0; step < 600; step += 1) {
    if (step === 60 + 20 * (seed % 10)) rig.version = ClusterVersion.v0_7;
    if (random.chance(0.05)) rig.keyspace.indexes.clear();
    rig.begin();
    yield { random, isGrowing: step < 250 || step > 450, isChecked: step % 23 === 0 };
  }
}

function startRig(seed: number): CollectionRig {
  shrinkThresholds(seed < 2 ? null : seed);
  return rigAt(seed % 2 === 0 ? ClusterVersion.v0_7 : ClusterVersion.v0_6);
}

function nameOf(random: Prng): string {
  const number = random.below(1_500);
  return number % 97 === 0 ? `${'x'.repeat(1_660 + (number % 50))}${number}` : `m${number}`;
}

describe.each(Array.from({ length: SEEDS }, (_, seed) => seed))('with seed %i', (seed) => {
  test('a hash agrees with a Map, through a conversion, splits and joins', () => {
    const rig = startRig(seed);
    const model = new Map<string, string>();
    for (const { random, isGrowing, isChecked } of steps(seed, rig)) {
      const hash = openHash(rig, SLOT, KEY);
      for (let left = 1 + random.below(12); left > 0; left -= 1) {
        const field = isGrowing ? nameOf(random) : ([...model.keys()][random.below(model.size + 1)] ?? 'none');
        const value = 'v'.repeat(random.below(random.chance(0.1) ? 400 : 12));
        expect(hash.get(field)).toBe(model.get(field));
        if (random.chance(isGrowing ? 0.1 : 0.9)) expect(hash.delete(field)).toBe(model.delete(field));
        else expect(hash.set(field, value, 0)).toBe(model.size < model.set(field, value).size);
      }
      hash.save();
      if (!isChecked) continue;
      checkEntries(rig, false);
      const after = openHash(rig.begin(), SLOT, KEY);
      const visited = new Map<string, string>();
      after.visit((field, { buffer, start, end }) => visited.set(field, buffer.latin1Slice(start, end)).size > 0);
      expect([after.count, visited]).toEqual([model.size, model]);
      if (!after.isLarge) continue;
      const scanned: string[] = [];
      scanAll((cursor) => after.scanFrom(cursor, 1 + random.below(30), (field) => scanned.push(field)));
      expect(scanned.sort()).toEqual([...model.keys()].sort());
      expect(model.has(after.pick((bound) => random.below(bound))?.field as string)).toBe(true);
    }
  });

  test('a sorted set agrees with a sorted array, through a conversion and ranges that go at once', () => {
    const rig = startRig(seed);
    const model = new Map<string, number>();
    const sorted = (): ScoredMember[] => [...model].map(([member, score]) => ({ member, score })).sort(compare);
    for (const { random, isGrowing, isChecked } of steps(seed, rig)) {
      const set = openSortedSet(rig, SLOT, KEY);
      if (random.chance(isGrowing ? 0.02 : 0.1)) {
        const count = random.below(1 + (model.size >> random.below(4)));
        const from = [0, model.size - count][random.below(4)] ?? random.below(model.size - count + 1);
        for (const { member } of sorted().slice(from, from + count)) model.delete(member);
        set.deleteRanks(from, from + count);
      }
      for (let left = random.below(12); left > 0; left -= 1) {
        const member = nameOf(random);
        const before = set.score(member);
        expect(before).toBe(model.get(member));
        if (before !== undefined && random.chance(isGrowing ? 0.1 : 0.9)) {
          set.delete(member, before);
          model.delete(member);
        } else if (isGrowing || before !== undefined) {
          model.set(member, random.below(member.length > 100 ? 2 : 300));
          set.set(member, model.get(member) as number, before);
        }
      }
      set.save();
      const raw = rig.begin().keyspace.findStored(SLOT, KEY);
      if (raw !== undefined && nextExpiryOf(raw) !== 0 && random.chance(0.3)) openSortedSet(rig, SLOT, KEY).tidy();
      if (!isChecked) continue;
      checkEntries(rig, true);
      const after = openSortedSet(rig.begin(), SLOT, KEY);
      const expected = sorted();
      for (const [from, to] of [
        [0, model.size],
        [random.below(model.size + 1), random.below(model.size + 1)].sort((a, b) => a - b),
        [model.size >> 7, model.size >> 6],
      ] as [number, number][]) {
        const [forward, backward]: [ScoredMember[], ScoredMember[]] = [[], []];
        after.visitRanks(from, to, false, (member, score) => forward.push({ member, score }) > 0);
        after.visitRanks(from, to, true, (member, score) => backward.unshift({ member, score }) > 0);
        expect([forward, backward]).toEqual([expected.slice(from, to), expected.slice(from, to)]);
      }
      expect(
        expected.filter(({ member, score }, rank) => rank % 7 === 0 && after.rankOf(member, score) !== rank),
      ).toEqual([]);
      if (!after.isLarge) continue;
      const scanned: ScoredMember[] = [];
      scanAll((cursor) => after.scanFrom(cursor, 20, (member, score) => scanned.push({ member, score })));
      expect(scanned.sort(compare)).toEqual(expected);
    }
  });
});

const numbered = (count: number, prefix = 'm'): string[] => Array.from({ length: count }, (_, at) => `${prefix}${at}`);

function setOf(rig: CollectionRig, members: string[]): void {
  const set = openSet(rig.begin(), SLOT, KEY);
  set.replace(members);
  set.save();
}

test('buckets cover all hashes, in their order', () => {
  for (const buckets of [1, 2, 3, 7, 8, 1_000]) {
    const bounds = Array.from({ length: buckets }, (_, at) => bucketAt(at, buckets));
    const ends = [...bounds.slice(1), PREFIX_RANGE];
    expect(bounds[0]).toBe(0);
    expect(bounds.map((low) => bucketOf(low, buckets))).toEqual(bounds);
    expect(ends.map((end) => bucketOf(end - 1, buckets))).toEqual(bounds);
  }
});

test('a collection of version 6 is converted by its writes, a bounded part with each', () => {
  const rig = rigAt(ClusterVersion.v0_6);
  const first = openSortedSet(rig.begin(), SLOT, KEY);
  first.replace(numbered(10_000).map((member, score) => ({ member, score })));
  first.save();
  expect(stored(rig).layout).toBeUndefined();
  rig.version = ClusterVersion.v0_7;
  const deletes = vi.spyOn(ElementSpace.prototype, 'delete');
  let writes = 0;
  do {
    deletes.mockClear();
    const set = openSortedSet(rig.begin(), SLOT, KEY);
    set.set('m5000', ++writes, set.score('m5000'));
    set.save();
    expect(deletes.mock.calls.length).toBeLessThan(500);
  } while ((stored(rig).layout?.memberCursor ?? stored(rig).layout?.scoreCursor) !== undefined);
  expect(writes).toBeLessThan(200);
  expect([stored(rig).entries('d'), stored(rig).entries('s')]).toEqual([[], []]);
  checkEntries(rig, true);
});

test('a scan returns every member that stays, while the set is converted and grows', () => {
  const rig = rigAt(ClusterVersion.v0_6);
  setOf(rig, numbered(3_000));
  rig.version = ClusterVersion.v0_7;
  const seen: string[] = [];
  let added = 0;
  scanAll((cursor) => {
    const set = openSet(rig.begin(), SLOT, KEY);
    const next = set.scanFrom(cursor, 25, (member) => seen.push(member));
    for (const member of numbered(30, `new${added++}:`)) set.add(member);
    set.save();
    return next;
  });
  expect(seen.filter((member) => member.startsWith('m')).sort()).toEqual(numbered(3_000).sort());
});

test.each(['in pages', 'single', 'half converted', 'partly too large'])(
  'members that are %s are drawn alike',
  (form) => {
    const rig = rigAt(form === 'single' || form === 'half converted' ? ClusterVersion.v0_6 : ClusterVersion.v0_7);
    const members = numbered(600).map((member, at) =>
      form === 'partly too large' && at % 3 === 0 ? member.padEnd(300) : member,
    );
    setOf(rig, members);
    rig.version = ClusterVersion.v0_7;
    for (let step = 0; step < 5 && form === 'half converted'; step += 1) openSet(rig.begin(), SLOT, KEY).save();
    const set = openSet(rig.begin(), SLOT, KEY);
    const random = new Prng(3);
    const counts = new Map(members.map((member) => [member, 0]));
    for (let draw = 0; draw < 30 * 600; draw += 1) {
      const member = set.pick((bound) => random.below(bound));
      counts.set(member, (counts.get(member) as number) + 1);
    }
    // Chi-squared with 599 degrees of freedom has a deviation of 35.
    expect([...counts.values()].reduce((sum, count) => sum + (count - 30) ** 2 / 30, 0)).toBeLessThan(599 + 4 * 35);
  },
);

test('members that were chosen to share a bucket fill no page past its limit', () => {
  const rig = rigAt(ClusterVersion.v0_7);
  const chosen = numbered(400_000).filter((member) => hashOfSuffix(memberSuffix(member)) < 2 ** 40);
  const set = openSet(rig.begin(), SLOT, KEY);
  for (const member of chosen) set.add(member);
  set.save();
  expect(
    Math.max(
      ...stored(rig)
        .entries('p')
        .map(([, page]) => page.length),
    ),
  ).toBeLessThanOrEqual(4_096);
  expect(openSet(rig.begin(), SLOT, KEY).members().sort()).toEqual(chosen.sort());
});

test('a member takes one lookup, and a set of a thousand is a few dozen entries, also in a copy', () => {
  const rig = rigAt(ClusterVersion.v0_7);
  setOf(rig, numbered(1_000));
  const entries = rig.keys().length;
  expect(entries).toBeLessThan(50);
  const [get, scan] = [vi.spyOn(ElementSpace.prototype, 'get'), vi.spyOn(ElementSpace.prototype, 'scan')];
  expect([openSet(rig.begin(), SLOT, KEY).has('m7'), openSet(rig, SLOT, KEY).has('none')]).toEqual([true, false]);
  expect([get.mock.calls.length, scan.mock.calls.length]).toEqual([2, 0]);
  rig.keyspace.put(SLOT, 'copy', copyElements(rig.keyspace, SLOT, stored(rig).raw), 0);
  expect(openSet(rig.begin(), SLOT, 'copy').members().sort()).toEqual(numbered(1_000).sort());
});
