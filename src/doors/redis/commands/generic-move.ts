/**
 * Commands between databases. These lie on different tablets, so MOVE is three transactions: read the key, make the
 * copy, remove the key if it has not changed. If it has, the copy is removed and MOVE starts again. A key is removed
 * only while another one stands for it, so a failure can leave it in both databases but not in neither.
 */

import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import type { CommandContext } from '../execution/context.ts';
import { askLeader } from '../execution/fan-out.ts';
import { DATABASE_COUNT, slotOfDatabase } from '../keys/databases.ts';
import { expireOf, stampOf, typeOf, ValueType } from '../keys/value.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { Constant } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { arrayElements, bulkPayload, errorText, integerValue } from '../protocol/resp-reader.ts';
import { slotOf } from '../protocol/slot.ts';
import { writeDump } from '../rdb/value.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { dumpProducers, restoreProducers, settingsOf } from '../streams/dump.ts';
import { RedisStream } from '../streams/stream.ts';
import { type CommandSpec, oneKey } from '../table/command-spec.ts';
import { gatherDump, readValue, writeValue } from './generic-dump.ts';
import { changesAll } from './scripting.ts';

const ATTEMPTS_MAX = 8;
const IN_BOTH = 'TIMEOUT the outcome is unknown: the key may be in both databases; read before you try again';

interface Place {
  readonly slot: number;
  readonly key: Buffer;
}

export function databaseAt(request: Request, index: number, notInteger: string = ErrorText.notInteger): number {
  const database = request.integer(index);
  if (database === undefined) throw replyError(notInteger);
  if (database < 0 || database >= DATABASE_COUNT) throw replyError(ErrorText.noSuchDatabase);
  return Number(database);
}

function placeOf({ door }: ClientConnection, database: number, key: Buffer): Place {
  const physical = door.executor.databases.physicalOf(database);
  return { slot: physical === 0 ? slotOf(key, 0, key.length) : slotOfDatabase(physical), key };
}

/** Rejects with the step's error. */
async function step(
  { door }: ClientConnection,
  { slot, key }: Place,
  name: string,
  ...args: (string | Buffer)[]
): Promise<Buffer> {
  const reply = await askLeader(door, slot, name, key, ...args);
  const error = errorText(reply);
  if (error !== undefined) throw replyError(error);
  return reply;
}

/** The stamps of the key and of its copy; undefined when the key is missing or the target is taken. */
async function transfer(
  connection: ClientConnection,
  from: Place,
  to: Place,
  mode: 'MOVE' | 'MOVE-IN' | 'COPY' | 'REPLACE',
): Promise<[Buffer, Buffer] | undefined> {
  const [stamp, ...content] = (arrayElements(await step(connection, from, '@EXPORT')) ?? []).map(
    bulkPayload,
  ) as Buffer[];
  if (stamp === undefined) return undefined;
  const copied = bulkPayload(await step(connection, to, '@IMPORT', mode, ...content));
  return copied && [stamp, copied];
}

async function moveKey(connection: ClientConnection, from: Place, to: Place): Promise<Buffer> {
  const remove = async ({ slot, key }: Place, stamp: Buffer): Promise<number | undefined> =>
    integerValue(await askLeader(connection.door, slot, '@RETIRE', key, stamp));
  const { meter } = connection.door.executor;
  const mode = meter?.limitOf(from.slot) === meter?.limitOf(to.slot) ? 'MOVE' : 'MOVE-IN';
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const stamps = await transfer(connection, from, to, mode);
    if (stamps === undefined) return Constant.zero;
    const removed = await remove(from, stamps[0]);
    if (removed === 1) return Constant.one;
    if (removed === undefined || (await remove(to, stamps[1])) !== 1) throw replyError(IN_BOTH);
  }
  throw replyError('TRYAGAIN the key keeps changing and was not moved; pause its writers');
}

/** COPY with another database as its target. */
export async function copyToDatabase(
  connection: ClientConnection,
  request: Request,
  database: number,
  replaces: boolean,
): Promise<Buffer> {
  const from = placeOf(connection, connection.database, request.bytes(1));
  const to = placeOf(connection, database, request.bytes(2));
  return (await transfer(connection, from, to, replaces ? 'REPLACE' : 'COPY')) ? Constant.one : Constant.zero;
}

/** On the cluster port, and in a transaction. */
function refuse({ kind }: ClientConnection, request: Request): never {
  throw replyError(
    kind === 'cluster' ? `ERR ${request.word(0)} is not allowed in cluster mode` : ErrorText.oneDatabase,
  );
}

