import { expect, test } from 'vitest';
import { commandText } from './command-text.ts';

test.each([
  [['SET', 'user:1', '42'], 'SET user:1 42'],
  [['FT.SEARCH', 'idx', '@city:{Oulu} sauna', ''], 'FT.SEARCH idx "@city:{Oulu} sauna" ""'],
  [['SET', "it's", '{"a":"\\"}\r\n'], String.raw`SET "it's" "{\"a\":\"\\\"}\r\n"`],
  [['SET', 's\xc3\xa4\xc3\xa4', '\xff\x00'], String.raw`SET sää "\xff\x00"`],
  [['ECHO', '\xc3\xa4\xc3... (9 more bytes)'], 'ECHO "ä\ufffd... (9 more bytes)"'],
  [['DEL', 'a', '... (70 more arguments)'], 'DEL a ... (70 more arguments)'],
])('%j is shown as %s', (words, text) => {
  expect(commandText(words)).toBe(text);
});
