/** JSON commands that change numbers, strings and booleans. */
import type { CommandContext } from '../execution/context.ts';
import { floatOf, integerOf, isInteger, type JsonNumber, type JsonValue, numberOf } from '../json/json-model.ts';
import { printJson } from '../json/json-printer.ts';
import { replyError } from '../protocol/errors.ts';
import { fitsInt64 } from '../protocol/request.ts';
import type { CommandSpec } from '../table/command-spec.ts';
import { jsonArgument, pathArgument } from './json-document.ts';
import { editMatches, GROWS, limitArguments, requireType, SHRINKS, writeCounts, writeResults } from './json-shared.ts';

/** Undefined unless both are numbers. Two signed integers give an integer, all else a float. */
function calculate(left: JsonValue, operator: '+' | '*', right: JsonValue): JsonNumber | undefined {
  const [a, b] = [numberOf(left), numberOf(right)];
  if (a === undefined) return undefined;
  if (b === undefined) throw replyError('ERR bad input number');
  if (isInteger(left) && isInteger(right) && fitsInt64(BigInt(left)) && fitsInt64(BigInt(right))) {
    const exact = operator === '+' ? BigInt(left) + BigInt(right) : BigInt(left) * BigInt(right);
    if (!fitsInt64(exact)) throw replyError('ERR numeric overflow');
    return integerOf(exact);
  }
  const result = operator === '+' ? a + b : a * b;
  if (!Number.isFinite(result)) throw replyError('ERR result is not a number');
  return floatOf(result);
}

function runArithmetic(context: CommandContext, operator: '+' | '*'): void {
  const { reply } = context;
  const path = pathArgument(context, 2);
  const operand = jsonArgument(context, 3);
  const expected = reply.resp3 ? undefined : 'does not contains a number';
  const results = editMatches(context, path, expected, (value, match, document) => {
    const result = calculate(value, operator, operand);
    if (result !== undefined) document.replace(match, result);
    return result;
  }).map((result) => result ?? null);
  if (!reply.resp3) {
    reply.utf8(printJson(path.isLegacy ? (results.findLast((result) => result !== null) ?? null) : results));
    return;
  }
  reply.array(results.length);
  for (const result of results) {
    if (result === null) reply.null();
    else if (isInteger(result)) reply.bigInteger(BigInt(result));
    else reply.double(numberOf(result) as number);
  }
}

export const numincrby = {
  ...SHRINKS,
  name: 'JSON.NUMINCRBY',
  summary: 'Adds to the numbers at a path.',
  arity: 4,
  run: (context: CommandContext): void => runArithmetic(context, '+'),
} as const satisfies CommandSpec;

export const nummultby = {
  ...SHRINKS,
  name: 'JSON.NUMMULTBY',
  summary: 'Multiplies the numbers at a path.',
  arity: 4,
  run: (context: CommandContext): void => runArithmetic(context, '*'),
} as const satisfies CommandSpec;

export const toggle = {
  ...SHRINKS,
  name: 'JSON.TOGGLE',
  summary: 'Negates the booleans at a path.',
  arity: 3,
  run(context: CommandContext): void {
    const { reply } = context;
    const path = pathArgument(context, 2);
    const results = editMatches(context, path, 'not a bool', (value, match, document) => {
      if (typeof value !== 'boolean') return undefined;
      document.replace(match, !value);
      return !value;
    });
    writeResults(reply, path, results, (now) => (path.isLegacy ? reply.text(String(now)) : reply.integer(Number(now))));
  },
} as const satisfies CommandSpec;

export const strappend = {
  ...GROWS,
  name: 'JSON.STRAPPEND',
  summary: 'Appends to the strings at a path.',
  arity: -3,
  run(context: CommandContext): void {
    limitArguments(context, 4);
    const { count } = context.request;
    const path = pathArgument(context, count === 4 ? 2 : count);
    const tail = jsonArgument(context, count - 1);
    const lengths = editMatches(context, path, 'not a string', (value, match, document) => {
      if (typeof value !== 'string') return undefined;
      requireType(tail, 'string');
      const longer = value + (tail as string);
      document.budget.spendOnText(longer.length);
      document.replace(match, longer);
      return Buffer.byteLength(longer);
    });
    writeCounts(context.reply, path, lengths);
  },
} as const satisfies CommandSpec;
