/** A command as COMMAND, COMMAND INFO and COMMAND DOCS tell it. */

import { type ReplyTree, writeTree } from '../protocol/reply-tree.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import { type Argument, parseArguments } from './command-arguments.ts';
import type { CommandFlag, KeySpec } from './command-shape.ts';
import { syntaxOf } from './command-syntax.ts';
import type { Command } from './command-table.ts';

export const ACL_CATEGORIES: readonly string[] = [
  'keyspace',
  'read',
  'write',
  'set',
  'sortedset',
  'list',
  'hash',
  'string',
  'bitmap',
  'hyperloglog',
  'geo',
  'stream',
  'pubsub',
  'admin',
  'fast',
  'slow',
  'blocking',
  'dangerous',
  'connection',
  'transaction',
  'scripting',
  'search',
  'json',
];

/** Categories that follow from flags, and those the command names itself, in Redis's order. */
export function aclCategories(command: Command): string[] {
  const has = (flag: CommandFlag): boolean => command.spec.flags.includes(flag);
  const found = new Set<string>(command.spec.categories ?? []);
  if (has('write')) found.add('write');
  if (has('readonly') && !found.has('scripting')) found.add('read');
  if (has('admin')) {
    found.add('admin');
    found.add('dangerous');
  }
  if (has('pubsub')) found.add('pubsub');
  if (has('fast')) found.add('fast');
  else found.add('slow');
  if (has('blocking')) found.add('blocking');
  return ACL_CATEGORIES.filter((name) => found.has(name));
}

/** First key, last key and step, as COMMAND tells them: they cover the fixed places only. */
function legacyRange(command: Command): [number, number, number] {
  const ranges = (command.spec.keys ?? []).filter((spec) => spec.kind === 'range');
  const first = ranges[0];
  if (first === undefined) return [0, 0, 0];
  const lasts = ranges.map((range) => (range.last < 0 ? range.last : range.index + range.last));
  // What is counted from the end is behind all that is counted from the start.
  const fromEnd = lasts.filter((last) => last < 0);
  return [first.index, Math.max(...(fromEnd.length > 0 ? fromEnd : lasts)), first.step];
}

/** COMMAND INFO's array of ten. */
export function writeCommandInfo(reply: ReplyWriter, command: Command): void {
  const [first, last, step] = legacyRange(command);
  reply.array(10);
  reply.text(command.fullName);
  reply.integer(command.arity);
  reply.set(command.spec.flags.length);
  for (const flag of command.spec.flags) reply.status(flag);
  reply.integer(first);
  reply.integer(last);
  reply.integer(step);
  const categories = aclCategories(command);
  reply.set(categories.length);
  for (const category of categories) reply.status(`@${category}`);
  const tips = command.spec.tips ?? [];
  reply.set(tips.length);
  for (const tip of tips) reply.text(tip);
  const keys = command.spec.keys ?? [];
  reply.set(keys.length);
  for (const spec of keys) writeKeySpec(reply, spec);
  const children = [...(command.subcommands?.values() ?? [])];
  reply.array(children.length);
  for (const child of children) writeCommandInfo(reply, child);
}

function writeKeySpec(reply: ReplyWriter, spec: KeySpec): void {
  reply.map(3);
  reply.text('flags');
  reply.set(spec.flags.length);
  for (const flag of spec.flags) reply.status(flag);
  const { kind, index, first, last, step } = spec;
  reply.text('begin_search');
  if (kind === 'streams') writeTree(reply, { type: 'keyword', spec: { keyword: 'STREAMS', startfrom: index } });
  else writeTree(reply, { type: 'index', spec: { index } });
  reply.text('find_keys');
  if (kind === 'count') writeTree(reply, { type: 'keynum', spec: { keynumidx: 0, firstkey: first, keystep: step } });
  else writeTree(reply, { type: 'range', spec: { lastkey: last, keystep: step, limit: kind === 'streams' ? 2 : 0 } });
}

/** The name and the map that COMMAND DOCS gives for it. */
export function writeCommandDocs(reply: ReplyWriter, command: Command): void {
  const { spec } = command;
  const children = [...(command.subcommands?.values() ?? [])];
  const pairs: [string, string][] = [
    ['summary', spec.summary],
    ['since', spec.since],
    ['group', spec.group.replace('_', '-')],
  ];
  if (spec.complexity !== undefined) pairs.push(['complexity', spec.complexity]);
  reply.text(command.fullName);
  const args = parseArguments(syntaxOf(command.fullName));
  reply.map(pairs.length + (args.length > 0 ? 1 : 0) + (children.length > 0 ? 1 : 0));
  for (const [name, value] of pairs) {
    reply.text(name);
    reply.text(value);
  }
  if (args.length > 0) writeArguments(reply, args, [...(spec.keys ?? []).keys()]);
  if (children.length === 0) return;
  reply.text('subcommands');
  reply.map(children.length);
  for (const child of children) writeCommandDocs(reply, child);
}

/** `keySpecs`: the indexes of the key specifications that no argument has taken yet. The last one serves all the rest. */
function writeArguments(reply: ReplyWriter, args: readonly Argument[], keySpecs: number[]): void {
  reply.text('arguments');
  reply.array(args.length);
  for (const argument of args) writeArgument(reply, argument, keySpecs);
}

function writeArgument(reply: ReplyWriter, { flags, children, ...plain }: Argument, keySpecs: number[]): void {
  const fields: [string, ReplyTree][] = Object.entries(plain);
  if (children === undefined) fields.push(['display_text', plain.name]);
  if (plain.type === 'key')
    fields.push(['key_spec_index', keySpecs.length > 1 ? keySpecs.shift() : (keySpecs[0] ?? 0)]);
  reply.map(fields.length + (flags.length > 0 ? 1 : 0) + (children === undefined ? 0 : 1));
  for (const part of fields.flat()) writeTree(reply, part);
  if (flags.length > 0) {
    reply.text('flags');
    reply.set(flags.length);
    for (const flag of flags) reply.status(flag);
  }
  if (children !== undefined) writeArguments(reply, children, keySpecs);
}
