/** Commands that a connection's node answers itself, as scripts have them: a script may run on another node. */

import type { CommandContext } from '../execution/context.ts';
import { databaseOf, isDatabaseSlot } from '../keys/databases.ts';
import { AbandonedError, replyError } from '../protocol/errors.ts';
import type { Command } from '../table/command-table.ts';

/** Messages are kept until the commit, outside Lua and its memory limit. */
const PUBLISHED_MB_MAX = 256;

const COMMANDS: Readonly<Record<string, (context: CommandContext) => void>> = {
  ping: ({ request, reply }) => (request.count > 1 ? reply.bulk(request.bytes(1)) : reply.status('PONG')),
  echo: ({ request, reply }) => reply.bulk(request.bytes(1)),
  publish: (context) => publishForScript(context, 'channel'),
  spublish: (context) => publishForScript(context, 'shard'),
  select: (context) => {
    if (Number(context.request.integer(1)) !== databaseNumber(context)) {
      throw replyError('ERR a script stays in one database: send SELECT before it');
    }
    context.reply.ok();
  },
  /** It stands still while a script runs. */
  time: ({ now_ms, reply }) => {
    reply.array(2);
    reply.text(String(Math.floor(now_ms / 1_000)));
    reply.text(String(Math.floor((now_ms % 1_000) * 1_000)));
  },
};

/** The number by which clients know the script's database. */
function databaseNumber({ effects, slot }: CommandContext): number {
  return effects.audience.databases.numberOf(databaseOf(slot));
}

function publishForScript(context: CommandContext, kind: 'channel' | 'shard'): void {
  publishAtCommit(context, kind);
  if (context.effects.messageBytes <= PUBLISHED_MB_MAX * 1_048_576) return;
  throw new AbandonedError(
    `ERR the script publishes more than ${PUBLISHED_MB_MAX} MB; nothing of it was executed, spread the messages over several calls`,
  );
}

/** Sent when what the script or transaction has written is committed. */
export function publishAtCommit(context: CommandContext, kind: 'channel' | 'shard'): void {
  const { request, reply, effects } = context;
  const channel = request.string(1);
  effects.publish(kind, channel, Buffer.from(request.bytes(2)));
  reply.integer(effects.audience.pubsub.reach(kind, channel));
}

/** False when scripts cannot have it. */
export function runForScript({ spec, fullName }: Command, context: CommandContext, door: unknown): boolean {
  const run = COMMANDS[fullName] ?? (isDatabaseSlot(context.slot) ? spec.runInDatabase : undefined);
  if (run !== undefined) run(context);
  else
    spec.answerInScript?.(door, context.request, context.reply, {
      database: databaseNumber(context),
      sight: context.sight,
    });
  return run !== undefined || spec.answerInScript !== undefined;
}
