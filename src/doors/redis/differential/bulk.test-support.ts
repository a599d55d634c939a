/** Enough keys and elements to cross the thresholds that a test has shrunk. */
import * as fc from 'fast-check';
import { Compare, command, type Family, mix, step, value } from './family.test-support.ts';

const number = fc.nat(300).map(String);
const rank = fc.integer({ min: -150, max: 150 }).map(String);
const few = fc.integer({ min: 1, max: 40 }).map(String);
const many = (...parts: fc.Arbitrary<string>[]): fc.Arbitrary<string[]> =>
  fc.array(fc.tuple(...parts), { minLength: 1, maxLength: 60, size: 'max' }).map((list) => list.flat());
const oneOf = fc.constantFrom<string[]>;

const spread = fc.nat(40).map((index) => `key:${index}`);
const tagged = number.map((index) => `{tag}${index}`);

export const spreadFamily: Family = {
  name: 'keys of all tablets',
  mixed: false,
  steps: mix(
    [20, step(command(oneOf('SET', 'APPEND', 'GETSET'), spread, value))],
    [20, step(command(oneOf('GET', 'INCR', 'GETDEL'), spread))],
    [2, step(command('MSET', many(tagged, number)))],
    [2, step(command(oneOf('MGET', 'EXISTS', 'DEL'), many(fc.oneof(spread, tagged))))],
    [1, step(command('DBSIZE'))],
    [1, step(command('KEYS', '*'), Compare.unordered)],
    [
      3,
      spread.map((key) =>
        [['MULTI'], ['APPEND', key, '1'], ['GET', key], ['EXEC']].map((words) => ({ words, compare: Compare.exact })),
      ),
    ],
  ),
};

const twoOf = (tag: string): fc.Arbitrary<string> => oneOf(`{${tag}}1`, `{${tag}}1`, `{${tag}}2`);
const [sorted, list, set, hash] = [twoOf('z'), twoOf('l'), twoOf('s'), twoOf('h')];
const consumer = oneOf('anna', 'ben');
const ADD_ENTRIES = "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], '0-*', 'n', i) end";
const id = number.map((sequence) => `0-${sequence}`);

export const largeFamily: Family = {
  name: 'large collections',
  mixed: false,
  prelude: [['XGROUP', 'CREATE', 'x', 'g', '0', 'MKSTREAM']],
  steps: mix(
    [6, step(command('ZADD', sorted, many(number, number)))],
    [2, step(command('ZREM', sorted, many(number)))],
    [4, step(command(oneOf('ZRANGE', 'ZREVRANGE', 'ZCOUNT', 'ZREMRANGEBYRANK'), sorted, rank, rank))],
    [2, step(command(oneOf('ZRANK', 'ZPOPMIN', 'ZPOPMAX'), sorted, few))],
    [1, step(command('ZUNIONSTORE', sorted, '2', sorted, sorted))],
    [5, step(command(oneOf('LPUSH', 'RPUSH'), list, many(few)))],
    [3, step(command('LINSERT', list, oneOf('BEFORE', 'AFTER'), few, few))],
    [5, step(command(oneOf('LRANGE', 'LRANGE', 'LTRIM', 'LSET'), list, rank, rank))],
    [2, step(command('LREM', list, rank, few))],
    [2, step(command(oneOf('LINDEX', 'LPOP', 'RPOP', 'LPOS'), list, few))],
    [2, step(command(oneOf('SADD', 'SADD', 'SREM'), set, many(number)))],
    [1, step(command(oneOf('SINTER', 'SDIFF', 'SUNION'), set, set), Compare.unordered)],
    [1, step(command('HSET', hash, many(number, number)))],
    [1, step(command('HGETALL', hash), Compare.pairs)],
    [4, step(fc.oneof(...[sorted, list, set, hash].map((key) => command('COPY', key, key, 'REPLACE'))))],
    [3, step(command('EVAL', ADD_ENTRIES, '1', 'x', few))],
    [3, step(command('XREADGROUP', 'GROUP', 'g', consumer, 'COUNT', few, 'STREAMS', 'x', oneOf('>', '>', '0')))],
    [2, step(command('XAUTOCLAIM', 'x', 'g', consumer, '0', oneOf('0', '0-20'), 'COUNT', few))],
    [1, step(command('XACK', 'x', 'g', many(id)))],
    [1, step(command('XTRIM', 'x', 'MAXLEN', few))],
    [1, step(command('XGROUP', 'DELCONSUMER', 'x', 'g', consumer))],
    [1, step(command('XPENDING', 'x', 'g'))],
  ),
};
