/** What one user may run and touch, worked out once from its rules so that a command costs two look-ups. */

import { assert } from '../../../base/assert.ts';
import { endsWithStar, globMatches } from '../keys/glob.ts';
import type { Request } from '../protocol/request.ts';
import type { KeyFlag } from '../table/command-shape.ts';
import type { Command } from '../table/command-table.ts';
import { accessOf, databaseNeedOf, flagsOf, isRead, isWrite } from './command-access.ts';
import { DatabaseHold, type Numbering, namedDatabases } from './database-hold.ts';
import type { ExplainedDenial } from './denial.ts';
import { type AclUser, asBytes, isAllKeys, type KeyPattern, selectedBy } from './rules.ts';
import { Sight } from './sight.ts';

/** What was refused: the command, or the key or channel named in `object`. */
export interface Denial {
  readonly reason: 'command' | 'key' | 'channel';
  readonly object: string;
}

type CategoriesOf = (command: Command) => readonly string[];

export class Permissions {
  /** Null: it may read every key of every database. */
  readonly sight: Sight | null;
  readonly #commands: ReadonlySet<Command>;
  /** Those of its commands that would tell the names of keys that it may not read. */
  readonly #closedLogs: readonly Command[];
  /** Null: every database. */
  readonly #hold: DatabaseHold | null;
  /** Null: every key. */
  readonly #keys: readonly KeyPattern[] | null;
  /** Patterns; null: every channel. */
  readonly #channels: readonly string[] | null;

  private constructor(user: AclUser, commands: readonly Command[], categoriesOf: CategoriesOf) {
    const keys = user.keys.map((key) => ({ ...key, pattern: asBytes(key.pattern) }));
    const readable = keys.flatMap(({ pattern, read }) => (read ? pattern : []));
    const { allowed, selectable } = commandsOf(user, commands, categoriesOf);
    const listed = selectable?.filter((database) => user.databases?.includes(database) ?? true) ?? user.databases;
    const isNamed = (command: Command): boolean =>
      user.commands.some((rule) => rule.startsWith('+') && names(rule.slice(1), command));
    this.#hold = DatabaseHold.of(listed, allowed, isNamed);
    this.sight = Sight.of(this.#hold?.databases ?? null, readable);
    this.#closedLogs = readable.includes('*')
      ? []
      : [...allowed].filter((command) => accessOf(command) === 'logged keys');
    this.#commands = allowed;
    this.#keys = keys.some(isAllKeys) ? null : keys;
    this.#channels = user.channels.includes('*') ? null : user.channels.map(asBytes);
  }

  /** Null for a user who may do everything. `commands`: all of the table, sub-commands included. */
  static of(user: AclUser, commands: readonly Command[], categoriesOf: CategoriesOf): Permissions | null {
    const hasAllData = user.keys.some(isAllKeys) && user.channels.includes('*') && user.databases === null;
    if (hasAllData && user.commands.length === 1 && user.commands[0] === '+@all') return null;
    return new Permissions(user, commands, categoriesOf);
  }

  /** Null when the request may go on in the selected database. */
  checkIn(selected: number, numbering: Numbering, command: Command, request: Request): Denial | ExplainedDenial | null {
    const denial = this.#check(command, request) ?? this.#hold?.check(command, request, selected, numbering) ?? null;
    if (denial !== null || command.hasKeys || !this.#closedLogs.includes(command)) return denial;
    const object = command.fullName;
    return { reason: 'key', object, text: `all keys, whose names '${object}' tells: the user needs the rule %R~*` };
  }

  /** As `checkIn`, for the command and the keys and channels that it names. */
  #check(command: Command, request: Request): Denial | null {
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
      // As in Redis: which keys a pattern makes is known only when it has been read.
      const isAllowed = isPattern ? (this.sight?.seesAllKeys ?? true) : this.#mayTouch(key, flags);
      if (!isAllowed) return { reason: 'key', object: key };
    }
    return null;
  }

  /** Whether MONITOR may show it the request of another client. */
  mayObserve(command: Command, request: Request, selected: number): boolean {
    const { sight } = this;
    if (sight === null) return true;
    // Other commands belong to no database, whichever their connection is in.
    if (!databaseNeedOf(command).startsWith('the selected')) return false;
    if (!sight.seesDatabase(selected) || namedDatabases(command, request).some((other) => !sight.seesDatabase(other)))
      return false;
    if (sight.seesAllKeys) return true;
    // Any argument of a script, and of a command without keys, may be the name of a key.
    const keys = [...(command.keyIndexes(request) ?? []), ...(command.spec.optionKeys?.(request) ?? [])];
    return !command.isScript && keys.length > 0 && keys.every(({ index }) => sight.seesKey(request.string(index)));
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

/** `selectable`: the databases of the rules `+select|N`. It is null without such rules, and where the user has all of SELECT. */
function commandsOf(
  user: AclUser,
  commands: readonly Command[],
  categoriesOf: CategoriesOf,
): { allowed: Set<Command>; selectable: number[] | null } {
  const allowed = new Set<Command>();
  const select = commands.find(({ fullName }) => fullName === 'select');
  assert(select !== undefined, 'SELECT is in the table');
  let selectable: number[] = [];
  let selectsAll = false;
  for (const rule of user.commands) {
    const database = selectedBy(rule);
    if (database !== undefined) {
      selectable.push(database);
      allowed.add(select);
      continue;
    }
    const matched = commands.filter((command) => matches(rule.slice(1), command, categoriesOf));
    for (const command of matched) {
      if (rule.startsWith('+')) allowed.add(command);
      else allowed.delete(command);
    }
    if (!matched.includes(select)) continue;
    selectsAll = rule.startsWith('+');
    // A category that takes SELECT away leaves the hold, since it must not open the database in which a connection begins.
    if (selectsAll) selectable = [];
  }
  for (const command of allowed) {
    const other = command.spec.doesWorkOf;
    if (other !== undefined && !allowed.values().some(({ fullName }) => fullName === other)) allowed.delete(command);
  }
  return { allowed, selectable: selectsAll || selectable.length === 0 ? null : selectable };
}

function matches(what: string, command: Command, categoriesOf: CategoriesOf): boolean {
  if (what === '@all') return true;
  return what.startsWith('@') ? categoriesOf(command).includes(what.slice(1)) : names(what, command);
}

function names(name: string, command: Command): boolean {
  return command.fullName === name || command.parent?.fullName === name;
}
