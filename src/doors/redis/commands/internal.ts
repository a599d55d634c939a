/**
 * Steps that the door routes like commands but clients cannot send: what WATCH reads, what EXEC runs, and visits to a
 * tablet's range of slots. Arguments of visits begin with the first and the last slot.
 */

import { GatheredTexts } from '../collections/gathering.ts';
import type { CommandContext } from '../execution/context.ts';
import { queuedRequests } from '../execution/named-keys.ts';
import { EXPIRED_PASSED_MAX, parseCursor, scanDatabase, scanRange } from '../execution/scan.ts';
import { COUNT, DRAWN_KEY, INTEGER_ROWS, KEY_LIST, SCANNED_DATABASE, SCANNED_SLOTS } from '../execution/step-forms.ts';
import { countExpiring, countKeys, slotsWithKeys, totalIn, visitCounts } from '../execution/visit-counts.ts';
import { databaseOf, databaseSlotsIn, isDatabaseSlot } from '../keys/databases.ts';
import { globMatches } from '../keys/glob.ts';
import { metaKey, metaRangeEnd, metaRangeStart, slotRanges } from '../keys/key-layout.ts';
import { countsDeleted, type Total } from '../keys/key-totals.ts';
import { POSITION_BITS } from '../keys/scan-hash.ts';
import { STAMP_ABSENT, stampOf } from '../keys/value.ts';
import { ErrorText, ReplyError, replyError } from '../protocol/errors.ts';
import type { Request } from '../protocol/request.ts';
import { clearParts } from '../search/tablet-parts.ts';
import type { CommandSpec } from '../table/command-spec.ts';

const shared = { group: 'server', since: '7.2.0', internal: true } as const;
const visit = { ...shared, lastSlotArgument: 2 } as const;

/** The stamp of an absent key is its mark, and the term and index of its leader's log at that time. */
const BEHIND_MARK = '@';

function watch({ keyspace, slot, effects }: CommandContext, key: string): string {
  const value = keyspace.find(slot, key);
  if (value !== undefined) return stampOf(value);
  const { term, now_ms, history } = keyspace.transaction;
  const mark = effects.audience.absentKeys?.watch(slot, key, term, now_ms);
  return mark === undefined ? STAMP_ABSENT : [mark, term, history?.index ?? 0].join(BEHIND_MARK);
}

function isUnchanged({ keyspace, slot, effects }: CommandContext, key: string, stamp: string): boolean {
  const value = keyspace.find(slot, key);
  if (value !== undefined) return stampOf(value) === stamp;
  if (!stamp.startsWith(STAMP_ABSENT)) return false;
  const { term, history } = keyspace.transaction;
  const [mark, markTerm, index] = stamp.split(BEHIND_MARK);
  if (mark === effects.audience.absentKeys?.markOf(slot, key, term)) return true;
  // The mark of an earlier leader is not known here. A false conflict would make arq drop the job that it was queueing.
  return (
    Number(markTerm) < term && history?.isUnwrittenSince(metaKey(slot, key), Number(index), Number(markTerm)) === true
  );
}

/** @WATCH key ...: the stamp of each. */
export const watchStep = {
  ...shared,
  name: '@WATCH',
  summary: 'Reads stamps.',
  arity: -2,
  flags: ['readonly'],
  run(context: CommandContext): void {
    const { request, reply } = context;
    reply.array(request.count - 1);
    for (let index = 1; index < request.count; index += 1) reply.text(watch(context, context.key(index)));
  },
} as const satisfies CommandSpec;

/** @EXEC watched (key stamp)* (argc argument*)*: each command's reply as a bulk string; null when a stamp differs. */
export const execStep = {
  ...shared,
  name: '@EXEC',
  summary: 'Runs a transaction.',
  arity: -2,
  flags: ['write'],
  run(context: CommandContext): void {
    const packed = context.request;
    const { reply } = context;
    const watched = Number(packed.string(1));
    let at = 2;
    for (let index = 0; index < watched; index += 1, at += 2) {
      if (isUnchanged(context, packed.string(at), packed.string(at + 1))) continue;
      reply.nullArray();
      return;
    }
    const requests = queuedRequests(packed);
    if (context.isOutOfMemory && requests.some((request) => context.findRunnable(request)?.needsMemory))
      throw replyError(`EXECABORT Transaction discarded because of: ${ErrorText.outOfMemory}`);
    context.isPinned = watched > 0 || requests.some((request) => context.findRunnable(request)?.hasKeys);
    reply.array(requests.length);
    for (const request of requests) runOne(context, request);
  },
} as const satisfies CommandSpec;

