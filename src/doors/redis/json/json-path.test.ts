import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ReplyError } from '../protocol/errors.ts';
import { JsonDocument } from './document.ts';
import { clearAt, deleteAt, setAt } from './edits.ts';
import { documents, names, SEEDED } from './json.test-support.ts';
import { compilePath } from './json-path.ts';
import { type JsonValue, numberOf, parseJson, printJson } from './json-value.ts';
import { LimitText } from './limits.ts';

const SAMPLE = parseJson('{"a":[1,2.0,3,{"b":"x"}],"a-b":4,"0":5,"é":6,"o":{"b":7,"it\'s":null}}');

test.each([
  ['$.a-b', '[4]'],
  ['$.0', '[5]'],
  ['é', '[6]'],
  ['.a.[0]', '[1]'],
  ['["o"].b', '[7]'],
  ["$.o['it\\'s', \"b\"]", '[null,7]'],
  ['$.a[-2,0,9,-9]', '[3,1]'],
  ['$.a[:-1:2]', '[1,3]'],
  ['$..b', '["x",7]'],
  ['$.a[?(@==2)]', '[2.0]'],
  ['$.a[?@ > 1 && @ < $.a-b]', '[2.0,3]'],
  ['$.a[?(@==1 || @==2 && @==3)]', '[1]'],
  ['$.a[?((@==1 || @==2) && @>=2)]', '[2.0]'],
  ['$.a[?(@.b)].b', '["x"]'],
  ['$.a[?(@.b != "x")]', '[1,2.0,3]'],
  ['$.o[?(@==null)]', '[null]'],
])('%s matches %s', (path, expected) => {
  expect(printJson(compilePath(path).values(SAMPLE))).toBe(expected);
});

test.each([
  ['$.', 'position 2'],
  ['$.a[::0]', 'position 6'],
  ['$[?(@=~"a")]', '(=~) in paths are not supported'],
  ['$.a.length()', 'functions in paths are not supported'],
  [`$${'[?@'.repeat(40)}`, LimitText.pathDepth],
  [`$[?${'('.repeat(60_000)}`, LimitText.pathDepth],
  ['.a'.repeat(40_000), LimitText.pathLength],
])('path %# is refused', (path, reason) => {
  expect(() => compilePath(path)).toThrow(reason);
});

test.each(['$..*..*..*..*..*', `$${'[0,0]'.repeat(40)}`, '$..[?($..[?($..[?($..a)])])]'])('%s is cut short', (path) => {
  const deep = parseJson('['.repeat(128) + ']'.repeat(128));
  expect(() => compilePath(path).values(deep)).toThrow(LimitText.steps);
});

test('any text is a path or gets an error reply', async () => {
  const tokens = fc.constantFrom(...'$ . .. [ ] * ? ( ) @ , : - 0 1 a " \' \\ == < && || null 1e999 é'.split(' '));
  await fc.assert(
    fc.property(fc.array(tokens, { maxLength: 9 }), fc.constantFrom('', '$', '$[?'), (parts, start) => {
      try {
        compilePath(start + parts.join('')).values(SAMPLE);
      } catch (error) {
        expect(error).toBeInstanceOf(ReplyError);
      }
    }),
    { ...SEEDED, numRuns: 5_000 },
  );
});

// The model knows no walk: a path is a pattern, which the list of keys that leads to a value fits or does not.
type Key = string | number;
type Part = Key | '*' | '..';

const anyKey = fc.oneof(names, fc.nat(2), fc.constant('*'));
const patterns = fc
  .array(fc.tuple(fc.boolean(), anyKey), { minLength: 1, maxLength: 3 })
  .map((steps): Part[] => steps.flatMap(([descends, key]) => (descends ? ['..', key] : [key])));

const pathOf = (pattern: Part[]) =>
  compilePath(
    `$${pattern.map((part) => (part === '..' ? part : `[${part === '*' ? part : JSON.stringify(part)}]`)).join('')}`,
  );

function fits([part, ...rest]: Part[], keys: Key[]): boolean {
  if (part === undefined) return keys.length === 0;
  if (part === '..') return keys.some((_, at) => fits(rest, keys.slice(at)));
  return keys.length > 0 && (part === '*' || part === keys[0]) && fits(rest, keys.slice(1));
}

/** A copy in which `change` has replaced the outermost values that fit, or dropped them. */
function rebuilt(
  value: JsonValue,
  pattern: Part[],
  change: (old: JsonValue) => JsonValue[],
  keys: Key[] = [],
): JsonValue {
  const inner = (child: JsonValue, key: Key): JsonValue[] =>
    fits(pattern, [...keys, key]) ? change(child) : [rebuilt(child, pattern, change, [...keys, key])];
  if (Array.isArray(value)) return value.flatMap(inner);
  if (!(value instanceof Map)) return value;
  return new Map([...value].flatMap(([name, child]) => inner(child, name).map((each) => [name, each] as const)));
}

function cleared(old: JsonValue): JsonValue {
  if (old instanceof Map) return new Map();
  return Array.isArray(old) ? [] : numberOf(old) ? 0 : old;
}

test('setting, deleting and clearing agree with a model', async () => {
  await fc.assert(
    fc.property(documents(), patterns, documents(1), (root, pattern, value) => {
      const edited = (edit: (document: JsonDocument) => unknown): [string, unknown] => {
        const document = new JsonDocument(parseJson(printJson(root)));
        const result = edit(document);
        return [printJson(document.root), result];
      };
      const modelled = (change: (old: JsonValue) => JsonValue[]) => printJson(rebuilt(root, pattern, change));
      const path = pathOf(pattern);
      let count = 0;
      const without = modelled(() => {
        count += 1;
        return [];
      });
      expect(edited((document) => deleteAt(document, path))).toEqual([without, count]);
      expect(edited((document) => setAt(document, path, value, 'XX'))).toEqual([modelled(() => [value]), count > 0]);
      expect(edited((document) => clearAt(document, path))[0]).toBe(modelled((old) => [cleared(old)]));
    }),
    { ...SEEDED, numRuns: 3_000 },
  );
});
