/** Commands of the connection itself, CLIENT apart. */

import { DEFAULT_REDIS_USER } from '../acl/acl.ts';
import { DATABASE_COUNT } from '../keys/databases.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { Constant, ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { REDIS_VERSION } from '../protocol/version.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { CommandSpec } from '../table/command-spec.ts';
import { isClientText, setClientName } from './client-text.ts';

const always = ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'] as const;

export const ping = {
  name: 'PING',
  group: 'connection',
  since: '1.0.0',
  summary: 'Answers, with the argument if there is one.',
  complexity: 'O(1)',
  arity: -1,
  flags: ['fast'],
  categories: ['connection'],
  tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
  answer(connection: ClientConnection, request: Request, reply: ReplyWriter): void {
    if (connection.isListening && !connection.resp3 && request.count <= 2) {
      reply.array(2);
      reply.text('pong');
      reply.text(request.count === 2 ? request.string(1) : '');
    } else if (request.count === 1) reply.constant(Constant.pong);
    else if (request.count === 2) reply.bulkSlice(request.buffer, request.start(1), request.end(1));
    else throw replyError("ERR wrong number of arguments for 'ping' command");
  },
} as const satisfies CommandSpec;

export const echo = {
  name: 'ECHO',
  group: 'connection',
  since: '1.0.0',
  summary: 'Returns its argument.',
  complexity: 'O(1)',
  arity: 2,
  flags: ['loading', 'stale', 'fast'],
  categories: ['connection'],
  answer(_connection: ClientConnection, request: Request, reply: ReplyWriter): void {
    reply.bulkSlice(request.buffer, request.start(1), request.end(1));
  },
} as const satisfies CommandSpec;

export const select = {
  name: 'SELECT',
  group: 'connection',
  since: '1.0.0',
  summary: 'Chooses the database: 0 to 15 on the single-endpoint port, 0 on the cluster port.',
  complexity: 'O(1)',
  arity: 2,
  flags: ['loading', 'stale', 'fast'],
  categories: ['connection'],
  answer(connection: ClientConnection, request: Request, reply: ReplyWriter): void {
    const database = request.integer(1);
    if (database === undefined) throw replyError(ErrorText.notInteger);
    if (database !== 0n && connection.kind === 'cluster') throw replyError(ErrorText.selectInCluster);
    if (database < 0 || database >= DATABASE_COUNT) throw replyError(ErrorText.noSuchDatabase);
    connection.database = Number(database);
    reply.ok();
  },
} as const satisfies CommandSpec;

/**
 * Finds out whether a user's password is right; nothing more is taken from the connection meanwhile, and replies keep their order.
 * `then` runs when it is.
 */
function authenticate(
  connection: ClientConnection,
  user: string,
  password: string,
  pending: PendingReply,
  then: () => void,
): void {
  const { acl } = connection.door;
  const comeIn = (): void => {
    connection.becomeUser(user);
    then();
  };
  if (
    acl.access.recognize(user, password, connection.origin, 'redis') ||
    acl.takesAnyPassword(user, connection.origin)
  ) {
    comeIn();
    return;
  }
  acl
    .authenticate(user, password, connection.origin)
    .then((refusal) => {
      if (refusal === null) comeIn();
      else {
        connection.noteDenial('auth', 'AUTH', user);
        pending.finishError(refusal);
      }
    })
    .catch((error: unknown) => pending.finishError(`ERR ${error instanceof Error ? error.message : String(error)}`));
}

export const auth = {
  name: 'AUTH',
  group: 'connection',
  since: '1.0.0',
  summary: 'Authenticates the connection.',
  complexity: 'O(N), N passwords of the user',
  arity: -2,
  flags: always,
  categories: ['connection'],
  start(connection: ClientConnection, request: Request, pending: PendingReply): void {
    if (request.count > 3) throw replyError(ErrorText.syntax);
    const { acl } = connection.door;
    if (request.count === 2 && acl.takesAnyPassword(DEFAULT_REDIS_USER, connection.origin)) {
      throw replyError(ErrorText.noDefaultPassword);
    }
    const [user, password] = request
      .rest(1)
      .map((word) => word.toString('utf8'))
      .slice(-2) as [string, string?];
    if (password === undefined) {
      authenticate(connection, DEFAULT_REDIS_USER, user, pending, () => pending.finishWith(Constant.ok));
    } else authenticate(connection, user, password, pending, () => pending.finishWith(Constant.ok));
  },
} as const satisfies CommandSpec;

interface HelloOptions {
  readonly name: string | undefined;
  readonly credentials: readonly [user: string, password: string] | undefined;
}

