/** JSON commands that only read. What a missing key or a value of another type gives differs among them, as in Redis. */
import type { CommandContext } from '../execution/context.ts';
import { JsonDocument } from '../json/document.ts';
import { isArray, isInteger, isObject, isSameJson, type JsonValue, numberOf, typeNameOf } from '../json/json-model.ts';
import { compilePath, type JsonPath } from '../json/json-path.ts';
import { COMPACT, type JsonLayout, printJson } from '../json/json-printer.ts';
import { Budget } from '../json/limits.ts';
import { StoredText } from '../json/stored-text.ts';
import { typeOf, ValueType } from '../keys/value.ts';
import { arityText, replyError } from '../protocol/errors.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import { fitsInt64 } from '../protocol/request.ts';
import { type CommandSpec, keyRange, oneKey } from '../table/command-spec.ts';
import { withHelp } from '../table/help.ts';
import { nearestIndex } from './json-array.ts';
import { findDocument, findStored, jsonArgument, pathArgument, refuseMissingKey, textOf } from './json-document.ts';
import { limitArguments, missingPath, READS, requireType, writeCounts, writeResults } from './json-shared.ts';

/** All matches, or the first one of a legacy path. */
function valuesAt(document: JsonDocument, path: JsonPath): JsonValue[] {
  const values = path.values(document.root, document.budget);
  return path.isLegacy ? values.slice(0, 1) : values;
}

/** As `valuesAt`, but a legacy path must match, and with the type if one is given. */
function requireValues(document: JsonDocument, path: JsonPath, type?: string): JsonValue[] {
  const values = valuesAt(document, path);
  if (!path.isLegacy) return values;
  if (values[0] === undefined) throw missingPath(path);
  if (type !== undefined) requireType(values[0], type);
  return values;
}

function parseGet({ request, commandName }: CommandContext): { paths: Map<string, JsonPath>; layout: JsonLayout } {
  const paths = new Map<string, JsonPath>();
  let layout = COMPACT;
  for (let at = 2; at < request.count; at += 1) {
    const word = request.word(at);
    if (word === 'FORMAT') throw replyError('ERR FORMAT is not supported');
    if (word === 'INDENT' || word === 'NEWLINE' || word === 'SPACE') {
      at += 1;
      if (at === request.count) throw replyError(arityText(commandName));
      layout = { ...layout, [word.toLowerCase()]: textOf(request.bytes(at)) };
    } else if (word !== 'NOESCAPE') {
      const text = textOf(request.bytes(at));
      paths.set(text, compilePath(text));
    }
  }
  return { paths: paths.size === 0 ? paths.set('.', compilePath('.')) : paths, layout };
}

export const get = {
  ...READS,
  name: 'JSON.GET',
  summary: 'Returns a document, or the values at some paths in it, as JSON text.',
  arity: -2,
  note: 'Without `FORMAT`.',
  run(context: CommandContext): void {
    const { reply, keyspace, slot } = context;
    const { paths, layout } = parseGet(context);
    const stored = findStored(context, context.key(1));
    const [only] = paths.size === 1 ? paths.values() : [];
    if (stored === undefined) reply.null();
    else if (only?.isRoot && layout === COMPACT) writeWhole(reply, new StoredText(keyspace, slot, stored), only);
    else {
      const document = new JsonDocument(new StoredText(keyspace, slot, stored).root());
      const isLegacy = [...paths.values()].every((path) => path.isLegacy);
      const answer = (path: JsonPath): JsonValue =>
        isLegacy ? (requireValues(document, path)[0] as JsonValue) : path.values(document.root, document.budget);
      const all = (): JsonValue => new Map([...paths].map(([text, path]) => [text, answer(path)]));
      reply.utf8(printJson(only === undefined ? all() : answer(only), layout));
    }
  },
} as const satisfies CommandSpec;