/** @ASUSER user command argument*: a script, or a command that checks rights itself, for a user who may not do everything. */
export const userStep = {
  ...shared,
  name: '@ASUSER',
  summary: 'Runs a script for a user.',
  arity: -3,
  flags: [],
  isScript: true,
  run(context: CommandContext): void {
    const { request } = context;
    context.user = request.bytes(1).toString('utf8');
    try {
      context.runInner(request.tail(2));
    } finally {
      context.user = null;
    }
  },
} as const satisfies CommandSpec;

function runOne(context: CommandContext, request: Request): void {
  const { reply, keyspace } = context;
  keyspace.logGrowth.check(keyspace.transaction, 1);
  const mark = reply.beginNested();
  try {
    context.runInner(request);
  } catch (error) {
    if (!(error instanceof ReplyError)) throw error;
    reply.rewindNested(mark);
    reply.error(error.message);
  }
  reply.endNested(mark);
}

function slotArguments(context: CommandContext): { first: number; last: number } {
  return { first: Number(context.request.string(1)), last: Number(context.request.string(2)) };
}

/** @COUNT first last: number of keys. */
export const countStep = {
  ...visit,
  name: '@COUNT',
  summary: 'Counts keys.',
  arity: 3,
  flags: ['readonly'],
  run(context: CommandContext): void {
    context.give(COUNT, countKeys(context, slotArguments(context)));
  },
} as const satisfies CommandSpec;

/** @COUNTS first last: each slot that has keys, with their number. */
export const countsStep = {
  ...countStep,
  name: '@COUNTS',
  run(context: CommandContext): void {
    const { first, last } = slotArguments(context);
    const rows: number[][] = [];
    visitCounts(context, first, last, (slot, count) => rows.push([slot, count]) > 0);
    context.give(INTEGER_ROWS, rows);
  },
} as const satisfies CommandSpec;

/** @DATABASES first last: each physical database there, with its numbers of keys and of expiring keys. */
export const databasesStep = {
  ...countStep,
  name: '@DATABASES',
  run(context: CommandContext): void {
    const { first, last } = slotArguments(context);
    const ranges = [{ first, last }, ...databaseSlotsIn(first, last).map((slot) => ({ first: slot, last: slot }))];
    const rows = ranges.map((range) => {
      const keys = countKeys(context, range);
      return [databaseOf(range.first), keys, countExpiring(context, range, keys)];
    });
    context.give(INTEGER_ROWS, rows);
  },
} as const satisfies CommandSpec;

export function flushSlots({ keyspace, effects }: CommandContext, first: number, last: number): void {
  for (const { lo, hi } of slotRanges(first, last)) keyspace.transaction.deleteRange(lo, hi);
  clearParts(keyspace.transaction, { first, last });
  keyspace.forgetReads();
  countsDeleted(keyspace.transaction, first);
  effects.slotsFlushed(first, last);
}

/** @FLUSH first last [ALL]: removes everything; with ALL also the databases that are at home there. */
export const flushStep = {
  ...visit,
  name: '@FLUSH',
  summary: 'Removes all keys.',
  arity: -3,
  flags: ['write'],
  run(context: CommandContext): void {
    const { first, last } = slotArguments(context);
    flushSlots(context, first, last);
    const databases = context.request.count > 3 ? databaseSlotsIn(first, last) : [];
    for (const slot of databases) if (context.keyspace.count(slot) > 0) flushSlots(context, slot, slot);
    context.reply.ok();
  },
} as const satisfies CommandSpec;

/** @KEYS first last pattern limit: the keys that match. */
export const keysStep = {
  ...visit,
  name: '@KEYS',
  summary: 'Lists keys.',
  arity: 5,
  flags: ['readonly'],
  run(context: CommandContext): void {
    const { first, last } = slotArguments(context);
    listKeys(
      context,
      slotsWithKeys(context, first, last),
      context.request.string(3),
      Number(context.request.string(4)),
    );
  },
} as const satisfies CommandSpec;

export function listKeys(context: CommandContext, slots: Iterable<number>, pattern: string, limit: number): void {
  const all = pattern === '*';
  const gathered = new GatheredTexts();
  const found = gathered.texts;
  const { sight } = context;
  for (const slot of slots) {
    context.keyspace.scanSlot(slot, (key) => {
      if ((all || globMatches(pattern, key)) && sight?.seesKey(key) !== false) gathered.push(key);
      return found.length < limit;
    });
    if (found.length >= limit) break;
  }
  context.give(KEY_LIST, found);
}

