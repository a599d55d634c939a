/**
 * WAIT and WAITAOF. Every write that is acknowledged is already on disk on a majority of its replicas, so there is
 * nothing to wait for beyond the replies of this connection's own commands, which come in order anyway. The answer is
 * what is certain, at once, also when more replicas were asked for: waiting would not make more of it certain. Without a
 * timeout that is an error, since a client need not look at the number then.
 */

import { counted } from '../../../base/count.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import type { CommandSpec } from '../table/command-spec.ts';

/** Replicas, besides the leader, that certainly have an acknowledged write, whichever tablet it is in. */
export function certainReplicas(door: DoorServices): number {
  const { tablets } = door.topology.view();
  let certain = Number.POSITIVE_INFINITY;
  for (const tablet of tablets) certain = Math.min(certain, Math.floor(tablet.replicas.length / 2));
  return Number.isFinite(certain) ? certain : 0;
}

function checkNumbers(request: Request): void {
  for (let index = 1; index < request.count - 1; index += 1) {
    const value = request.integer(index);
    if (value === undefined) throw replyError(ErrorText.notInteger);
    if (value < 0n) throw replyError('ERR value is out of range, must be positive');
  }
  const timeout = request.integer(request.count - 1);
  if (timeout === undefined) throw replyError('ERR timeout is not an integer or out of range');
  if (timeout < 0n) throw replyError('ERR timeout is negative');
}

function answerWait(door: DoorServices, request: Request, reply: ReplyWriter): void {
  checkNumbers(request);
  reply.integer(certainReplicas(door));
}

/** Outside of transactions and scripts, in which Redis does not wait either. */
const refusesMore = {
  startsIf: ({ door }: ClientConnection, request: Request): boolean =>
    request.integer(request.count - 1) === 0n && (request.integer(request.count - 2) ?? 0n) > certainReplicas(door),
  start({ door }: ClientConnection, request: Request): never {
    checkNumbers(request);
    throw replyError(`ERR ${fewerReplicasText(door)}; ask for no more, or give a timeout and check the answer`);
  },
} as const;

export function fewerReplicasText(door: DoorServices): string {
  return `a write is certain to be on ${counted(certainReplicas(door), 'replica')} beside its leader`;
}

export const wait = {
  ...refusesMore,
  name: 'WAIT',
  group: 'generic',
  since: '3.0.0',
  summary: "Returns how many replicas certainly have this connection's writes.",
  complexity: 'O(1)',
  arity: 3,
  flags: [],
  categories: ['connection'],
  tips: ['request_policy:all_shards', 'response_policy:agg_min'],
  note: 'Answers at once: acknowledged writes are on a majority already, 1 replica beside the leader of 3, 2 of 5. To ask for more with a timeout of 0 is an error.',
  answer: ({ door }: ClientConnection, request: Request, reply: ReplyWriter): void => answerWait(door, request, reply),
  answerInScript: answerWait,
} as const satisfies CommandSpec;

export const waitaof = {
  ...refusesMore,
  name: 'WAITAOF',
  group: 'generic',
  since: '7.2.0',
  summary: "Returns on how many disks this connection's writes certainly are: the leader's, and replicas'.",
  complexity: 'O(1)',
  arity: 4,
  flags: ['noscript'],
  categories: ['connection'],
  tips: ['request_policy:all_shards', 'response_policy:agg_min'],
  note: 'Answers at once, as WAIT does.',
  answer(connection: ClientConnection, request: Request, reply: ReplyWriter): void {
    checkNumbers(request);
    const local = request.integer(1) as bigint;
    if (local > 1n) throw replyError('ERR value is out of range, value must between 0 and 1');
    reply.array(2);
    reply.integer(1);
    reply.integer(certainReplicas(connection.door));
  },
} as const satisfies CommandSpec;
