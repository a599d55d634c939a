import * as fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { shrinkThresholds, shrunkThresholds } from '../../../base/thresholds.ts';
import { JsonDocument } from './document.ts';
import { clearAt, deleteAt, mergeAt, setAt } from './edits.ts';
import { documents, names, SEEDED } from './json.test-support.ts';
import { isArray, type JsonValue, replaceRange } from './json-model.ts';
import { parseJson } from './json-parser.ts';
import { compilePath, type JsonPath } from './json-path.ts';
import { printJson } from './json-printer.ts';
import { Budget, LimitText } from './limits.ts';
import { PageStore } from './page-store.ts';
import { Paginator } from './paginator.ts';
import { TextMembers } from './text-members.ts';
import { openText } from './text-values.ts';

afterEach(() => {
  shrinkThresholds(null);
  vi.restoreAllMocks();
});

const open = (text: string): JsonDocument => new JsonDocument(openText(Buffer.from(text), undefined));
const stored = ({ root }: JsonDocument): string | undefined => new Paginator(new PageStore()).print(root)?.toString();

const EDITS: Record<string, (document: JsonDocument, path: JsonPath, value: JsonValue) => unknown> = {
  read: (document, path) => printJson(path.values(document.root)),
  set: setAt,
  merge: mergeAt,
  delete: deleteAt,
  clear: clearAt,
  insert: (document, path, value) => {
    for (const array of path.values(document.root))
      if (isArray(array)) replaceRange(array, array.length >> 1, Math.min(2, array.length), [value]);
  },
};

test.each([0, 1, 2])('a document in text reads and changes as a parsed one does, sizes %i', async (round) => {
  const isFit = (sizes: Record<string, number>) => 'redis.jsonLazyBytes' in sizes && !('redis.jsonPageBytes' in sizes);
  for (let seed = round * 100; !isFit(shrunkThresholds()); seed += 1) shrinkThresholds(seed);
  const step = fc.oneof(
    names.map((name) => `[${JSON.stringify(name)}]`),
    fc.constantFrom('.a', '.b', '.*', '..*', '..a', '[0]', '[1]', '[-1]', '[2,0]', '[1:3]', '[?(@.a==1)]'),
  );
  const paths = fc.array(step, { minLength: 1, maxLength: 3 }).map((steps) => compilePath(`$${steps.join('')}`));
  const wide = fc.array(documents(1), { minLength: 15, maxLength: 40 });
  const edit = fc.constantFrom(...Object.keys(EDITS));
  await fc.assert(
    fc.property(
      fc.oneof(documents(), documents(), wide),
      paths,
      paths,
      edit,
      documents(1),
      (root, first, path, name, value) => {
        const text = printJson(root);
        const [lazy, plain] = [open(text), new JsonDocument(parseJson(text))].map((document) => {
          const before = document.matches(first).length;
          try {
            return [
              before,
              EDITS[name]?.(document, path, parseJson(printJson(value))),
              stored(document),
              printJson(document.root),
            ];
          } catch (error) {
            return String(error);
          }
        });
        expect(lazy).toEqual(plain);
      },
    ),
    { ...SEEDED, seed: round, numRuns: 1_500 },
  );
});

const ITEMS = Array.from({ length: 300 }, (_, id) => ({ id, text: `"}]\\ é,${id}` }));
const TEXT = JSON.stringify({ items: ITEMS, name: 'a', count: 1 });

test('a path parses only what it asks for, and a change prints only that', () => {
  const document = open(TEXT);
  const parsed = vi.spyOn(Buffer.prototype, 'toString');
  const printed = vi.spyOn(JSON, 'stringify');
  expect(compilePath('$.name').values(document.root)).toEqual(['a']);
  setAt(document, compilePath('$.items[200].id'), 7);
  deleteAt(document, compilePath('$.items[0]'));
  const text = new Paginator(new PageStore()).print(document.root);
  expect(parsed.mock.results.map(({ value }) => value).join('').length).toBeLessThan(100);
  expect(printed.mock.calls.length).toBeLessThan(20);
  const items = ITEMS.map((item) => (item.id === 200 ? { ...item, id: 7 } : item)).slice(1);
  expect(text?.toString()).toBe(JSON.stringify({ items, name: 'a', count: 1 }));
});

test('an object keeps its order through more changes than it searches its text for', () => {
  const members = (count: number, value: (at: number) => unknown) =>
    JSON.stringify(Object.fromEntries(Array.from({ length: count }, (_, at) => [`n${at}`, value(at)])));
  const text = members(60, (at) => at);
  const patch = members(90, (at) => (at % 3 === 0 ? null : 'new'));
  const [lazy, plain] = [open(text), new JsonDocument(parseJson(text))].map((document) => {
    mergeAt(document, compilePath('$'), parseJson(patch));
    return [stored(document), printJson(document.root), deleteAt(document, compilePath('$.*')), stored(document)];
  });
  expect(lazy).toEqual(plain);
});

test('a deep path does not pass over the text at each level', () => {
  const passes = vi.spyOn(TextMembers.prototype, 'valueOf');
  const { root } = open(`${'['.repeat(100)}${TEXT}${']'.repeat(100)}`);
  expect(compilePath(`$${'[0]'.repeat(100)}.name`).values(root)).toEqual(['a']);
  expect(passes.mock.calls.length).toBeLessThan(7);
});

test('a change keeps to the limits, and moves a document that has grown into pages', () => {
  const deep = open(TEXT);
  setAt(deep, compilePath('$.items[9]'), parseJson('['.repeat(127) + ']'.repeat(127)));
  expect(() => stored(deep)).toThrow(LimitText.depth);
  const grown = open(TEXT);
  setAt(grown, compilePath('$.name'), 'x'.repeat(32_768 - TEXT.length));
  expect(stored(grown)).toBeUndefined();
});

test('a command that opens many documents pays for their length', () => {
  const [budget, text] = [new Budget(), Buffer.from(TEXT)];
  expect(() => Array.from({ length: 10_000 }, () => openText(text, budget))).toThrow(LimitText.steps);
});
