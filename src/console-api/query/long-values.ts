/** No door can read a part of every kind of value. So the node reads the whole, keeps nothing, and passes on one piece. */
import { hash } from 'node:crypto';
import type { Cell, Query, QueryResult, RedisValue } from '../../admin/console-api.ts';
import { FolkmootError } from '../../base/errors.ts';
import { REPLY_BYTES_MAX, tooLargeError } from './limits.ts';

const FIRST_CHARS = 65_536;
const PIECE_CHARS = 1_048_576;

/** The result with only the start of each long value, or the piece of one that is asked for. */
export function inPieces(result: QueryResult, { piece }: Query): QueryResult {
  if ('error' in result) return result;
  const long: { whole: string; digest: string }[] = [];
  let chars = 0;
  const cut = (cell: Cell): Cell => {
    if (typeof cell !== 'string') return cell;
    chars += Math.min(cell.length, FIRST_CHARS) + 1;
    if (cell.length <= FIRST_CHARS) return cell;
    const digest = hash('sha256', cell, 'base64');
    return {
      start: cell.slice(0, FIRST_CHARS),
      length: cell.length,
      digest,
      index: long.push({ whole: cell, digest }) - 1,
    };
  };
  const cutAll = (value: RedisValue): RedisValue =>
    Array.isArray(value) ? value.map(cutAll) : typeof value === 'string' ? cut(value) : value;
  const shortened =
    'value' in result ? { value: cutAll(result.value) } : { ...result, rows: result.rows.map((row) => row.map(cut)) };
  if (piece === undefined) {
    if (chars > REPLY_BYTES_MAX) throw tooLargeError(REPLY_BYTES_MAX);
    return shortened;
  }
  const found = long[piece.index];
  if (found === undefined || found.digest !== piece.digest)
    throw new FolkmootError('CONFLICT', 'the value has changed', 'Load it again.');
  return { value: found.whole.slice(piece.from, piece.from + PIECE_CHARS) };
}
