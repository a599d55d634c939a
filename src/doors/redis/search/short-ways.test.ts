/**
 * What is answered from the entries equals what the general way answers, which INKEYS and NOINDEX force. Inner sizes shrink by the seed.
 * SEED and SEEDS choose the runs.
 */
import { afterEach, expect, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { shrinkThresholds } from '../../../base/thresholds.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';

const FIRST_SEED = Number(process.env['SEED'] ?? 1);
const seeds = Array.from({ length: Number(process.env['SEEDS'] ?? 4) }, (_, at) => FIRST_SEED + at);
const HOUR_MS = 3_600_000;
const LONG = 'x'.repeat(200);
const WORDS = ['run', 'running', 'runs', 'dog', 'dogs', 'cat', 'rare', 'größe', `${LONG}a`, `${LONG}b`];
const FUZZY = ['%run%', '%dogs%', '%%rune%%', '%grüße%', '@b:%%%cab%%%', '%none%'];
const TAGS = ['red', 'RED', 'green', 'blue', '', 'a\0b', 'a\x01b', LONG, `${LONG}a`, `${LONG}b`];
const SCORERS = ['BM25STD', 'BM25STD', 'BM25STD', 'BM25STD.TANH', 'TFIDF', 'DISMAX', 'DOCSCORE'];
/** Many begin with another, whose entries may then sort behind theirs. The last are too long to be their own refs. */
const KEYS = ['{a}', '{b}'].flatMap((tag) =>
  ['', '-'.repeat(60), '-'.repeat(250)].flatMap((middle) =>
    ['', '!', '!!', '\0', '1', '10', '11', '2', 'z'].map((end) => tag + middle + end),
  ),
);

let doors: TestDoors;
afterEach(async () => {
  await doors.stop();
  shrinkThresholds(null);
});

/** The first of the list are the most frequent. */
const some = (prng: Prng, list: readonly string[], most: number): string[] =>
  Array.from({ length: 1 + prng.below(most) }, () => list[prng.below(1 + prng.below(list.length))] as string);

function randomWrite(prng: Prng, isJson: boolean): (string | number)[] {
  const key = prng.pick(KEYS);
  if (prng.chance(0.05)) return ['DEL', key];
  if (prng.chance(0.1)) return ['PEXPIRE', key, HOUR_MS];
  if (!isJson && prng.chance(0.15)) return ['HPEXPIRE', key, HOUR_MS, 'FIELDS', 1, prng.pick(['a', 'b', 'g', 'n'])];
  // Once that has expired, the document has numbers without entries.
  if (!isJson && prng.chance(0.08)) return ['HSETEX', key, 'PX', HOUR_MS, 'FIELDS', 1, 'm', 'unfit'];
  const [tags, numbers] = [some(prng, TAGS, 2), some(prng, ['0', '1', '-1', '2', '2.5', '3', '9', '-7'], 2)];
  const fields = Object.entries({
    a: some(prng, WORDS, 6).join(' '),
    b: some(prng, WORDS, 2).join(' '),
    g: isJson ? tags : tags.join(','),
    n: prng.chance(0.04) ? 'unfit' : isJson ? numbers.map(Number) : (numbers[0] as string),
    // So few have it that pages reach those without.
    m: prng.below(3),
  }).filter(([name]) => name === 'a' || prng.chance(name === 'm' ? 0.05 : 0.85));
  if (isJson)
    return ['JSON.SET', key, '$', JSON.stringify(Object.fromEntries(fields)).replaceAll('öß', '\\u00f6\\u00df')];
  return ['HSET', key, ...(fields.flat() as string[])];
}

function randomSearch(prng: Prng): string[] {
  const weighted = (text: string): string =>
    prng.chance(0.15) ? `(${text})=>{$weight:${prng.pick([0, 0.5, 3])}}` : text;
  const words = (): string[] => some(prng, WORDS, 5).map((word) => weighted(prng.pick(['', '', '@b:']) + word));
  const tags = (most: number): string =>
    `@g:{${Array.from({ length: 1 + prng.below(most) }, () => `"${prng.pick(TAGS)}"`).join('|')}}`;
  const query = prng.pick([
    () => '*',
    () => tags(1),
    () => tags(3),
    () => `@n:[${prng.pick(['-inf', '0', '(0', '3'])} ${prng.pick(['+inf', '2', '(2'])}]`,
    () => words().join('|'),
    () => words().join('|'),
    () => [...words(), weighted(tags(2))].join('|'),
    () => words().slice(0, 2).join(' '),
    () => `(${words().join('|')}) (${words().join('|')})`,
    () => `"${some(prng, WORDS, 3).join(' ')}" ${prng.pick(['', '', 'dog'])}`,
    () => `${prng.pick(FUZZY)}${prng.pick(['', '', '|cat', ' run'])}`,
  ])();
  const order = prng.pick(['', '', '', 'SORTBY n ASC', 'SORTBY n DESC', 'SORTBY m']);
  const limit = `LIMIT ${prng.pick([0, 0, 2])} ${prng.pick([0, 1, 2, 3, 10, 100])}`;
  const options = `${order} ${limit} SCORER ${prng.pick(SCORERS)} ${prng.pick(['', 'WITHSCORES'])} DIALECT 2`;
  return [query, ...options.split(' ').filter(Boolean)];
}

test.for(seeds)('the short ways answer as the general way does, seed %i', { timeout: 120_000 }, async (seed) => {
  // With the usual sizes, all of a part is one piece, and no short way gives up for its due documents.
  shrinkThresholds(seed % 4 === 0 || seed % 8 === 3 ? null : seed);
  const prng = new Prng(seed);
  const isJson = seed % 2 === 0;
  doors = await startDoors(1, 2);
  const client = await doors.single();
  const call = async (...args: (string | number)[]): Promise<unknown> => {
    const reply = await client.call(...args);
    expect(String(reply), String(args)).not.toMatch(/^-[A-Z]/);
    return reply;
  };
  await client.last(`DEBUG SET-ACTIVE-EXPIRE 0|SELECT ${prng.below(2)}`);
  const schema = [
    'a AS a TEXT',
    'b AS b TEXT WEIGHT 3.1',
    'n AS n NUMERIC',
    'm AS m NUMERIC',
    'g AS g TAG INDEXEMPTY',
    'g AS h TAG INDEXEMPTY NOINDEX',
  ];
  const fields = schema.map((field) => (isJson ? `$.${field}` : field)).join(' ');
  await call(
    ...`FT.CREATE i ON ${isJson ? 'JSON' : 'HASH'} SCORE ${prng.pick([1, 1, 0.5, 0])} SCHEMA ${fields}`.split(' '),
  );
  for (let step = 0; step < 80; step += 1) await call(...randomWrite(prng, isJson));
  for (let step = 0; step < 80; step += 1) {
    await call(...randomWrite(prng, isJson));
    if (prng.chance(0.1)) doors.clock.offset_ms += HOUR_MS;
    const args = randomSearch(prng);
    // A column that no record has makes it read the keys.
    const general = await call(
      'FT.SEARCH',
      'i',
      ...args,
      'RETURN',
      3,
      'g',
      'b',
      'none',
      'INKEYS',
      KEYS.length,
      ...KEYS,
    );
    expect(await call('FT.SEARCH', 'i', ...args, 'RETURN', 2, 'g', 'b'), args.join(' ')).toEqual(general);
    const sorted = `FT.SEARCH i * SORTBY ${prng.pick(['n', 'n DESC', 'm'])} LIMIT 0 ${1 + prng.below(8)} NOCONTENT`;
    expect(await call(...sorted.split(' ')), sorted).toEqual(
      await call(...sorted.split(' '), 'INKEYS', KEYS.length, ...KEYS),
    );
    if (step % 4 === 0) expect(await call('FT.TAGVALS', 'i', 'g')).toEqual(await call('FT.TAGVALS', 'i', 'h'));
  }
});

test('a document whose unfit value has expired takes its place among the numbers', async () => {
  doors = await startDoors(1, 2);
  const client = await doors.single();
  await client.last('DEBUG SET-ACTIVE-EXPIRE 0|SELECT 1|FT.CREATE i SCHEMA n NUMERIC m NUMERIC');
  await client.last(`HSET a n 1 m unfit|HPEXPIRE a ${HOUR_MS} FIELDS 1 m|HSET b n 2|HSET c n 3|HSET d n 4`);
  const first = 'FT.SEARCH i * SORTBY n LIMIT 0 1 NOCONTENT';
  await expect.poll(() => client.line('FT.INFO i').then(String)).toContain('percent_indexed,1');
  expect(await client.line(first)).toEqual([3, 'b']);
  doors.clock.offset_ms += HOUR_MS;
  expect(await client.line(first)).toEqual([4, 'a']);
});