const between = { arity: 3, flags: ['write', 'fast'], note: 'See [Databases](#databases).', answer: refuse } as const;

export const move = {
  ...between,
  name: 'MOVE',
  group: 'generic',
  since: '1.0.0',
  summary: 'Moves a key to another database, unless it exists there.',
  complexity: 'O(N), N bytes of the value',
  categories: ['keyspace'],
  keys: [oneKey(1, 'RW', 'access', 'update')],
  start(connection, request, pending): void {
    if (connection.kind === 'cluster') refuse(connection, request);
    const database = databaseAt(request, 2);
    if (database === connection.database) throw replyError(ErrorText.sameObject);
    const key = request.bytes(1);
    const from = placeOf(connection, connection.database, key);
    changesAll(pending, moveKey(connection, from, placeOf(connection, database, key)));
  },
} as const satisfies CommandSpec;

export const swapdb = {
  ...between,
  name: 'SWAPDB',
  group: 'server',
  since: '4.0.0',
  summary: 'Exchanges the numbers of two databases.',
  complexity: 'O(N), N connections',
  categories: ['keyspace', 'dangerous'],
  start(connection, request, pending): void {
    if (connection.kind === 'cluster') refuse(connection, request);
    const { executor } = connection.door;
    if (request.integer(1) === undefined) throw replyError('ERR invalid first DB index');
    const second = databaseAt(request, 2, 'ERR invalid second DB index');
    changesAll(
      pending,
      executor.databases.swap(databaseAt(request, 1), second).then(() => Constant.ok),
    );
  },
} as const satisfies CommandSpec;

/** The stamp, with what may change beside it. */
function stateOf(context: CommandContext, key: string, value: Buffer): string {
  if (typeOf(value) !== ValueType.stream) return stampOf(value);
  const stream = new RedisStream(context, key, value);
  return stampOf(value) + stream.digestOfGroups() + Object.values(settingsOf(stream) ?? {}).join();
}

const internal = { group: 'server', since: '7.2.0', internal: true, summary: 'A step of MOVE.' } as const;

/** @EXPORT key: its stamp, expiry time and dump, and from cluster version 7 on the producers of a stream; null when it is missing. */
export const exportStep = {
  ...internal,
  name: '@EXPORT',
  arity: 2,
  flags: ['readonly'],
  run(context): void {
    const { keyspace, slot, reply } = context;
    const key = context.key(1);
    const value = keyspace.find(slot, key);
    if (value === undefined) {
      reply.null();
      return;
    }
    const hasProducers = typeOf(value) === ValueType.stream && context.hasVersion(ClusterVersion.v0_7);
    reply.array(hasProducers ? 4 : 3);
    reply.text(stateOf(context, key, value));
    reply.text(String(expireOf(value)));
    reply.bulk(writeDump(readValue(context, key, value)));
    if (hasProducers) reply.bulk(dumpProducers(new RedisStream(context, key, value)));
  },
} as const satisfies CommandSpec;

/** @IMPORT key mode expire_ms dump [producers]: the new stamp; null when the key exists. */
export const importStep = {
  ...internal,
  name: '@IMPORT',
  arity: -5,
  flags: ['write'],
  run(context): void {
    const { keyspace, slot, request, reply } = context;
    const key = context.key(1);
    const mode = request.string(2);
    // A move adds nothing to its limit. MOVE-IN comes from under another one, which needs cluster version 7.
    if (mode !== 'MOVE') context.requireMemory();
    const isFree = mode === 'REPLACE' || keyspace.find(slot, key) === undefined;
    if (isFree) writeValue(context, key, gatherDump(request.bytes(4)), context.number(3));
    const value = isFree ? keyspace.findStored(slot, key) : undefined;
    if (value !== undefined && request.count > 5)
      restoreProducers(new RedisStream(context, key, value), request.bytes(5));
    if (value === undefined) reply.null();
    else reply.text(stateOf(context, key, value));
    context.effects.commandDone(mode.startsWith('MOVE') ? 'move' : 'copy', request);
  },
} as const satisfies CommandSpec;

/** @RETIRE key stamp: removes the key if it still has that stamp. */
export const retireStep = {
  ...internal,
  name: '@RETIRE',
  arity: 3,
  flags: ['write'],
  run(context): void {
    const { keyspace, slot, request } = context;
    const key = context.key(1);
    const value = keyspace.findStored(slot, key);
    const isSame = value !== undefined && stateOf(context, key, value) === request.string(2);
    if (isSame) keyspace.remove(slot, key);
    context.reply.integer(isSame ? 1 : 0);
    context.effects.commandDone('move', request);
  },
} as const satisfies CommandSpec;
