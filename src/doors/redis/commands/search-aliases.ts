/** Other names for search indexes. To change an alias, a user needs the rights to the index that it names and to the one that it will name. */
import { replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { Constant, type ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { AliasChange } from '../search/cluster/search-indexes.ts';
import { INDEX_NAME_BYTES_MAX } from '../search/schema.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { CommandSpec } from '../table/command-spec.ts';
import { changesAll } from './scripting.ts';
import { open, shared } from './search.ts';

function aliasCommand(action: AliasChange['action'], summary: string): CommandSpec {
  return {
    ...shared,
    name: `FT.ALIAS${action}`,
    summary,
    complexity: 'O(1)',
    arity: action === 'DEL' ? 2 : 3,
    flags: ['write', 'noscript'],
    start({ door, physicalDatabase: database, user }: ClientConnection, request: Request, pending: PendingReply): void {
      const { indexes } = door.executor;
      if (request.length(1) > INDEX_NAME_BYTES_MAX)
        throw replyError(`ERR an alias has at most ${INDEX_NAME_BYTES_MAX} bytes`);
      const alias = request.string(1);
      const index = action === 'DEL' ? '' : request.string(2);
      if (action !== 'DEL') indexes.open(database, index, user);
      const changed = indexes.changeAlias({ action, database, alias, index }, user).then(() => Constant.ok);
      changesAll(pending, changed);
    },
  };
}

export const add = aliasCommand('ADD', 'Gives an index another name.');
export const update = aliasCommand('UPDATE', 'Makes an alias, or moves it to another index in one step.');
export const remove = aliasCommand('DEL', 'Removes an alias.');

export const list = {
  ...shared,
  name: 'FT.ALIASLIST',
  summary: 'Lists the aliases of an index.',
  complexity: 'O(N), N aliases',
  arity: 2,
  flags: ['readonly', 'noscript'],
  answer(connection: ClientConnection, request: Request, reply: ReplyWriter): void {
    const aliases = connection.door.executor.indexes.aliasesOf(open(connection, request).definition);
    reply.set(aliases.length);
    for (const alias of aliases) reply.text(alias);
  },
} as const satisfies CommandSpec;
