/** FUNCTION and FCALL: libraries of functions, which all nodes have. What runs them is in scripting/. */

import { globMatches } from '../keys/glob.ts';
import { replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { Constant, type ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { readFunctions, writeFunctions } from '../rdb/functions.ts';
import { RdbError } from '../rdb/rdb-error.ts';
import { isDump } from '../rdb/value.ts';
import type { LibraryRecord } from '../scripting/function-store.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { CommandFlag, CommandSpec } from '../table/command-spec.ts';
import { helpCommand } from '../table/help.ts';
import { changesAll, checkFlushOption, NOT_BUSY, runsScript } from './scripting.ts';

export const functionCall = runsScript('FCALL', '7.0.0', 'Runs a function.', false, (context) =>
  context.scripts.runFunction(context, false),
);
export const functionCallReadOnly = runsScript(
  'FCALL_RO',
  '7.0.0',
  'Runs a function that only reads.',
  true,
  (context) => context.scripts.runFunction(context, true),
);

const plainFlags: readonly CommandFlag[] = ['noscript'];
const shared = { group: 'scripting', since: '7.0.0', categories: ['scripting'] } as const;
const toAllShards = ['request_policy:all_shards', 'response_policy:all_succeeded'];

/** A change of what all nodes have. */
function change(
  name: string,
  arity: number,
  summary: string,
  flags: readonly CommandFlag[],
  run: (connection: ClientConnection, request: Request) => Promise<Buffer>,
): CommandSpec {
  return {
    ...shared,
    name,
    summary,
    complexity: 'O(N), N bytes of the libraries',
    arity,
    flags,
    tips: toAllShards,
    start(connection: ClientConnection, request: Request, pending: PendingReply): void {
      changesAll(pending, run(connection, request));
    },
  };
}

async function load({ door, kind }: ClientConnection, request: Request): Promise<Buffer> {
  const isReplace = request.count === 4 && request.word(2) === 'REPLACE';
  if (request.count > 3 && !isReplace) throw replyError(`ERR Unknown option given: ${request.string(2)}`);
  const library = door.scripts.checkLibrary(Buffer.from(request.bytes(request.count - 1)));
  await door.scripts.functions.load([library], isReplace ? 'REPLACE' : 'NEW', kind === 'cluster');
  return Buffer.from(`$${library.name.length}\r\n${library.name}\r\n`, 'latin1');
}

async function restore({ door, kind }: ClientConnection, request: Request): Promise<Buffer> {
  const word = request.count === 3 ? 'APPEND' : request.word(3);
  const policy = (['FLUSH', 'APPEND', 'REPLACE'] as const).find((each) => each === word);
  if (request.count > 4 || policy === undefined) {
    throw replyError('ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.');
  }
  const bytes = request.bytes(2);
  if (!isDump(bytes)) throw replyError('ERR DUMP payload version or checksum are wrong');
  const libraries = readOrRefuse(bytes).map((code) => door.scripts.checkLibrary(code));
  await door.scripts.functions.load(libraries, policy, kind === 'cluster');
  return Constant.ok;
}

function readOrRefuse(bytes: Buffer): Buffer[] {
  try {
    return readFunctions(bytes);
  } catch (error) {
    if (error instanceof RdbError) throw replyError('ERR given type is not a function');
    throw error;
  }
}

interface ListOptions {
  readonly pattern: string;
  readonly withCode: boolean;
}

function listOptions(request: Request): ListOptions {
  let pattern = '*';
  let withCode = false;
  for (let index = 2; index < request.count; index += 1) {
    const word = request.word(index);
    if (word === 'WITHCODE' && !withCode) withCode = true;
    else if (word === 'LIBRARYNAME') {
      index += 1;
      if (index >= request.count) throw replyError('ERR library name argument was not given');
      pattern = request.string(index);
    } else throw replyError(`ERR Unknown argument ${request.string(index)}`);
  }
  return { pattern, withCode };
}

function writeLibrary(reply: ReplyWriter, library: LibraryRecord, withCode: boolean): void {
  reply.map(withCode ? 4 : 3);
  reply.text('library_name');
  reply.text(library.name);
  reply.text('engine');
  reply.text('LUA');
  reply.text('functions');
  reply.array(library.functions.length);
  for (const { name, description, flags } of library.functions) {
    reply.map(3);
    reply.text('name');
    reply.text(name);
    reply.text('description');
    if (description === null) reply.null();
    else reply.text(description);
    reply.text('flags');
    reply.set(flags.length);
    for (const flag of flags) reply.status(flag);
  }
  if (!withCode) return;
  reply.text('library_code');
  reply.text(library.code);
}

export const functions = {
  ...shared,
  name: 'FUNCTION',
  summary: 'The libraries of functions that all nodes have.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  subcommands: [
    change('DELETE', 3, 'Removes a library.', ['write', 'noscript'], async ({ door, kind }, request) => {
      await door.scripts.functions.delete(request.string(2), kind === 'cluster');
      return Constant.ok;
    }),
    {
      ...shared,
      name: 'DUMP',
      summary: 'Returns all libraries as bytes that FUNCTION RESTORE takes, here and in Redis.',
      complexity: 'O(N), N bytes of the libraries',
      arity: 2,
      flags: plainFlags,
      answer({ door }: ClientConnection, _request: Request, reply: ReplyWriter): void {
        reply.bulk(writeFunctions(door.scripts.functions.libraries().map(({ code }) => Buffer.from(code, 'latin1'))));
      },
    },
    change('FLUSH', -2, 'Removes all libraries.', ['write', 'noscript'], async ({ door }, request) => {
      checkFlushOption(request, 'ERR FUNCTION FLUSH only supports SYNC|ASYNC option');
      await door.scripts.functions.flush();
      return Constant.ok;
    }),
    helpCommand(
      'FUNCTION',
      'scripting',
      '7.0.0',
      ['DELETE <library>', 'Remove a library from all nodes.'],
      ['DUMP', 'Return all libraries as bytes.'],
      ['FLUSH [ASYNC|SYNC]', 'Remove all libraries.'],
      ['KILL', 'Answer that none is running: see the setting busy-reply-threshold.'],
      ['LIST [LIBRARYNAME <pattern>] [WITHCODE]', 'List libraries and their functions.'],
      ['LOAD [REPLACE] <code>', 'Give all nodes a library.'],
      ['RESTORE <bytes> [FLUSH|APPEND|REPLACE]', 'Add the libraries that DUMP has returned.'],
      ['STATS', 'Count libraries and functions.'],
    ),
    {
      ...shared,
      name: 'KILL',
      summary: 'Says that none is running.',
      arity: 2,
      flags: ['noscript', 'allow_busy'],
      tips: ['request_policy:all_shards', 'response_policy:one_succeeded'],
      refusal: NOT_BUSY,
    },
    {
      ...shared,
      name: 'LIST',
      summary: 'Lists libraries and their functions.',
      complexity: 'O(N), N functions',
      arity: -2,
      flags: plainFlags,
      tips: ['nondeterministic_output_order'],
      answer({ door }: ClientConnection, request: Request, reply: ReplyWriter): void {
        const { pattern, withCode } = listOptions(request);
        const found = door.scripts.functions.libraries().filter(({ name }) => globMatches(pattern, name));
        reply.array(found.length);
        for (const library of found) writeLibrary(reply, library, withCode);
      },
    },
    change('LOAD', -3, 'Gives all nodes a library.', ['write', 'denyoom', 'noscript'], load),
    change('RESTORE', -3, 'Adds the libraries that DUMP has returned.', ['write', 'denyoom', 'noscript'], restore),
    {
      ...shared,
      name: 'STATS',
      summary: 'Counts libraries and functions.',
      complexity: 'O(1)',
      arity: 2,
      flags: ['noscript', 'allow_busy'],
      tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'],
      answer({ door }: ClientConnection, _request: Request, reply: ReplyWriter): void {
        const libraries = door.scripts.functions.libraries();
        reply.map(2);
        reply.text('running_script');
        reply.null();
        reply.text('engines');
        reply.map(1);
        reply.text('LUA');
        reply.map(2);
        reply.text('libraries_count');
        reply.integer(libraries.length);
        reply.text('functions_count');
        reply.integer(libraries.reduce((sum, library) => sum + library.functions.length, 0));
      },
    },
  ],
} as const satisfies CommandSpec;
