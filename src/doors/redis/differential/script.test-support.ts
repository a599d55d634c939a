/** The commands of other families from inside scripts and functions; and random Lua values through the libraries. */
import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { command, type Family, mix, type Step, step } from './family.test-support.ts';

const RELAY = 'redis.setresp(tonumber(ARGV[1])) return redis.pcall(unpack(ARGV, 2))';
const LIBRARY = `#!lua name=relay\nredis.register_function('relay', function(KEYS, ARGV) ${RELAY} end)`;
const caller = command(
  fc.constantFrom(['EVAL', RELAY], ['EVALSHA', createHash('sha1').update(RELAY).digest('hex')], ['FCALL', 'relay']),
  fc.constantFrom(['0'], ['1', '{t}a']),
  fc.constantFrom('2', '3'),
);
const RELAYED = ['string', 'hash', 'list', 'set', 'sorted', 'stream'];
/** Their replies are compared in ways of their own, or Redis 7.0 has other rules for them in scripts than 7.2. */
const DIRECT = /^(OBJECT|TTL|XINFO|XREAD.*|MULTI|EXEC)$/i;

export function scriptFamily(all: readonly Family[]): Family {
  const origins = new WeakMap<Step, (reply: string) => string>();
  const relay = (family: Family) =>
    fc.tuple(caller, family.steps).map(([head, steps]) =>
      steps.map((each) => {
        const isDirect = DIRECT.test(String(each.words[0]));
        const relayed = { ...each, words: isDirect ? each.words : [...head, ...each.words] };
        origins.set(relayed, (reply) => family.normalize?.(each, reply) ?? reply);
        return relayed;
      }),
    );
  return {
    name: 'commands in scripts',
    mixed: false,
    prelude: [
      ['SCRIPT', 'LOAD', RELAY],
      ['FUNCTION', 'LOAD', 'REPLACE', LIBRARY],
    ],
    steps: fc.oneof(...all.filter(({ name }) => RELAYED.some((start) => name.startsWith(start))).map(relay)),
    normalize: (each, reply) => origins.get(each)?.(reply) ?? reply,
  };
}

const whole = fc.oneof(fc.integer({ min: -300, max: 300 }), fc.integer(), fc.maxSafeInteger()).map(String);
const number = fc.oneof(
  whole,
  fc.integer().map((drawn) => String(drawn / 1_000)),
);
const text = fc.uint8Array({ maxLength: 40 }).map((bytes) => `'${[...bytes].map((byte) => `\\${byte}`).join('')}'`);
/** Tables have one named field at most: the order of more is open. */
const { literal } = fc.letrec<{ literal: string }>((tie) => ({
  literal: fc.oneof(
    { maxDepth: 3 },
    number,
    text,
    fc.constantFrom('true', 'false', 'nil'),
    fc.array(tie('literal'), { maxLength: 4 }).map((items) => `{${items.join()}}`),
    tie('literal').map((item) => `{field=${item}}`),
  ),
}));

/** A script that returns the expression, with the drawn parts in the places of `?`. */
function returning(expression: string, ...parts: readonly fc.Arbitrary<string>[]): Family['steps'] {
  const script = fc
    .tuple(...parts)
    .map((drawn) => drawn.reduce((code, part) => code.replace('?', () => part), expression));
  return step(
    command(
      'EVAL',
      script.map((code) => `return ${code}`),
      '0',
    ),
  );
}

const format = fc
  .tuple(fc.constantFrom('<', '>'), fc.constantFrom(...'bBhHiIlLfd', 'i3'))
  .map((parts) => parts.join(''));

export const luaFamily: Family = {
  name: 'values of Lua',
  mixed: false,
  steps: mix(
    [3, returning('?', literal)],
    [2, returning('?(?)', fc.constantFrom('cjson.encode', 'cmsgpack.pack'), literal)],
    [1, returning('cjson.decode(cjson.encode(?))', literal)],
    [1, returning('cmsgpack.unpack(cmsgpack.pack(?))', literal)],
    [1, returning("struct.pack('??', ?, ?)", format, format, whole, number)],
    [
      1,
      returning(
        "{struct.unpack('?', struct.pack('<l', ?))}",
        format.filter((each) => !/[fdL]|>l/.test(each)),
        whole,
      ),
    ],
    [
      1,
      returning(
        'bit.?(?, ?)',
        fc.constantFrom('band', 'bor', 'bxor', 'lshift', 'rshift', 'arshift', 'rol', 'bswap'),
        fc.integer().map(String),
        fc.nat(40).map(String),
      ),
    ],
    [1, returning('{tostring(?), redis.sha1hex(?)}', number, text)],
  ),
};
