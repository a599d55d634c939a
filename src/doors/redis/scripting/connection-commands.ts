/** Commands that a connection's node answers itself, as scripts have them: a script may run on another node. */

import type { CommandContext } from '../execution/context.ts';
import type { Command } from '../table/command-table.ts';

const COMMANDS: Readonly<Record<string, (context: CommandContext) => void>> = {
  ping: ({ request, reply }) => (request.count > 1 ? reply.bulk(request.bytes(1)) : reply.status('PONG')),
  echo: ({ request, reply }) => reply.bulk(request.bytes(1)),
  publish: (context) => publishAtCommit(context, 'channel'),
  spublish: (context) => publishAtCommit(context, 'shard'),
  /** It stands still while a script runs. */
  time: ({ now_ms, reply }) => {
    reply.array(2);
    reply.text(String(Math.floor(now_ms / 1_000)));
    reply.text(String(Math.floor((now_ms % 1_000) * 1_000)));
  },
};

/** Sent when what the script or transaction has written is committed. */
export function publishAtCommit(context: CommandContext, kind: 'channel' | 'shard'): void {
  const { request, reply, effects } = context;
  const channel = request.string(1);
  effects.publish(kind, channel, Buffer.from(request.bytes(2)));
  reply.integer(effects.audience.pubsub.reach(kind, channel));
}

/** False when scripts cannot have it. */
export function runForScript(command: Command, context: CommandContext): boolean {
  const run = COMMANDS[command.fullName];
  run?.(context);
  return run !== undefined;
}
