/** What Redis 8 has added to strings, bitmaps and sorted sets, and the fields that expire, which Valkey has too. */
import * as fc from 'fast-check';
import {
  Compare,
  command,
  type Family,
  key,
  maybe,
  mix,
  score,
  some,
  step,
  value,
  type Word,
  word,
} from './family.test-support.ts';

/** Every range of lengths that XXH3 treats in its own way. */
const bytes = fc
  .oneof(fc.nat(20), fc.nat(260), fc.nat(3_000), fc.constantFrom(128, 129, 240, 241, 1_024, 1_025, 2_048))
  .chain((length) => fc.uint8Array({ minLength: length, maxLength: length }))
  .map((array) => Buffer.from(array));
const letter = fc.constantFrom('', 'a', 'b');
/** Of '' and of 'a'. */
const digest = fc.constantFrom('2d06800538d394c2', 'E6C632B61E964E1F', 'short');
const comparison = fc.oneof(command(word('IFEQ', 'IFNE'), letter), command(word('IFDEQ', 'IFDNE'), digest));

export const redis8Family: Family = {
  name: 'additions of Redis 8',
  isOnlyInRedis: true,
  mixed: false,
  steps: mix(
    [
      4,
      fc.tuple(key, bytes).map(([name, text]) =>
        [
          ['SET', name, text],
          ['DIGEST', name],
        ].map((words) => ({ words, compare: Compare.exact })),
      ),
    ],
    [2, step(command('SET', key, letter))],
    [3, step(command('SET', key, letter, comparison))],
    [2, step(command('DELEX', key, maybe(comparison)))],
    [3, step(command('BITOP', word('DIFF', 'DIFF1', 'ANDOR', 'ONE'), key, some(key, 1, 3)))],
    [3, step(command('GET', key))],
    [2, step(command('ZADD', key, score, letter))],
    [
      1,
      step(
        command(
          word('ZUNION', 'ZINTER'),
          '2',
          key,
          key,
          maybe('WEIGHTS', '2', '3'),
          'AGGREGATE',
          'COUNT',
          'WITHSCORES',
        ),
      ),
    ],
  ),
};

const amount = fc.constantFrom(
  '-3',
  '0',
  '2',
  '7',
  '-3',
  '2',
  '1.5',
  '9223372036854775807',
  '-9223372036854775808',
  'x',
);
const fraction = fc.constantFrom('-3', '0.25', '1.5', '7');
const bounded = (by: string, number: fc.Arbitrary<string>) =>
  command(by, number, maybe('LBOUND', number), maybe('UBOUND', number), maybe('SATURATE'));
const lifetime = maybe(
  fc.oneof(command('PERSIST'), command('PXAT', fc.constantFrom('1', '4000000000000', '4100000000000'), maybe('ENX'))),
);

export const increxFamily: Family = {
  name: 'INCREX',
  isOnlyInRedis: true,
  mixed: false,
  steps: mix(
    [4, step(command('INCREX', 'whole', maybe(bounded('BYINT', amount)), lifetime))],
    [4, step(command('INCREX', 'float', bounded('BYFLOAT', fraction), lifetime))],
    [3, step(command(fc.constantFrom('GET', 'PEXPIRETIME'), fc.constantFrom('whole', 'float')))],
  ),
};

const field = fc.constantFrom('f', 'g', 'h');
const fields = some(field, 1, 2).map((names): Word[] => ['FIELDS', String(names.length), ...names]);
const moment = fc.constantFrom('1', '4000000000000', '4100000000000');
const expiry = fc.oneof(command('PXAT', moment), command('EX', fc.constantFrom('0', '-1')));

export const fieldExpiryFamily: Family = {
  name: 'fields that expire',
  mixed: false,
  steps: mix(
    [4, step(command('HSET', key, field, value))],
    [3, step(command('HPEXPIREAT', key, moment, maybe(fc.constantFrom('NX', 'XX', 'GT', 'LT')), fields))],
    [2, step(command('HGETEX', key, maybe(fc.oneof(expiry, command('PERSIST'))), fields))],
    [2, step(command('HSETEX', key, maybe(fc.constantFrom('FNX', 'FXX')), maybe(expiry), 'FIELDS', '1', field, value))],
    [4, step(command(fc.constantFrom('HPEXPIRETIME', 'HPERSIST', 'HGETDEL'), key, fields))],
    [2, step(command('HGETALL', key), Compare.pairs)],
  ),
};
