/** The rows of `npm run bench -- speed`. Those of a group share their servers, and its reads come first. */
import { KEY, MEMBER, SCORE, valueText } from '../load/requests.ts';
import { VALUE_BYTES } from '../measure/points.ts';
import { atSinglePorts, type Command, commandWork, fillBy, MEMBERS, rankWork } from './command-work.ts';
import { cqlWork } from './cql-work.ts';
import { BULLMQ_WORK, sharedWork } from './library-work.ts';
import { type Layout, ONE_NODE, THREE_NODES } from './subjects.ts';
import type { Work } from './work.ts';

export interface Row {
  readonly name: string;
  readonly title: string;
  readonly work: Work;
  /** What the rate is divided by: that of another subject, or of other work on the same one. */
  readonly over: 'redis' | 'commit' | { readonly name: string; readonly work: Work };
  /** The same for all rows of a group, as are `layout` and `keys`. */
  readonly runsOnRedis: boolean;
  /** Three nodes without TLS when left out. */
  readonly layout?: Layout;
  readonly isWrite?: true;
  readonly keys?: number;
  readonly seconds?: number;
  readonly warmup?: number;
}

const PIPELINE = 16;
/** A tablet that is written without a pause may put off its flush for a minute. */
const WRITE_SECONDS = 65;
/** Has random digits, so that each write changes something. */
const VALUE = SCORE + valueText(VALUE_BYTES - SCORE.length);
const members = Array.from({ length: MEMBERS }, (_, index) => `${MEMBER.slice(0, -1)}${index}`);

const strings = fillBy('+', 'SET', KEY, VALUE);
const hashes = fillBy(':', 'HSET', KEY, ...members.flatMap((member) => [member, VALUE]));
const lists = fillBy(':', 'RPUSH', KEY, ...members.map(() => VALUE));
const sortedSets = fillBy(':', 'ZADD', KEY, ...members.flatMap((member, score) => [`${score}`, member]));

const GET: Command = { command: ['GET', KEY], expects: '$', isWrite: false, fill: strings, load: 'cheap' };
const SET: Command = { command: ['SET', KEY, VALUE], expects: '+', isWrite: true, fill: strings, load: 'cheap' };

function besideRedis(command: Command, pipeline: number): Row {
  const [verb = ''] = command.command;
  return {
    name: verb.toLowerCase() + (pipeline > 1 ? `-p${pipeline}` : ''),
    title: verb + (pipeline > 1 ? `, pipeline ${pipeline}` : ''),
    work: commandWork(command, pipeline),
    over: 'redis',
    runsOnRedis: true,
    ...(command.isWrite && { isWrite: true, seconds: WRITE_SECONDS }),
  };
}

function plainAndPipelined(...commands: Command[]): Row[] {
  return commands.flatMap((command) => [besideRedis(command, 1), besideRedis(command, PIPELINE)]);
}

function underNodeLoad(command: Command): Row[] {
  return plainAndPipelined({ ...command, load: 'node' }).map((row) => ({
    ...row,
    name: `${row.name}-node`,
    title: `${row.title}, by Node's sockets`,
  }));
}

const LONE_GET: Row = { ...besideRedis({ ...GET, clients: 1 }, 1), name: 'get-lone', title: 'GET, one client' };
const STRINGS = [...plainAndPipelined(GET), LONE_GET, ...plainAndPipelined(SET)];
const STRINGS_UNDER_BOTH_LOADS = [...STRINGS, ...[GET, SET].flatMap(underNodeLoad)].toSorted(
  (a, b) => Number(a.isWrite ?? false) - Number(b.isWrite ?? false),
);

function stringsOn(group: string, what: string, layout: Layout): Row[] {
  return STRINGS.map((row) => ({ ...row, name: `${group}-${row.name}`, title: `${row.title}, ${what}`, layout }));
}

function million(row: Row): Row {
  return { ...row, name: `million-${row.name}`, title: `${row.title}, a million keys`, keys: 1_000_000 };
}

/** More than a read cache holds without growing. The keys enter it as they are written, and the longer warm-up reads those that did not. */
function fourMillion(row: Row): Row {
  const title = `${row.title}, four million keys`;
  return { ...row, name: `four-million-${row.name}`, title, keys: 4_000_000, warmup: 3 };
}

function single(command: Command): Row {
  const { name, title, work } = besideRedis(command, PIPELINE);
  return {
    name: `single-${name}`,
    title: `${title}, single-endpoint port`,
    work: atSinglePorts(work),
    over: { name: 'cluster port', work },
    runsOnRedis: false,
  };
}

function shared(other: Parameters<typeof sharedWork>[0], what: string): Row {
  const over = other === 'incr' ? 'commit' : { name: 'plain INCR', work: sharedWork('incr') };
  return {
    name: `shared-${other}`,
    title: `${what}, one ioredis connection`,
    work: sharedWork(other),
    over,
    runsOnRedis: false,
  };
}

function cql(point: Parameters<typeof cqlWork>[0]): Row {
  return {
    name: `cql-${point}`,
    title: `CQL ${point.toUpperCase()} of one row`,
    work: cqlWork(point),
    over: 'commit',
    runsOnRedis: false,
  };
}

export const GROUPS: Readonly<Record<string, readonly Row[]>> = {
  strings: STRINGS_UNDER_BOTH_LOADS,
  million: STRINGS_UNDER_BOTH_LOADS.map(million),
  tls: stringsOn('tls', 'TLS everywhere', { ...THREE_NODES, hasTls: true }),
  one: stringsOn('one', 'one node', ONE_NODE),
  'one-tls': stringsOn('one-tls', 'one node with TLS', { ...ONE_NODE, hasTls: true }),
  'four-million': [besideRedis(GET, PIPELINE), besideRedis(GET, 1), besideRedis(SET, PIPELINE)].map(fourMillion),
  hashes: plainAndPipelined(
    { command: ['HGET', KEY, MEMBER], expects: '$', isWrite: false, fill: hashes },
    { command: ['HSET', KEY, MEMBER, VALUE], expects: ':', isWrite: true, fill: hashes },
  ),
  lists: plainAndPipelined(
    { command: ['LRANGE', KEY, '0', `${MEMBERS - 1}`], expects: '*', isWrite: false, fill: lists },
    { command: ['LPUSH', KEY, VALUE], expects: ':', isWrite: true, fill: lists },
  ),
  zsets: plainAndPipelined(
    { command: ['ZRANGE', KEY, '0', `${MEMBERS - 1}`], expects: '*', isWrite: false, fill: sortedSets },
    { command: ['ZADD', KEY, SCORE, MEMBER], expects: ':', isWrite: true, fill: sortedSets },
  ),
  ranks: [
    {
      name: 'zrank',
      title: 'ZRANK among a million',
      work: rankWork(),
      over: 'redis',
      runsOnRedis: true,
      keys: 1_000_000,
    },
  ],
  single: [GET, SET].map(single),
  shared: [
    shared('incr', 'INCR'),
    shared('script', 'INCR and a script'),
    shared('publish', 'INCR and PUBLISH to a subscriber on another node'),
    shared('publish-unheard', 'INCR and PUBLISH to nobody'),
    shared('mget', 'INCR and MGET of two keys'),
  ],
  queues: [
    {
      name: 'bullmq',
      title: 'BullMQ jobs (Redis without WAIT)',
      work: BULLMQ_WORK,
      over: 'redis',
      runsOnRedis: true,
      seconds: 10,
    },
  ],
  cql: [cql('select'), cql('insert')],
};
