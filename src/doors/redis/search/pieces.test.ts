/** What a search reads, and what happens between its pieces. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { DerivedStates } from '../../../tablet/derived-states.ts';
import { LongWork } from '../../../tablet/long-work.ts';
import { QuantizedVectors } from '../../common/vectors/quantization.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { Decoded, RawClient } from '../raw-client.test-support.ts';
import { SearchIndexes } from './cluster/search-indexes.ts';
import { FuzzyWord } from './fuzzy.ts';
import { IndexPart } from './index-part.ts';
import { blobOf, isWithinEdits } from './model.test-support.ts';
import { searchMemory } from './part-cache.ts';
import { toUtf8 } from './words.ts';

const { limit_bytes } = searchMemory;
let doors: TestDoors;
let client: RawClient;

beforeEach(async () => {
  doors = await startDoors(1, 1, { configuration: { 'busy-reply-threshold': '0' } });
  client = await doors.single();
});
afterEach(async () => {
  await doors.stop();
  vi.restoreAllMocks();
  searchMemory.limit_bytes = limit_bytes;
});

const search = (query: string, options = '', ...last: Buffer[]) =>
  client.call('FT.SEARCH', 'i', query, ...`NOCONTENT DIALECT 2 ${options}`.trim().split(' '), ...last);

/** `fields` is Lua, in which `i` is the number of the key. */
async function fill(count: number, fields: string, by = client): Promise<void> {
  expect(
    await by.call('EVAL', `for i = 1, ${count} do redis.call('HSET', '{p}' .. i, ${fields}) end`, 1, '{p}'),
  ).toBeNull();
}

async function readsOf(work: () => Promise<unknown>): Promise<{ result: unknown; keys: number; bytes: number }> {
  const step = vi.spyOn(LongWork.prototype, 'step');
  const result = await work();
  const values = step.mock.calls.map(([value]) => value?.length ?? 0);
  step.mockRestore();
  return { result, keys: values.length, bytes: values.reduce((sum, each) => sum + each, 0) };
}

test('the best match comes first, also in a transaction and on a late page', async () => {
  await client.last('SELECT 1|FT.CREATE i SCHEMA title TEXT body TEXT');
  await fill(200, "'body', 'password ' .. string.rep('filler ', i)");
  await client.call('HSET', '~last', 'title', 'reset password');
  expect(await search('reset|password', 'LIMIT 0 3')).toEqual([201, '~last', '{p}1', '{p}2']);
  const late = 'FT.SEARCH i passwords LIMIT 150 2 WITHSCORES RETURN 1 title';
  expect(await client.line(late)).toEqual([201, '{p}150', expect.any(String), [], '{p}151', expect.any(String), []]);
  expect(await client.last(`MULTI|${late}|EXEC`)).toEqual([await client.line(late)]);
});

test.for([
  ['BM25STD', (Math.LN2 * 2 * 2.2) / (2 + 1.2 * (0.25 + 0.75 * 1.5))],
  ['TFIDF', Math.log2(3)],
  ['TFIDF.DOCNORM', (2 * Math.log2(3)) / 3],
  ['DISMAX', 2],
  ['DOCSCORE', 1],
] as const)('the score by %s', async ([scorer, score]) => {
  await client.last('FT.CREATE i SCORE 0.5 SCHEMA t TEXT|HSET a t dog,dog,cat|HSET b t cat|HELLO 3');
  const reply = await client.raw('FT.SEARCH', 'i', 'dog', 'WITHSCORES', 'SCORER', scorer);
  expect(Number(/\+score\r\n,(.*)\r\n/.exec(reply)?.[1])).toBeCloseTo(score / 2, 9);
});

test('the count and the first page of * read a few keys, and leave out what has expired', async () => {
  await client.last('DEBUG SET-ACTIVE-EXPIRE 0|FT.CREATE i SCHEMA n NUMERIC');
  await fill(2_000, "'n', i");
  await client.last('PEXPIRE {p}1 1000|HPEXPIRE {p}10 1000 FIELDS 1 n|HSET a n x m 1|HPEXPIRE a 1000 FIELDS 1 n');
  doors.clock.offset_ms += 2_000;
  const { result, keys } = await readsOf(() => search('*', 'LIMIT 0 2'));
  expect(result).toEqual([1_999, 'a', '{p}100']);
  expect(keys).toBeLessThan(50);
});

