/** EVAL and its kind, and SCRIPT. Functions are in functions.ts, what runs them in scripting/. */

import { CatalogRefusal } from '../../../cluster/catalog/catalog.ts';
import { READ_ONLY_TEXT } from '../../../cluster/catalog/standby-record.ts';
import type { CommandContext } from '../execution/context.ts';
import { clientErrorText, ErrorText, replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { Constant, type ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { type CommandFlag, type CommandSpec, countedKeys } from '../table/command-spec.ts';
import { helpCommand } from '../table/help.ts';

const shared = { group: 'scripting', categories: ['scripting'] } as const;
const runFlags: readonly CommandFlag[] = ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys', 'movablekeys'];

export function runsScript(
  name: string,
  since: string,
  summary: string,
  isReadOnly: boolean,
  run: (context: CommandContext) => void,
): CommandSpec {
  return {
    ...shared,
    name,
    since,
    summary,
    complexity: 'Depends on the script that is executed.',
    arity: -3,
    flags: isReadOnly ? ['readonly', ...runFlags] : runFlags,
    isScript: true,
    keys: [isReadOnly ? countedKeys(2, 1, 'RO', 'access') : countedKeys(2, 1, 'RW', 'access', 'update')],
    run,
  };
}

export const evalText = runsScript('EVAL', '2.6.0', 'Runs a script in Lua.', false, (context) =>
  context.scripts.runText(context, false),
);
export const evalTextReadOnly = runsScript('EVAL_RO', '7.0.0', 'Runs a script that only reads.', true, (context) =>
  context.scripts.runText(context, true),
);
export const evalSha = runsScript('EVALSHA', '2.6.0', 'Runs a script by its hash.', false, (context) =>
  context.scripts.runKnown(context, false),
);
export const evalShaReadOnly = runsScript(
  'EVALSHA_RO',
  '7.0.0',
  'Runs a script that only reads by its hash.',
  true,
  (context) => context.scripts.runKnown(context, true),
);

/** Answers when all nodes know the change. */
export function changesAll(pending: PendingReply, change: Promise<Buffer>): void {
  change.then(
    (reply) => pending.finishWith(reply),
    (error: unknown) => pending.finishError(changeErrorText(error)),
  );
}

export function changeErrorText(error: unknown): string {
  const known = clientErrorText(error);
  if (known !== undefined) return known;
  const { name, message } = error as Error;
  if (message === READ_ONLY_TEXT) return ErrorText.readOnly;
  if (error instanceof CatalogRefusal) return message.startsWith('ERR ') ? message : `ERR ${message}`;
  return name === 'CatalogUnknown' ? `TIMEOUT the outcome is unknown: ${message}` : `CLUSTERDOWN ${message}`;
}

/** SYNC and ASYNC are the same here. */
export function checkFlushOption(request: Request, text: string): void {
  const isKnown = request.count === 2 || (request.count === 3 && ['SYNC', 'ASYNC'].includes(request.word(2)));
  if (!isKnown) throw replyError(text);
}

const plain = { ...shared, complexity: 'O(1)', flags: ['noscript'] as readonly CommandFlag[] };
export const NOT_BUSY = 'NOTBUSY No scripts in execution right now.';

export const script = {
  ...shared,
  name: 'SCRIPT',
  since: '2.6.0',
  summary: 'The scripts that all nodes know.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  subcommands: [
    {
      ...plain,
      name: 'DEBUG',
      since: '3.2.0',
      summary: 'Not supported.',
      arity: 3,
      refusal:
        'ERR scripts cannot be stepped through; use redis.log, which writes to the log of the node that runs the script',
    },
    {
      ...plain,
      name: 'EXISTS',
      since: '2.6.0',
      summary: 'Says which scripts are known.',
      complexity: 'O(N), N scripts asked for',
      arity: -3,
      tips: ['request_policy:all_shards', 'response_policy:agg_logical_and'],
      answer(connection: ClientConnection, request: Request, reply: ReplyWriter): void {
        reply.array(request.count - 2);
        for (let index = 2; index < request.count; index += 1) {
          reply.integer(connection.door.scripts.store.text(request.string(index).toLowerCase()) === undefined ? 0 : 1);
        }
      },
    },
    {
      ...plain,
      name: 'FLUSH',
      since: '2.6.0',
      summary: 'Forgets all scripts, on all nodes.',
      arity: -2,
      tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
      start(connection: ClientConnection, request: Request, pending: PendingReply): void {
        checkFlushOption(request, 'ERR SCRIPT FLUSH only support SYNC|ASYNC option');
        changesAll(
          pending,
          connection.door.scripts.store.flush().then(() => Constant.ok),
        );
      },
    },
    helpCommand(
      'SCRIPT',
      'scripting',
      '5.0.0',
      ['EXISTS <sha1> [<sha1> ...]', 'Say which of the scripts are known.'],
      ['FLUSH [ASYNC|SYNC]', 'Forget all scripts, on all nodes.'],
      ['KILL', 'Answer that none is running: see the setting busy-reply-threshold.'],
      ['LOAD <script>', 'Make a script known to all nodes without running it.'],
      ['SHOW <sha1>', 'Return the text of a script.'],
    ),
    {
      ...plain,
      name: 'SHOW',
      since: '8.0.0',
      summary: 'Returns the text of a script.',
      arity: 3,
      answer({ door }: ClientConnection, request: Request, reply: ReplyWriter): void {
        const text = door.scripts.store.text(request.string(2).toLowerCase());
        if (text === undefined) throw replyError('NOSCRIPT No matching script.');
        reply.text(text);
      },
    },
    {
      ...plain,
      name: 'KILL',
      since: '2.6.0',
      summary: 'Says that none is running.',
      note: 'A node that runs a script hears nothing else. One that takes too long is ended by itself (`busy-reply-threshold`).',
      arity: 2,
      flags: ['noscript', 'allow_busy'],
      tips: ['request_policy:all_shards', 'response_policy:one_succeeded'],
      refusal: NOT_BUSY,
    },
    {
      ...plain,
      name: 'LOAD',
      since: '2.6.0',
      summary: 'Makes a script known to all nodes.',
      complexity: 'O(N), N bytes of the script',
      arity: 3,
      flags: ['noscript', 'stale'],
      tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
      startsInTransaction: 'before',
      start(connection: ClientConnection, request: Request, pending: PendingReply): void {
        const loaded = connection.door.scripts.load(request.bytes(2));
        changesAll(
          pending,
          loaded.then((sha) => Buffer.from(`$${sha.length}\r\n${sha}\r\n`, 'latin1')),
        );
      },
    },
  ],
} as const satisfies CommandSpec;
