import { expect, test } from 'vitest';
import { csvFileName, csvText, withoutCqlQuotes } from './csv.ts';

const fieldOf = (cell: string | null, isNumeric = false): string =>
  csvText(['a'], [[cell]], () => isNumeric).slice('\ufeff"a"\r\n'.length, -2);

test('quotes, commas, backslashes and line breaks stay, and null differs from an empty text', () => {
  const rows = [
    ['say "hei", C:\\', 'two\r\nlines'],
    [null, ''],
  ];
  expect(csvText(['sää', '=b'], rows, () => false)).toBe(
    '\ufeff"sää","\'=b"\r\n"say ""hei"", C:\\","two\r\nlines"\r\n,""\r\n',
  );
});

test.each(['=1+1', '+358 40', '-1+1', '-$A$1', '-1*A1', '@SUM(A1)', '\tx', '\rx', '  =1', '＝1'])(
  '%j is no formula',
  (text) => {
    expect([fieldOf(text), fieldOf(text, true)]).toEqual([`"'${text}"`, `"'${text}"`]);
  },
);

test.each(['x;=1+1;', 'x\n=1+1\n', '\n=1', 'x\t @a', 'x;"-1'])(
  'nor has %j one where semicolons divide cells',
  (text) => {
    const cells = csvText(['a', 'b'], [['id', text]], () => false).split(/[;\t\r\n]/);
    expect(cells.filter((cell) => /^[ "]*[=+\-@]/.test(cell))).toEqual([]);
  },
);

test('a negative number or amount is no formula, in any column', () => {
  expect(fieldOf('-1.5e-7', true)).toBe('-1.5e-7');
  for (const text of ['-5', '-1.5e-7', '-$1,000.00', '-1 000,00 €', 'a-5']) expect(fieldOf(text)).toBe(`"${text}"`);
});

test('a date of CQL loses its quotes, and a text keeps them', () => {
  expect(['date', 'text'].map((type) => withoutCqlQuotes("'2026-03-01'", type))).toEqual([
    '2026-03-01',
    "'2026-03-01'",
  ]);
});

test('any key gives a harmless file name', () => {
  expect(['shop.carts', '../työt:1', '***'].map(csvFileName)).toEqual(['shop.carts.csv', 'työt-1.csv', 'result.csv']);
});