function helloOptions(connection: ClientConnection, request: Request): HelloOptions {
  let name: string | undefined;
  let credentials: [string, string] | undefined;
  for (let index = 2; index < request.count; index += 1) {
    const word = request.word(index);
    if (word === 'AUTH' && index + 2 < request.count) {
      credentials = [request.bytes(index + 1).toString('utf8'), request.bytes(index + 2).toString('utf8')];
      index += 2;
    } else if (word === 'SETNAME' && index + 1 < request.count) {
      name = request.string(index + 1);
      index += 1;
    } else throw replyError(`ERR Syntax error in HELLO option '${request.string(index)}'`);
  }
  if (credentials === undefined && !connection.authenticated) {
    throw replyError(connection.door.acl.refuseStranger(connection.origin, ErrorText.helloWithoutLogin));
  }
  return { name, credentials };
}

/** Nothing is changed when something is wrong, but for the user, who is known before the name is looked at. */
function sayHello(connection: ClientConnection, resp3: boolean, name: string | undefined, pending: PendingReply): void {
  if (name !== undefined) {
    if (!isClientText(name)) {
      pending.finishError('ERR Client names cannot contain spaces, newlines or special characters.');
      return;
    }
    setClientName(connection, name);
  }
  connection.resp3 = resp3;
  greeting.begin(resp3);
  writeGreeting(connection, greeting);
  pending.finishFrom(greeting);
}

const greeting = new ReplyWriter();

function writeGreeting(connection: ClientConnection, reply: ReplyWriter): void {
  reply.map(7);
  reply.text('server');
  reply.text('redis');
  reply.text('version');
  reply.text(REDIS_VERSION);
  reply.text('proto');
  reply.integer(connection.resp3 ? 3 : 2);
  reply.text('id');
  reply.integer(connection.id);
  reply.text('mode');
  reply.text(connection.kind === 'cluster' ? 'cluster' : 'standalone');
  reply.text('role');
  reply.text('master');
  reply.text('modules');
  reply.array(0);
}

export const hello = {
  name: 'HELLO',
  group: 'connection',
  since: '6.0.0',
  summary: 'Chooses the protocol version, and authenticates if asked.',
  complexity: 'O(1)',
  arity: -1,
  flags: always,
  categories: ['connection'],
  start(connection: ClientConnection, request: Request, pending: PendingReply): void {
    let resp3 = connection.resp3;
    if (request.count > 1) {
      const version = request.integer(1);
      if (version === undefined) throw replyError('ERR Protocol version is not an integer or out of range');
      if (version < 2n || version > 3n) throw replyError('NOPROTO unsupported protocol version');
      resp3 = version === 3n;
    }
    const { name, credentials } = helloOptions(connection, request);
    if (credentials === undefined) sayHello(connection, resp3, name, pending);
    else {
      const [user, password] = credentials;
      authenticate(connection, user, password, pending, () => sayHello(connection, resp3, name, pending));
    }
  },
} as const satisfies CommandSpec;

export const reset = {
  name: 'RESET',
  group: 'connection',
  since: '6.2.0',
  summary: 'Puts the connection back into its first state.',
  complexity: 'O(1)',
  arity: 1,
  flags: always,
  categories: ['connection'],
  control: true,
} as const satisfies CommandSpec;

export const quit = {
  name: 'QUIT',
  group: 'connection',
  since: '1.0.0',
  summary: 'Closes the connection.',
  complexity: 'O(1)',
  arity: -1,
  flags: always,
  categories: ['connection'],
  control: true,
} as const satisfies CommandSpec;

export const readonly = {
  name: 'READONLY',
  group: 'cluster',
  since: '3.0.0',
  summary: "Lets replicas answer this connection's reads, which may then be stale.",
  complexity: 'O(1)',
  arity: 1,
  flags: ['loading', 'stale', 'fast'],
  categories: ['connection'],
  answer(connection: ClientConnection, _request: Request, reply: ReplyWriter): void {
    connection.readOnly = true;
    reply.ok();
  },
} as const satisfies CommandSpec;

export const readwrite = {
  name: 'READWRITE',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Takes READONLY back.',
  complexity: 'O(1)',
  arity: 1,
  flags: ['loading', 'stale', 'fast'],
  categories: ['connection'],
  answer(connection: ClientConnection, _request: Request, reply: ReplyWriter): void {
    connection.readOnly = false;
    reply.ok();
  },
} as const satisfies CommandSpec;

export const asking = {
  name: 'ASKING',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Accepted and without effect: slots never move half-way here.',
  complexity: 'O(1)',
  arity: 1,
  flags: ['fast'],
  categories: ['connection'],
  answer(_connection: ClientConnection, _request: Request, reply: ReplyWriter): void {
    reply.ok();
  },
} as const satisfies CommandSpec;
