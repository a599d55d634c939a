/** A subcommand of the server group that answers from the node's own state, without a key. */

import type { ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { CommandFlag, CommandSpec } from '../table/command-spec.ts';

export type Answer = (connection: ClientConnection, request: Request, reply: ReplyWriter) => void;

export function serverSubcommand(
  name: string,
  since: string,
  arity: number,
  summary: string,
  flags: readonly CommandFlag[],
  answer: Answer,
): CommandSpec {
  return { name, group: 'server', since, summary, complexity: 'O(1)', arity, flags, answer };
}
