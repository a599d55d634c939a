import { afterEach, expect, onTestFinished, test } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { answerShare } from '../../../common/gathering.ts';
import { ReplyError } from '../../protocol/errors.ts';
import type { Hit } from '../ranking.ts';
import { Schema } from '../schema.ts';
import type { SearchRequest } from '../search-request.ts';
import { AggregateRequest, PIPELINE_BYTES_MAX, STEPS_MAX } from './aggregate-request.ts';
import { Budget, USABLE_BYTES } from './budget.ts';
import { aggregateAtOnce, Pipeline } from './pipeline.ts';
import { planAggregation } from './plan.ts';

const schema = new Schema({ id: '0', database: 0, args: 'i SCHEMA n NUMERIC t TAG'.split(' ') });
const LONG = 'x'.repeat(2 ** 20);

const planOf = (line: string) => planAggregation(schema, new AggregateRequest(['*', ...line.split(' ')]));

function hitOf(n: number, t = 'a,b'): Hit {
  return { key: `k${n}`, score: 1, distance: '', sortKey: '', content: ['n', String(n), 't', t] };
}

function* matches(count: number, t?: string): Generator<Hit[]> {
  for (let n = 0; n < count; n += 1) yield [hitOf(n, t)];
}

const run = (line: string, hits: Iterator<Hit[]>) =>
  String(aggregateAtOnce(planOf(line), () => hits, new Prng(1), false));

afterEach(() => expect(answerShare.used_bytes).toBe(0));

test('SORTBY gives what a full sort gives', () => {
  const prng = new Prng(76);
  for (let round = 0; round < 100; round += 1) {
    const numbers = Array.from({ length: prng.below(40) }, () => prng.below(30));
    const [offset, count] = [prng.below(10), prng.below(30)];
    const reply = run(`SORTBY 2 @n DESC LIMIT ${offset} ${count}`, numbers.map((n) => [hitOf(n)]).values());
    expect((reply.match(/^\d+/gm) ?? []).map(Number)).toEqual(
      numbers.sort((a, b) => b - a).slice(offset, offset + count),
    );
  }
});

test.for<[string, number]>([
  ['SORTBY 1 @n', 10],
  ['SORTBY 0', 30],
  ['SORTBY 0 MAX 12', 12],
  ['LOAD * SORTBY 3 @n MAX 12', 12],
  ['LIMIT 0 5 FILTER @n>2 SORTBY 1 @n', 2],
])('%s gives %i of 30 rows', ([line, count]) => {
  expect(run(line, matches(30)).split('\r')[0]).toBe(`*${1 + count}`);
});

test('a late LOAD keeps the order of the rows, and drops those whose documents match no more', () => {
  const find = ({ keys }: SearchRequest) => (keys === undefined ? matches(5) : [[hitOf(2)], [hitOf(4)]].values());
  const reply = String(aggregateAtOnce(planOf('SORTBY 2 @n DESC MAX 3 LOAD 1 t'), find, new Prng(1), false));
  expect(reply.match(/^\d+/gm)).toEqual(['4', '2']);
});

test('a second SORTBY is refused, since the first would leave it only ten rows', () => {
  expect(() => planOf('SORTBY 1 @n SORTBY 1 @t LIMIT 0 30')).toThrow('Multiple SORTBY steps');
});

test('the sum of no numbers is not a number', () => {
  expect(run('GROUPBY 0 REDUCE SUM 1 @t', matches(2))).toContain('nan');
});

test('QUANTILE gives what a full sort gives, and passes over NaN', () => {
  const prng = new Prng(76);
  for (let round = 0; round < 100; round += 1) {
    const numbers = Array.from({ length: 1 + prng.below(40) }, () => 1 + prng.below(30));
    const share = prng.below(11) / 10;
    const hits = [0, ...numbers].map((n) => [hitOf(n)]).values();
    const reply = run(`APPLY @n*@n/@n AS m GROUPBY 0 REDUCE QUANTILE 2 @m ${share} AS q`, hits);
    const rank = Math.max(1, Math.ceil(share * numbers.length));
    expect(Number(reply.match(/^\d+/m))).toBe(numbers.sort((a, b) => a - b)[rank - 1]);
  }
});

test.for(['GROUPBY 1 @n REDUCE TOLIST 1 @t SORTBY 1 @n', 'SORTBY 1 @n LIMIT 4990 10'])(
  'a cursor of %s holds only the rows that are to come',
  (line) => {
    const budget = new Budget();
    const pipeline = new Pipeline(planOf(line), budget, new Prng(1));
    const batches = matches(5_000);
    for (const signal of pipeline.page({ resp3: false, rows_max: 1 }))
      if (signal !== 'pause') pipeline.feed(batches.next());
    const held = answerShare.used_bytes;
    budget.close();
    expect(held).toBeLessThan(50_000);
  },
);

