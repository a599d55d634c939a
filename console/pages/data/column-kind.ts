/** How a column of a result is laid out. */
import type { Sheet } from './sheet.ts';

const NUMERIC_TYPE =
  /^((tiny|small|big|var)?int|integer|counter|decimal|numeric(\(.*\))?|real|float|double( precision)?|money|oid)$/;
/** A SHA-256 in hexadecimal. */
const WHOLE_CHARS_MAX = 64;

/** A timestamp of CQL. */
const SHORT_CHARS_MAX = 26;

export function holdsNumbers({ types, numeric }: Sheet, column: number): boolean {
  return numeric?.includes(column) ?? NUMERIC_TYPE.test(types?.[column] ?? '');
}

/** When the values of a column are wrapped: long ones always, those like a UUID only in a table that would be cut otherwise. */
export function wrappingOf(sheet: Sheet, column: number): 'never' | 'if-tight' | 'always' {
  const longest = sheet.rows.reduce((most, row) => Math.max(most, row[column]?.length ?? 0), 0);
  if (longest <= SHORT_CHARS_MAX || holdsNumbers(sheet, column)) return 'never';
  return longest <= WHOLE_CHARS_MAX ? 'if-tight' : 'always';
}
