import { expect, test } from 'vitest';
import { commandLine, size } from './format.ts';
import { bytesOf, replyText, textOf, wordsOf } from './redis-text.ts';

test('a line is cut into words of bytes', () => {
  expect(wordsOf(` SET  "a b\\x00\\n\\"" 'c\\n' ä "" it's `)).toEqual([
    'SET',
    'a b\0\n"',
    'c\\n',
    '\xc3\xa4',
    '',
    "it's",
  ]);
  expect(() => wordsOf('GET "open')).toThrow('a quote is not closed');
});

test('bytes are shown as text where they are some', () => {
  expect(textOf(`${bytesOf('Jyväskylä 😀')}\0\xff\xc3`)).toBe('Jyväskylä 😀\\x00\\xff\\xc3');
  expect(replyText(['a', [1, null], []])).toBe('1) a\n2) 1) 1\n   2) (nil)\n3) (empty list)');
});

test('a name cannot add to the command that is shown for it', () => {
  expect(commandLine('user', 'remove', "a'; reboot")).toBe(`folkmoot user remove 'a'\\''; reboot'`);
});

test('sizes have at most three digits', () => {
  expect([0, 999, 1_010, 65_536, 5_000_000].map(size)).toEqual(['0 B', '999 B', '0.986 KB', '64 KB', '4.77 MB']);
});

test('two lines are not taken for one command', () => {
  for (const text of ['DEL a\nEXISTS b', 'DEL "a" \r\n "EXISTS" b', 'DEL a\rEXISTS b', 'DEL a\u2028EXISTS b'])
    expect(() => wordsOf(text)).toThrow('one command at a time');
  expect(wordsOf('\nEVAL "local a\nreturn a" 0\n')).toEqual(['EVAL', 'local a\nreturn a', '0']);
});