test('LIMIT ends the search, and an aggregation that cannot pause ends too', () => {
  expect(run('LOAD 1 n LIMIT 2 1', matches(Number.POSITIVE_INFINITY))).toBe('*2\r\n:3\r\n*2\r\n$1\r\nn\r\n$1\r\n2\r\n');
  expect(() => run('FILTER !@t', matches(Number.POSITIVE_INFINITY, LONG))).toThrow('too long for a transaction');
});

test.for(['FILTER 0', 'GROUPBY 1 @n', 'SORTBY 1 @n MAX 9999'])('%s pauses within one batch of matches', (line) => {
  const budget = new Budget();
  const pipeline = new Pipeline(planOf(line), budget, new Prng(1));
  const batches = [[...matches(5_000)].flat()].values();
  let [before, longest] = [0, 0];
  for (const signal of pipeline.page({ resp3: false })) {
    if (signal !== 'pause') pipeline.feed(batches.next());
    [before, longest] = [budget.work, Math.max(longest, budget.work - before)];
  }
  budget.close();
  expect(Math.max(longest, budget.work - before)).toBeLessThan(budget.work / 4);
});

test('what piles up counts against the memory of the node, and what streams does not', () => {
  const { limit_bytes } = answerShare;
  answerShare.limit_bytes = 2 * USABLE_BYTES;
  onTestFinished(() => {
    answerShare.limit_bytes = limit_bytes;
  });
  const others = [new Budget(), new Budget()];
  for (const other of others) other.hold(USABLE_BYTES - 100_000);
  const text = 'x'.repeat(100);
  const reducers = ['TOLIST 1 n', 'COUNT_DISTINCT 1 n', 'QUANTILE 2 n 1', 'RANDOM_SAMPLE 2 n 9999'];
  for (const line of [
    'LOAD *',
    'GROUPBY 1 n',
    'SORTBY 1 n LIMIT 9999 1',
    ...reducers.map((r) => `GROUPBY 0 REDUCE ${r}`),
  ])
    expect(() => run(line, matches(8_000, text)), line).toThrow('the answers that this node is making');
  for (const line of ['APPLY @t AS u SORTBY 2 n DESC', 'GROUPBY 1 t REDUCE FIRST_VALUE 4 t BY n DESC'])
    expect(run(line, matches(8_000, text))).toContain(text);
  expect(() => others[0]?.hold(100_001)).toThrow('the aggregation needs more');
  for (const other of others) other.close();
});

test('steps, their bytes and the groups of one row are bounded', () => {
  expect(() => planOf(`${'FILTER 1 '.repeat(STEPS_MAX)}FILTER 1`)).toThrow(`${STEPS_MAX} steps`);
  expect(() => planOf(`FILTER ${'1'.repeat(PIPELINE_BYTES_MAX)}`)).toThrow(`${PIPELINE_BYTES_MAX} bytes`);
  const product = 'APPLY split(@t) AS a APPLY @a AS b GROUPBY 2 a b';
  expect(() => run(product, matches(1, 'x,'.repeat(1_000)))).toThrow('for one row');
});

test('random arguments give a reply or an error for the client', () => {
  const prng = new Prng(76);
  const clauses = `LOAD *|LOAD 3 @n AS t|LOAD 1 __key|APPLY split(@t) AS t|APPLY @n/0 AS n|FILTER @n>1|GROUPBY 2 @n @t
    |GROUPBY 1 t REDUCE TOLIST 1 t AS n|GROUPBY 1 n REDUCE RANDOM_SAMPLE 2 t 2 AS t|GROUPBY 1 t REDUCE QUANTILE 2 n 0 AS n
    |GROUPBY 1 n REDUCE FIRST_VALUE 3 n BY t AS t|SORTBY 3 t DESC n MAX 2|LIMIT 1 2|PARAMS 2 a b|DIALECT 3|ADDSCORES
    |WITHCURSOR COUNT 1`.split(/\s*\|/);
  const strays = [...clauses.join(' ').split(' '), '', '-1', '999999999999999', '__proto__', 'constructor', '\xff\r\n'];
  let refused = 0;
  for (let round = 0; round < 2_000; round += 1) {
    const words = Array.from({ length: 1 + prng.below(5) }, () => prng.pick(clauses).split(' ')).flat();
    const line = words.map((word) => (prng.chance(0.04) ? prng.pick(strays) : word)).join(' ');
    try {
      run(line, matches(4));
    } catch (error) {
      expect(error, line).toBeInstanceOf(ReplyError);
      refused += 1;
    }
  }
  expect(refused).toBeLessThan(1_400);
});
