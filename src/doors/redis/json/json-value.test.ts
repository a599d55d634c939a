import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { ReplyError } from '../protocol/errors.ts';
import { documents, SEEDED } from './json.test-support.ts';
import type { JsonValue } from './json-model.ts';
import { parseJson, printJson } from './json-value.ts';
import { DOCUMENT_BYTES_MAX, DOCUMENT_VALUES_MAX, LimitText } from './limits.ts';
import { PageStore } from './page-store.ts';
import { Paginator } from './paginator.ts';

test.each([
  ['[1, 1.0, 1e2, -0, 1e15, 1E+16, 0.00001, 1e-6]', '[1,1.0,100.0,-0.0,1000000000000000.0,1e16,0.00001,1e-6]'],
  ['[-9223372036854775808,18446744073709551615]', '[-9223372036854775808,18446744073709551615]'],
  ['18446744073709551616', '1.8446744073709552e19'],
  ['{"b":1,"2":2,"1":3,"__proto__":{},"b":4}', '{"b":4,"2":2,"1":3,"__proto__":{}}'],
  ['"\\u00e9\\/\\u0001\\ud83d\\ude00"', '"é/\\u0001😀"'],
])('%s is stored as %s', (text, stored) => {
  expect(printJson(parseJson(text))).toBe(stored);
});

test.each([
  ['', 'EOF while parsing a value at line 1 column 0'],
  ['{\n a:1}', 'key must be a string at line 2 column 2'],
  ['1 2', 'trailing characters'],
  ['1e999', 'number out of range'],
  ['"\\ud800"', 'lone surrogate'],
])('%j is refused', (text, reason) => {
  expect(() => parseJson(text)).toThrow(reason);
});

test('what is printed, in any layout, is read as the same value', async () => {
  const spaces = fc.constantFrom('', ' ', '\n', '\t');
  await fc.assert(
    fc.property(documents(), fc.record({ indent: spaces, newline: spaces, space: spaces }), (value, layout) => {
      const read = parseJson(printJson(value, layout));
      expect(read).toEqual(value);
      expect(printJson(read)).toBe(printJson(value));
    }),
    SEEDED,
  );
});

test('a damaged text is taken if JSON.parse takes it, and means the same', async () => {
  const damage = fc.constantFrom('', ...'{}[]",:\\-+.e0 \n\0t');
  await fc.assert(
    fc.property(documents(2), fc.nat(), fc.nat(1), damage, (value, place, removed, put) => {
      const characters = [...printJson(value)];
      const text = characters.toSpliced(place % characters.length, removed, put).join('');
      const outcome = (read: () => string): unknown => {
        try {
          return JSON.parse(read(), (_, each) => (Math.abs(each) === Number.POSITIVE_INFINITY ? JSON.parse('') : each));
        } catch (error) {
          if (error instanceof ReplyError || error instanceof SyntaxError) return undefined;
          throw error;
        }
      };
      expect(outcome(() => printJson(parseJson(text)))).toEqual(outcome(() => text));
    }),
    { ...SEEDED, numRuns: 5_000 },
  );
});

test('documents are bounded in depth, values and bytes, when read and when stored', () => {
  const nested = (depth: number) => '['.repeat(depth) + ']'.repeat(depth);
  const printDocument = (root: JsonValue) => new Paginator(new PageStore()).print(root);
  expect(printDocument(parseJson(nested(128)))?.toString()).toBe(nested(128));
  expect(() => parseJson(nested(129))).toThrow(LimitText.depth);
  expect(() => parseJson('['.repeat(1_000_000))).toThrow(LimitText.depth);
  expect(() => printDocument([parseJson(nested(128))])).toThrow(LimitText.depth);
  expect(() => parseJson(`[${'0,'.repeat(DOCUMENT_VALUES_MAX - 1)}0]`)).toThrow(LimitText.values);
  expect(() => printDocument(Array(DOCUMENT_VALUES_MAX).fill(0))).toThrow(LimitText.values);
  expect(() => printDocument('é'.repeat(DOCUMENT_BYTES_MAX / 2))).toThrow(LimitText.bytes);
  expect(parseJson(`"${'x'.repeat(DOCUMENT_BYTES_MAX - 2)}"`)).toHaveLength(DOCUMENT_BYTES_MAX - 2);
});

test('the text of a deep document is not copied once for each level', () => {
  const text = `${'[0,'.repeat(127)}"${'x'.repeat(100_000)}"${']'.repeat(127)}`;
  const value = parseJson(text);
  const join = vi.spyOn(Array.prototype, 'join');
  const printed = printJson(value);
  const joined = join.mock.results.reduce((sum, { value }) => sum + value.length, 0);
  join.mockRestore();
  expect(printed).toBe(text);
  expect(joined).toBeLessThan(2 * text.length);
});
