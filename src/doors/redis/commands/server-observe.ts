/** MONITOR, SLOWLOG, COMMANDLOG, MEMORY, MODULE: what tools ask; measurements are in the node's Prometheus metrics. */

import { ErrorText, replyError } from '../protocol/errors.ts';
import { type ReplyTree, writeTree } from '../protocol/reply-tree.ts';
import { Constant } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { MODULES } from '../protocol/version.ts';
import { limitOf, memoryNow } from '../server/info.ts';
import type { CommandFlag, CommandSpec } from '../table/command-spec.ts';
import { helpCommand } from '../table/help.ts';
import { memoryUsage } from './generic-object.ts';
import { type Answer, serverSubcommand } from './server-subcommand.ts';

const administrative: readonly CommandFlag[] = ['admin', 'loading', 'stale'];

const ok: Answer = (_connection, _request, reply) => reply.ok();

export const monitor = {
  name: 'MONITOR',
  group: 'server',
  since: '1.0.0',
  summary: "Streams the commands of this node's clients.",
  arity: 1,
  flags: ['admin', 'noscript', 'loading', 'stale'],
  note: 'Commands inside scripts are not shown, and long arguments are cut.',
  start(connection, _request, pending): void {
    connection.pushBehind(pending);
    connection.door.monitors.add(connection);
    pending.finishWith(Constant.ok);
  },
} as const satisfies CommandSpec;

/** The sub-commands of a log. `extra`: how many arguments choose the log. */
function logCommands(
  name: string,
  since: string,
  extra: number,
  logOf: (slow: ReplyTree[], request: Request) => ReplyTree[],
): CommandSpec[] {
  const get: Answer = ({ door }, request, reply) => {
    if (request.count > 3 + extra) throw replyError(ErrorText.syntax);
    const count = request.count === 2 ? 10n : request.integer(2);
    if (count === undefined || count < -1n) throw replyError('ERR count should be greater than or equal to -1');
    const newestFirst = [...logOf(door.executor.slowLog.entries, request)].reverse();
    writeTree(reply, count < 0n ? newestFirst : newestFirst.slice(0, Number(count)));
  };
  const type = ' <type>'.repeat(extra);
  return [
    serverSubcommand('GET', since, extra === 0 ? -2 : 4, 'Returns the newest entries.', administrative, get),
    helpCommand(
      name,
      'server',
      since,
      [`GET <count>${type}`, 'Return the newest entries.'],
      [`LEN${type}`, 'Count the entries.'],
      [`RESET${type}`, 'Forget them.'],
    ),
    serverSubcommand('LEN', since, 2 + extra, 'Counts the entries.', administrative, ({ door }, request, reply) =>
      reply.integer(logOf(door.executor.slowLog.entries, request).length),
    ),
    serverSubcommand('RESET', since, 2 + extra, 'Empties the log.', administrative, ({ door }, request, reply) => {
      logOf(door.executor.slowLog.entries, request).length = 0;
      reply.ok();
    }),
  ];
}

export const slowlog = {
  name: 'SLOWLOG',
  group: 'server',
  since: '2.2.12',
  summary: 'The log of commands on keys that took long to evaluate.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  note: "Kept by the key's leader. Transactions and other compound commands appear as steps such as `@EXEC`.",
  subcommands: logCommands('SLOWLOG', '2.2.12', 0, (slow) => slow),
} as const satisfies CommandSpec;

export const commandlog = {
  ...slowlog,
  name: 'COMMANDLOG',
  since: '8.1.0',
  note: 'The type `slow` is SLOWLOG. Large requests and replies are not logged.',
  subcommands: logCommands('COMMANDLOG', '8.1.0', 1, (slow, request) =>
    request.word(request.count - 1) === 'SLOW' ? slow : [],
  ),
} as const satisfies CommandSpec;

const memoryDoctor: Answer = (connection, _request, reply) => {
  const limit = limitOf(connection);
  const lines = [`This node holds ${memoryNow().resident} bytes of memory. Keys are stored on disk.`];
  if (limit !== undefined)
    lines.push(
      `The keys under this database's limit take ${limit.usedBytes} bytes; maxmemory is ${limit.policy.bytes_max}.`,
    );
  if (limit?.isExhausted) lines.push('Writes are refused: raise maxmemory, change maxmemory-policy or delete keys.');
  reply.verbatim(`${lines.join('\n')}\n`);
};

const memoryStats: Answer = (connection, _request, reply) => {
  const memory = memoryNow();
  const pairs: readonly (readonly [string, number])[] = [
    ['peak.allocated', memory.peak],
    ['total.allocated', memory.used],
    ['startup.allocated', 0],
    ['replication.backlog', 0],
    ['clients.slaves', 0],
    [
      'clients.normal',
      connection.door.clients.all().reduce((sum, each) => sum + each.inputBytes + each.outputBytes, 0),
    ],
    ['aof.buffer', 0],
    ['overhead.total', memory.heap],
    ['dataset.bytes', limitOf(connection)?.usedBytes ?? memory.used - memory.heap],
    ['allocator.allocated', memory.used],
    ['allocator.active', memory.used],
    ['allocator.resident', memory.resident],
  ];
  reply.map(pairs.length + 1);
  for (const [name, value] of pairs) {
    reply.text(name);
    reply.integer(value);
  }
  reply.text('fragmentation');
  reply.double(memory.used === 0 ? 1 : memory.resident / memory.used);
};

export const memory = {
  name: 'MEMORY',
  group: 'server',
  since: '4.0.0',
  summary: 'Tells about memory.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  subcommands: [
    serverSubcommand('DOCTOR', '4.0.0', 2, 'Sums up the use of memory.', [], memoryDoctor),
    helpCommand(
      'MEMORY',
      'server',
      '4.0.0',
      ['USAGE <key> [SAMPLES <count>]', 'Estimate the bytes that a key takes on each replica.'],
      ['STATS', "Tell about the node's memory."],
    ),
    serverSubcommand('MALLOC-STATS', '4.0.0', 2, 'The allocator tells nothing.', [], (_connection, _request, reply) =>
      reply.verbatim('Stats not supported for the current allocator'),
    ),
    serverSubcommand('PURGE', '4.0.0', 2, 'Nothing to do.', [], ok),
    serverSubcommand('STATS', '4.0.0', 2, "Tells about the node's memory.", [], memoryStats),
    memoryUsage,
  ],
} as const satisfies CommandSpec;

const NO_MODULES = 'ERR modules cannot be loaded here';

function refusedModule(name: string, since: string, arity: number): CommandSpec {
  return {
    name,
    group: 'server',
    since,
    summary: 'Not supported.',
    arity,
    flags: ['admin', 'noscript', 'no_async_loading'],
    refusal: NO_MODULES,
  };
}

export const moduleCommand = {
  name: 'MODULE',
  group: 'server',
  since: '4.0.0',
  summary: 'Modules: JSON and search are built in, and no others can be loaded.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  subcommands: [
    helpCommand('MODULE', 'server', '5.0.0', ['LIST', 'List what is built in.']),
    serverSubcommand(
      'LIST',
      '4.0.0',
      2,
      'Lists what is built in.',
      ['admin', 'noscript'],
      (_connection, _request, reply) =>
        writeTree(
          reply,
          MODULES.map(({ name, version }) => ({ name, ver: version, path: '', args: [] })),
        ),
    ),
    refusedModule('LOAD', '4.0.0', -3),
    refusedModule('LOADEX', '7.0.0', -3),
    refusedModule('UNLOAD', '4.0.0', 3),
  ],
} as const satisfies CommandSpec;