/** The stored text is the answer, so it is not parsed. */
function writeWhole(reply: ReplyWriter, text: StoredText, root: JsonPath): void {
  if (root.isLegacy) reply.bulk(text.whole());
  else reply.bulk(Buffer.concat([Buffer.from('['), text.whole(), Buffer.from(']')]));
}

export const mget = {
  ...READS,
  name: 'JSON.MGET',
  summary: 'Returns the values at a path in several documents.',
  arity: -3,
  keys: [keyRange(1, -2, 'RO', 'access')],
  split: 'array',
  run(context: CommandContext): void {
    const { request, reply, keyspace } = context;
    const path = pathArgument(context, request.count - 1);
    const budget = new Budget();
    reply.array(request.count - 2);
    for (let at = 1; at < request.count - 1; at += 1) {
      const slot = context.slotAt(at);
      const stored = context.findAt(at, slot);
      if (stored === undefined || typeOf(stored) !== ValueType.json) reply.null();
      else if (path.isRoot) writeWhole(reply, new StoredText(keyspace, slot, stored), path);
      else {
        const values = path.values(new StoredText(keyspace, slot, stored).root(budget), budget);
        const answer = path.isLegacy ? values[0] : values;
        const text = answer === undefined ? undefined : printJson(answer);
        budget.spendOnText(text?.length ?? 0);
        if (text === undefined) reply.null();
        else reply.utf8(text);
      }
    }
  },
} as const satisfies CommandSpec;

/** For commands of the form `key [path]`. */
function open(context: CommandContext, keyIndex = 1): [JsonDocument | undefined, JsonPath] {
  limitArguments(context, keyIndex + 2);
  return [findDocument(context, keyIndex), pathArgument(context, keyIndex + 1)];
}

export const type = {
  ...READS,
  name: 'JSON.TYPE',
  summary: 'Names the types of the values at a path.',
  arity: -2,
  run(context: CommandContext): void {
    const { reply } = context;
    const [document, path] = open(context);
    if (reply.resp3) reply.array(1);
    if (document === undefined) reply.null();
    else writeResults(reply, path, valuesAt(document, path), (value) => reply.text(typeNameOf(value)));
  },
} as const satisfies CommandSpec;

export const strlen = {
  ...READS,
  name: 'JSON.STRLEN',
  summary: 'Returns the lengths of the strings at a path, in bytes.',
  arity: -2,
  run(context: CommandContext): void {
    const [document, path] = open(context);
    if (document === undefined && !path.isLegacy) refuseMissingKey();
    const lengths = (document === undefined ? [] : requireValues(document, path, 'string')).map((value) => {
      if (typeof value !== 'string') return undefined;
      document?.budget.spendOnText(value.length);
      return Buffer.byteLength(value);
    });
    writeCounts(context.reply, path, lengths);
  },
} as const satisfies CommandSpec;

export const arrlen = {
  ...READS,
  name: 'JSON.ARRLEN',
  summary: 'Returns the lengths of the arrays at a path.',
  arity: -2,
  run(context: CommandContext): void {
    const [document, path] = open(context);
    if (document === undefined && !path.isLegacy) refuseMissingKey();
    const values = document === undefined ? [] : requireValues(document, path);
    const lengths = values.map((value) => (isArray(value) ? value.length : undefined));
    if (path.isLegacy && lengths.includes(undefined)) throw missingPath(path, 'not an array');
    writeCounts(context.reply, path, lengths);
  },
} as const satisfies CommandSpec;

export const arrindex = {
  ...READS,
  name: 'JSON.ARRINDEX',
  summary: 'Finds a value in the arrays at a path.',
  arity: -4,
  run(context: CommandContext): void {
    limitArguments(context, 6);
    const path = pathArgument(context, 2);
    const wanted = jsonArgument(context, 3);
    const [start = 0, stop = 0] = [4, 5].filter((at) => at < context.request.count).map((at) => context.number(at));
    const document = findDocument(context);
    if (document === undefined) throw missingPath(path);
    const indexes = requireValues(document, path, 'array').map((array) => {
      if (!isArray(array)) return undefined;
      const end = stop === 0 ? array.length : stop < 0 ? stop + array.length : Math.min(stop, array.length);
      for (let at = nearestIndex(start, array); at < end; at += 1)
        if (isSameJson(wanted, array.at(at), document.budget)) return at;
      return -1;
    });
    writeCounts(context.reply, path, indexes);
  },
} as const satisfies CommandSpec;

