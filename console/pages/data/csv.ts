/**
 * CSV for spreadsheets (RFC 4180). `folkmoot export` writes the dialect of cqlsh instead, whose backslashes a spreadsheet would show
 * and whose escaped quotes would end its fields; that one is for importing again, and so alters no text.
 */

import { NUMERAL } from '../../order.ts';

/** Without it, Excel reads the file in the machine's old code page. */
const BYTE_ORDER_MARK = '\ufeff';
/** Quotes do not keep a spreadsheet from running these. Some skip spaces first, and some take the full-width signs too. */
const FORMULA_START = /^(?:[\t\r\n]|\s*[=+\-@＝＋－＠])/;
/** Where the list separator is a semicolon, Excel overlooks the quotes of all columns but the first, and begins a cell behind each of these. */
const BEFORE_INNER_FORMULA = /[;\t\r\n](?=[ "]*[=+\-@＝＋－＠])/g;
/** Nothing in it can be run: digits and their separators, with at most a sign of currency on either side. */
const NEGATIVE_AMOUNT = /^-\p{Sc}?\d[\d,.\p{Zs}]*\p{Sc}?$/u;

/** Null is an empty field, and an empty text is `""`. `isNumeric` tells the columns whose numbers need no quotes. */
export function csvText(
  columns: readonly string[],
  rows: readonly (readonly (string | null)[])[],
  isNumeric: (column: number) => boolean,
): string {
  const fieldOf = (cell: string | null, column: number): string => {
    if (cell === null) return '';
    return isNumeric(column) && NUMERAL.test(cell) ? cell : textField(cell);
  };
  const records = [columns.map(textField), ...rows.map((row) => row.map(fieldOf))];
  return BYTE_ORDER_MARK + records.map((fields) => `${fields.join(',')}\r\n`).join('');
}

function textField(text: string): string {
  if (NUMERAL.test(text) || NEGATIVE_AMOUNT.test(text)) return `"${text}"`;
  const inert = (FORMULA_START.test(text) ? "'" : '') + text.replace(BEFORE_INNER_FORMULA, "$&'");
  return `"${inert.replaceAll('"', '""')}"`;
}

/** The console shows these types of CQL as literals, in whose quotes a spreadsheet would see no date. */
export function withoutCqlQuotes(text: string, type = ''): string {
  return /^(timestamp|date|time|inet)$/.test(type) ? text.replace(/^'(.*)'$/, '$1') : text;
}

/** Keys may hold anything, and be of any length. */
export function csvFileName(name: string): string {
  return `${
    name
      .replace(/[^\p{L}\p{N}._-]+/gu, '-')
      .replace(/^[.-]+/, '')
      .slice(0, 60) || 'result'
  }.csv`;
}
