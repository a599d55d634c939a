/** INCREX: an increment within bounds and an expiry time in one command, as rate limiters need it. */
import type { CommandContext } from '../execution/context.ts';
import { expireOf } from '../keys/value.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { addDecimal, parseFloatText } from '../protocol/number-format.ts';
import { fitsInt64, parseInteger } from '../protocol/request.ts';
import { bytesOf } from '../strings/stored-string.ts';
import { type CommandSpec, oneKey } from '../table/command-spec.ts';
import { expireOption, isExpireOption } from './expire-options.ts';

/** By the options that exclude each other, where the one that is given stands. */
type Options = Partial<Record<'by' | 'LBOUND' | 'UBOUND' | 'SATURATE' | 'expiry' | 'ENX', number>>;

/** As texts: the value afterwards, and what was added. Undefined: the sum is out of bounds, and nothing changes. */
type Sum = readonly [value: string, added: string] | undefined;

function parseOptions(context: CommandContext): Options {
  const { request } = context;
  const options: Options = {};
  for (let at = 2; at < request.count; at += 1) {
    const word = request.word(at);
    const isFlag = word === 'SATURATE' || word === 'ENX' || word === 'PERSIST';
    let name = (['LBOUND', 'UBOUND', 'SATURATE', 'ENX'] as const).find((each) => each === word) as
      | keyof Options
      | undefined;
    if (word === 'BYINT' || word === 'BYFLOAT') name = 'by';
    if (word === 'PERSIST' || isExpireOption(word)) name = 'expiry';
    if (name === undefined || name in options || (!isFlag && at + 1 === request.count)) context.syntaxError();
    options[name] = at;
    if (!isFlag) at += 1;
  }
  if (options.ENX !== undefined && options.expiry === undefined)
    throw replyError('ERR ENX flag requires an expiration');
  if (options.ENX !== undefined && request.word(options.expiry as number) === 'PERSIST') context.syntaxError();
  return options;
}

const BOUNDS_CROSS = "ERR LBOUND can't be greater than UBOUND";

/** Checks the arguments, and returns what adds to a stored text. */
function integerSum(context: CommandContext, { by, LBOUND, UBOUND, SATURATE }: Options): (stored: Buffer) => Sum {
  const argument = (at: number | undefined, name: string, otherwise: bigint): bigint =>
    at === undefined ? otherwise : context.integer(at + 1, `ERR ${name} is not an integer or out of range`);
  const amount = argument(by, 'Increment', 1n);
  const [low, high] = [argument(LBOUND, 'LBOUND', -(2n ** 63n)), argument(UBOUND, 'UBOUND', 2n ** 63n - 1n)];
  if (low > high) throw replyError(BOUNDS_CROSS);
  return (stored) => {
    const before = parseInteger(stored, 0, stored.length);
    if (before === undefined) throw replyError(ErrorText.notInteger);
    let after = before + amount;
    if ((after < low || after > high) && SATURATE === undefined) return undefined;
    if (after < low) after = low;
    if (after > high) after = high;
    if (!fitsInt64(after - before)) throw replyError('ERR applied increment would overflow');
    return [String(after), String(after - before)];
  };
}

function floatSum({ request }: CommandContext, { by, LBOUND, UBOUND, SATURATE }: Options): (stored: Buffer) => Sum {
  const argument = (at: number | undefined, name: string, otherwise: string): [text: string, value: number] => {
    const text = at === undefined ? otherwise : request.string(at + 1);
    const value = parseFloatText(text);
    if (value === undefined) throw replyError(`ERR ${name} is not a valid float`);
    return [text, value];
  };
  const [amount, amountValue] = argument(by, 'Increment', '');
  if (!Number.isFinite(amountValue)) throw replyError('ERR BYFLOAT increment cannot be Infinity');
  const [[low, lowValue], [high, highValue]] = [argument(LBOUND, 'LBOUND', '-inf'), argument(UBOUND, 'UBOUND', 'inf')];
  if (lowValue > highValue) throw replyError(BOUNDS_CROSS);
  const add = (left: string, right: string): string => {
    const sum = [left, right].every((text) => Number.isFinite(parseFloatText(text)))
      ? addDecimal(left, right)
      : undefined;
    if (sum === undefined) throw replyError(ErrorText.nanOrInfinity);
    return sum;
  };
  return (stored) => {
    const before = stored.latin1Slice();
    if (parseFloatText(before) === undefined) throw replyError(ErrorText.notFloat);
    let after = add(before, amount);
    if (Number(after) < lowValue || Number(after) > highValue) {
      if (SATURATE === undefined) return undefined;
      after = add(Number(after) < lowValue ? low : high, '0');
    }
    return [after, add(after, before.startsWith('-') ? before.slice(1) : `-${before.replace(/^\+/, '')}`)];
  };
}

/** When the key is to expire, given when it does now; 0 for never. */
function expiryOf(context: CommandContext, { expiry, ENX }: Options): (before_ms: number) => number {
  if (expiry === undefined) return (before_ms) => before_ms;
  const word = context.request.word(expiry);
  const after_ms = word === 'PERSIST' ? 0 : expireOption(context, word, expiry + 1);
  return (before_ms) => (ENX !== undefined && before_ms !== 0 ? before_ms : after_ms);
}

export const increx = {
  name: 'INCREX',
  group: 'string',
  since: '8.8.0',
  summary: 'Adds to the number at a key within bounds, and sets its expiry time. Returns it, and what was added.',
  complexity: 'O(1)',
  arity: -2,
  flags: ['write', 'denyoom', 'fast'],
  categories: ['string'],
  keys: [oneKey(1, 'RW', 'access', 'update')],
  run(context: CommandContext): void {
    const { keyspace, reply, request, slot } = context;
    const options = parseOptions(context);
    const isFloat = options.by !== undefined && request.word(options.by) === 'BYFLOAT';
    const [sumOf, expiry] = [(isFloat ? floatSum : integerSum)(context, options), expiryOf(context, options)];
    const key = context.key(1);
    const value = keyspace.findString(slot, key);
    const stored = value === undefined ? Buffer.from('0') : bytesOf(context, value);
    const sum = sumOf(stored);
    reply.array(2);
    for (const text of sum ?? [stored.latin1Slice(), '0']) {
      if (isFloat) reply.decimal(addDecimal(text, '0') ?? text);
      else reply.bigInteger(BigInt(text));
    }
    if (sum === undefined) return;
    const expire_ms = expiry(value === undefined ? 0 : expireOf(value));
    if (expire_ms !== 0 && expire_ms <= context.now_ms) keyspace.remove(slot, key);
    else keyspace.putString(slot, key, Buffer.from(sum[0]), 0, sum[0].length, expire_ms);
    context.effects.nameEvent(isFloat ? 'incrbyfloat' : 'incrby');
  },
} as const satisfies CommandSpec;
