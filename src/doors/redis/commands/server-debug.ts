/** The part of DEBUG that test suites of clients and applications use. Nothing here can stall or end a node. */

import { sizeOfKey } from '../eviction/policy.ts';
import { askLeader } from '../execution/fan-out.ts';
import { slotOfDatabase } from '../keys/databases.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { Constant } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { errorText } from '../protocol/resp-reader.ts';
import { slotOfString } from '../protocol/slot.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { oneKey } from '../table/command-spec.ts';
import { withHelp } from '../table/help.ts';
import { encodingOf, idleTime_s } from './generic-object.ts';
import { changesAll } from './scripting.ts';
import type { Answer } from './server-subcommand.ts';

const shared = { group: 'server', since: '1.0.0', flags: ['admin', 'noscript', 'loading', 'stale'] } as const;
const SLEEP_S_MAX = 60;
const POPULATE_KEYS_MAX = 1_000_000;
const POPULATE_BYTES_MAX = 1024 * 1_048_576;
const BATCH_KEYS_MAX = 1_000;
const BATCH_BYTES_MAX = 1_048_576;

const ok: Answer = (_connection, _request, reply) => reply.ok();

async function populate({ door, physicalDatabase }: ClientConnection, request: Request): Promise<Buffer> {
  if (request.count > 5) throw replyError(ErrorText.syntax);
  const count = Number(request.integer(2));
  const prefix = request.count > 3 ? request.string(3) : 'key';
  const size = request.count > 4 ? Number(request.integer(4)) : 0;
  if (!(count >= 0 && size >= 0)) throw replyError(ErrorText.notPositive);
  const keyBytes = size + prefix.length;
  if (count > POPULATE_KEYS_MAX || keyBytes > BATCH_BYTES_MAX || count * keyBytes > POPULATE_BYTES_MAX)
    throw replyError('ERR DEBUG POPULATE makes up to a million keys, 1 MB each and 1 GB in all');
  const write = (index: number): Promise<Buffer> => {
    const [key, value] = [`${prefix}:${index}`, `value:${index}`];
    const slot = physicalDatabase === 0 ? slotOfString(key) : slotOfDatabase(physicalDatabase);
    return askLeader(door, slot, 'SETNX', key, size === 0 ? value : value.padEnd(size, '\0').slice(0, size));
  };
  const batch = Math.min(BATCH_KEYS_MAX, Math.floor(BATCH_BYTES_MAX / keyBytes));
  for (let first = 0; first < count; first += batch) {
    const replies = await Promise.all(
      Array.from({ length: Math.min(batch, count - first) }, (_, at) => write(first + at)),
    );
    const error = replies.map(errorText).find((text) => text !== undefined);
    if (error !== undefined) throw replyError(`ERR only some keys were made; for one of the others: ${error}`);
    // Keys that exist are answered within the turn.
    await new Promise<void>((resolve) => door.clock.endOfTurn(resolve));
  }
  return Constant.ok;
}

export const debug = withHelp({
  ...shared,
  name: 'DEBUG',
  summary: 'Aids for tests. Other sub-commands than these are refused.',
  arity: -2,
  refusal:
    'ERR DEBUG command not allowed: see DEBUG HELP; faults are injected with `folkmoot verify` and the folkmoot/testing package',
  subcommands: [
    { ...shared, name: 'LOADAOF', arity: 2, summary: 'Nothing to do: all data is on disk.', answer: ok },
    {
      ...shared,
      name: 'OBJECT',
      arity: 3,
      summary: 'Describes the value at a key.',
      keys: [oneKey(2, 'RO')],
      run(context): void {
        const key = context.key(2);
        const value = context.keyspace.find(context.slot, key);
        if (value === undefined) throw replyError(ErrorText.noSuchKey);
        const stored = `encoding:${encodingOf(value)} serializedlength:${sizeOfKey(key, value)}`;
        context.reply.status(`Value at:0x0 refcount:1 ${stored} lru:0 lru_seconds_idle:${idleTime_s(context, key)}`);
      },
    },
    {
      ...shared,
      name: 'POPULATE',
      arity: -3,
      summary: 'Makes numbered string keys, up to a million.',
      start: (connection, request, pending) => changesAll(pending, populate(connection, request)),
    },
    { ...shared, name: 'RELOAD', arity: -2, summary: 'Nothing to do: all data is on disk.', answer: ok },
    {
      ...shared,
      name: 'SET-ACTIVE-EXPIRE',
      arity: 3,
      summary: 'Sets `active-expire-enabled` on this node.',
      answer({ door }, request, reply): void {
        door.configuration.apply([['active-expire-enabled', request.integer(2) ? 'yes' : 'no']]);
        reply.ok();
      },
    },
    {
      ...shared,
      name: 'SLEEP',
      arity: 3,
      summary: 'Holds up this connection, and no other, for up to a minute.',
      start(connection, request, pending): void {
        const time_s = Number(request.string(2));
        if (!(time_s >= 0 && time_s <= SLEEP_S_MAX)) throw replyError(`ERR sleep for 0 to ${SLEEP_S_MAX} seconds`);
        const slept = new Promise<Buffer>((resolve) =>
          connection.door.clock.after(time_s * 1_000, () => resolve(Constant.ok)),
        );
        changesAll(pending, slept);
      },
    },
  ],
});
