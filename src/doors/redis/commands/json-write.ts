/** JSON commands that put values of any type into documents, or take them out. */
import type { CommandContext } from '../execution/context.ts';
import { JsonDocument } from '../json/document.ts';
import { type Condition, clearAt, deleteAt, isEmpty, mergeAt, setAt } from '../json/edits.ts';
import { Budget } from '../json/limits.ts';
import { StoredText } from '../json/stored-text.ts';
import { expireOf } from '../keys/value.ts';
import { arityText, replyError } from '../protocol/errors.ts';
import { allKeys, type CommandSpec } from '../table/command-spec.ts';
import {
  findStored,
  jsonArgument,
  pathArgument,
  putDocument,
  requireDocument,
  StoredDocument,
} from './json-document.ts';
import { GROWS, limitArguments, SHRINKS } from './json-shared.ts';

const NOT_AT_ROOT = 'ERR new objects must be created at the root';

function parseCondition(context: CommandContext): Condition {
  const { request } = context;
  let condition: Condition;
  for (let at = 4; at < request.count; at += 1) {
    const word = request.word(at);
    if (word === 'FORMAT' || word === 'FPHA') throw replyError(`ERR ${word} is not supported`);
    if ((word !== 'NX' && word !== 'XX') || condition !== undefined) context.syntaxError();
    condition = word;
  }
  return condition;
}

/** False when nothing was written. */
function write(context: CommandContext, edit: typeof setAt, condition: Condition): boolean {
  const key = context.key(1);
  const stored = findStored(context, key);
  const path = pathArgument(context, 2);
  const value = jsonArgument(context, 3);
  if (stored === undefined || (path.isRoot && edit === setAt)) {
    if (condition === (stored === undefined ? 'XX' : 'NX')) return false;
    if (!path.isRoot) throw replyError(NOT_AT_ROOT);
    putDocument(context, key, value, stored === undefined ? 0 : expireOf(stored));
    return true;
  }
  const document = new StoredDocument(context, key, stored);
  const isChanged = edit(document, path, value, condition);
  if (isChanged) document.save();
  return isChanged;
}

export const set = {
  ...GROWS,
  name: 'JSON.SET',
  summary: 'Sets a document, or the values at a path in it.',
  arity: -4,
  note: 'Without `FORMAT` and `FPHA`.',
  run(context: CommandContext): void {
    if (write(context, setAt, parseCondition(context))) context.reply.ok();
    else context.reply.null();
  },
} as const satisfies CommandSpec;

export const merge = {
  ...GROWS,
  name: 'JSON.MERGE',
  summary: 'Applies a merge patch to the values at a path.',
  arity: 4,
  run(context: CommandContext): void {
    if (write(context, mergeAt, undefined)) context.reply.ok();
    else context.reply.null();
  },
} as const satisfies CommandSpec;

interface Draft {
  readonly text: StoredText;
  readonly expire_ms: number;
}

/** What the triple at `at` makes of a document; undefined if it changes nothing. */
function nextDraft(context: CommandContext, at: number, before: Draft | undefined, budget: Budget): Draft | undefined {
  const path = pathArgument(context, at + 1);
  const value = jsonArgument(context, at + 2);
  if (path.isRoot) {
    const text = new StoredText(context.keyspace, context.slot);
    text.set(value);
    return { text, expire_ms: before?.expire_ms ?? 0 };
  }
  if (before === undefined) throw replyError(NOT_AT_ROOT);
  const document = new JsonDocument(before.text.root(budget), budget);
  if (!setAt(document, path, value)) return undefined;
  before.text.set(document.root, budget);
  return before;
}

export const mset = {
  ...GROWS,
  name: 'JSON.MSET',
  summary: 'Sets values in several documents, all or none.',
  arity: -4,
  keys: [allKeys(1, 3, 'RW', 'access', 'update')],
  run(context: CommandContext): void {
    const { request } = context;
    if (request.count % 3 !== 1) throw replyError(arityText(context.commandName));
    const drafts = new Map<string, Draft>();
    const budget = new Budget();
    for (let at = 1; at < request.count; at += 3) {
      const key = context.key(at);
      const stored = drafts.has(key) ? undefined : findStored(context, key);
      const before = stored && {
        text: new StoredText(context.keyspace, context.slot, stored),
        expire_ms: expireOf(stored),
      };
      const draft = nextDraft(context, at, drafts.get(key) ?? before, budget);
      if (draft !== undefined) drafts.set(key, draft);
    }
    for (const [key, { text, expire_ms }] of drafts) text.put(key, expire_ms);
    context.reply.ok();
  },
} as const satisfies CommandSpec;

function deleteValues(context: CommandContext): number {
  limitArguments(context, 3);
  const key = context.key(1);
  const stored = findStored(context, key);
  if (stored === undefined) return 0;
  const path = pathArgument(context, 2);
  if (path.isRoot) return Number(context.keyspace.remove(context.slot, key));
  const document = new StoredDocument(context, key, stored);
  const count = deleteAt(document, path);
  if (count > 0 && isEmpty(document.root)) context.keyspace.remove(context.slot, key);
  else if (count > 0) document.save();
  return count;
}

export const del = {
  ...SHRINKS,
  name: 'JSON.DEL',
  summary: 'Removes a document, or the values at a path in it.',
  arity: -2,
  run(context: CommandContext): void {
    context.reply.integer(deleteValues(context));
  },
} as const satisfies CommandSpec;

export const forget = { ...del, name: 'JSON.FORGET', summary: 'The same as JSON.DEL.' } as const satisfies CommandSpec;

export const clear = {
  ...SHRINKS,
  name: 'JSON.CLEAR',
  summary: 'Empties the objects and arrays at a path, and sets numbers to 0.',
  arity: -2,
  run(context: CommandContext): void {
    limitArguments(context, 3);
    const document = requireDocument(context);
    const count = clearAt(document, pathArgument(context, 2));
    if (count > 0) document.save();
    context.reply.integer(count);
  },
} as const satisfies CommandSpec;
