import * as fc from 'fast-check';
import {
  Compare,
  command,
  count,
  type Family,
  maybe,
  mix,
  type Step,
  some,
  someOf,
  step,
  value,
  type Word,
  word,
} from './family.test-support.ts';

const LARGEST = '18446744073709551615';
const key = fc.constantFrom('{t}a', '{t}a', '{t}a', '{t}b');
const group = fc.constantFrom('g', 'g', 'g', 'STREAMS');
const consumer = fc.constantFrom('c', 'd', 'long'.repeat(500));
const id = fc.oneof(
  { weight: 20, arbitrary: fc.nat(8).map((sequence) => `1-${sequence}`) },
  { weight: 4, arbitrary: fc.constantFrom('0', '0-1', '1') },
  {
    weight: 1,
    arbitrary: fc.constantFrom('2', LARGEST, `1-${LARGEST}`, `${LARGEST}0`, '-', '+', 'x', '', '1-', '01-+2'),
  },
);
const bound = (end: string) =>
  fc.oneof(
    fc.constant(end),
    id,
    id.map((text) => `(${text}`),
  );
const threshold = fc.oneof(command('MAXLEN', maybe('='), count), command('MINID', maybe('='), id));
const position = fc.oneof(id, fc.constantFrom('0', '$'));
/** Nothing gets that old during a test. */
const idle = fc.constantFrom('0', '0', '0', '-1', '3600000', 'x');

/** Redis 7.0 creates a consumer only when it gets an entry, 7.2 always. The first step is the one that may be damaged. */
function asConsumer(make: (key: string, group: string, consumer: string) => fc.Arbitrary<Word[]>): Family['steps'] {
  return fc.tuple(key, group, consumer).chain((names) =>
    make(...names).map((drawn): Step[] =>
      [['XLEN', names[0]], ['XGROUP', 'CREATECONSUMER', ...names], drawn].map((words) => ({
        words,
        compare: Compare.exact,
      })),
    ),
  );
}

const claimOptions = command(
  maybe('IDLE', '7200000'),
  maybe('RETRYCOUNT', fc.nat(5).map(String)),
  maybe(word('JUSTID')),
  maybe('LASTID', id),
);

/** Leaves out times, the radix tree, and what Redis counts of IDMP and XNACK. */
export function comparableInfo(reply: string): string {
  return reply
    .replaceAll(
      /\$\d+\r\n(radix-tree-\w+|idle|inactive|seen-time|active-time|idmp-\w+|[ip]ids-\w+|nacked-count)\r\n:-?\d+\r\n/g,
      '',
    )
    .replaceAll(/[*%]\d+\r\n(?=\$4\r\nname|\$6\r\nlength)/g, '')
    .replaceAll(/:\d{13}\r/g, ':time\r');
}

export const streamFamily: Family = {
  name: 'stream',
  steps: mix(
    [14, step(command('XADD', key, '1-*', someOf(1, 2, value, value)))],
    [3, step(command('XADD', key, maybe('NOMKSTREAM'), maybe(threshold), id, 'f', value))],
    [1, step(command('XTRIM', key, threshold, maybe('LIMIT', count)))],
    [3, step(command('XDEL', key, some(id, 1, 2)))],
    [1, step(command('XSETID', key, id, maybe('ENTRIESADDED', fc.nat(20).map(String)), maybe('MAXDELETEDID', id)))],
    [2, step(command('XRANGE', key, bound('-'), bound('+'), maybe('COUNT', count)))],
    [2, step(command('XREVRANGE', key, bound('+'), bound('-'), maybe('COUNT', count)))],
    [
      2,
      step(
        command('XREAD', maybe('COUNT', count), 'STREAMS', key, key, position, fc.oneof(position, fc.constant('+'))),
      ),
    ],
    [6, step(command('XGROUP', 'CREATE', key, group, position, maybe('MKSTREAM')))],
    [1, step(command('XGROUP', 'SETID', key, group, position, maybe('ENTRIESREAD', fc.nat(3).map(String))))],
    [1, step(command('XGROUP', 'DESTROY', key, group))],
    [1, step(command('XGROUP', 'DELCONSUMER', key, group, consumer))],
    [
      8,
      asConsumer((k, g, c) =>
        command('XREADGROUP', 'GROUP', g, c, maybe('COUNT', count), maybe('NOACK'), 'STREAMS', k, '>'),
      ),
    ],
    [3, asConsumer((k, g, c) => command('XREADGROUP', 'GROUP', g, c, maybe('COUNT', count), 'STREAMS', k, id))],
    [3, asConsumer((k, g, c) => command('XCLAIM', k, g, c, idle, some(id, 1, 3), claimOptions))],
    [1, asConsumer((k, g, c) => command('XCLAIM', k, g, c, idle, id, 'FORCE'))],
    [
      3,
      asConsumer((k, g, c) => command('XAUTOCLAIM', k, g, c, idle, bound('-'), maybe('COUNT', count), maybe('JUSTID'))),
    ],
    [3, step(command('XACK', key, group, some(id, 1, 3)))],
    [2, step(command('XPENDING', key, group))],
    [3, step(command('XPENDING', key, group, maybe('IDLE', idle), bound('-'), bound('+'), count, maybe(consumer)))],
    [4, step(command('XINFO', 'STREAM', key, maybe('FULL', maybe('COUNT', count))))],
    [3, step(command('XINFO', 'GROUPS', key))],
    [1, step(command('XINFO', 'CONSUMERS', key, group))],
  ),
  normalize: ({ words }, reply) => {
    if (reply.startsWith('-ERR Unbalanced')) return 'unbalanced';
    if (words[0] === 'XPENDING') return reply.replaceAll(/:\d+\r\n(?=:)/g, ':idle\r\n');
    return words[0] === 'XINFO' ? comparableInfo(reply) : reply;
  },
};

