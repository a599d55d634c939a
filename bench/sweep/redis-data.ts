/** The keys that the cases of the Redis door work on. Each family is loaded only if a chosen case needs it. */
import { loading, type Need } from './redis-case.ts';
import type { Words } from './redis-client.ts';
import { drawn, listOf, nameOf, textOf, wordOf } from './values.ts';

const ELEMENTS_AT_ONCE = 400;
export const SCORE_END = 1_000_000;
export const DOCUMENTS = 20_000;

/** Keys of one type and size. */
export interface Family {
  readonly size: number;
  readonly needs: readonly Need[];
  /** A random one. */
  key(n: number): string;
  /** Each in turn. */
  keyAt(at: number): string;
}

function family(prefix: string, size: number, count: number, make: (key: string, at: number) => Words[]): Family {
  const keyAt = (at: number): string => `${prefix}:${size}:${at % count}`;
  const need = loading(function* () {
    for (let at = 0; at < count; at += 1) yield* make(keyAt(at), at);
  });
  return { size, needs: [need], key: (n) => keyAt(drawn(n, count)), keyAt };
}

const strings = (bytes: number, count: number, prefix = 'string'): Family =>
  family(prefix, bytes, count, (key, at) => [['SET', key, textOf(at, bytes)]]);

export const STRINGS = [strings(64, 20_000), strings(4_000, 2_000), strings(100_000, 80), strings(1e6, 8)] as const;
export const BITMAPS = [strings(1_000, 8, '{sum}bits'), strings(500_000, 8, '{sum}bits')] as const;

type Element = (index: number, at: number) => Words;

function collections(prefix: string, verb: string, size: number, count: number, element: Element): Family {
  return family(prefix, size, count, (key, at) =>
    listOf(Math.ceil(size / ELEMENTS_AT_ONCE), (part) => {
      const first = part * ELEMENTS_AT_ONCE;
      const elements = listOf(Math.min(ELEMENTS_AT_ONCE, size - first), (index) => element(first + index, at));
      return [verb, key, ...elements.flat()];
    }),
  );
}

/** Those of the middle size share a slot, so that a command can name several. */
function inThreeSizes(type: string, verb: string, element: Element): readonly [Family, Family, Family] {
  return [
    collections(type, verb, 10, 1_000, element),
    collections(`{sum}${type}`, verb, 1_000, 16, element),
    collections(type, verb, 100_000, 1, element),
  ];
}

/** One in ten is a member of that set alone. */
const memberOf = (index: number, at: number): string => nameOf(index % 10 === 9 ? (at + 1) * 1e6 + index : index);

export const HASHES = inThreeSizes('hash', 'HSET', (index) => [nameOf(index), textOf(index, 24)]);
export const SETS = inThreeSizes('set', 'SADD', (index, at) => [memberOf(index, at)]);
export const ZSETS = inThreeSizes('zset', 'ZADD', (index, at) => [drawn(index, SCORE_END), memberOf(index, at)]);
export const LISTS = inThreeSizes('list', 'RPUSH', (index) => [nameOf(index)]);
/** The jobs of a queue, which differ only in their middle. */
export const jobOf = (index: number): string =>
  `{"class":"Mailer","queue":"default","id":"${textOf(index, 24)}","args":"${textOf(7, 440)}"}`;
export const JOBS = collections('jobs', 'RPUSH', 100_000, 1, (index) => [jobOf(index)]);

export const COUNTERS = [100, 20_000].map((size) =>
  collections('{sum}unique', 'PFADD', size, 4, (index, at) => [memberOf(index, at)]),
);

/** Within two degrees. */
export const positionOf = (n: number): Words => [7 + drawn(2 * n, 2e5) / 1e5, 47 + drawn(2 * n + 1, 2e5) / 1e5];
export const PLACES = collections('places', 'GEOADD', 30_000, 1, (index) => [...positionOf(index), nameOf(index)]);

export const STREAM = family('stream', 20_000, 1, (key) =>
  listOf(20_000, (at) => ['XADD', key, `${at + 1}-0`, 'user', nameOf(at), 'text', textOf(at, 60)]),
);

/** A group that has been given all entries, and has acknowledged none. */
export const PENDING = family('pending', 20_000, 1, (key) => [
  ...listOf(20_000, (at) => ['XADD', key, `${at + 1}-0`, 'user', nameOf(at)]),
  ['XGROUP', 'CREATE', key, 'group', 0],
  ['XREADGROUP', 'GROUP', 'group', 'worker', 'STREAMS', key, '>'],
]);

export const JSON_DOCUMENTS = [1_000, 10_000, 100_000].map((bytes) =>
  family('json', bytes, 50, (key, at) => {
    const items = listOf(bytes / 100, (index) => ({ id: index, price: drawn(index, 500), note: textOf(index, 65) }));
    return [['JSON.SET', key, '$', JSON.stringify({ items, views: 0, name: nameOf(at) })]];
  }),
);

export const INDEX = loading(function* () {
  yield 'FT.CREATE items PREFIX 1 item: SCHEMA title TEXT kind TAG price NUMERIC SORTABLE'.split(' ');
  for (let at = 0; at < DOCUMENTS; at += 1) {
    const title = listOf(8, (index) => wordOf(drawn(8 * at + index, 1e6))).join(' ');
    yield ['HSET', `item:${at}`, 'title', title, 'kind', `kind${at % 20}`, 'price', drawn(at, 1_000)];
  }
});
