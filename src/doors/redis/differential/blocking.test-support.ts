/** Blocking commands inside MULTI, where they do not wait. Waiting is compared in blocking/blocking.test.ts. */
import * as fc from 'fast-check';
import {
  Compare,
  command,
  count,
  countedKeys,
  type Family,
  key,
  maybe,
  member,
  mix,
  some,
  step,
  value,
  word,
} from './family.test-support.ts';

const timeout = fc.constantFrom('0', '1', '0.5', '10', '1e2', '-1', 'x', '');
const side = word('LEFT', 'RIGHT');

const blocking = fc.oneof(
  command(word('BLPOP', 'BRPOP', 'BZPOPMIN', 'BZPOPMAX'), some(key, 1, 3), timeout),
  command('BLMOVE', key, key, side, side, timeout),
  command('BRPOPLPUSH', key, key, timeout),
  command('BLMPOP', timeout, countedKeys, side, maybe('COUNT', count)),
  command('BZMPOP', timeout, countedKeys, word('MIN', 'MAX'), maybe('COUNT', count)),
);

export const blockingFamily: Family = {
  name: 'blocking',
  // A damaged MULTI would let the command wait.
  mixed: false,
  steps: mix(
    [10, blocking.map((drawn) => [['MULTI'], drawn, ['EXEC']].map((words) => ({ words, compare: Compare.exact })))],
    [2, step(command('RPUSH', key, some(value, 1, 4)))],
    [2, step(command('ZADD', key, fc.nat(5).map(String), member))],
    [1, step(command('LRANGE', key, '0', '-1'))],
    [1, step(command('DEL', key))],
  ),
};
