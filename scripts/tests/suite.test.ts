import { expect, test } from 'vitest';
import { CAP_S, chooseByChange } from './by-change.js';
import { secondsOf } from './durations.js';
import { allTestFiles, areaOf, NAMED_FILES, tierOf } from './suite.js';

const files = allTestFiles();

test('every test file has an area, and every file that a tier names exists', () => {
  expect(files.filter((file) => areaOf(file) === undefined)).toEqual([]);
  expect(NAMED_FILES.filter((file) => !files.includes(file))).toEqual([]);
});

test('no file of the tier by-change is too long to get its turn', () => {
  expect(files.filter((file) => tierOf(file) === 'by-change' && secondsOf(file) > CAP_S / 2)).toEqual([]);
});

const CQL = ['test/cql/a.test.ts', 'test/cql/b.test.ts', 'test/cql/c.test.ts'] as const;
const REDIS = ['test/redis/a.test.ts', 'test/redis/b.test.ts'] as const;
const choose = (paths: string[], cap_s: number, day = 0) =>
  chooseByChange([...CQL, ...REDIS], { paths, day }, () => 10, cap_s);

test('only changed areas and changed tests run', () => {
  expect(choose(['docs/doors/cql.md', 'src/doors/cql/a.test.ts'], 100)).toEqual([]);
  expect(choose(['src/doors/cql/door.ts'], 100)).toEqual(CQL);
  expect(choose([REDIS[1]], 100)).toEqual([REDIS[1]]);
});

test('under the cap the areas take turns, and begin elsewhere each day', () => {
  const paths = ['src/doors/redis/door.ts', 'src/doors/cql/door.ts'];
  expect(choose(paths, 30)).toEqual([REDIS[0], CQL[0], REDIS[1]]);
  expect(choose(paths, 30, 1)).toEqual([REDIS[1], CQL[1], REDIS[0]]);
});

test('changed tests come first, and leave half of the cap to the changed sources', () => {
  expect(choose([...CQL, 'src/doors/redis/door.ts'], 40)).toEqual([CQL[0], CQL[1], ...REDIS]);
});
