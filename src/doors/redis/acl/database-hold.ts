/** The databases that a user is held to, and which requests would leave them. What a command needs is said in command-access.ts. */
import { DATABASE_COUNT } from '../keys/databases.ts';
import type { Request } from '../protocol/request.ts';
import { eventOf } from '../pubsub/event-names.ts';
import type { Command } from '../table/command-table.ts';
import { type DatabaseNeed, databaseNeedOf } from './command-access.ts';
import type { ExplainedDenial } from './denial.ts';

/** Tells the number that clients know a physical database by. */
export interface Numbering {
  numberOf(physical: number): number;
}

export class DatabaseHold {
  readonly databases: readonly number[];
  readonly #needs: ReadonlyMap<Command, DatabaseNeed>;

  private constructor(databases: readonly number[], needs: ReadonlyMap<Command, DatabaseNeed>) {
    this.databases = databases;
    this.#needs = needs;
  }

  /** Null for a user with all databases. `isNamed`: a rule of the user gives the command by its name, and not by a category. */
  static of(
    listed: readonly number[] | null,
    commands: Iterable<Command>,
    isNamed: (command: Command) => boolean,
  ): DatabaseHold | null {
    const databases = listed?.filter((database) => database < DATABASE_COUNT);
    if (databases === undefined || databases.length === DATABASE_COUNT) return null;
    const needs = new Map<Command, DatabaseNeed>();
    for (const command of commands) {
      const need = databaseNeedOf(command);
      if (need !== 'none' && !(need === 'all, or its own rule' && isNamed(command))) needs.set(command, need);
    }
    return new DatabaseHold(databases, needs);
  }

  /** Null when the request stays within the databases. `selected`: the database that it is sent in. */
  check(command: Command, request: Request, selected: number, numbering: Numbering): ExplainedDenial | null {
    const need = this.#needs.get(command);
    const name = command.fullName;
    switch (need) {
      case undefined:
      case 'none':
        return null;
      case 'the selected':
        return this.#denialOf(selected, name);
      case 'the selected and the named':
        return this.#denialOf(selected, name) ?? this.#denialOfNamed(command, request);
      case 'the named':
        return this.#denialOfNamed(command, request);
      case 'the spread':
        return this.#denialOf(numbering.numberOf(0), name);
      case 'all':
        return this.#denial(name, `databases of others, which '${name}' reaches`);
      case 'all, or its own rule':
        return this.#denial(name, `databases of others, which '${name}' affects, without the rule +${name}`);
    }
  }

  #denialOfNamed(command: Command, request: Request): ExplainedDenial | null {
    const foreign = namedDatabases(command, request).find((database) => !this.databases.includes(database));
    return foreign === undefined ? null : this.#denialOf(foreign, String(foreign));
  }

  #denialOf(database: number, object: string): ExplainedDenial | null {
    return this.databases.includes(database) ? null : this.#denial(object, `database ${database}`);
  }

  #denial(object: string, what: string): ExplainedDenial {
    const own = this.databases.length === 0 ? 'has no database' : `may select only ${this.databases.join(', ')}`;
    return { reason: 'database', object, text: `${what}: the user ${own}` };
  }
}

/** Without those that do not exist, which the command itself refuses. */
export function namedDatabases({ fullName }: Command, request: Request): number[] {
  return namedNumbers(fullName, request).filter((database) => database >= 0 && database < DATABASE_COUNT);
}

/** NaN for an argument that is no number. */
function namedNumbers(name: string, request: Request): number[] {
  const at = (index: number): number => (index < request.count ? Number(request.integer(index)) : Number.NaN);
  switch (name) {
    case 'select':
      return [at(1)];
    case 'swapdb':
      return [at(1), at(2)];
    case 'move':
      return [at(2)];
    case 'copy':
      return request.rest(3).flatMap((_, offset) => (request.word(3 + offset) === 'DB' ? at(4 + offset) : []));
    case 'publish':
      // A message on the channel of an event passes for that event, and programs delete sessions on such a word.
      return request.count > 1 ? [eventOf(request.string(1))?.database ?? Number.NaN] : [];
    default:
      return [];
  }
}
