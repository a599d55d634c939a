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
  const [tags, numbers] = [some(prng, TAGS, 2), some(prng, ['0', '1', '-1', '2', '2.5', '3', '9', '-7'], 2)];
  const fields = Object.entries({
    a: some(prng, WORDS, 6).join(' '),
    b: some(prng, WORDS, 2).join(' '),
    g: isJson ? tags : tags.join(','),
    n: prng.chance(0.04) ? 'unfit' : isJson ? numbers.map(Number) : (numbers[0] as string),
  }).filter(([name]) => name === 'a' || prng.chance(0.85));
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
  ])();
  const order = prng.pick(['', '', 'SORTBY n ASC', 'SORTBY n DESC']);
  const limit = `LIMIT ${prng.pick([0, 0, 2])} ${prng.pick([0, 1, 2, 3, 10, 100])}`;
  const options = `${order} ${limit} SCORER ${prng.pick(SCORERS)} ${prng.pick(['', 'WITHSCORES'])} DIALECT 2`;
  return [query, ...options.split(' ').filter(Boolean)];
}

test.for(seeds)('the short ways answer as the general way does, seed %i', { timeout: 120_000 }, async (seed) => {
  // With the usual sizes, all of a part is one piece.
  shrinkThresholds(seed % 4 === 0 ? null : seed);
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
    'b AS b TEXT WEIGHT 3',
    'n AS n NUMERIC',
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
    if (step % 4 === 0) expect(await call('FT.TAGVALS', 'i', 'g')).toEqual(await call('FT.TAGVALS', 'i', 'h'));
  }
});
