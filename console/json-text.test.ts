import { expect, test } from 'vitest';
import { compactJson, indentedJson } from './json-text.ts';

test('JSON is laid out as JSON.stringify does it', () => {
  const value = { a: [1, { b: null }, [], {}], 'c:{': 'x, "y" \\', d: [[true]] };
  expect(indentedJson(JSON.stringify(value))).toBe(JSON.stringify(value, null, 2));
});

test('numbers keep their digits', () => {
  expect(compactJson(indentedJson('[1.0, 9007199254740993, "a b"]') ?? '')).toBe('[1.0,9007199254740993,"a b"]');
});

test.each(['12', 'plain', '{"cut": ', '[1 2]'])('%s is left alone', (text) => {
  expect([indentedJson(text), compactJson(text)]).toEqual([undefined, text]);
});