/** @RANDOM first last draw: the key at that part (0 to 2^32) of the range. */
export const randomStep = {
  ...visit,
  name: '@RANDOM',
  summary: 'Picks a key.',
  arity: 4,
  flags: ['readonly'],
  run(context: CommandContext): void {
    const total = totalIn(context, slotArguments(context));
    const draw = Number(context.request.string(3));
    let left = EXPIRED_PASSED_MAX.value;
    const goesOn = (): boolean => --left > 0;
    const key = isDatabaseSlot(total.first)
      ? keyNear(context, draw, goesOn)
      : keyAt(context, total, Math.floor((draw / 0x1_0000_0000) * total.keys), goesOn);
    context.give(DRAWN_KEY, { count: total.keys, key });
  },
} as const satisfies CommandSpec;

/** A database above 0 is too large to count through: the first key from a drawn hash on. `goesOn` is asked at each expired one. */
export function keyNear(context: CommandContext, draw: number, goesOn?: () => boolean): string | undefined {
  let found: string | undefined;
  const { sight } = context;
  const take = (key: string): boolean => {
    if (sight?.seesKey(key) !== false) found = key;
    return found === undefined;
  };
  context.keyspace.scanSlot(context.slot, take, metaRangeStart(context.slot, draw * 2 ** (POSITION_BITS - 32)), goesOn);
  if (found === undefined) context.keyspace.scanSlot(context.slot, take, undefined, goesOn);
  return found;
}

/** The key at position `drawn`, or the next one that has not expired, from the start again at the end. */
function keyAt({ keyspace }: CommandContext, total: Total, drawn: number, goesOn: () => boolean): string | undefined {
  const { first, bySlot, keys } = total;
  if (keys === 0) return undefined;
  let [start, before] = [0, drawn];
  for (; before >= (bySlot[start] as number); start += 1) before -= bySlot[start] as number;
  let from = keyspace.transaction.keyAt(metaRangeStart(first + start, 0), metaRangeEnd(first + start), before);
  let found: string | undefined;
  const take = (key: string): boolean => {
    found = key;
    return false;
  };
  // The first slot comes again at the end, for its keys before the drawn one.
  for (let step = 0; step <= bySlot.length; step += 1) {
    const at = (start + step) % bySlot.length;
    if (bySlot[at] === 0) continue;
    keyspace.scanSlot(first + at, take, from, goesOn);
    if (found !== undefined || !goesOn()) break;
    from = undefined;
  }
  return found;
}

/** @SCAN last cursor count pattern type: the next cursor and keys. Empty pattern or type: all. The slot is the cursor's. */
export const scanStep = {
  ...visit,
  name: '@SCAN',
  lastSlotArgument: 1,
  summary: 'Lists some keys.',
  arity: 6,
  flags: ['readonly'],
  run(context: CommandContext): void {
    const { request } = context;
    const place = parseCursor(request.string(2));
    if (place === undefined) throw replyError(ErrorText.invalidCursor);
    const pattern = request.string(4);
    const type = request.string(5);
    const scanned = scanRange(context, place, Number(request.string(1)), Number(request.string(3)), {
      pattern: pattern === '' ? undefined : pattern,
      type: type === '' ? undefined : type,
      sight: null,
    });
    context.give(SCANNED_SLOTS, scanned);
  },
} as const satisfies CommandSpec;

/** @SCANDB cursor count pattern type: SCAN in a database above 0. */
export const scanDatabaseStep = {
  ...scanStep,
  name: '@SCANDB',
  arity: 5,
  run(context: CommandContext): void {
    const [cursor, count, pattern = '', type = ''] = context.elements(1);
    scanOwnDatabase(context, Number(cursor), { count: Number(count), pattern, type });
  },
} as const satisfies CommandSpec;

/** An empty pattern or type takes all keys. */
export function scanOwnDatabase(
  context: CommandContext,
  cursor: number,
  options: { count: number; pattern: string; type: string },
): void {
  const filter = { pattern: options.pattern || undefined, type: options.type || undefined, sight: context.sight };
  context.give(SCANNED_DATABASE, scanDatabase(context, cursor, options.count, filter));
}

/** @SLOTKEYS first last limit: keys of a slot. */
export const slotKeysStep = {
  ...shared,
  name: '@SLOTKEYS',
  summary: 'Lists keys of a slot.',
  arity: 4,
  flags: ['readonly'],
  run(context: CommandContext): void {
    const { first } = slotArguments(context);
    const limit = Number(context.request.string(3));
    listKeys(context, limit > 0 ? [first] : [], '*', limit);
  },
} as const satisfies CommandSpec;
