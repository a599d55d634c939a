/** JSON commands that change arrays. */
import type { CommandContext } from '../execution/context.ts';
import type { JsonValue } from '../json/json-model.ts';
import { isArray, type JsonArray, replaceRange } from '../json/json-model.ts';
import { printJson } from '../json/json-printer.ts';
import { replyError } from '../protocol/errors.ts';
import type { CommandSpec } from '../table/command-spec.ts';
import { jsonArguments, pathArgument, requireDocument } from './json-document.ts';
import { editMatches, GROWS, limitArguments, missingPath, SHRINKS, writeCounts, writeResults } from './json-shared.ts';

const EXPECTED = 'not an array';

/** Answers with the new lengths. */
function editArrays(context: CommandContext, added: number, edit: (array: JsonArray) => void): void {
  const path = pathArgument(context, 2);
  // By the value that matched: an edit of an outer array moves the inner ones.
  const lengths = editMatches(context, path, EXPECTED, (_now, { value }, document) => {
    if (!isArray(value)) return undefined;
    document.budget.spend(value.length + added);
    edit(value);
    return value.length;
  });
  writeCounts(context.reply, path, lengths);
}

/** `index`: negative from the end; undefined to append. */
function insertValues(context: CommandContext, first: number, index?: number): void {
  const values = jsonArguments(context, first);
  editArrays(context, values.length, (array) => {
    const at = index === undefined ? array.length : index < 0 ? index + array.length : index;
    if (at < 0 || at > array.length) throw replyError('ERR index out of bounds');
    replaceRange(array, at, at, values);
  });
}

export const arrappend = {
  ...GROWS,
  name: 'JSON.ARRAPPEND',
  summary: 'Appends values to the arrays at a path.',
  arity: -4,
  run: (context: CommandContext): void => insertValues(context, 3),
} as const satisfies CommandSpec;

export const arrinsert = {
  ...GROWS,
  name: 'JSON.ARRINSERT',
  summary: 'Inserts values into the arrays at a path.',
  arity: -5,
  run: (context: CommandContext): void => insertValues(context, 4, context.number(3)),
} as const satisfies CommandSpec;

/** The nearest index that the array has, or 0. Negative ones count from the end. */
export function nearestIndex(index: number, { length }: JsonArray): number {
  return Math.max(0, index < 0 ? index + length : Math.min(index, length - 1));
}

export const arrtrim = {
  ...SHRINKS,
  name: 'JSON.ARRTRIM',
  summary: 'Keeps a range of the arrays at a path.',
  arity: 5,
  run(context: CommandContext): void {
    const [start, stop] = [context.number(3), context.number(4)];
    editArrays(context, 0, (array) => {
      const first = start < 0 ? nearestIndex(start, array) : start;
      replaceRange(array, nearestIndex(stop, array) + 1, array.length);
      replaceRange(array, 0, first);
    });
  },
} as const satisfies CommandSpec;

export const arrpop = {
  ...SHRINKS,
  name: 'JSON.ARRPOP',
  summary: 'Removes and returns an element of the arrays at a path.',
  arity: -2,
  run(context: CommandContext): void {
    const { request, reply } = context;
    if (request.count > 3 && request.word(2) === 'FORMAT') throw replyError('ERR FORMAT is not supported');
    limitArguments(context, 4);
    const path = pathArgument(context, 2);
    const index = request.count > 3 ? context.number(3) : -1;
    const document = requireDocument(context);
    const matches = document.matches(path);
    if (path.isLegacy && !matches.some(({ value }) => isArray(value))) throw missingPath(path, EXPECTED);
    const popped = matches.map(({ value }) => {
      if (!isArray(value) || value.length === 0) return undefined;
      const at = nearestIndex(index, value);
      const text = printJson(value.at(at) as JsonValue);
      replaceRange(value, at, at + 1);
      document.budget.spend(value.length);
      document.budget.spendOnText(text.length);
      return text;
    });
    if (popped.some((text) => text !== undefined)) document.save();
    writeResults(reply, path, popped, (text) => reply.utf8(text));
  },
} as const satisfies CommandSpec;