export const objlen = {
  ...READS,
  name: 'JSON.OBJLEN',
  summary: 'Counts the members of the objects at a path.',
  arity: -2,
  run(context: CommandContext): void {
    const [document, path] = open(context);
    if (document === undefined && !path.isLegacy) throw missingPath(path, 'not an object');
    const values = document === undefined ? [] : valuesAt(document, path);
    if (path.isLegacy && values[0] !== undefined) requireType(values[0], 'object');
    const sizes = values.map((value) => (isObject(value) ? value.size : undefined));
    writeCounts(context.reply, path, sizes);
  },
} as const satisfies CommandSpec;

export const objkeys = {
  ...READS,
  name: 'JSON.OBJKEYS',
  summary: 'Lists the names of the members of the objects at a path.',
  arity: -2,
  run(context: CommandContext): void {
    const { reply } = context;
    const [document, path] = open(context);
    if (document === undefined && !path.isLegacy) refuseMissingKey();
    const values = document === undefined ? [] : valuesAt(document, path);
    const objects = values.map((value) => (isObject(value) ? value : undefined));
    if (path.isLegacy && objects.includes(undefined)) throw missingPath(path, 'not an object');
    writeResults(reply, path, objects, (object) => {
      reply.array(object.size);
      for (const [name] of object.entries()) {
        document?.budget.spendOnText(name.length);
        reply.utf8(name);
      }
    });
  },
} as const satisfies CommandSpec;

function writeResp(reply: ReplyWriter, value: JsonValue, budget: Budget): void {
  budget.spendOnText(typeof value === 'string' ? value.length : 0);
  if (value === null) reply.null();
  else if (typeof value === 'boolean') reply.status(String(value));
  else if (typeof value === 'string') reply.utf8(value);
  else if (isArray(value) || isObject(value)) {
    const items = isArray(value) ? value : [...value.entries()].flat();
    reply.array(1 + items.length);
    reply.status(isArray(value) ? '[' : '{');
    for (const item of items) writeResp(reply, item, budget);
  } else if (isInteger(value) && fitsInt64(BigInt(value))) reply.bigInteger(BigInt(value));
  else reply.double(numberOf(value) as number);
}

export const resp = {
  ...READS,
  name: 'JSON.RESP',
  summary: 'Returns the values at a path as nested replies.',
  arity: -2,
  run(context: CommandContext): void {
    const { reply } = context;
    const [document, path] = open(context);
    if (document === undefined) reply.null();
    else writeResults(reply, path, requireValues(document, path), (value) => writeResp(reply, value, document.budget));
  },
} as const satisfies CommandSpec;

const memory = {
  ...READS,
  name: 'MEMORY',
  summary: 'Returns the sizes of the values at a path.',
  arity: -3,
  keys: [oneKey(2, 'RO', 'access')],
  note: 'The bytes of their compact text.',
  run(context: CommandContext): void {
    const [document, path] = open(context, 2);
    const sizes = (document === undefined ? [] : requireValues(document, path)).map((value) => {
      const text = printJson(value);
      document?.budget.spendOnText(text.length);
      return Buffer.byteLength(text);
    });
    writeCounts(context.reply, path, document === undefined && path.isLegacy ? [0] : sizes);
  },
} as const satisfies CommandSpec;

export const debug = withHelp({
  name: 'JSON.DEBUG',
  group: 'json',
  since: '8.0.0',
  summary: 'Tells about a document.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  subcommands: [memory],
});
