/** What the commands of all doors are held to. */
import type { Query } from '../../admin/console-api.ts';
import { FolkmootError } from '../../base/errors.ts';

export const QUERY_TIMEOUT_MS = 15_000;
export const REPLY_BYTES_MAX = 4 * 1_048_576;
/** For one read-only command at a time, whose long values are then given in pieces. */
export const LONG_REPLY_BYTES_MAX = 64 * 1_048_576;
/** In such a reply, since each costs far more memory than its bytes. */
export const LONG_REPLY_ELEMENTS_MAX = 100_000;
const ROWS_MAX = 1_000;

export function rowLimit({ rows = 100 }: Query): number {
  return Math.min(Math.max(1, rows), ROWS_MAX);
}

export function statementOf({ text = '', database = '' }: Query): string {
  if (text.trim() !== '' && !`${text}${database}`.includes('\0')) return text;
  throw new FolkmootError('BAD_REQUEST', 'the statement is empty, or has a zero byte', 'Send one statement as "text".');
}

export function readOnlyError(): FolkmootError {
  return new FolkmootError(
    'FORBIDDEN',
    'this may change something, and the console is read-only',
    'Allow changes first.',
  );
}

export function tooLargeError(bytes_max: number, doubt = ''): FolkmootError {
  return new FolkmootError(
    'TOO_LARGE',
    `the reply is longer than ${bytes_max / 1_048_576} MB`,
    `Ask for less.${doubt}`,
  );
}
