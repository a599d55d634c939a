/** Pub/sub: messages to whoever listens, on any node. What carries them is in pubsub/. */

import type { Sight } from '../acl/sight.ts';
import { globMatches } from '../keys/glob.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { slotOf } from '../protocol/slot.ts';
import type { Kind } from '../pubsub/kinds.ts';
import { publishAtCommit } from '../scripting/connection-commands.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { allKeys, type CommandFlag, type CommandSpec, oneKey } from '../table/command-spec.ts';
import { helpCommand } from '../table/help.ts';

const flags: readonly CommandFlag[] = ['pubsub', 'noscript', 'loading', 'stale'];
const shared = { group: 'pubsub', since: '2.0.0' } as const;
const sharded = { group: 'pubsub', since: '7.0.0' } as const;

function names(request: Request, first: number): string[] {
  return request.rest(first).map((name) => name.latin1Slice());
}

const join =
  (kind: Kind) =>
  (connection: ClientConnection, request: Request, pending: PendingReply): void => {
    const channels = names(request, 1);
    if (kind === 'shard' && connection.kind === 'cluster' && !areOfOneSlot(request))
      throw replyError(ErrorText.crossSlot);
    connection.subscriptions.join(kind, channels, pending);
  };

function areOfOneSlot(request: Request): boolean {
  const slots = request.rest(1).map((name) => slotOf(name, 0, name.length));
  return slots.every((slot) => slot === slots[0]);
}

const leave =
  (kind: Kind) =>
  (connection: ClientConnection, request: Request, pending: PendingReply): void =>
    pending.finishWith(connection.subscriptions.leave(kind, names(request, 1)));

export const subscribe = {
  ...shared,
  name: 'SUBSCRIBE',
  summary: 'Listens to channels.',
  complexity: 'O(N), N channels',
  arity: -2,
  flags,
  channels: 'all',
  start: join('channel'),
} as const satisfies CommandSpec;

export const unsubscribe = {
  ...shared,
  name: 'UNSUBSCRIBE',
  summary: 'Listens no longer to channels, or to none at all.',
  complexity: 'O(N), N channels',
  arity: -1,
  flags,
  startsInTransaction: 'after',
  start: leave('channel'),
} as const satisfies CommandSpec;

export const psubscribe = {
  ...shared,
  name: 'PSUBSCRIBE',
  summary: 'Listens to all channels that match patterns.',
  complexity: 'O(N), N patterns',
  arity: -2,
  flags,
  channels: 'patterns',
  start: join('pattern'),
} as const satisfies CommandSpec;

export const punsubscribe = {
  ...shared,
  name: 'PUNSUBSCRIBE',
  summary: 'Listens no longer by patterns, or by none at all.',
  complexity: 'O(N), N patterns',
  arity: -1,
  flags,
  startsInTransaction: 'after',
  start: leave('pattern'),
} as const satisfies CommandSpec;

export const ssubscribe = {
  ...sharded,
  name: 'SSUBSCRIBE',
  summary: 'Listens to shard channels.',
  complexity: 'O(N), N channels',
  arity: -2,
  flags,
  keys: [allKeys(1, 1, 'not_key')],
  channels: 'all',
  note: 'Any node takes it, and it lasts when the leader of the slot moves.',
  start: join('shard'),
} as const satisfies CommandSpec;

export const sunsubscribe = {
  ...sharded,
  name: 'SUNSUBSCRIBE',
  summary: 'Listens no longer to shard channels, or to none at all.',
  complexity: 'O(N), N channels',
  arity: -1,
  flags,
  keys: [allKeys(1, 1, 'not_key')],
  start: leave('shard'),
} as const satisfies CommandSpec;

const publishTo =
  (kind: 'channel' | 'shard') =>
  ({ door }: ClientConnection, request: Request, reply: ReplyWriter): void =>
    reply.integer(door.pubsub.publish(kind, request.string(1), request.bytes(2)));

const publishFlags: readonly CommandFlag[] = ['pubsub', 'loading', 'stale', 'fast'];

export const publish = {
  ...shared,
  name: 'PUBLISH',
  summary: 'Sends a message to all who listen to a channel, on all nodes.',
  complexity: 'O(N+M), N listeners of the channel, M patterns',
  arity: 3,
  flags: publishFlags,
  channels: 'first',
  note: 'Returns the number of listeners on all nodes, on the cluster port, too.',
  answer: publishTo('channel'),
} as const satisfies CommandSpec;