const rule = maybe(word('KEEPREF', 'DELREF', 'ACKED'));
const countedIds = some(id, 1, 3).map((ids): Word[] => ['IDS', String(ids.length), ...ids]);

export const streamReferencesFamily: Family = {
  ...streamFamily,
  name: 'stream entries and their references',
  isOnlyInRedis: true,
  mixed: false,
  steps: mix(
    [4, step(command('XADD', key, '1-*', 'f', 'v'))],
    [1, step(command('XADD', key, rule, 'MAXLEN', fc.nat(4).map(String), '1-*', 'f', 'v'))],
    [1, step(command('XTRIM', key, threshold, rule))],
    [2, step(command('XDELEX', key, rule, countedIds))],
    [2, step(command('XACKDEL', key, group, rule, countedIds))],
    [2, step(command('XGROUP', 'CREATE', key, group, '0'))],
    [3, step(command('XREADGROUP', 'GROUP', group, consumer, 'COUNT', '2', 'STREAMS', key, '>'))],
    [1, step(command('XACK', key, group, id))],
    [3, step(command('XINFO', 'STREAM', key, 'FULL'))],
  ),
};

const producer = fc.constantFrom('p', 'q', '');
const letter = fc.constantFrom('a', 'b', 'c');

/** Ids that XADD makes from the time are left out, so the stream is looked at through its counters. */
export const streamProducersFamily: Family = {
  name: 'idempotent XADD',
  isOnlyInRedis: true,
  mixed: false,
  steps: mix(
    [
      8,
      step(
        command(
          'XADD',
          key,
          maybe('MAXLEN', '3'),
          'IDMP',
          producer,
          letter,
          fc.constantFrom('*', '*', '*', '1-*'),
          'f',
          'v',
        ),
      ),
    ],
    [4, step(command('XADD', key, 'IDMPAUTO', producer, '*', someOf(1, 2, letter, fc.constant('v'))))],
    [
      1,
      step(
        command(
          'XCFGSET',
          key,
          maybe('IDMP-MAXSIZE', fc.nat(3).map(String)),
          maybe('IDMP-DURATION', fc.constantFrom('0', '3600')),
        ),
      ),
    ],
    [4, step(command('XINFO', 'STREAM', key))],
  ),
  normalize: (_step, reply) => reply.replaceAll(/\$\d+\r\n\d{13}-\d+\r\n|radix-tree-\w+\r\n:\d+/g, 'any'),
};

export const streamReleaseFamily: Family = {
  name: 'released and claimed stream entries',
  isOnlyInRedis: true,
  mixed: false,
  prelude: [['XGROUP', 'CREATE', '{t}a', 'g', '0', 'MKSTREAM']],
  steps: mix(
    [5, step(command('XADD', key, '1-*', 'f', 'v'))],
    [1, step(command('XDEL', key, id))],
    [2, step(command('XREADGROUP', 'GROUP', group, consumer, 'COUNT', '2', 'STREAMS', key, '>'))],
    [3, step(command('XREADGROUP', 'GROUP', group, consumer, 'CLAIM', idle, maybe('NOACK'), 'STREAMS', key, '>'))],
    [
      5,
      step(
        command(
          'XNACK',
          key,
          group,
          word('SILENT', 'FAIL', 'FATAL'),
          countedIds,
          maybe('RETRYCOUNT', count),
          maybe('FORCE'),
        ),
      ),
    ],
    [1, step(command('XAUTOCLAIM', key, group, consumer, idle, '-'))],
    [1, step(command('XACK', key, group, id))],
    [1, step(command('XPENDING', key, group))],
    [2, step(command('XPENDING', key, group, maybe('IDLE', idle), '-', '+', '20'))],
    [2, step(command('XINFO', 'STREAM', key, 'FULL'))],
  ),
  normalize(each, reply) {
    if (each.words[0] !== 'XREADGROUP') return streamFamily.normalize?.(each, reply) ?? reply;
    // The order of claimed entries follows from the times.
    return reply
      .replaceAll(/:\d+\r\n(?=:)/g, '')
      .split('*4\r\n')
      .sort()
      .join();
  },
};
