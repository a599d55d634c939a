/** CLIENT KILL, in its old form with an address and its new one with filters. */

import { ErrorText, replyError } from '../protocol/errors.ts';
import type { Request } from '../protocol/request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { ClientsFound } from '../server/sibling-clients.ts';
import { clientType, isKnownClientType } from './client-line.ts';
import type { Caller, ClientsCommand } from './client-machine.ts';

const ADDRESS_FORM_WORDS = 3;

type Filter = (client: ClientConnection) => boolean;

function filterOf({ door, isForMachine }: Caller, option: string, request: Request, index: number): Filter | undefined {
  const value = request.string(index);
  switch (option) {
    case 'ID': {
      const id = request.integer(index);
      if (id === undefined || id < 1n) throw replyError('ERR client-id should be greater than 0');
      door.clients.requireLocal(Number(id), isForMachine);
      return (client) => BigInt(client.id) === id;
    }
    case 'ADDR':
      return (client) => client.remote === value;
    case 'LADDR':
      return (client) => client.local === value;
    case 'USER':
      if (door.acl.user(value) === undefined) throw replyError(`ERR No such user '${value}'`);
      return (client) => client.user === value;
    case 'TYPE': {
      const type = value.toLowerCase();
      if (!isKnownClientType(type)) throw replyError(`ERR Unknown client type '${value}'`);
      return (client) => clientType(client) === type;
    }
    case 'MAXAGE': {
      const age_s = request.integer(index);
      if (age_s === undefined || age_s < 1n) throw replyError('ERR maxage is not an integer or out of range');
      const born_ms = door.clock.wall_ms() - Number(age_s) * 1000;
      return (client) => client.created_ms <= born_ms;
    }
    default:
      return undefined;
  }
}

function closeMatching(caller: Caller, request: Request): ClientsFound {
  const { connection, door } = caller;
  const { filters, skipSelf } = parseFilters(caller, request);
  const matching = door.clients
    .all()
    .filter((client) => !(client === connection && skipSelf) && filters.every((filter) => filter(client)));
  for (const client of matching) {
    if (client === connection) client.closeAfterReplies();
    else client.destroy();
  }
  return { count: matching.length, lines: '' };
}

function parseFilters(caller: Caller, request: Request): { filters: Filter[]; skipSelf: boolean } {
  if (request.count === ADDRESS_FORM_WORDS) {
    const address = request.string(2);
    return { filters: [(client) => client.remote === address], skipSelf: false };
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
    const filter = filterOf(caller, option, request, index + 1);
    if (filter === undefined) throw replyError(ErrorText.syntax);
    filters.push(filter);
  }
  return { filters, skipSelf };
}

export const kill: ClientsCommand = {
  perform: closeMatching,
  write(reply, { count }, words) {
    if (words !== ADDRESS_FORM_WORDS) reply.integer(count);
    else if (count === 0) throw replyError('ERR No such client');
    else reply.ok();
  },
};
