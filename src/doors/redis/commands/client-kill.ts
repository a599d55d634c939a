/** CLIENT KILL, in its old form with an address and its new one with filters. */

import { ErrorText, replyError } from '../protocol/errors.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { clientType, isKnownClientType } from './client-line.ts';

type Filter = (client: ClientConnection) => boolean;

function filterOf(connection: ClientConnection, option: string, request: Request, index: number): Filter | undefined {
  const value = request.string(index);
  switch (option) {
    case 'ID': {
      const id = request.integer(index);
      if (id === undefined || id < 1n) throw replyError('ERR client-id should be greater than 0');
      connection.door.clients.requireLocal(Number(id));
      return (client) => BigInt(client.id) === id;
    }
    case 'ADDR':
      return (client) => client.remote === value;
    case 'LADDR':
      return (client) => client.local === value;
    case 'USER':
      if (connection.door.acl.user(value) === undefined) throw replyError(`ERR No such user '${value}'`);
      return (client) => client.user === value;
    case 'TYPE': {
      const type = value.toLowerCase();
      if (!isKnownClientType(type)) throw replyError(`ERR Unknown client type '${value}'`);
      return (client) => clientType(client) === type;
    }
    case 'MAXAGE': {
      const age_s = request.integer(index);
      if (age_s === undefined || age_s < 1n) throw replyError('ERR maxage is not an integer or out of range');
      const born_ms = connection.door.clock.wall_ms() - Number(age_s) * 1000;
      return (client) => client.created_ms <= born_ms;
    }
    default:
      return undefined;
  }
}

function close(connection: ClientConnection, client: ClientConnection): void {
  if (client === connection) client.closeAfterReplies();
  else client.destroy();
}

export function kill(connection: ClientConnection, request: Request, reply: ReplyWriter): void {
  const { clients } = connection.door;
  if (request.count === 3) {
    const address = request.string(2);
    const found = clients.all().find((client) => client.remote === address);
    if (found === undefined) throw replyError('ERR No such client');
    close(connection, found);
    reply.ok();
    return;
  }
  if (request.count % 2 !== 0) throw replyError(ErrorText.syntax);
  let skipSelf = true;
  const filters: Filter[] = [];
  for (let index = 2; index < request.count; index += 2) {
    const option = request.word(index);
    if (option === 'SKIPME') {
      const word = request.word(index + 1);
      if (word !== 'YES' && word !== 'NO') throw replyError(ErrorText.syntax);
      skipSelf = word === 'YES';
      continue;
    }
    const filter = filterOf(connection, option, request, index + 1);
    if (filter === undefined) throw replyError(ErrorText.syntax);
    filters.push(filter);
  }
  let killed = 0;
  for (const client of clients.all()) {
    if (client === connection && skipSelf) continue;
    if (!filters.every((filter) => filter(client))) continue;
    close(connection, client);
    killed += 1;
  }
  reply.integer(killed);
}
