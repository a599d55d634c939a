/** What one user may run and touch, worked out once from its rules so that a command costs two look-ups. */

import { endsWithStar, globMatches } from '../keys/glob.ts';
import type { Request } from '../protocol/request.ts';
import type { KeyFlag } from '../table/command-shape.ts';
import type { Command } from '../table/command-table.ts';
import { flagsOf, isRead, isWrite } from './command-access.ts';
import { type AclUser, asBytes, type KeyPattern } from './rules.ts';

/** What was refused: the command, or the key or channel named in `object`. */
export interface Denial {
  readonly reason: 'command' | 'key' | 'channel';
  readonly object: string;
}

export class Permissions {
  readonly #commands: ReadonlySet<Command>;
  /** Null: every key. */
  readonly #keys: readonly KeyPattern[] | null;
  /** Patterns; null: every channel. */
  readonly #channels: readonly string[] | null;

  private constructor(
    commands: ReadonlySet<Command>,
    keys: readonly KeyPattern[] | null,
    channels: readonly string[] | null,
  ) {
    this.#commands = commands;
    this.#keys = keys;
    this.#channels = channels;
  }

  /** Null for a user who may do everything. `commands`: all of the table, sub-commands included. */
  static of(
    user: AclUser,
    commands: readonly Command[],
    categoriesOf: (command: Command) => readonly string[],
  ): Permissions | null {
    const allKeys = user.keys.some(({ pattern, read, write }) => pattern === '*' && read && write);
    const allChannels = user.channels.includes('*');
    if (allKeys && allChannels && user.commands.length === 1 && user.commands[0] === '+@all') return null;
    const allowed = new Set<Command>();
    for (const rule of user.commands) {
      for (const command of commands) {
        if (!matches(rule.slice(1), command, categoriesOf)) continue;
        if (rule.startsWith('+')) allowed.add(command);
        else allowed.delete(command);
      }
    }
    for (const command of allowed) {
      const other = command.spec.doesWorkOf;
      if (other !== undefined && !allowed.values().some(({ fullName }) => fullName === other)) allowed.delete(command);
    }
    const keys = user.keys.map((key) => ({ ...key, pattern: asBytes(key.pattern) }));
    return new Permissions(allowed, allKeys ? null : keys, allChannels ? null : user.channels.map(asBytes));
  }

  /** Null when the request may go on. */
  check(command: Command, request: Request): Denial | null {
    // Who is somebody must be able to say so, and to go.
    if (!this.#commands.has(command) && command.needsAuth) return { reason: 'command', object: command.fullName };
    const { channels } = command.spec;
    if (channels !== undefined) {
      const asked = channels === 'first' ? [request.bytes(1)] : request.rest(1);
      const denied = asked
        .map((name) => name.latin1Slice())
        .find((name) => !this.mayListen(name, channels === 'patterns'));
      if (denied !== undefined) return { reason: 'channel', object: denied };
    }
    if (this.#keys === null || !command.hasKeys) return null;
    for (const { index, flags } of command.keyIndexes(request) ?? []) {
      const key = request.string(index);
      if (!this.#mayTouch(key, flagsOf(command, flags, request))) return { reason: 'key', object: key };
    }
    for (const { index, flags, isPattern } of command.spec.optionKeys?.(request) ?? []) {
      const key = request.string(index);
      const isAllowed = isPattern ? this.#readsAll() : this.#mayTouch(key, flags);
      if (!isAllowed) return { reason: 'key', object: key };
    }
    return null;
  }

  /** Whoever listens by a pattern has to be allowed that very pattern. */
  mayListen(name: string, isPattern: boolean): boolean {
    return this.#channels?.some((pattern) => (isPattern ? pattern === name : globMatches(pattern, name))) ?? true;
  }

  /** Whether one pattern gives the right to every key that begins so. */
  coversPrefix(prefix: string, right: 'read' | 'write'): boolean {
    const covers = (key: KeyPattern): boolean =>
      key[right] && endsWithStar(key.pattern) && globMatches(key.pattern, prefix);
    return this.#keys?.some(covers) ?? true;
  }

  /** As in Redis: which keys a pattern makes is known only when it has been read. */
  #readsAll(): boolean {
    return this.#keys?.some(({ pattern, read }) => pattern === '*' && read) ?? true;
  }

  #mayTouch(key: string, flags: readonly KeyFlag[]): boolean {
    if (flags.includes('not_key')) return true;
    const reads = flags.some(isRead);
    const writes = flags.some(isWrite);
    for (const { pattern, read, write } of this.#keys ?? []) {
      if ((reads && !read) || (writes && !write)) continue;
      if (globMatches(pattern, key)) return true;
    }
    return false;
  }
}

function matches(what: string, command: Command, categoriesOf: (command: Command) => readonly string[]): boolean {
  if (what === '@all') return true;
  if (what.startsWith('@')) return categoriesOf(command).includes(what.slice(1));
  return command.fullName === what || command.parent?.fullName === what;
}
