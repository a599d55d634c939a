/** What the JSON commands have in common. A path with `$` is answered with a list, a legacy path with one value or an error. */
import type { CommandContext } from '../execution/context.ts';
import { type JsonValue, typeNameOf } from '../json/json-model.ts';
import type { JsonPath, Match } from '../json/json-path.ts';
import { shownPath } from '../json/path-parser.ts';
import { arityText, type ReplyError, replyError } from '../protocol/errors.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import { oneKey } from '../table/command-spec.ts';
import { requireDocument, type StoredDocument } from './json-document.ts';

const shared = {
  group: 'json',
  since: '8.0.0',
  complexity: 'O(N), N bytes that the path visits',
  categories: ['json'],
} as const;

export const READS = { ...shared, flags: ['readonly'], keys: [oneKey(1, 'RO', 'access')] } as const;
/** A path can ask about what a document holds, so whoever writes needs the right to read too, as in Redis. */
export const SHRINKS = { ...shared, flags: ['write'], keys: [oneKey(1, 'RW', 'access', 'update')] } as const;
export const GROWS = { ...SHRINKS, flags: ['write', 'denyoom'] } as const;

export function limitArguments({ request, commandName }: CommandContext, count_max: number): void {
  if (request.count > count_max) throw replyError(arityText(commandName));
}

export function missingPath({ text }: Pick<JsonPath, 'text'>, orElse = ''): ReplyError {
  return replyError(`ERR Path '${shownPath(text)}' does not exist${orElse === '' ? '' : ` or ${orElse}`}`);
}

export function requireType(value: JsonValue, type: string): void {
  const found = typeNameOf(value);
  if (found !== type) throw replyError(`WRONGTYPE wrong type of path value - expected ${type} but found ${found}`);
}

/** Undefined stands for a match of another type. */
export type Results<Result> = readonly (Result | undefined)[];

/**
 * Applies `edit` to each match, and saves the document if one was of its type. A legacy path that has none is refused
 * with `expected`.
 */
export function editMatches<Result>(
  context: CommandContext,
  path: JsonPath,
  expected: string | undefined,
  edit: (value: JsonValue, match: Match, document: StoredDocument) => Result | undefined,
): Results<Result> {
  const document = requireDocument(context);
  const results = document.matches(path).map((match) => edit(document.valueAt(match), match, document));
  if (results.some((result) => result !== undefined)) document.save();
  else if (path.isLegacy && expected !== undefined) throw missingPath(path, expected);
  return results;
}

/** A legacy path is answered with the last result. */
export function writeResults<Result>(
  reply: ReplyWriter,
  path: JsonPath,
  results: Results<Result>,
  write: (result: Result) => void,
): void {
  if (!path.isLegacy) reply.array(results.length);
  for (const result of path.isLegacy ? [results.findLast((each) => each !== undefined)] : results) {
    if (result === undefined) reply.null();
    else write(result);
  }
}

export function writeCounts(reply: ReplyWriter, path: JsonPath, counts: Results<number>): void {
  writeResults(reply, path, counts, (count) => reply.integer(count));
}
