import { expect, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { ReplyError } from '../protocol/errors.ts';
import * as model from './model.test-support.ts';
import { plansOf } from './plan.ts';
import { CONDITIONS_MAX, parseQuery, QUERY_BYTES_MAX, QUERY_DEPTH_MAX } from './query-parser.ts';
import { Schema } from './schema.ts';
import { SearchRequest } from './search-request.ts';
import { toUtf8 } from './words.ts';

const creation = model.createArguments('i', false, '').slice(1);
const schema = new Schema({ id: '00'.repeat(6), database: 0, args: creation });
const parameters = new Map([['target', model.blobOf([1, 2]).latin1Slice()]]);
const parse = (text: string, dialect = 2) =>
  parseQuery(schema, toUtf8(text), { dialect, parameters, isVerbatim: false });

/** Anything but a refusal is a defect. */
function isTaken(run: () => unknown): boolean {
  try {
    run();
    return true;
  } catch (error) {
    if (!(error instanceof ReplyError)) throw error;
    expect(error.message).toMatch(/^ERR [^\r\n]{5,400}$/);
    return false;
  }
}

test.for([
  [2, 'dog run | 42', '(dog run) | 42'],
  [2, '-dog run', '(-dog) run'],
  [2, '@title:dog run', '(@title:dog) (run)'],
  [2, '@title:dog | run', '(@title:dog) | (run)'],
  [2, 'the dog, and a run', 'dog run'],
  [2, '@tags:{ dark   red }', '@tags:{"dark red"}'],
  [2, '@price:[1]', '@price==1'],
  [2, 'dog-42 -42', 'dog \\-42 \\-42'],
  [2, 'dog=run <42> $ 1 @ home', 'dog run 42 1 home'],
  [2, '(dog$|run$) cat$', '(dog|run) cat'],
  [2, '~dog run', '(~dog) run'],
  [1, '-dog ~run', '(-dog) (~run)'],
  [1, 'dog -42 run', 'dog \\-42 run'],
  [1, 'dog run | 42', '(dog run) | 42'],
  [1, '(dog) (run)| (42)', 'dog (run | 42)'],
  [1, '-dog run', '-(dog run)'],
  [1, 'cat -dog -run', 'cat (-dog) (-run)'],
  [1, '-@tags:{red} -@tags:{blue}', '(-@tags:{red}) (-@tags:{blue})'],
  [1, '-dog @tags:{red} -run', '(-(dog @tags:{red})) (-run)'],
  [1, '-dog "red cat"', '(-dog) "red cat"'],
  [1, '-dog -42', '-(dog \\-42)'],
  [1, '-dog | -run -cat', '(-(dog | (-run))) (-cat)'],
  [1, '-(dog -run)', '-(dog (-run))'],
  [1, '@title:dog ru*', '(@title:dog) ru*'],
  [1, '@title:dog the run', '(@title:dog) run'],
  [1, '@title:dog run 42', '(@title:(dog run)) 42'],
  [1, '@title:dog run', '@title:(dog run)'],
  [1, '@title:dog | run', '@title:(dog | run)'],
  [1, '@title:dog @body:run', '(@title:dog) (@body:run)'],
] as const)('in dialect %i, %s means %s', ([dialect, text, meaning]) => {
  expect(parse(text, dialect).condition).toEqual(parse(meaning).condition);
});

test('spaces and brackets around a query change nothing, and neither does the dialect where all is in brackets', () => {
  const prng = new Prng(1);
  for (let round = 0; round < 1_000; round += 1) {
    const { text } = model.randomClause(prng, [1, 2]);
    const { condition } = parse(text);
    expect(parse(` ( ${text.replaceAll(')|(', ' ) | ( ')}\n)`).condition, text).toEqual(condition);
    expect(parse(text, 1).condition, text).toEqual(condition);
  }
});

test('a damaged query is parsed and planned, or refused in one line', () => {
  const prng = new Prng(2);
  const signs = [
    ...'()[]{}|-@:*"\'\\$~%=><!, \0\n\xff',
    '=>[KNN 1 @vector $target',
    '=>{$',
    '=>{$weight:2}',
    '%%dog%%',
    'inf',
    '1e999',
    'ismissing(@',
  ];
  let taken = 0;
  for (let round = 0; round < 10_000; round += 1) {
    let { text } = model.randomClause(prng, [1, 2], 2);
    for (let edits = 1 + prng.below(3); edits > 0; edits -= 1) {
      const at = prng.below(text.length + 1);
      text =
        text.slice(0, at) + (prng.chance(0.6) ? prng.pick(signs) : '') + text.slice(at + prng.pick([0, 1, 5, 1_000]));
    }
    if (isTaken(() => plansOf(parse(text, 1 + prng.below(2)).condition))) taken += 1;
  }
  expect(taken).toBeGreaterThan(500);
  expect(taken).toBeLessThan(9_500);
});

test('damaged arguments of FT.CREATE and FT.SEARCH are taken, or refused in one line', () => {
  const prng = new Prng(3);
  const searching = '* RETURN 3 a AS b SORTBY price DESC LIMIT 1 2 PARAMS 2 a b INKEYS 1 k DIALECT 2'.split(' ');
  const damaged = (words: readonly string[]) =>
    words.flatMap((word) =>
      prng.chance(0.05) ? prng.pick([[], [prng.pick(words)], ['-1'], [''], ['__proto__']]) : word,
    );
  const outcomes = new Set<boolean>();
  for (let round = 0; round < 3_000; round += 1) {
    outcomes.add(isTaken(() => new Schema({ id: '', database: 0, args: damaged(creation) })));
    outcomes.add(isTaken(() => new SearchRequest(schema, damaged(searching))));
  }
  expect(outcomes.size).toBe(2);
});

test('a query is refused beyond its limits, and not before', () => {
  const nested = (depth: number) => `${'('.repeat(depth)}dog${')'.repeat(depth)}`;
  const tags = (count: number) => `@tags:{${Array.from({ length: count }, (_, at) => `${at}*`).join('|')}}`;
  expect(parse(nested(QUERY_DEPTH_MAX - 1)).size).toBe(2);
  expect(plansOf(parse(tags(CONDITIONS_MAX - 1)).condition)).toHaveLength(1);
  expect(parse(`${'='.repeat(QUERY_BYTES_MAX - 3)}dog`).size).toBe(2);
  expect(() => parse(nested(100_000))).toThrow(`at most ${QUERY_DEPTH_MAX} levels`);
  expect(() => parse(`${'-'.repeat(100_000)}dog`, 1)).toThrow(`at most ${QUERY_DEPTH_MAX} levels`);
  expect(() => parse(tags(CONDITIONS_MAX + 1))).toThrow(`at most ${CONDITIONS_MAX} conditions`);
  expect(() => parse('x'.repeat(QUERY_BYTES_MAX + 1))).toThrow(`at most ${QUERY_BYTES_MAX} bytes`);
});
