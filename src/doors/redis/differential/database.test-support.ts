/** Commands between databases. `disturbed` adds the keys of other types. */
import * as fc from 'fast-check';
import { Compare, command, type Family, key, maybe, mix, some, step, value } from './family.test-support.ts';

const database = fc.oneof({ weight: 12, arbitrary: fc.constantFrom('0', '1', '15') }, fc.constantFrom('16', '-1', 'x'));

export const databaseFamily: Family = {
  name: 'databases',
  steps: mix(
    [4, step(command('SELECT', database))],
    [4, step(command('MOVE', key, database))],
    [3, step(command('COPY', key, key, 'DB', database, maybe('REPLACE')))],
    [2, step(command('SWAPDB', database, database))],
    [3, step(command('SET', key, value, maybe('EXAT', '9000000000')))],
    [3, step(command('RPUSH', key, some(value, 1, 4)))],
    [3, step(command(fc.constantFrom('GET', 'TTL'), key))],
    [2, step(command('LRANGE', key, '0', '-1'))],
    [2, step(command('KEYS', '*'), Compare.unordered)],
    [1, step(command(fc.constantFrom('DBSIZE', 'FLUSHDB')))],
  ),
};
