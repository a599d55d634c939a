/** PFADD, PFCOUNT, PFMERGE: how many different elements there were, to about 0.8 %, in at most 12 KB. */

import type { CommandContext } from '../execution/context.ts';
import { rememberCount, rememberedCount } from '../hyperloglog/count-memory.ts';
import {
  cachedEstimate,
  DENSE_BYTES,
  emptySparse,
  HEADER_BYTES,
  isHyperLogLog,
  isSparse,
  markStale,
  packDense,
} from '../hyperloglog/format.ts';
import {
  CORRUPT,
  type Corrupt,
  countOf,
  countOfRegisters,
  HyperLogLogEditor,
  mergeInto,
  raisedTo,
} from '../hyperloglog/hyperloglog.ts';
import { type Mark, markOf, REGISTER_COUNT } from '../hyperloglog/registers.ts';
import { markStoredStale, raiseStored } from '../hyperloglog/stored-registers.ts';
import { expireOf } from '../keys/value.ts';
import { replyError } from '../protocol/errors.ts';
import { Constant } from '../protocol/reply-writer.ts';
import { bytesOf, lengthOf } from '../strings/stored-string.ts';
import { editString, putComputed } from '../strings/string-editor.ts';
import { allKeys, type CommandSpec, oneKey } from '../table/command-spec.ts';

/** The HyperLogLog at the key that argument `index` is, and when it expires; undefined when there is none. */
export function hyperLogLogAt(
  context: CommandContext,
  index: number,
): { payload: Buffer; expire_ms: number } | undefined {
  const value = context.keyspace.findString(context.slot, context.key(index));
  return value === undefined ? undefined : { payload: payloadOf(context, value), expire_ms: expireOf(value) };
}

function payloadOf(context: CommandContext, value: Buffer): Buffer {
  const payload = bytesOf(context, value);
  if (!isHyperLogLog(payload)) throw replyError('WRONGTYPE Key is not a valid HyperLogLog string value.');
  return payload;
}

/** Ends the command with an error when what an operation gave is `CORRUPT`. */
export function sound<Result>(result: Result | Corrupt): Result {
  if (result === CORRUPT) throw replyError('INVALIDOBJ Corrupted HLL object detected');
  return result;
}

function markAt({ request }: CommandContext, index: number): Mark {
  return markOf(request.buffer, request.start(index), request.end(index));
}

/** Whether it has changed; undefined unless the key has a dense HyperLogLog. */
function addToDense(context: CommandContext, value: Buffer | undefined): boolean | undefined {
  if (lengthOf(value) !== DENSE_BYTES) return undefined;
  const editor = editString(context, value, 0);
  const header = editor.read(0, HEADER_BYTES);
  if (!isHyperLogLog(header, DENSE_BYTES) || isSparse(header)) return undefined;
  let isChanged = false;
  for (let index = 2; index < context.request.count; index += 1)
    if (raiseStored(editor, markAt(context, index))) isChanged = true;
  if (!isChanged) return false;
  markStoredStale(editor, header);
  editor.save(context.key(1));
  return true;
}

function addToSparse(context: CommandContext, value: Buffer | undefined): boolean {
  const payload = value === undefined ? emptySparse() : payloadOf(context, value);
  const editor = new HyperLogLogEditor(payload, context.limits.sparseHyperLogLogBytes_max);
  for (let index = 2; index < context.request.count; index += 1) sound(editor.raise(markAt(context, index)));
  if (!editor.changed && value !== undefined) return false;
  editor.markStale();
  putComputed(context, context.key(1), editor.payload, value === undefined ? 0 : expireOf(value));
  return true;
}

export const pfadd = {
  name: 'PFADD',
  group: 'hyperloglog',
  since: '2.8.9',
  summary: 'Adds elements to a HyperLogLog, which is made when it is not there.',
  complexity: 'O(1) for each element',
  arity: -2,
  flags: ['write', 'denyoom', 'fast'],
  categories: ['hyperloglog'],
  keys: [oneKey(1, 'RW', 'insert')],
  note: 'Adds nothing to a corrupt value; Redis keeps what it had added before it noticed.',
  run(context: CommandContext): void {
    const value = context.keyspace.findString(context.slot, context.key(1));
    const updated = addToDense(context, value) ?? addToSparse(context, value);
    context.reply.constant(updated ? Constant.one : Constant.zero);
  },
} as const satisfies CommandSpec;

function countOne(context: CommandContext): void {
  const { keyspace, reply, slot } = context;
  const key = context.key(1);
  const value = keyspace.findString(slot, key);
  const known = value === undefined ? 0 : rememberedCount(context, key, value);
  if (known !== undefined) {
    reply.integer(known);
    return;
  }
  const payload = payloadOf(context, value as Buffer);
  const cached = cachedEstimate(payload);
  if (cached !== undefined) {
    reply.bigInteger(BigInt.asIntN(64, cached));
    return;
  }
  const count = sound(countOf(payload));
  rememberCount(context, key, value as Buffer, count);
  reply.integer(count);
}

export const pfcount = {
  name: 'PFCOUNT',
  group: 'hyperloglog',
  since: '2.8.9',
  summary: 'Estimates how many different elements were added to a HyperLogLog, or to several together.',
  complexity: 'O(N), N keys; each looks at up to 12 KB',
  arity: -2,
  flags: ['readonly'],
  categories: ['hyperloglog'],
  keys: [allKeys(1, 1, 'RO', 'access')],
  note: 'Redis stores the estimate in the value; here a read writes nothing, but an estimate that came with a value is used.',
  run(context: CommandContext): void {
    const { reply, request } = context;
    if (request.count === 2) {
      countOne(context);
      return;
    }
    const registers = new Uint8Array(REGISTER_COUNT);
    for (let index = 1; index < request.count; index += 1) {
      const found = hyperLogLogAt(context, index);
      if (found !== undefined) sound(mergeInto(registers, found.payload));
    }
    reply.integer(countOfRegisters(registers));
  },
} as const satisfies CommandSpec;

export const pfmerge = {
  name: 'PFMERGE',
  group: 'hyperloglog',
  since: '2.8.9',
  summary: 'Merges HyperLogLogs into one, which counts the elements of all.',
  complexity: 'O(N), N keys; each looks at up to 12 KB',
  arity: -2,
  flags: ['write', 'denyoom'],
  categories: ['hyperloglog'],
  keys: [oneKey(1, 'RW', 'access', 'insert'), allKeys(2, 1, 'RO', 'access')],
  run(context: CommandContext): void {
    const { request } = context;
    const registers = new Uint8Array(REGISTER_COUNT);
    let dense = false;
    for (let index = 1; index < request.count; index += 1) {
      const found = hyperLogLogAt(context, index);
      if (found === undefined) continue;
      if (!isSparse(found.payload)) dense = true;
      sound(mergeInto(registers, found.payload));
    }
    const target = hyperLogLogAt(context, 1);
    const before = target?.payload ?? emptySparse();
    const merged = dense
      ? packDense(before, registers)
      : sound(raisedTo(before, registers, context.limits.sparseHyperLogLogBytes_max));
    markStale(merged);
    putComputed(context, context.key(1), merged, target?.expire_ms ?? 0);
    context.reply.ok();
  },
} as const satisfies CommandSpec;
