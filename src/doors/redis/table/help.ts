/** HELP sub-commands, all alike. */

import type { ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { CommandGroup, CommandSpec } from './command-spec.ts';
import { syntaxOf } from './command-syntax.ts';

/** The HELP sub-command of `container`; each entry is a usage and what it does. */
export function helpCommand(
  container: string,
  group: CommandGroup,
  since: string,
  ...entries: readonly (readonly [string, string])[]
): CommandSpec {
  const lines = [`${container} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`];
  for (const [usage, text] of entries) lines.push(usage, `    ${text}`);
  lines.push('HELP', '    Print this help.');
  return {
    name: 'HELP',
    group,
    since,
    summary: 'Lists the sub-commands.',
    complexity: 'O(1)',
    arity: 2,
    flags: ['loading', 'stale'],
    // As in Redis.
    ...(container === 'CLIENT' || container === 'COMMAND' ? { categories: ['connection'] } : {}),
    ...(group === 'stream' ? { categories: ['stream'] } : {}),
    answer(_connection: ClientConnection, _request: Request, reply: ReplyWriter): void {
      reply.array(lines.length);
      for (const line of lines) reply.status(line);
    },
  };
}

/** Adds a HELP that is made from the syntax and the summaries of the sub-commands. */
export function withHelp(spec: CommandSpec): CommandSpec {
  const { name, group, since, flags, subcommands = [] } = spec;
  const entries = subcommands.map(
    (sub) => [`${sub.name} ${syntaxOf(`${name}|${sub.name}`.toLowerCase())}`.trim(), sub.summary] as const,
  );
  const help = helpCommand(name, group, since, ...entries);
  return { ...spec, subcommands: [...subcommands, flags.length > 0 ? { ...help, flags } : help] };
}
