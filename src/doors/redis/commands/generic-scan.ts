/** Commands on the whole keyspace: on the single-endpoint port all tablets, on the cluster port those led by this node. */

import { threshold } from '../../../base/thresholds.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import { keysInSight, type Sight } from '../acl/sight.ts';
import { ReplyGathering, TEXT_BYTES } from '../collections/gathering.ts';
import type { CommandContext } from '../execution/context.ts';
import { rangesInScope, resultOfStep, runOnRanges, runOnSlot, runStep } from '../execution/fan-out.ts';
import { narrowSightOf, someKey } from '../execution/key-search.ts';
import { formatCursor, parseCursor, type ScanPlace, STEP_BYTES_MAX } from '../execution/scan.ts';
import {
  COUNT,
  DONE,
  DRAWN_KEY,
  type DrawnKey,
  INTEGER_ROWS,
  KEY_LIST,
  SCANNED_DATABASE,
  SCANNED_SLOTS,
  type Scanned,
} from '../execution/step-forms.ts';
import { type SlotRange, slotOfDatabase } from '../keys/databases.ts';
import { globMatches, literalOf } from '../keys/glob.ts';
import { TYPE_NAMES } from '../keys/value.ts';
import { afterEffect, ErrorText, replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { writeTree } from '../protocol/reply-tree.ts';
import { Constant, ReplyForm, ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { slotOfString } from '../protocol/slot.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { KeyCounts } from '../server/info.ts';
import type { CommandSpec } from '../table/command-spec.ts';
import { flushSlots, keyNear, listKeys, scanOwnDatabase } from './internal.ts';
import { changeErrorText } from './scripting.ts';

const merging = new ReplyWriter();
const COUNT_DEFAULT = 10;
/** Tablets that one SCAN visits when they have few keys: an empty answer with a cursor costs a client a round trip. */
const SCAN_TABLETS_MAX = threshold('redis.scannedTablets', 16);

interface ScanOptions {
  count: number;
  pattern: string;
  type: string;
}

function parseScanOptions(request: Request): ScanOptions {
  const options: ScanOptions = { count: COUNT_DEFAULT, pattern: '', type: '' };
  for (let index = 2; index < request.count; index += 2) {
    const word = request.word(index);
    if (index + 1 >= request.count) throw replyError(ErrorText.syntax);
    if (word === 'COUNT') {
      const count = request.integer(index + 1);
      if (count === undefined) throw replyError(ErrorText.notInteger);
      if (count < 1n) throw replyError(ErrorText.syntax);
      options.count = Number(count > 1_000_000n ? 1_000_000n : count);
    } else if (word === 'MATCH') {
      const pattern = request.string(index + 1);
      options.pattern = pattern === '*' ? '' : pattern;
    } else if (word === 'TYPE') {
      const type = request.string(index + 1).toLowerCase();
      options.type = TYPE_NAMES.find((name) => name.toLowerCase() === type) ?? type;
    } else throw replyError(ErrorText.syntax);
  }
  return options;
}

/**
 * MATCH for a user with a narrow sight. Leaders do not get its pattern: their cursors depend on whether a key has matched, and would spell
 * out a hidden name letter by letter.
 */
function sifted(keys: string[], sight: Sight, pattern: string): string[] {
  return keysInSight(sight, keys).filter((key) => pattern === '' || globMatches(pattern, key));
}

/** SCAN in a database above 0. */
function scanOnOneTablet(
  connection: ClientConnection,
  cursor: string,
  options: ScanOptions,
  reply: PendingReply,
): void {
  const { door, physicalDatabase, resp3 } = connection;
  const slot = slotOfDatabase(physicalDatabase);
  const sight = narrowSightOf(connection);
  const args = [cursor, String(options.count), sight === null ? options.pattern : '', options.type];
  if (sight === null) {
    runStep(door, slot, (bytes) => reply.finishWith(bytes), '@SCANDB', ...args);
    return;
  }
  resultOfStep(door, slot, { name: '@SCANDB', form: SCANNED_DATABASE, args }).then(
    ({ keys, next }) =>
      reply.finishMerged(merging, resp3, () =>
        SCANNED_DATABASE.write(merging, { keys: sifted(keys, sight, options.pattern), next }),
      ),
    (failure: unknown) => reply.finishError(changeErrorText(failure)),
  );
}

/** One SCAN under way: tablet after tablet until there are enough keys. */
class Scan {
  readonly #connection: ClientConnection;
  readonly #ranges: readonly SlotRange[];
  readonly #options: ScanOptions;
  readonly #reply: PendingReply;
  readonly #sight: Sight | null;
  readonly #keys: string[] = [];
  #place: ScanPlace;
  #tablets = 0;
  #bytes = 0;

  constructor(connection: ClientConnection, place: ScanPlace, options: ScanOptions, reply: PendingReply) {
    this.#connection = connection;
    const hasShares = connection.kind === 'cluster' && connection.physicalDatabase === 0;
    this.#ranges = hasShares ? connection.door.scanShares.ranges() : rangesInScope(connection);
    this.#place = place;
    this.#options = options;
    this.#reply = reply;
    this.#sight = narrowSightOf(connection);
  }

  step(): void {
    const range = this.#ranges.find((candidate) => candidate.last >= this.#place.slot);
    if (range === undefined) {
      this.#finish({ slot: SLOT_COUNT, position: 0 });
      return;
    }
    const hasEnough = this.#keys.length >= this.#options.count || this.#bytes >= STEP_BYTES_MAX.value;
    if (hasEnough || this.#tablets >= SCAN_TABLETS_MAX.value) {
      this.#finish(this.#place);
      return;
    }
    this.#tablets += 1;
    const place = this.#place.slot < range.first ? { slot: range.first, position: 0 } : this.#place;
    const { count, pattern, type } = this.#options;
    const { door } = this.#connection;
    // Its tablet may have been split since the scan began.
    const last = Math.min(range.last, door.topology.tabletOf(place.slot)?.slotLast ?? range.last);
    const sentPattern = this.#sight === null ? pattern : '';
    const args = [String(last), formatCursor(place), String(count - this.#keys.length), sentPattern, type];
    runOnSlot(door, place.slot, { name: '@SCAN', form: SCANNED_SLOTS, args }, ([scanned], error) => {
      if (error === ErrorText.regroup) this.step();
      else if (error !== undefined) this.#reply.finishError(error);
      else this.#take(scanned as Scanned<ScanPlace>, last);
    });
  }

  #take({ keys, next }: Scanned<ScanPlace>, last: number): void {
    for (const key of this.#sight === null ? keys : sifted(keys, this.#sight, this.#options.pattern)) {
      this.#keys.push(key);
      this.#bytes += TEXT_BYTES + key.length;
    }
    this.#place = next;
    if (next.slot > last) this.step();
    else this.#finish(next);
  }

  #finish(next: ScanPlace): void {
    this.#reply.finishMerged(merging, this.#connection.resp3, () => {
      merging.array(2);
      merging.text(this.#ranges.some((range) => range.last >= next.slot) ? formatCursor(next) : '0');
      merging.array(this.#keys.length);
      for (const key of this.#keys) merging.text(key);
    });
  }
}

export const scan = {
  name: 'SCAN',
  group: 'generic',
  since: '2.8.0',
  summary: 'Lists keys step by step. A key that is there throughout is returned.',
  complexity: 'O(1) for a call, O(N) for all, N keys',
  arity: -2,
  flags: ['readonly'],
  categories: ['keyspace'],
  tips: ['nondeterministic_output', 'request_policy:special'],
  note: 'Returns whole slots, so a call may return more keys than COUNT says. It names only keys that the user may read.',
  checksRights: true,
  runInDatabase(context: CommandContext): void {
    const cursor = context.request.string(1);
    if (parseCursor(cursor) === undefined) throw replyError(ErrorText.invalidCursor);
    scanOwnDatabase(context, Number(cursor), parseScanOptions(context.request));
  },
  start(connection: ClientConnection, request: Request, reply: PendingReply): void {
    const place = parseCursor(request.string(1));
    if (place === undefined) throw replyError(ErrorText.invalidCursor);
    const options = parseScanOptions(request);
    if (connection.physicalDatabase !== 0 && rangesInScope(connection).length > 0) {
      scanOnOneTablet(connection, request.string(1), options, reply);
      return;
    }
    const known = options.type === '' || (TYPE_NAMES as readonly string[]).includes(options.type);
    const step = (): void =>
      new Scan(connection, known ? place : { slot: SLOT_COUNT, position: 0 }, options, reply).step();
    if (connection.kind === 'cluster' && place.slot === 0 && place.position === 0)
      connection.door.scanShares.begin(step);
    else step();
  },
} as const satisfies CommandSpec;

const KEYS_MAX = 10_000_000;

export const keys = {
  name: 'KEYS',
  group: 'generic',
  since: '1.0.0',
  summary: 'Lists all keys that match a pattern.',
  complexity: 'O(N), N keys',
  arity: 2,
  flags: ['readonly'],
  categories: ['keyspace', 'dangerous'],
  tips: ['request_policy:all_shards', 'nondeterministic_output_order'],
  note: 'It names only keys that the user may read.',
  checksRights: true,
  runInDatabase: (context: CommandContext): void =>
    listKeys(context, [context.slot], context.request.string(1), KEYS_MAX),
  start(connection: ClientConnection, request: Request, reply: PendingReply): void {
    const pattern = request.string(1);
    // A pattern with nothing special in it is one key, and one with a fixed hash tag one slot's keys.
    const slot = connection.physicalDatabase === 0 ? fixedSlot(pattern) : undefined;
    const ranges = rangesInScope(connection)
      .filter((range) => slot === undefined || (range.first <= slot && slot <= range.last))
      .map((range) => (slot === undefined ? range : { first: slot, last: slot }));
    keysIn(connection, ranges, pattern).then(
      (found) => reply.finishMerged(merging, connection.resp3, () => writeTree(merging, found)),
      (failure: unknown) => reply.finishError(changeErrorText(failure)),
    );
  },
} as const satisfies CommandSpec;

/** One range after the other, since each may have as many keys as a command can hold. Rejects with `ReplyError`. */
async function keysIn(client: ClientConnection, ranges: readonly SlotRange[], pattern: string): Promise<string[]> {
  const { door } = client;
  const call = { name: '@KEYS', form: KEY_LIST, args: [pattern, String(KEYS_MAX)] };
  const gathering = new ReplyGathering();
  const found: string[] = [];
  try {
    for (const range of ranges) {
      if (client.isGone) throw replyError(ErrorText.clientGone);
      const lists = await new Promise<readonly (readonly string[])[]>((resolve, reject) =>
        runOnRanges(door, [range], call, (all, error) =>
          error === undefined ? resolve(all) : reject(replyError(error)),
        ),
      );
      for (const key of keysInSight(narrowSightOf(client), lists.flat())) {
        gathering.add(TEXT_BYTES + key.length);
        found.push(key);
      }
    }
    return found;
  } finally {
    gathering.close();
  }
}

/** The slot of every key that can match; undefined when they may be in several. */
function fixedSlot(pattern: string): number | undefined {
  if (literalOf(pattern) !== undefined) return slotOfString(pattern);
  const tag = /^[^{*?[\\]*\{([^{}*?[\\]+)\}/.exec(pattern);
  return tag === null ? undefined : slotOfString(`{${tag[1] as string}}`);
}

export const dbsize = {
  name: 'DBSIZE',
  group: 'server',
  since: '1.0.0',
  summary: 'Counts the keys.',
  complexity: 'O(T), T tablets',
  arity: 1,
  flags: ['readonly', 'fast'],
  categories: ['keyspace'],
  tips: ['request_policy:all_shards', 'response_policy:agg_sum'],
  runInDatabase: ({ keyspace, reply, slot }: CommandContext): void => reply.integer(keyspace.count(slot)),
  start(connection: ClientConnection, _request: Request, reply: PendingReply): void {
    runOnRanges(
      connection.door,
      rangesInScope(connection),
      { name: '@COUNT', form: COUNT, args: [] },
      (counts, error) => {
        if (error !== undefined) {
          reply.finishError(error);
          return;
        }
        reply.replyForm = ReplyForm.integer;
        reply.replyStart = counts.reduce((sum, count) => sum + count, 0);
        reply.finish();
      },
    );
  },
} as const satisfies CommandSpec;

/** The numbers of keys and of expiring keys by database, as far as the leaders answer. */
export function countDatabases(connection: ClientConnection, done: (counts: KeyCounts) => void): void {
  const { door, kind } = connection;
  const counts: [number, number][] = [];
  const take = (tablets: readonly number[][][]): void => {
    for (const [physical = 0, keys = 0, expiring = 0] of tablets.flat()) {
      const database = door.executor.databases.numberOf(physical);
      const sum = counts[database] ?? [0, 0];
      counts[database] = [sum[0] + keys, sum[1] + expiring];
    }
    done(kind === 'single' ? counts : counts.slice(0, 1));
  };
  runOnRanges(door, rangesInScope(connection, 0), { name: '@DATABASES', form: INTEGER_ROWS, args: [] }, take);
}

export const randomkey = {
  name: 'RANDOMKEY',
  group: 'generic',
  since: '1.0.0',
  summary: 'Returns some key.',
  complexity: 'O(T + K), T tablets, K keys of one slot',
  arity: 1,
  flags: ['readonly'],
  categories: ['keyspace'],
  tips: ['request_policy:all_shards', 'nondeterministic_output'],
  note: 'It names only a key that the user may read. To find one, it may have to pass over all others.',
  checksRights: true,
  runInDatabase(context: CommandContext): void {
    const key = keyNear(context, context.prng.uint32());
    if (key === undefined) context.reply.null();
    else context.reply.text(key);
  },
  start(connection: ClientConnection, _request: Request, reply: PendingReply): void {
    const { door, resp3 } = connection;
    const ranges = rangesInScope(connection);
    const finish = (key: string | undefined): void => reply.finishMerged(merging, resp3, () => writeTree(merging, key));
    const sight = narrowSightOf(connection);
    const search = (): void =>
      void someKey(connection, ranges, sight).then(finish, (failure: unknown) =>
        reply.finishError(changeErrorText(failure)),
      );
    runOnRanges(
      door,
      ranges,
      { name: '@RANDOM', form: DRAWN_KEY, args: [String(door.prng.uint32())] },
      (all, error) => {
        const drawn = drawKey(all, (total) => door.prng.below(total));
        if (error !== undefined) reply.finishError(error);
        else if (drawn === undefined ? all.some(({ count }) => count > 0) : sight?.seesKey(drawn) === false) search();
        else finish(drawn);
      },
    );
  },
} as const satisfies CommandSpec;

/** One of the tablets' keys, each weighted with the number of keys it stands for. */
function drawKey(all: readonly DrawnKey[], below: (total: number) => number): string | undefined {
  const candidates = all.filter(({ key }) => key !== undefined);
  const total = candidates.reduce((sum, { count }) => sum + count, 0);
  if (total === 0) return undefined;
  let drawn = below(total);
  for (const candidate of candidates) {
    if (drawn < candidate.count) return candidate.key;
    drawn -= candidate.count;
  }
  return candidates[0]?.key;
}

function checkFlush(request: Request): void {
  if (request.count > 2 || (request.count === 2 && !['SYNC', 'ASYNC'].includes(request.word(1)))) {
    throw replyError(ErrorText.syntax);
  }
}

function startFlush(connection: ClientConnection, request: Request, reply: PendingReply): void {
  checkFlush(request);
  const { door, physicalDatabase } = connection;
  const isAll = request.word(0) === 'FLUSHALL';
  const flush = (): void =>
    runOnRanges(
      door,
      rangesInScope(connection, isAll ? 0 : physicalDatabase),
      { name: '@FLUSH', form: DONE, args: isAll ? ['ALL'] : [] },
      (_, error) => (error === undefined ? reply.finishWith(Constant.ok) : reply.finishError(afterEffect(error))),
    );
  // As in Redis, search indexes go with their keys.
  const { indexes } = door.executor;
  const definitions = indexes.definitions(isAll ? undefined : physicalDatabase);
  if (definitions.length === 0) flush();
  else indexes.drop(definitions).then(flush, (error: unknown) => reply.finishError(changeErrorText(error)));
}

const flushShared = {
  group: 'server',
  since: '1.0.0',
  complexity: 'O(T), T tablets',
  arity: -1,
  flags: ['write'],
  categories: ['keyspace', 'dangerous'],
  tips: ['request_policy:all_shards', 'response_policy:all_succeeded'],
  note: 'Atomic within each tablet, not over all of them.',
  start: startFlush,
} as const;

export const flushall = {
  ...flushShared,
  name: 'FLUSHALL',
  summary: 'Removes all keys.',
} as const satisfies CommandSpec;

export const flushdb = {
  ...flushShared,
  name: 'FLUSHDB',
  summary: 'Removes all keys of the current database.',
  runInDatabase(context: CommandContext): void {
    checkFlush(context.request);
    flushSlots(context, context.slot, context.slot);
    context.reply.ok();
  },
} as const satisfies CommandSpec;