export const spublish = {
  ...sharded,
  name: 'SPUBLISH',
  summary: 'Sends a message to all who listen to a shard channel.',
  complexity: 'O(N), N listeners of the channel',
  arity: 3,
  flags: publishFlags,
  keys: [oneKey(1, 'not_key')],
  channels: 'first',
  answer: publishTo('shard'),
} as const satisfies CommandSpec;

const publishStep = (name: string, kind: 'channel' | 'shard'): CommandSpec => ({
  ...shared,
  name,
  summary: 'Publishes as a part of a transaction.',
  arity: 3,
  flags: [],
  channels: 'first',
  internal: true,
  run: (context) => publishAtCommit(context, kind),
});

export const publishInTransaction = publishStep('@PUBLISH', 'channel');
export const spublishInTransaction = publishStep('@SPUBLISH', 'shard');

type Asker = Pick<ClientConnection, 'door' | 'kind'> & { readonly sight: Sight | null };

/** Clients of the cluster port ask every node and add up. */
const isAboutAll = (connection: Asker): boolean => connection.kind === 'single';

function sub(
  name: string,
  since: string,
  arity: number,
  summary: string,
  answer: (connection: Asker, request: Request, reply: ReplyWriter) => void,
): CommandSpec {
  return {
    group: 'pubsub',
    name,
    since,
    summary,
    complexity: 'O(N), N names',
    arity,
    flags: ['pubsub', 'loading', 'stale'],
    answer: ({ door, kind, user }, request, reply) =>
      answer({ door, kind, sight: door.acl.sightOf(user) }, request, reply),
    answerInScript: (door, request, reply, { sight }) => answer({ door, kind: 'single', sight }, request, reply),
  };
}

const listNames =
  (kind: Kind) =>
  (connection: Asker, request: Request, reply: ReplyWriter): void => {
    if (request.count > 3) {
      const word = request.string(1);
      throw replyError(`ERR unknown subcommand or wrong number of arguments for '${word}'. Try PUBSUB HELP.`);
    }
    const pattern = request.count === 3 ? request.string(2) : '*';
    const found = [...connection.door.pubsub.names(kind, isAboutAll(connection))].filter(
      (name) => globMatches(pattern, name) && connection.sight?.seesChannel(name) !== false,
    );
    reply.array(found.length);
    for (const name of found) reply.text(name);
  };

const countListeners =
  (kind: Kind) =>
  (connection: Asker, request: Request, reply: ReplyWriter): void => {
    const asked = names(request, 2);
    reply.array(asked.length * 2);
    for (const name of asked) {
      reply.text(name);
      reply.integer(connection.door.pubsub.count(kind, name, isAboutAll(connection)));
    }
  };

export const pubsub = {
  ...shared,
  name: 'PUBSUB',
  since: '2.8.0',
  summary: 'Who listens to what.',
  complexity: 'Depends on subcommand.',
  note: 'On the single-endpoint port about all nodes, on the cluster port about the one that is asked.',
  arity: -2,
  flags: [],
  subcommands: [
    sub('CHANNELS', '2.8.0', -2, 'Lists channels that somebody listens to.', listNames('channel')),
    helpCommand(
      'PUBSUB',
      'pubsub',
      '6.2.0',
      ['CHANNELS [<pattern>]', 'List channels that somebody listens to.'],
      ['NUMPAT', 'Count the patterns by which somebody listens.'],
      ['NUMSUB [<channel> ...]', 'Count the listeners of channels, without those by patterns.'],
      ['SHARDCHANNELS [<pattern>]', 'List shard channels that somebody listens to.'],
      ['SHARDNUMSUB [<channel> ...]', 'Count the listeners of shard channels.'],
    ),
    sub('NUMPAT', '2.8.0', 2, 'Counts the patterns by which somebody listens.', (connection, _request, reply) =>
      reply.integer(connection.door.pubsub.names('pattern', isAboutAll(connection)).size),
    ),
    sub('NUMSUB', '2.8.0', -2, 'Counts the listeners of channels.', countListeners('channel')),
    sub('SHARDCHANNELS', '7.0.0', -2, 'Lists shard channels that somebody listens to.', listNames('shard')),
    sub('SHARDNUMSUB', '7.0.0', -2, 'Counts the listeners of shard channels.', countListeners('shard')),
  ],
} as const satisfies CommandSpec;
