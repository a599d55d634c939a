import { expect, test } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { ReplyError } from '../../protocol/errors.ts';
import { toUtf8 } from '../words.ts';
import { Budget } from './budget.ts';
import { compileExpression, property } from './expression.ts';
import { FUNCTIONS } from './functions.ts';
import type { Value } from './values.ts';

/** Thursday, 29 February 2024, 18:16:39. */
const TIME = 1_709_230_599;
const values = new Map(Object.entries({ n: 7, digits: '10', t: 'Hello', time: TIME, long: 'a'.repeat(2 ** 20) }));

const evaluate = (text: string): Value => compileExpression(toUtf8(text), property)({ id: '', values }, new Budget());

test.for<[string, Value]>([
  ['1 + 2 * 3 - 8 / 2 / 2', 5],
  ['2^3^2 % 10', 2],
  ['(2 - @n)/2 + @n-1', 3.5],
  ['-1e-1 * -@digits', 1],
  ['1/0 == inf', 1],
  ['format("%s %s %s", 6373878785249699840, 0 - 2^63, -0)', '6373878785249699840 -9223372036854775808 0'],
  ['@t * 2', undefined],
  ['@digits > 9 && @digits < "9"', 1],
  ['1 || 0 && 0', 1],
  ['!@t == "other"', 1],
  ['!@n > 9 && !!@n', 1],
  ['!0 && 0', 0],
  ['!(@t == \'Hello\') || @t != "Hello"', 0],
  ['@absent < 1 || @absent >= 1 || @absent != NULL', 0],
  ["'it\\'s \\n'", "it's \\n"],
  ['case(exists(@absent), 1, exists(@t) + 1)', 2],
  ['floor(1.5) + CEIL(1.5) + abs(-1) + sqrt(16) + log2(8) + log(exp(0))', 11],
  ['format("%s %s %s%% %s", upper("ä"), lower(@t), 1/3, @absent)', toUtf8('Ä hello 0.333333333333% (null)')],
  ['format("%s|%s", substr(@t, 1, 3), substr(@t, -4, -2))', 'ell|el'],
  ['contains(@t, "l") + startswith(@t, "He") + strlen(@t)', 8],
  ['split(" a, b c ,,")', ['a', 'b c']],
  ['split("-a-;b|c", ";|", "-")', ['a', 'b', 'c']],
  ['timefmt(@time)', '2024-02-29T18:16:39Z'],
  ['timefmt(@time, "%a %B %j %U %W %I%p %%F")', 'Thu February 060 08 09 06PM %F'],
  ['timefmt(1e99)', undefined],
  ['parsetime(timefmt(@time), "%FT%TZ")', TIME],
  ['parsetime("2024-13-01", "%F")', undefined],
  ['timefmt(month(@time))', '2024-02-01T00:00:00Z'],
  ['format("%s %s %s", @time - minute(@time), @time - hour(@time), @time - day(@time))', '39 999 65799'],
  ['format("%s %s %s", year(@time), monthofyear(@time), dayofmonth(@time))', '2024 1 29'],
  ['format("%s %s", dayofweek(@time), dayofyear(@time))', '4 59'],
  ['geodistance("13.361389,38.115556", 15.087269, 37.502669)', 166_274.26],
  ['geodistance(@t, "1,2")', undefined],
])('%s', ([text, value]) => {
  expect(evaluate(text)).toEqual(value);
});

test.for([
  ['@n +', 'Syntax error at offset 4'],
  ['"open', 'Syntax error at offset 0'],
  ['matched_terms()', '`matched_terms` is not supported'],
  ['constructor(1)', '`constructor` is not supported'],
  ['floor(1, 2)', 'does not take 2 arguments'],
  ['timefmt(0, "%V")', '`%V` in this time format is not supported'],
  ['format("%s")', 'Not enough arguments'],
])('%s is refused', ([text = '', message]) => {
  expect(() => evaluate(text)).toThrow(message);
});

test('depth and work are bounded, and a long chain is not deep', () => {
  for (const opening of ['(', '!', '-', '2^', 'abs('])
    expect(() => evaluate(opening.repeat(30_000))).toThrow('64 levels');
  expect(evaluate(`${'1+'.repeat(60_000)}1`)).toBe(60_001);
  for (const text of [`format(""${', @long'.repeat(40)})`, 'contains(@long, @long)', 'split(@long, @long)'])
    expect(() => evaluate(text)).toThrow('for one row');
});

test('a random expression gives a value or an error for the client', () => {
  const prng = new Prng(76);
  const operands = '@n @t @digits @absent @time 0 -1 .5 1e308 inf 0/0 null "" "%s" "%F" "1,2" split("a,b")'.split(' ');
  const operators = '+ - * / % ^ < <= == != && ||'.split(' ');
  const draw = (depth: number): string => {
    if (prng.chance(0.02)) return String.fromCharCode(prng.below(256));
    if (depth === 0 || prng.chance(0.3)) return prng.pick(operands);
    if (prng.chance(0.3)) return `${draw(depth - 1)}${prng.pick(operators)}(${draw(depth - 1)})`;
    const [name, [least]] = prng.pick([...FUNCTIONS]);
    return `${name}(${Array.from({ length: least + Number(prng.chance(0.1)) }, () => draw(depth - 1))})`;
  };
  let refused = 0;
  for (let round = 0; round < 3_000; round += 1) {
    const text = draw(3);
    try {
      evaluate(text);
    } catch (error) {
      expect(error, text).toBeInstanceOf(ReplyError);
      refused += 1;
    }
  }
  expect(refused).toBeLessThan(1_000);
});