test('counts, tag values, the newest and the best for several words read few records', async () => {
  await client.line('FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC');
  await fill(1_000, "'n', i, 'g', 'g' .. i % 5, 't', 'common ' .. (i % 100 == 0 and 'rare' or 'filler')");
  const record = vi.spyOn(IndexPart.prototype, 'record');
  for (const [line, reply] of [
    ['FT.SEARCH i @g:{g1} LIMIT 0 0', [200]],
    ['FT.SEARCH i @g:{g1} LIMIT 0 1 NOCONTENT', [200, '{p}1']],
    ['FT.SEARCH i @g:{g1|g2} LIMIT 0 0', [400]],
    ['FT.SEARCH i @n>100 LIMIT 0 0', [900]],
    ['FT.TAGVALS i g', ['g0', 'g1', 'g2', 'g3', 'g4']],
    ['FT.SEARCH i * SORTBY n DESC LIMIT 0 2 NOCONTENT', [1_000, '{p}1000', '{p}999']],
    ['FT.SEARCH i @g:{g1} SORTBY n LIMIT 0 2 NOCONTENT', [200, '{p}1', '{p}6']],
    ['FT.SEARCH i common|rare LIMIT 0 2 NOCONTENT', [1_000, '{p}100', '{p}1000']],
  ] as const) {
    record.mockClear();
    expect(await client.call(...line.split(' ')), line).toEqual(reply);
    expect.soft(record.mock.calls.length, line).toBeLessThan(20);
  }
  const grouped = await readsOf(() =>
    client.line('FT.AGGREGATE i * GROUPBY 1 @g REDUCE COUNT 0 AS n SORTBY 1 @g MAX 1'),
  );
  expect([grouped.result, grouped.keys < 1_100]).toEqual([[5, ['g', 'g0', 'n', '200']], true]);
});

/** Every seventh has `alpha` twice, every second `bravo`, and every tenth `delta`. Longer ones score less. */
const TEXTS = `'t', (i % 7 == 0 and 'alpha ' or '') .. 'alpha ' .. (i % 10 == 0 and 'delta ' or 'x ') .. (i % 2 == 0 and 'bravo' or 'x') .. string.rep(' x', i % 5)`;

test.for(['alpha', '%alphe%', 'alpha bravo', 'alpha|bravo'])(
  'once its documents are known, %s reads only the best of them, and no entries',
  async (query) => {
    await client.line('FT.CREATE i SCHEMA t TEXT');
    await fill(600, TEXTS);
    const first = await search(query, 'LIMIT 0 3 WITHSCORES');
    const { result, keys } = await readsOf(() => search(query, 'LIMIT 0 3 WITHSCORES'));
    expect(result).toEqual(first);
    expect(keys).toBeLessThan(100);
  },
);

test('what is known of documents and terms follows writes, and has half of the memory at most', async () => {
  await client.line('FT.CREATE i SCHEMA t TEXT');
  await fill(600, TEXTS);
  const best = () => search('%alphe%', 'LIMIT 0 1');
  expect(await best()).toEqual([600, '{p}105']);
  await client.call('HSET', '{p}9', 't', 'alpha alpha alpha');
  expect(await best()).toEqual([600, '{p}9']);
  await client.call('HSET', 'new', 't', 'alphe alphe alphe alphe alphe');
  await client.last('DEL {p}1|DEL {p}2');
  expect(await best()).toEqual([599, 'new']);
  await client.line('FLUSHALL');
  await client.line('FT.CREATE i SCHEMA t TEXT');
  expect(await best()).toEqual([0]);
  await fill(600, TEXTS);
  searchMemory.limitTo(0);
  searchMemory.limit_bytes = 100_000;
  expect(await best()).toEqual([600, '{p}105']);
  expect(searchMemory.used_bytes).toSatisfy((bytes) => bytes > 0 && bytes <= 50_000);
});

test('a phrase is looked for only in the documents that have all its words', async () => {
  await client.line('FT.CREATE i SCHEMA t TEXT');
  await fill(
    600,
    "'t', (i % 2 == 0 and 'alpha' or 'x') .. (i % 4 == 0 and ' the ' or ' x ') .. (i % 3 == 0 and 'bravo' or 'x')",
  );
  const record = vi.spyOn(IndexPart.prototype, 'record');
  expect(await search('"alpha bravo"', 'LIMIT 0 1')).toEqual([50, '{p}108']);
  expect(record).toHaveBeenCalledTimes(100);
});

test('a fuzzy word passes over the words whose next letter cannot fit', async () => {
  await client.line('FT.CREATE i SCHEMA t TEXT');
  await fill(26 * 26, "'t', string.char(97 + i % 26, 97 + math.floor(i / 26) % 26) .. 'xyz'");
  const compared = vi.spyOn(FuzzyWord.prototype, 'nextAfter');
  expect(await search('%mnxyz%', 'LIMIT 0 0')).toEqual([51]);
  expect(compared.mock.calls.length).toBeLessThan(150);
});

test('a fuzzy word finds a word with a byte that vocabularies escape', async () => {
  await client.line('FT.CREATE i SCHEMA t TEXT');
  for (const byte of [0, 1, 2, 3]) {
    await client.call('HSET', 'odd', 't', `hel\\${String.fromCharCode(byte)}lo`);
    expect(await search('%hello%'), `byte ${byte}`).toEqual([1, 'odd']);
  }
});

