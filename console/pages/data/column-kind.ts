/** How a column of a result is laid out. */
import type { Cell } from '../../../src/admin/console-api.ts';

const NUMERIC_TYPE =
  /^((tiny|small|big|var)?int|integer|counter|decimal|numeric(\(.*\))?|real|float|double( precision)?|money|oid)$/;
/** A SHA-256 in hexadecimal. */
const WHOLE_CHARS_MAX = 64;

/** `type` is a type of CQL or SQL. Only a column with long values is wrapped; the table scrolls instead. */
export function columnKind(
  type: string | undefined,
  cells: readonly (Cell | undefined)[],
): 'code' | 'code whole' | 'code number' {
  if (NUMERIC_TYPE.test(type ?? '')) return 'code number';
  return cells.every((cell) => (cell?.length ?? 0) <= WHOLE_CHARS_MAX) ? 'code whole' : 'code';
}