test('a vector search reads few texts, even the first, and a search for words no vectors', async () => {
  await client.line('FT.CREATE i SCHEMA t TEXT v VECTOR HNSW 6 TYPE FLOAT32 DIM 256 DISTANCE_METRIC L2');
  await fill(300, "'v', string.rep(struct.pack('<f', i), 256), 't', string.rep('.', 16000) .. 'word'");
  const nearest = () => search('*=>[KNN 2 @v $b]', 'PARAMS 2 b', blobOf(new Array(256).fill(7.2)));
  expect((await readsOf(nearest)).bytes).toBeLessThan(300 * 2_000);
  const { result, keys } = await readsOf(nearest);
  expect(result).toEqual([2, '{p}7', '{p}8']);
  expect(keys).toBeLessThan(20);
  await fill(300, "'t', 'word'");
  expect((await readsOf(() => search('word'))).bytes).toBeLessThan(300 * 200);
});

test('a long list of rare words is tested on its candidates alone', async () => {
  await client.line('FT.CREATE i SCHEMA t TEXT');
  await fill(1_000, "'t', 'w' .. i");
  const { result, keys } = await readsOf(() =>
    search(Array.from({ length: 2_000 }, (_, at) => `w${1_000 + at}`).join('|')),
  );
  expect([result, keys < 100]).toEqual([[1, '{p}1000'], true]);
});

test('only a field that says APPROXIMATE is searched so', async () => {
  const shape = 'TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2';
  const create = `FT.CREATE i SCHEMA v VECTOR HNSW 6 ${shape} v AS w VECTOR FLAT 8 ${shape} APPROXIMATE TRUE`;
  expect(String(await client.last(`${create}|FT.INFO i`))).toContain('approximate,TRUE');
  await fill(100, "'v', struct.pack('<f', i)");
  const likely = vi.spyOn(QuantizedVectors.prototype, 'likelyBounds');
  for (const field of ['v', 'w']) {
    expect(await search(`*=>[KNN 1 @${field} $b]`, 'PARAMS 2 b', blobOf([7]))).toEqual([1, '{p}7']);
    expect(likely.mock.calls.length > 0).toBe(field === 'w');
  }
});

test('a list of 20,000 tags is answered', async () => {
  await client.last('FT.CREATE i SCHEMA g TAG|HSET a g 19999|HSET b g 20000');
  expect(await search(`@g:{${Array.from({ length: 20_000 }, (_, at) => at).join('|')}}`)).toEqual([1, 'a']);
});

test('a wide range is counted exactly beside a writer, by a leader that forgets, without room, and without the part', async () => {
  await client.line('FT.CREATE i SCHEMA n NUMERIC');
  await fill(4_500, "'n', i");
  searchMemory.limitTo(0);
  searchMemory.limit_bytes = limit_bytes;
  const writer = await doors.single();
  const count = () => search('@n:[-inf +inf]', 'LIMIT 0 0');
  let reply: Decoded | undefined;
  for (let [round, sign] = [0, 1]; round < 4; round += 1) {
    reply = undefined;
    void count().then((value) => (reply = value));
    // Each write moves entries from one end of the range to the other.
    for (; reply === undefined; sign = -sign) await fill(5, `'n', ${sign} * 9999 * (-1) ^ i`, writer);
    expect(reply).toEqual([4_500]);
  }
  const { use } = DerivedStates.prototype;
  vi.spyOn(DerivedStates.prototype, 'use')
    .mockImplementationOnce(use)
    .mockImplementationOnce(use)
    .mockReturnValueOnce(undefined);
  expect([await count(), searchMemory.used_bytes]).toEqual([[4_500], 0]);
  searchMemory.limit_bytes = 0;
  expect(await count()).toEqual([4_500]);
  let pieces = 0;
  vi.spyOn(SearchIndexes.prototype, 'isSection').mockImplementation(() => ++pieces < 4);
  expect(await count()).toEqual([4_500]);
}, 60_000);

test('a fuzzy word skips no word that fits it', () => {
  const prng = new Prng(1);
  const draw = () => Array.from({ length: 1 + prng.below(6) }, () => prng.pick([...'abö語'])).join('');
  for (let round = 0; round < 100; round += 1) {
    const [word, edits, others] = [draw(), 1 + prng.below(3), Array.from({ length: 100 }, draw)];
    const fuzzy = new FuzzyWord(toUtf8(word), edits);
    const gaps = others.map(toUtf8).map((each) => [each, fuzzy.nextAfter(each) ?? each] as const);
    const left = others.filter((each) => !gaps.some(([from, to]) => from <= toUtf8(each) && toUtf8(each) < to));
    expect(left).toEqual(others.filter((each) => isWithinEdits(word, each, edits)));
  }
});
